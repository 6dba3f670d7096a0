/**
 * `EtcdServer`: the etcd v3 API over gRPC, served by every member. The node forwards writes to the
 * leader. Reads wait for a linearizable read barrier and then use the local store.
 *
 * @module
 */

import { GrpcServer, type HttpHandler } from "../client_port/mod.ts";
import { AutoCompaction } from "./capacity/auto_compaction.ts";
import { httpHandlers, isServedAs } from "./http/routes.ts";
import { Lessor } from "./lease/lessor.ts";
import { MemberGuard } from "./member/guard.ts";
import {
  type CheckedServerOptions,
  checkServerOptions,
  type EtcdServerOptions,
  FRAME_OVERHEAD_BYTES,
} from "./options.ts";
import { METHODS } from "./protocol/methods.ts";
import { addUnimplemented, ENCODED } from "./rpc/grpc_methods.ts";
import { listenOn, serverTls } from "./rpc/listener.ts";
import { addAuthMethods } from "./services/auth.ts";
import { addClusterMethods } from "./services/cluster.ts";
import { addHealthMethods } from "./services/health.ts";
import { EtcdHandlers } from "./services/kv.ts";
import { addLeaseMethods } from "./services/lease.ts";
import { LockHandlers } from "./services/lock.ts";
import { addMaintenanceMethods, addMemberMethods } from "./services/maintenance.ts";
import { addRangeStream } from "./services/range_stream.ts";
import { addSessionMethods } from "./services/sessions.ts";
import { addSnapshotMethod, storeBackup } from "./services/snapshot_stream.ts";
import { withTxnLimit } from "./services/validation.ts";
import { addWatchMethod } from "./services/watch.ts";
import { serveServerRequests } from "./server_requests.ts";

/** Serves the etcd v3 API of one member. */
export class EtcdServer {
  readonly #options: CheckedServerOptions;
  readonly #server: GrpcServer;
  readonly #lessor: Lessor;
  readonly #probes: HttpHandler;
  #bound = { client: [] as string[], http: [] as string[], metrics: [] as string[] };
  /** Background tasks: lease expiry, automatic compaction and the member guard. */
  readonly #background: readonly { start(): void; stop(): void }[];

  /**
   * Creates the server. Call `start()` to listen.
   *
   * @throws ConfigError if an option is invalid.
   * @throws CertificateError if a certificate is invalid.
   */
  constructor(options: EtcdServerOptions) {
    this.#options = checkServerOptions(options);
    const { limits, requestBytesMax, logger, tracing } = this.#options;
    const handlers = new EtcdHandlers(this.#options);
    const lessor = this.#lessor = new Lessor(this.#options.node, this.#options.store);
    const member = new MemberGuard(this.#options.node);
    this.#background = [lessor, new AutoCompaction(this.#options), member];
    addServices(handlers, lessor);
    const { methods } = handlers;
    for (const [path, method] of methods) {
      const timed = handlers.calls.timed(path, method);
      const guarded = member.guard(path, handlers.authenticator.guard(path, timed));
      methods.set(path, tracing?.method(path, guarded) ?? guarded);
    }
    const http = httpHandlers(handlers, lessor, () => this.#server.counts());
    this.#probes = http.probes;
    this.#server = new GrpcServer({
      tls: serverTls(this.#options),
      methods,
      http: http.client,
      isKnownAs: (name, path) => isServedAs(name, path, this.#options),
      statusOf: (error) => handlers.statusOf(error),
      limits: { ...limits, messageBytesMax: requestBytesMax + FRAME_OVERHEAD_BYTES },
      logger,
    });
  }

  /**
   * Starts listening and returns the first address of `listen` with the bound port.
   *
   * @throws ListenError if an address cannot be bound. The server is then closed.
   */
  async start(): Promise<string> {
    const { listen, httpListen, metricsListen } = this.#options;
    try {
      this.#bound = {
        client: await listenOn(this.#server, listen, httpListen.length > 0 ? "grpc" : undefined),
        http: await listenOn(this.#server, httpListen, "http"),
        metrics: await listenOn(this.#server, metricsListen, this.#probes),
      };
    } catch (error) {
      await this.close();
      throw error;
    }
    for (const work of this.#background) work.start();
    serveServerRequests(this.#options.node, this.#lessor, this.#options.report);
    return this.#bound.client[0];
  }

  /** Returns the addresses of `listen`, `httpListen` and `metricsListen` with their bound ports. */
  addresses(): Readonly<Record<"client" | "http" | "metrics", readonly string[]>> {
    return this.#bound;
  }

  /**
   * Stops listening, waits up to `closeGraceMs` for streams and `drainMs` for unary calls, and then
   * closes the remaining connections. Idempotent.
   */
  close(): Promise<void> {
    for (const work of this.#background) work.stop();
    return this.#server.close(this.#options.closeGraceMs, this.#options.drainMs);
  }
}

/** Registers all services. Methods without a handler return `UNIMPLEMENTED`. */
function addServices(handlers: EtcdHandlers, lessor: Lessor): void {
  const { options } = handlers;
  const { range, put, deleteRange } = METHODS;
  const txn = withTxnLimit(METHODS.txn, options.txnOperationsMax);
  handlers.addCallback({ ...range, response: ENCODED }, handlers.range.bind(handlers));
  handlers.addCallback({ ...put, response: ENCODED }, handlers.put.bind(handlers));
  handlers.addCallback({ ...deleteRange, response: ENCODED }, handlers.deleteRange.bind(handlers));
  handlers.addCallback({ ...txn, response: ENCODED }, handlers.txn.bind(handlers));
  addRangeStream(handlers);
  addWatchMethod(handlers);
  addLeaseMethods(handlers, lessor);
  new LockHandlers(handlers).register();
  addAuthMethods(handlers);
  addSessionMethods(handlers);
  addMemberMethods(handlers);
  addMaintenanceMethods(handlers);
  addSnapshotMethod(handlers, (call) => storeBackup(options, handlers.storeOf(call)));
  addClusterMethods(handlers, (call) => handlers.storeOf(call).requirePrivilege("root"));
  addHealthMethods(handlers);
  addUnimplemented(handlers.methods, "flaredb");
}
