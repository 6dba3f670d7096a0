/**
 * Per-replica limits on queue and message sizes.
 *
 * @module
 */

import { checkOptionNames } from "../../base/option_names.ts";
import { applyOptionTable, type OptionTable } from "../../raft/mod.ts";

/** Backpressure and batching limits of a replica. */
export interface PeerLimits {
  /**
   * Maximum number of pending proposals, up to 32,768.
   * @default 16384
   */
  readonly pendingProposalsMax?: number;
  /**
   * Maximum total size of pending proposals, in bytes.
   * @default 64 MiB
   */
  readonly pendingProposalBytesMax?: number;
  /**
   * Maximum number of pending reads.
   * @default 65536
   */
  readonly pendingReadsMax?: number;
  /**
   * Maximum size of one command, in bytes. `open` allows up to 16 MiB.
   * @default 1.5 MiB
   */
  readonly commandBytesMax?: number;
  /**
   * Maximum entries per proposal message.
   * @default 1024
   */
  readonly proposalEntriesMax?: number;
  /**
   * Maximum entry bytes per append or proposal message, up to 16 MiB. A larger command is sent
   * alone.
   * @default 1 MiB
   */
  readonly appendBytesMax?: number;
  /**
   * Maximum in-flight append messages per follower.
   * @default 256
   */
  readonly inflightMessagesMax?: number;
  /**
   * Maximum in-flight command bytes per follower. Raise it only if the link's bandwidth-delay
   * product is larger.
   * @default 8 MiB
   */
  readonly inflightBytesMax?: number;
  /**
   * Maximum in-flight entries per follower. Together with `inflightBytesMax`, bounds the memory and
   * the blocking disk read for a lagging follower: each entry costs about 1 KiB beyond its size. The
   * default allows 50,000 entries per second at a round trip of 80 ms.
   * @default 4096
   */
  readonly inflightEntriesMax?: number;
  /**
   * Maximum uncommitted command bytes in the leader's log. Above it, local proposals wait, and
   * forwarded proposals are dropped and time out.
   * @default 128 MiB
   */
  readonly uncommittedBytesMax?: number;
  /**
   * Maximum bytes of committed entries queued for the state machine.
   * @default 4 MiB
   */
  readonly applyBytesMax?: number;
}

/** Limits with defaults applied. */
export type CheckedLimits = Required<PeerLimits>;

const MIB = 1024 * 1024;

/**
 * Upper bound on `pendingProposalsMax`, set by the leader's deduplication window (see
 * `../peer/forwarded_proposals.ts`).
 */
export const PENDING_PROPOSALS_BOUND = 32_768;

const LIMIT_OPTIONS = {
  pendingProposalsMax: { default: 16_384, min: 1, max: PENDING_PROPOSALS_BOUND },
  pendingProposalBytesMax: { default: 64 * MIB, min: 1 },
  pendingReadsMax: { default: 65_536, min: 1 },
  commandBytesMax: { default: 1.5 * MIB, min: 1 },
  proposalEntriesMax: { default: 1024, min: 1 },
  // The transport drops a message above its own limit, so a follower would never catch up.
  appendBytesMax: { default: MIB, min: 1, max: 16 * MIB },
  inflightMessagesMax: { default: 256, min: 1 },
  inflightBytesMax: { default: 8 * MIB, min: 1 },
  inflightEntriesMax: { default: 4096, min: 1 },
  uncommittedBytesMax: { default: 128 * MIB, min: 1 },
  applyBytesMax: { default: 4 * MIB, min: 1 },
} satisfies OptionTable<PeerLimits>;

/**
 * Validates limits and fills in defaults.
 *
 * @throws ConfigError if a limit is invalid.
 */
export function checkLimits(limits: PeerLimits = {}): CheckedLimits {
  checkOptionNames(limits, LIMIT_OPTIONS, "limits");
  return applyOptionTable(limits, LIMIT_OPTIONS, "limits");
}

/** Log compaction thresholds and retention. */
export interface CompactionOptions {
  /**
   * Number of applied entries above which the log is compacted.
   * @default 50000
   */
  readonly entriesMax?: number;
  /**
   * Size of applied entries, in bytes, above which the log is compacted.
   * @default 64 MiB
   */
  readonly bytesMax?: number;
  /**
   * Maximum applied entries retained after compaction, for followers that lag slightly.
   * @default 10000
   */
  readonly keepEntries?: number;
  /**
   * Maximum bytes of applied entries retained after compaction.
   * @default 16 MiB
   */
  readonly keepBytes?: number;
  /**
   * Maximum applied entries that a leader retains for a lagging follower that was active in the
   * last 120 election timeouts. Followers further behind get a snapshot.
   * @default 1000000
   */
  readonly laggingEntriesMax?: number;
  /**
   * Maximum bytes of applied entries that a leader retains for a lagging follower.
   * @default 512 MiB
   */
  readonly laggingBytesMax?: number;
}

/** The table of `CompactionOptions`. */
export const COMPACTION_OPTIONS = {
  entriesMax: { default: 50_000, min: 1 },
  bytesMax: { default: 64 * MIB, min: 1 },
  keepEntries: { default: 10_000, min: 0 },
  keepBytes: { default: 16 * MIB, min: 0 },
  laggingEntriesMax: { default: 1_000_000, min: 1 },
  laggingBytesMax: { default: 512 * MIB, min: 1 },
} satisfies OptionTable<CompactionOptions>;
