/**
 * In-flight state of simulated clients: operations, and the request made for each attempt.
 *
 * @module
 */

import type { SessionCommand, SessionKey } from "../../node/mod.ts";
import type { Host } from "../cluster/host.ts";
import type { Operation } from "./machine.ts";
import type { Attempt } from "../checks/region_oracle.ts";

/** A client operation, including all its retries. */
export interface PendingOperation {
  readonly client: number;
  readonly operation: Operation;
  /** Logical timestamp of the call, in the total order of all calls and returns. */
  readonly calledAt: number;
  /** For a write, each proposal made so far. */
  readonly attempts: Attempt[];
  /** Session and sequence number shared by all retries, if the operation uses a session. */
  readonly session: SessionCommand | undefined;
  /** Whether any attempt has an unknown outcome. */
  isUncertain: boolean;
}

/** A request to a node. */
export interface Call {
  readonly pending: PendingOperation;
  readonly host: Host;
  /** Commit index when the request was issued. A read must not be served at a lower index. */
  readonly floor: number;
  /** The oracle's record of the proposal. Undefined for reads. */
  readonly attempt: Attempt | undefined;
}

/** Client-side session state. */
export interface ClientSession {
  readonly key: SessionKey;
  /** Sequence number of the session's latest command. */
  sequence: number;
  /** Sequence number up to which the client no longer needs results. */
  acknowledged: number;
}
