/**
 * `EtcdServer`: the etcd v3 API over gRPC, served by every member. The node forwards writes to the
 * leader. Reads wait for a linearizable read barrier and then use the local store.
 *
 * @module
 */

import { GrpcServer, type HttpHandler, type Method, type Methods } from "../client_port/mod.ts";
import { AutoCompaction } from "./capacity/auto_compaction.ts";
import { addClusterMethods } from "./services/cluster.ts";
import { DivergenceGuard } from "./member/divergence.ts";
import { listenOn, serverTls } from "./rpc/listener.ts";
import { addMemberMethods } from "./services/maintenance.ts";
import { type AddMethod, ENCODED, unaryMethod, unimplementedMethod } from "./rpc/grpc_methods.ts";
import { EtcdHandlers } from "./services/kv.ts";
import { HEALTH_METHODS } from "./services/health.ts";
import { httpHandlers, isServedAs } from "./http/routes.ts";
import { Lessor } from "./lease/lessor.ts";
import { METHODS } from "./protocol/methods.ts";
import { AsyncMethods } from "./rpc/async_methods.ts";
import {
  type CheckedServerOptions,
  checkServerOptions,
  type EtcdServerOptions,
  FRAME_OVERHEAD_BYTES,
} from "./options.ts";
import { withTxnLimit } from "./services/validation.ts";
import { snapshotMethod, storeBackup } from "./services/snapshot_stream.ts";
import { addSessionMethods } from "./services/sessions.ts";
import { API_METHODS } from "./protocol/services.ts";
import { registerServices } from "./services/register.ts";

/** Serves the etcd v3 API of one member. */
export class EtcdServer {
  readonly #options: CheckedServerOptions;
  readonly #server: GrpcServer;
  readonly #probes: HttpHandler;
  #bound = { client: [] as string[], http: [] as string[], metrics: [] as string[] };
  /** Background tasks: lease expiry, automatic compaction and the divergence guard. */
  readonly #background: readonly { start(): void; stop(): void }[];

  /**
   * Creates the server. Call `start()` to listen.
   *
   * @throws ConfigError if an option is invalid.
   * @throws CertificateError if a certificate is invalid.
   */
  constructor(options: EtcdServerOptions) {
    this.#options = checkServerOptions(options);
    const { limits, requestBytesMax, logger } = this.#options;
    const handlers = new EtcdHandlers(this.#options);
    const lessor = new Lessor(this.#options.node, this.#options.store);
    const divergence = new DivergenceGuard(this.#options.node);
    this.#background = [lessor, new AutoCompaction(this.#options), divergence];
    const methods = allMethods(handlers, this.#options, lessor, divergence);
    const http = httpHandlers(
      this.#options,
      handlers,
      lessor,
      methods,
      () => this.#server.counts(),
    );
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
    return this.#bound.client[0];
  }

  /** Returns the addresses of `listen`, `httpListen` and `metricsListen` with their bound ports. */
  addresses(): Readonly<Record<"client" | "http" | "metrics", readonly string[]>> {
    return this.#bound;
  }

  /**
   * Stops listening, waits up to `closeGraceMs` for calls in flight, and then closes the remaining
   * connections. Idempotent.
   */
  close(): Promise<void> {
    for (const work of this.#background) work.stop();
    return this.#server.close(this.#options.closeGraceMs);
  }
}

/** Builds the method table of all services. Methods without a handler return `UNIMPLEMENTED`. */
function allMethods(
  handlers: EtcdHandlers,
  options: CheckedServerOptions,
  lessor: Lessor,
  divergence: DivergenceGuard,
): Methods {
  const methods = servedMethods(handlers, options, lessor);
  for (const path of API_METHODS.keys()) {
    if (!methods.has(path)) methods.set(path, unimplementedMethod(path));
  }
  for (const [path, method] of HEALTH_METHODS) methods.set(path, method);
  for (const [path, method] of methods) {
    const timed = handlers.calls.timed(path, method);
    const guarded = divergence.guard(path, handlers.authenticator.guard(path, timed));
    methods.set(path, options.tracing?.method(path, guarded) ?? guarded);
  }
  options.requestLatency?.observe(methods);
  return methods;
}

function servedMethods(
  handlers: EtcdHandlers,
  options: CheckedServerOptions,
  lessor: Lessor,
): Map<string, Method> {
  const served = new Map<string, Method>();
  const add: AddMethod = ({ path, request }, handle) =>
    served.set(path, unaryMethod(request, ENCODED, handle));
  add(METHODS.range, handlers.range.bind(handlers));
  add(METHODS.put, handlers.put.bind(handlers));
  add(METHODS.deleteRange, handlers.deleteRange.bind(handlers));
  add(withTxnLimit(METHODS.txn, options.txnOperationsMax), handlers.txn.bind(handlers));
  const methods = new AsyncMethods(served, handlers, options);
  addMemberMethods(methods, options);
  served.set(
    METHODS.snapshot.path,
    snapshotMethod(options, (call) => storeBackup(options, methods.storeOf(call))),
  );
  addSessionMethods(add, methods, options);
  registerServices(served, methods, options, lessor);
  addClusterMethods(methods, options, (call) => methods.storeOf(call).requirePrivilege("root"));
  return served;
}
