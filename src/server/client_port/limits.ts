/**
 * Server limits on connections, streams, memory and time. See `docs/reference/limits.md`.
 *
 * @module
 */

import { memoryBudget } from "../base/memory.ts";
import { applyOptionTable } from "../../api/internal.ts";
import type { ServerOptionTable } from "../base/option_table.ts";

/**
 * Resource limits of the gRPC server. Each must be a positive integer. The defaults of the memory
 * budgets and of `streamsMax` shrink if the process has less than 2 GiB; see `docs/reference/limits.md`.
 * @ignore
 */
export interface GrpcServerLimits {
  /**
   * Maximum open connections. Further connections are closed immediately.
   *
   * @default 4096
   */
  readonly connectionsMax?: number;
  /**
   * Maximum concurrent calls per connection, advertised in the HTTP/2 settings. Clients queue
   * further calls.
   *
   * @default 4096
   */
  readonly streamsPerConnectionMax?: number;
  /**
   * Maximum concurrent gRPC calls and HTTP requests. Each counts once more per 4 KiB of headers.
   * Further ones fail with `RESOURCE_EXHAUSTED` or status 429.
   *
   * @default 16384
   */
  readonly streamsMax?: number;
  /**
   * Maximum request message size in bytes. Larger messages fail with `RESOURCE_EXHAUSTED`.
   *
   * @default 2 MiB
   */
  readonly messageBytesMax?: number;
  /**
   * Total bytes of in-flight requests above which the server applies backpressure. The same amount
   * can be queued in addition; beyond that, calls fail with `RESOURCE_EXHAUSTED`.
   *
   * @default 64 MiB
   */
  readonly requestsBytesMax?: number;
  /**
   * Maximum bytes of in-flight requests per connection.
   *
   * @default 16 MiB
   */
  readonly requestsBytesPerConnectionMax?: number;
  /**
   * Total bytes of undelivered responses above which read requests wait.
   *
   * @default 128 MiB
   */
  readonly responsesBytesMax?: number;
  /**
   * Maximum bytes of undelivered responses per connection.
   *
   * @default 16 MiB
   */
  readonly responsesBytesPerConnectionMax?: number;
  /**
   * Total memory of open watches, each counted as 1 KiB plus twice the size of its keys. Further
   * watches are rejected.
   *
   * @default 256 MiB
   */
  readonly watchesBytesMax?: number;
  /**
   * Time without reading, in milliseconds, after which a client may be disconnected because others
   * are waiting for the memory of its responses.
   *
   * @default 2000
   */
  readonly stallTimeoutMs?: number;
  /**
   * Maximum burst of cancelled calls (stream resets) before a connection is closed.
   *
   * @default 20000
   */
  readonly resetsMax?: number;
  /**
   * Sustained number of stream resets allowed per second and connection.
   *
   * @default 1000
   */
  readonly resetsPerSecondMax?: number;
  /**
   * Timeout for the first bytes on a new connection, in milliseconds.
   *
   * @default 5000
   */
  readonly firstByteTimeoutMs?: number;
  /**
   * Timeout for receiving a request, in milliseconds.
   *
   * @default 30000
   */
  readonly receiveTimeoutMs?: number;
  /**
   * Timeout for the client to read a response, in milliseconds.
   *
   * @default 60000
   */
  readonly sendTimeoutMs?: number;
  /**
   * Idle time before the server sends a keepalive ping, in milliseconds.
   *
   * @default 30000
   */
  readonly keepaliveMs?: number;
  /**
   * Timeout for the acknowledgement of a keepalive ping, in milliseconds.
   *
   * @default 20000
   */
  readonly keepaliveTimeoutMs?: number;
}

/** Validated server limits with defaults applied. */
export type CheckedLimits = Required<GrpcServerLimits>;

const MIB = 2 ** 20;

/** The table of `GrpcServerLimits`. */
export const GRPC_SERVER_LIMITS = {
  connectionsMax: { default: 4_096, min: 1, flag: "max-connections" },
  streamsPerConnectionMax: { default: 4_096, min: 1 },
  streamsMax: { default: 16_384, min: 1, flag: "max-calls" },
  messageBytesMax: { default: 2 * MIB, min: 1 },
  requestsBytesMax: { default: 64 * MIB, min: 1 },
  requestsBytesPerConnectionMax: { default: 16 * MIB, min: 1 },
  responsesBytesMax: { default: 128 * MIB, min: 1 },
  responsesBytesPerConnectionMax: { default: 16 * MIB, min: 1 },
  watchesBytesMax: { default: 256 * MIB, min: 1 },
  stallTimeoutMs: { default: 2_000, min: 1 },
  resetsMax: { default: 20_000, min: 1 },
  resetsPerSecondMax: { default: 1_000, min: 1 },
  firstByteTimeoutMs: { default: 5_000, min: 1 },
  receiveTimeoutMs: { default: 30_000, min: 1 },
  sendTimeoutMs: { default: 60_000, min: 1 },
  keepaliveMs: { default: 30_000, min: 1 },
  keepaliveTimeoutMs: { default: 20_000, min: 1 },
} as const satisfies ServerOptionTable<GrpcServerLimits>;

/** Limits whose defaults follow the memory of the process. */
const SCALED_LIMITS = [
  "streamsMax",
  "requestsBytesMax",
  "requestsBytesPerConnectionMax",
  "responsesBytesMax",
  "responsesBytesPerConnectionMax",
  "watchesBytesMax",
] as const;

/**
 * Validates limits and applies defaults.
 *
 * @throws ConfigError if a limit is not a positive integer.
 */
export function checkLimits(limits: GrpcServerLimits): CheckedLimits {
  const checked = applyOptionTable(limits, GRPC_SERVER_LIMITS);
  for (const name of SCALED_LIMITS) checked[name] = limits[name] ?? memoryBudget(checked[name]);
  // A default that shrank with the memory could leave no capacity for requests of the maximum size.
  checked.requestsBytesMax = limits.requestsBytesMax ??
    Math.max(checked.requestsBytesMax, 4 * checked.messageBytesMax);
  checked.requestsBytesPerConnectionMax = limits.requestsBytesPerConnectionMax ??
    Math.max(checked.requestsBytesPerConnectionMax, 2 * checked.messageBytesMax);
  return checked;
}
