/**
 * The interface between a replica and its continuous backup, which runs outside the node.
 *
 * @module
 */

import type { MemberList } from "../../base/members.ts";
import type { Logger, RaftLogEntry } from "../../raft/mod.ts";
import type { BackupDescription } from "../../storage/backup_format.ts";
import type { Clock } from "./clock.ts";

/**
 * The state of a continuous backup, as far as this member knows it.
 * @ignore
 */
export interface BackupStatus {
  /** Last log index that is known to be in the destination, or 0. */
  readonly index: number;
  /**
   * Milliseconds since the destination could last restore every committed write or, if that is
   * unknown, since this member started. A follower's value can be 70 seconds too high.
   */
  readonly ageMs: number;
  /** Number of times since startup that this member had to skip entries that it no longer had. */
  readonly gaps: number;
  /** Why the backup is failing or behind, if it is. */
  readonly problem: string | undefined;
}

/** Keeps the log after `index` from compaction, as long as it fits in `bytesMax`. */
export interface LogHold {
  readonly index: number;
  readonly bytesMax: number;
}

/** A continuous backup, as the node sees it. */
export interface BackupAgent {
  hold(): LogHold;
  status(): BackupStatus;
  /** Ships the remaining entries before a graceful stop. Takes a bounded time, and never rejects. */
  flush(): Promise<void>;
  stop(): void;
}

/** A replica, as its continuous backup sees it. */
export interface CommittedLog {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the cluster's time in Unix milliseconds. */
  wallMs(): number;
  /** The fingerprint is empty before bootstrap. Only initial members know of a restore. */
  identity(): { clusterId: string; fingerprint: string; isRestored: boolean };
  state(): {
    /** The term in which this replica leads and has applied an entry, or 0. */
    leaderTerm: number;
    hasLeader: boolean;
    firstIndex: number;
    /** 0 while the replica is out of service. */
    lastApplied: number;
    commitIndex: number;
    members: MemberList;
  };
  /** Returns the agreed build or, without one, that of this member's state machine. May be empty. */
  build(): string;
  /** Returns applied entries from `index` on, or none if that entry is not available. */
  entries(index: number, bytesMax: number): readonly RaftLogEntry[];
  /** Waits until this replica has applied everything that was committed before the call. */
  barrier(): Promise<unknown>;
  /** Streams a snapshot of the applied state. Calls `describe` first. */
  snapshot(
    describe: (description: BackupDescription) => void,
    signal: AbortSignal,
  ): AsyncIterable<Uint8Array>;
}
