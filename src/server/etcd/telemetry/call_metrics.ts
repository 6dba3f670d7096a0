/**
 * Call metrics that the gRPC server does not keep: durations, and the calls of the JSON gateway.
 *
 * @module
 */

import { Histogram } from "../../../api/internal.ts";
import {
  type Call,
  type CallCounts,
  GrpcStatus,
  type HttpRequest,
  type Method,
  type Methods,
  newCallCounts,
  type StatusError,
  type StreamCall,
} from "../../client_port/mod.ts";
import { isReadOnly, type TxnRequest } from "../../kv/mod.ts";

/** Bucket bounds of `grpc_server_handling_seconds`, as in etcd. */
const HANDLING_BOUNDS = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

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
  /** Calls of the JSON gateway, by method path. */
  readonly jsonCalls: Map<string, CallCounts> = new Map();

  /** Wraps a unary method to record the time from its decoded request to its response. */
  timed(path: string, method: Method): Method {
    if (method.kind !== "unary") return method;
    const pathType = requestTypeOf(path);
    return {
      ...method,
      handle: (request, call, respond) => {
        const startedAt = performance.now();
        method.handle(request, call, (error, response) => {
          const seconds = (performance.now() - startedAt) / 1000;
          observe(this.handling, path, seconds, HANDLING_BOUNDS);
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

  /** Wraps the methods of the JSON gateway to count their calls. */
  counted(methods: Methods, statusOf: (error: unknown) => StatusError): Methods {
    return new Map([...methods].map(([path, method]) => {
      const counts = newCallCounts();
      this.jsonCalls.set(path, counts);
      return [path, counted(method, counts, statusOf)];
    }));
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

/** As in etcd, a request with invalid JSON reaches no method and is not counted. */
function counted(
  method: Method,
  counts: CallCounts,
  statusOf: (error: unknown) => StatusError,
): Method {
  /** Counts a call, and returns a function that counts its first status and ignores the rest. */
  const start = (call?: Call) => {
    counts.started++;
    let isCounted = false;
    const end = (code: number = GrpcStatus.OK): void => {
      if (!isCounted) counts.ended[code]++;
      isCounted = true;
    };
    // A handler need not respond once its client is gone.
    (call as HttpRequest | undefined)?.signal.addEventListener(
      "abort",
      () => end(GrpcStatus.CANCELLED),
    );
    return end;
  };
  const fail = (error: unknown, end = start()): never => {
    end(statusOf(error).code);
    throw error;
  };
  const admit = (call: Call) => Promise.resolve(method.admit?.(call) ?? Infinity).catch(fail);
  if (method.kind === "stream") {
    return {
      ...method,
      admit,
      handle: async (call: StreamCall<unknown, unknown>) => {
        const end = start(call);
        try {
          await method.handle(call);
          end();
        } catch (error) {
          fail(error, end);
        }
      },
    };
  }
  return {
    ...method,
    admit,
    handle: (request, call, respond) => {
      const end = start(call);
      try {
        method.handle(request, call, (error, response) => {
          end(error?.code);
          respond(error, response);
        });
      } catch (error) {
        fail(error, end);
      }
    },
  };
}
