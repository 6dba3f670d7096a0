/**
 * The subset of the client port that works with any state machine: status, membership, backups,
 * health checks and metrics. Without a store there are no users, so TLS alone authenticates.
 *
 * @module
 */

import {
  CallRejection,
  GrpcServer,
  GrpcStatus,
  type Method,
  SMALL_REQUEST_BYTES,
} from "../client_port/mod.ts";
import { VERSION } from "../base/version.ts";
import { EMBEDDED_SUFFIX } from "./protocol/embedded.ts";
import { METHODS } from "./protocol/methods.ts";
import { API_METHODS } from "./protocol/services.ts";
import { memberMetrics } from "./http/metrics.ts";
import { isServedAs, monitoringHandler } from "./http/routes.ts";
import { MemberMethods } from "./rpc/async_methods.ts";
import { unimplementedMethod } from "./rpc/grpc_methods.ts";
import { MemberHandlers } from "./member/handlers.ts";
import { listenOn, serverTls } from "./rpc/listener.ts";
import { type MemberOptions, TIMEOUT_DEFAULTS } from "./options.ts";
import { addClusterMethods } from "./services/cluster.ts";
import { HEALTH_METHODS } from "./services/health.ts";
import { addMemberMethods } from "./services/maintenance.ts";
import { type BackupSource, snapshotMethod } from "./services/snapshot_stream.ts";

export type { RebuildRequest, RebuiltReplica } from "./protocol/messages.ts";
export { describeFinding, otherProblem } from "./member/divergence.ts";

/** Options of {@linkcode serveAdmin}. */
export interface AdminServerOptions
  extends Omit<MemberOptions, "version" | keyof typeof TIMEOUT_DEFAULTS> {
  /** Returns the size of the node's data in bytes. */
  readonly dataBytes: () => number;
  /** Opens a backup of the local state, which `signal` cancels. */
  readonly backup: (signal: AbortSignal, regionId: number | undefined) => BackupSource;
}

/**
 * Starts an admin server and returns a function that closes it.
 *
 * @throws ListenError if the address cannot be bound.
 */
export async function serveAdmin(given: AdminServerOptions): Promise<() => Promise<void>> {
  const options = { ...given, ...TIMEOUT_DEFAULTS, version: VERSION + EMBEDDED_SUFFIX };
  const size = () => {
    const bytes = options.dataBytes();
    return { bytes, inUseBytes: bytes };
  };
  const handlers = new MemberHandlers(options, { revision: 0, size });
  const served = new Map<string, Method>(HEALTH_METHODS);
  const methods = new MemberMethods(served, handlers, options);
  addMemberMethods(methods, options);
  addClusterMethods(methods, options);
  served.set(
    METHODS.snapshot.path,
    snapshotMethod(options, async ({ signal, requests }) => {
      for await (const { regionId } of requests) {
        return options.backup(signal, regionId || undefined);
      }
      throw new CallRejection({ code: GrpcStatus.INVALID_ARGUMENT, details: "missing request" });
    }),
  );
  const name = `flaredb: ${options.regions ? "a multi-region" : "an embedded"} node`;
  for (const path of API_METHODS.keys()) {
    if (!served.has(path)) served.set(path, unimplementedMethod(path, name));
  }
  const server: GrpcServer = new GrpcServer({
    tls: serverTls(options),
    methods: served,
    http: monitoringHandler(options, handlers, {
      read: () => options.node.status(),
      alarms: () => [],
      metrics: () => memberMetrics(options, server.counts()),
    }),
    isKnownAs: (name, path) => isServedAs(name, path, options),
    statusOf: (error) => handlers.statusOf(error),
    limits: { messageBytesMax: SMALL_REQUEST_BYTES },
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
