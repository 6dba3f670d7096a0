/**
 * The explicit step that creates a cluster with automatic membership.
 *
 * @module
 */

import { checkOptionNames } from "../../base/option_names.ts";
import { BootstrapError, CancelledError, requestInit, TimedOutError } from "../../node/mod.ts";
import { applyOptionTable, type OptionTable } from "../../raft/mod.ts";
import { certificateDnsNames, certificateSource, parseNodeName } from "../../transport/tls/mod.ts";
import { checkReachable } from "../../base/address.ts";
import { GrpcTransport, type TlsOptions } from "../../transport/grpc/mod.ts";
import { checkTransportFactory, requireDiscovery, type TransportFactory } from "./providers.ts";
import { NO_ID } from "../../transport/processes.ts";

/** Delay between two requests, in milliseconds. */
const RETRY_MS = 100;

/**
 * Options for `initCluster`.
 * @ignore
 */
export interface InitOptions {
  /**
   * The `tls` option of an initial member, if the replicas use TLS.
   * @default no TLS
   */
  readonly tls?: TlsOptions | undefined;
  /**
   * The `transport` option of the replicas. The transport is never started, and only its `discover`
   * and `close` methods are called.
   * @default a `GrpcTransport`
   */
  readonly transport?: TransportFactory | undefined;
  /**
   * Time to wait for the initial members and for bootstrap, in milliseconds.
   * @default 60_000
   */
  readonly timeoutMs?: number | undefined;
  /** Cancels the call. A request that has been sent may still create the cluster. */
  readonly signal?: AbortSignal | undefined;
}

const INIT_OPTIONS = {
  tls: true,
  transport: true,
  timeoutMs: { default: 60_000, min: 1 },
  signal: true,
} satisfies OptionTable<InitOptions>;

/**
 * Creates a cluster whose replicas run with `autoJoin`, like `flaredb init`. Call it once, from any
 * process, while the initial members are waiting in `open`. Resolves once they have bootstrapped.
 *
 * Do not call it at every start: after all initial members have lost their disks, it could create
 * an empty cluster beside the members that joined later.
 *
 * @param address Peer address (`host:port`) of any initial member.
 * @throws BootstrapError `CLUSTER_EXISTS` if an initial member knows a cluster, or `INIT_REFUSED`
 * if the replica or the certificate is not that of an initial member with `autoJoin`.
 * @throws TimedOutError with the members that did not respond. The call can be repeated.
 * @throws CancelledError if `signal` is aborted.
 * @throws ConfigError or CertificateError if an argument is invalid.
 */
export async function initCluster(address: string, options: InitOptions = {}): Promise<void> {
  checkOptionNames(options, INIT_OPTIONS);
  const { tls, signal } = options;
  const { timeoutMs } = applyOptionTable(options, INIT_OPTIONS);
  checkReachable("address", address);
  const { transport: createTransport = (settings) => new GrpcTransport(settings) } = options;
  checkTransportFactory(createTransport);
  // The transport never listens, and discovery uses neither of its IDs.
  const transport = await requireDiscovery(
    await createTransport({
      id: NO_ID,
      cluster: "init",
      listen: "127.0.0.1:0",
      tls: tls && withNames(tls),
      insecure: tls === undefined,
      logger: undefined,
    }),
  );
  const deadline = performance.now() + timeoutMs;
  try {
    // After a dry run has found no cluster, one that the replica bootstrapped is this call's result.
    for (let isDryRun = true;;) {
      if (signal?.aborted) {
        throw new CancelledError("cluster initialization", !isDryRun, { cause: signal.reason });
      }
      const { refusal, refusalCode, isInitial } = await requestInit(transport, address, isDryRun);
      if (refusalCode === "CLUSTER_EXISTS" && !isDryRun && isInitial) return;
      if (refusalCode === "CLUSTER_EXISTS" || refusalCode === "INIT_REFUSED") {
        throw new BootstrapError(refusalCode, `cannot create a cluster at ${address}: ${refusal}`);
      }
      if (performance.now() >= deadline) {
        const reason = refusal || "bootstrap has not completed: see the members' logs";
        throw new TimedOutError("cluster initialization", !isDryRun, reason);
      }
      isDryRun &&= refusal !== "";
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
  } finally {
    await transport.close();
  }
}

/** Accepts any member's certificate of the cluster that the caller's own certificate names. */
function withNames(tls: TlsOptions): TlsOptions {
  const { certificate } = certificateSource(tls.certificates).current();
  const own = certificateDnsNames(certificate).map(parseNodeName).find(Boolean);
  return own === undefined ? tls : { ...tls, names: { cluster: own.cluster, members: () => [] } };
}
