/**
 * Embeddable etcd-compatible server, comparable to etcd's `embed` package. `flaredb start` is built
 * on this module. For backup and recovery, see `@flaredb/raft/backup`.
 *
 * @example Run a single-member cluster
 * ```ts ignore
 * import { serve } from "@flaredb/raft/server";
 *
 * const server = await serve({
 *   nodeId: 1,
 *   clusterId: "shop",
 *   data: "./data",
 *   members: [{ nodeId: 1, peer: "127.0.0.1:2380", client: "127.0.0.1:2379" }],
 * });
 * await server.stop();
 * ```
 *
 * @module
 */

export type { DashboardOptions } from "./dashboard/routes.ts";
export { ServerError, type ServerErrorCode } from "./errors.ts";
export type { ServerMember, ServerOptions } from "./options.ts";
export type { SecurityOptions, ServerTls, TlsFiles } from "./security.ts";
export { type RunningServer, serve } from "./serve.ts";
