/**
 * Server limits on connections, streams, memory and time. See `docs/reference/limits.md`.
 *
 * @module
 */

import { memoryBudget } from "../base/memory.ts";
import { checkInteger } from "../../api/internal.ts";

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

/** Default server limits. */
export const GRPC_SERVER_LIMITS: CheckedLimits = {
  connectionsMax: 4_096,
  streamsPerConnectionMax: 4_096,
  streamsMax: 16_384,
  messageBytesMax: 2 * MIB,
  requestsBytesMax: 64 * MIB,
  requestsBytesPerConnectionMax: 16 * MIB,
  responsesBytesMax: 128 * MIB,
  responsesBytesPerConnectionMax: 16 * MIB,
  watchesBytesMax: 256 * MIB,
  stallTimeoutMs: 2_000,
  resetsMax: 20_000,
  resetsPerSecondMax: 1_000,
  firstByteTimeoutMs: 5_000,
  receiveTimeoutMs: 30_000,
  sendTimeoutMs: 60_000,
  keepaliveMs: 30_000,
  keepaliveTimeoutMs: 20_000,
};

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
  const checked: Record<keyof CheckedLimits, number> = { ...GRPC_SERVER_LIMITS };
  for (const name of SCALED_LIMITS) checked[name] = memoryBudget(checked[name]);
  // Leave capacity for several requests of the maximum size.
  const { messageBytesMax = checked.messageBytesMax } = limits;
  checked.requestsBytesMax = Math.max(checked.requestsBytesMax, 4 * messageBytesMax);
  checked.requestsBytesPerConnectionMax = Math.max(
    checked.requestsBytesPerConnectionMax,
    2 * messageBytesMax,
  );
  for (const [name, value] of Object.entries(limits) as [keyof CheckedLimits, number][]) {
    if (value === undefined) continue;
    checkInteger(name, value, 1);
    checked[name] = value;
  }
  return checked;
}
