/**
 * Classifies the errors of trace commands as either printed output or block failures.
 *
 * @module
 */

import {
  CompactedError,
  ConfChangeError,
  ConfigError,
  LocalMessageError,
  MessageRejectedError,
  PeerNotFoundError,
  ProposalDroppedError,
  SnapshotRequestDroppedError,
  SnapshotTemporarilyUnavailableError,
  UnavailableError,
} from "../../../../src/raft/mod.ts";

/** An error from the test environment that is printed as trace output, like a Raft error. */
export class CommandError extends Error {
  override name = "CommandError";
}

const PRINTED_ERRORS = [
  CommandError,
  CompactedError,
  ConfChangeError,
  ConfigError,
  LocalMessageError,
  MessageRejectedError,
  PeerNotFoundError,
  ProposalDroppedError,
  SnapshotRequestDroppedError,
  SnapshotTemporarilyUnavailableError,
  UnavailableError,
];

/**
 * Whether `error` may appear in a trace's expected output. Invariant violations, storage failures
 * and bugs always fail the block.
 */
export function isPrintedError(error: unknown): error is Error {
  return PRINTED_ERRORS.some((kind) => error instanceof kind);
}
