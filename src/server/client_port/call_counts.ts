/**
 * Cumulative call and traffic counters of the gRPC server.
 *
 * @module
 */

/** Call counters for one method. */
export interface CallCounts {
  /** Number of calls started. */
  started: number;
  /** Number of completed calls, indexed by gRPC status code. */
  readonly ended: number[];
}

/** Client traffic, in bytes of gRPC messages and HTTP bodies. */
export interface Traffic {
  /** Bytes received from clients. */
  receivedBytes: number;
  /** Bytes sent to clients. */
  sentBytes: number;
}

/** Server counters since startup. */
export interface ServerCounts {
  /** Live call counters by method path. A gateway adds its calls to them. */
  readonly calls: ReadonlyMap<string, CallCounts>;
  /** Bytes received and sent. */
  readonly traffic: Readonly<Traffic>;
  /** Current usage and size of each memory budget, in bytes. */
  readonly memory: readonly { budget: string; used: number; limit: number }[];
  /** Number of times that a response has waited for memory. */
  readonly waits: number;
  /** Number of stalled connections closed to free response memory. */
  readonly evictions: number;
}
