/**
 * The invariants that the simulator checks, and the error for a violation.
 *
 * @module
 */

import { RaftError } from "../raft/mod.ts";

/**
 * The properties a run is checked for.
 * @ignore
 */
export type Invariant =
  /** All participating nodes have the same cluster identity. */
  | "one-bootstrap"
  /** No node accepts a second process of a member that responds, or one that it has rejected. */
  | "one-process"
  /** A replica that has lost its past is refused, and no other replica is. */
  | "lost-state"
  /** At most one leader is elected per term (Raft §5.2). */
  | "election-safety"
  /** A leader never overwrites or deletes entries of its log (Raft §5.3). */
  | "leader-append-only"
  /** Logs that share an entry's index and term are identical up to that entry (Raft §5.3). */
  | "log-matching"
  /** A leader has every entry committed in an earlier term (Raft §5.4). */
  | "leader-completeness"
  /** No two replicas apply different commands at one index (Raft §5.4.3). */
  | "state-machine-safety"
  /** Term, vote and commit index never regress, even across restarts. */
  | "monotonicity"
  /** applied <= commit <= last. */
  | "index-order"
  /** Acknowledged state is durable locally, and committed entries are durable on a quorum. */
  | "durability"
  /** At most one configuration change is pending (thesis §4.1). */
  | "one-configuration-change"
  /** Quorums of consecutive configurations overlap (thesis §4.3). */
  | "overlapping-quorums"
  /** The id of a member that was removed is never used again. */
  | "unique-peers"
  /** Named members change roles only as the operator asked. */
  | "roles"
  /** A destroyed replica never runs again. */
  | "tombstone"
  /** Replicas at the same applied index have the same state. */
  | "equal-state"
  /** The application version depends on the log alone, and rises only with all members. */
  | "version"
  /** One wrong clock does not move the time of commands forward. */
  | "command-time"
  /** A command is applied at most once, and never if it was reported as dropped. */
  | "exactly-once"
  /** Reads and writes take effect at one moment between call and response. */
  | "linearizability"
  /** SQL transactions have one serial order that respects real time, and each sees one state. */
  | "serializability"
  /** No unexpected exception is thrown and no peer fails. */
  | "no-exception"
  /** Key-value responses and watch events match the committed commands. */
  | "store-semantics"
  /** A watcher or a reader of `changes()` receives each matching event exactly once, in order. */
  | "watch-order"
  /** A lease lasts for its granted TTL, and expires promptly once keep-alives stop. */
  | "lease-life"
  /** A live majority makes progress, and calls and snapshots do not delay it. */
  | "availability"
  /** After faults stop, the replicas converge and serve requests. */
  | "convergence";

/** An invariant was violated, indicating a bug in the simulated system or the simulator. */
export class InvariantViolation extends RaftError {
  static {
    this.brand("InvariantViolation");
  }

  /** The violated invariant. */
  readonly invariant: Invariant;

  /** Creates an error whose message starts with the invariant's name. */
  constructor(invariant: Invariant, message: string, options?: { cause?: unknown }) {
    super("SIM_INVARIANT", `${invariant}: ${message}`, options);
    this.invariant = invariant;
  }
}

/** Fails the run by throwing an `InvariantViolation`. */
export function violated(invariant: Invariant, message: string, cause?: unknown): never {
  throw new InvariantViolation(invariant, message, { cause });
}

/** Converts the exception that has ended a run. */
export function asViolation(error: unknown): InvariantViolation {
  if (error instanceof InvariantViolation) return error;
  const text = error instanceof Error ? error.stack ?? error.message : String(error);
  return new InvariantViolation("no-exception", text, { cause: error });
}
