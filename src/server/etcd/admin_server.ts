/**
 * The subset of the client port that works with any state machine: status, membership, backups,
 * health checks and metrics. Without a store there are no users, so TLS alone authenticates.
 *
 * @module
 */

import { REMOTE_REQUEST_BYTES_MAX } from "../../api/internal.ts";
import { GrpcServer, type HttpHandler, SMALL_REQUEST_BYTES } from "../client_port/mod.ts";
import { VERSION } from "../base/version.ts";
import { EMBEDDED_SUFFIX } from "./protocol/embedded.ts";
import { memberMetrics } from "./http/metrics.ts";
import { isServedAs, monitoringHandler } from "./http/routes.ts";
import { addUnimplemented } from "./rpc/grpc_methods.ts";
import { MemberHandlers } from "./member/handlers.ts";
import { listenOn, serverTls } from "./rpc/listener.ts";
import { ETCD_SERVER_OPTIONS, type MemberOptions } from "./options.ts";
import { addClusterMethods } from "./services/cluster.ts";
import { addHealthMethods } from "./services/health.ts";
import { addMemberMethods } from "./services/maintenance.ts";
import { addSnapshotMethod, type BackupSource } from "./services/snapshot_stream.ts";

export type { RebuildRequest, RebuiltReplica } from "./protocol/messages.ts";
export type { MemberHandlers };
export { describeFinding, otherProblem } from "./member/divergence.ts";

/** Options of {@linkcode serveAdmin}. */
export interface AdminServerOptions extends
  Pick<
    MemberOptions,
    | "node"
    | "regions"
    | "clusterId"
    | "members"
    | "membership"
    | "counters"
    | "durations"
    | "listen"
    | "tls"
    | "hostNames"
    | "logger"
  > {
  /** Returns the size of the node's data in bytes. */
  readonly dataBytes: () => number;
  /** Further HTTP handlers, keyed by path. */
  readonly paths?: Readonly<Record<string, HttpHandler>>;
  /** Registers further methods. */
  readonly addMethods?: (handlers: MemberHandlers) => void;
  /** Opens a backup of the local state, which `signal` cancels. */
  readonly backup: (signal: AbortSignal, regionId: number | undefined) => BackupSource;
}

/**
 * Starts an admin server and returns a function that closes it.
 *
 * @throws ListenError if the address cannot be bound.
 */
export async function serveAdmin(given: AdminServerOptions): Promise<() => Promise<void>> {
  const options = {
    ...given,
    requestTimeoutMs: ETCD_SERVER_OPTIONS.requestTimeoutMs.default,
    snapshotStallMs: ETCD_SERVER_OPTIONS.snapshotStallMs.default,
    closeGraceMs: ETCD_SERVER_OPTIONS.closeGraceMs.default,
    version: VERSION + EMBEDDED_SUFFIX,
  };
  const size = () => {
    const bytes = options.dataBytes();
    return { bytes, inUseBytes: bytes };
  };
  const handlers = new MemberHandlers(options, { revision: 0, size });
  addHealthMethods(handlers);
  addMemberMethods(handlers);
  addClusterMethods(handlers);
  options.addMethods?.(handlers);
  addSnapshotMethod(
    handlers,
    (call, regionId) => options.backup(call.signal, regionId || undefined),
  );
  const name = `flaredb: ${options.regions ? "a multi-region" : "an embedded"} node`;
  addUnimplemented(handlers.methods, name);
  const monitoring = monitoringHandler(handlers, {
    read: () => options.node.status(),
    alarms: () => [],
    metrics: () => memberMetrics(options, server.counts()),
  });
  const paths = new Map(Object.entries(options.paths ?? {}));
  const server: GrpcServer = new GrpcServer({
    tls: serverTls(options),
    methods: handlers.methods,
    http: (request) => (paths.get(request.url.pathname) ?? monitoring)(request),
    isKnownAs: (name, path) => isServedAs(name, path, options),
    statusOf: (error) => handlers.statusOf(error),
    limits: { messageBytesMax: REMOTE_REQUEST_BYTES_MAX + SMALL_REQUEST_BYTES },
    logger: options.logger,
  });
  const close = () => server.close(options.closeGraceMs);
  try {
    await listenOn(server, options.listen);
  } catch (error) {
    await close();
    throw error;
  }
  return close;
}
