/**
 * What a server has counted of its calls since it was made.
 *
 * @module
 */

import { GRPC_STATUS_NAMES } from "../status.ts";

/** Counts of one method. */
export interface CallCounts {
  /** Calls that began. */
  started: number;
  /** Calls that ended, by the number of their status. */
  readonly ended: number[];
}

/** Bytes of messages, and of bodies of HTTP, that came from clients and went to them. */
export interface Traffic {
  /** From clients. */
  receivedBytes: number;
  /** To clients. */
  sentBytes: number;
}

/** What a server has counted. */
export interface ServerCounts {
  /** Calls, by the path of their method. */
  readonly calls: ReadonlyMap<string, Readonly<CallCounts>>;
  /** What was transferred. */
  readonly traffic: Readonly<Traffic>;
}

/** Counts of a method that nobody has called. */
export function newCallCounts(): CallCounts {
  return { started: 0, ended: GRPC_STATUS_NAMES.map(() => 0) };
}
