/**
 * Durations of unary calls, for `/metrics` and the dashboard.
 *
 * @module
 */

import { Histogram } from "../../../api/internal.ts";
import { GrpcStatus, type Method } from "../../client_port/mod.ts";
import { isReadOnly, type TxnRequest } from "../../kv/mod.ts";

/** Bucket bounds of `grpc_server_handling_seconds`, as in etcd. */
const HANDLING_BOUNDS = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

/** Bucket bounds of the dashboard, in seconds: from 50 µs to 13 s, growing by a factor of √2. */
const LATENCY_BOUNDS = Array.from({ length: 37 }, (_, i) => Math.round(50 * 2 ** (i / 2)) / 1e6);

/** Cumulative latency histograms of one server's KV requests. */
export class RequestLatency {
  readonly reads: Histogram = new Histogram(LATENCY_BOUNDS);
  readonly writes: Histogram = new Histogram(LATENCY_BOUNDS);
}

/** The histogram of each KV request type. Every transaction counts as a write. */
const LATENCY_KINDS: Readonly<Record<string, keyof RequestLatency>> = {
  Range: "reads",
  Put: "writes",
  DeleteRange: "writes",
  Txn: "writes",
};

/** Statuses of a request that the cluster did not execute. A rejected command was executed. */
const FAILURES: readonly number[] = [
  GrpcStatus.CANCELLED,
  GrpcStatus.DEADLINE_EXCEEDED,
  GrpcStatus.INTERNAL,
  GrpcStatus.UNAVAILABLE,
];

/** Returns the `type` of a method in `etcd_server_request_duration_seconds`, if it has one. */
function requestTypeOf(path: string): string | undefined {
  const [service, name] = path.slice(path.lastIndexOf(".") + 1).split("/");
  if (service === "Auth") return name.startsWith("Auth") ? name : `Auth${name}`;
  if (service === "KV") return name === "Compact" ? "Compaction" : name;
  return ["LeaseGrant", "LeaseRevoke", "Alarm"].includes(name) ? name : undefined;
}

/** Collects the call metrics of one server. Histograms are created on first use. */
export class CallMetrics {
  /** Durations of the unary calls, by method path. */
  readonly handling: Map<string, Histogram> = new Map();
  /** Durations of the store requests, by success and by type. */
  readonly requests: Record<"true" | "false", Map<string, Histogram>> = {
    true: new Map(),
    false: new Map(),
  };
  readonly #latency: RequestLatency | undefined;

  constructor(latency: RequestLatency | undefined) {
    this.#latency = latency;
  }

  /** Wraps a unary method to record the time from its decoded request to its response. */
  timed(path: string, method: Method): Method {
    if (method.kind !== "unary") return method;
    const pathType = requestTypeOf(path);
    const latency = this.#latency?.[LATENCY_KINDS[pathType ?? ""]];
    return {
      ...method,
      handle: (request, call, respond) => {
        const startedAt = performance.now();
        method.handle(request, call, (error, response) => {
          const seconds = (performance.now() - startedAt) / 1000;
          observe(this.handling, path, seconds, HANDLING_BOUNDS);
          latency?.observe(seconds);
          if (pathType !== undefined) {
            const isRead = pathType === "Txn" && isReadOnly(request as TxnRequest);
            const hasFailed = error !== null && FAILURES.includes(error.code);
            const histograms = hasFailed ? this.requests.false : this.requests.true;
            observe(histograms, isRead ? "ReadonlyTxn" : pathType, seconds);
          }
          respond(error, response);
        });
      },
    };
  }
}

function observe(
  histograms: Map<string, Histogram>,
  key: string,
  seconds: number,
  bounds?: readonly number[],
): void {
  let histogram = histograms.get(key);
  if (histogram === undefined) histograms.set(key, histogram = new Histogram(bounds));
  histogram.observe(seconds);
}
