/**
 * What clients may take of a server: connections, streams, bytes and time. What holds in sum is in
 * `docs/limits.md`.
 *
 * @module
 */

import { checkInteger } from "../../raft/mod.ts";

/** The limits of a server. Each is a positive integer. */
export interface GrpcServerLimits {
  /** Most connections; beyond it new ones are closed at once. Default 4,096. */
  readonly connectionsMax?: number;
  /**
   * Most calls and streams under way on one connection, as the server announces it; clients keep
   * further ones waiting. Default 4,096.
   */
  readonly streamsPerConnectionMax?: number;
  /** Most calls and streams under way; beyond it `RESOURCE_EXHAUSTED`. Default 16,384. */
  readonly streamsMax?: number;
  /** Bytes of the longest message of a client; beyond it `RESOURCE_EXHAUSTED`. Default 2 MiB. */
  readonly messageBytesMax?: number;
  /** Bytes of requests that arrive or are served; beyond it clients are held back. Default 64 MiB. */
  readonly requestsBytesMax?: number;
  /** The same of one connection. Default 16 MiB. */
  readonly requestsBytesPerConnectionMax?: number;
  /** Bytes of responses that clients have not taken; beyond it reads wait. Default 128 MiB. */
  readonly responsesBytesMax?: number;
  /** The same of one connection. Default 16 MiB. */
  readonly responsesBytesPerConnectionMax?: number;
  /** Calls that a client may give up at once on one connection. Default 20,000. */
  readonly resetsMax?: number;
  /** How many of them are forgotten each second. Default 1,000. */
  readonly resetsPerSecondMax?: number;
  /** How long a new connection may be silent, in milliseconds. Default 5,000. */
  readonly firstByteTimeoutMs?: number;
  /** How long a request may take to arrive, in milliseconds. Default 30,000. */
  readonly arrivalTimeoutMs?: number;
  /** How long a client may take to receive a response, in milliseconds. Default 60,000. */
  readonly takingTimeoutMs?: number;
  /** How often a client is asked whether it is still there, in milliseconds. Default 30,000. */
  readonly keepaliveMs?: number;
  /** How long it may take to say so, in milliseconds. Default 20,000. */
  readonly keepaliveTimeoutMs?: number;
}

/** The limits with their defaults. */
export type CheckedLimits = Required<GrpcServerLimits>;

const MIB = 2 ** 20;

/** What holds unless it is said otherwise. */
export const GRPC_SERVER_LIMITS: CheckedLimits = {
  connectionsMax: 4_096,
  streamsPerConnectionMax: 4_096,
  streamsMax: 16_384,
  messageBytesMax: 2 * MIB,
  requestsBytesMax: 64 * MIB,
  requestsBytesPerConnectionMax: 16 * MIB,
  responsesBytesMax: 128 * MIB,
  responsesBytesPerConnectionMax: 16 * MIB,
  resetsMax: 20_000,
  resetsPerSecondMax: 1_000,
  firstByteTimeoutMs: 5_000,
  arrivalTimeoutMs: 30_000,
  takingTimeoutMs: 60_000,
  keepaliveMs: 30_000,
  keepaliveTimeoutMs: 20_000,
};

/** Fills in defaults. @throws ConfigError when a limit is not a positive integer */
export function checkLimits(limits: GrpcServerLimits): CheckedLimits {
  const checked: Record<keyof CheckedLimits, number> = { ...GRPC_SERVER_LIMITS };
  for (const [name, value] of Object.entries(limits) as [keyof CheckedLimits, number][]) {
    if (value === undefined) continue;
    checkInteger(name, value, 1);
    checked[name] = value;
  }
  return checked;
}
