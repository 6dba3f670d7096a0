/**
 * Write operations on the log database, as plain data. A list of them forms one transaction.
 *
 * @module
 */

import type { PeerId, RaftLogEntry } from "../../../raft/mod.ts";
import type { RegionState } from "../../region_state.ts";

/** Appends entries that follow the last row of the region. */
export interface AppendOperation {
  readonly kind: "append";
  readonly slot: number;
  readonly regionId: number;
  readonly entries: readonly RaftLogEntry[];
}

/** Deletes a region's log rows from `low` to `high` (inclusive). */
export interface DeleteOperation {
  readonly kind: "delete";
  readonly slot: number;
  readonly low: number;
  readonly high: number;
}

/** Creates or replaces a region's row. */
export interface SaveRegionOperation {
  /** `create-region` inserts the row; `save-region` updates an existing row. */
  readonly kind: "create-region" | "save-region";
  /** Small integer that identifies the region in `raft_log` keys. */
  readonly slot: number;
  /** ID of the region (Raft group). */
  readonly regionId: number;
  /** ID of this replica within the region. */
  readonly peerId: PeerId;
  /** Region state to persist. */
  readonly state: RegionState;
}

/** Deletes all rows of a region and stores its tombstone. */
export interface DestroyRegionOperation {
  readonly kind: "destroy-region";
  readonly slot: number;
  readonly regionId: number;
  readonly peerId: PeerId;
}

/** Replaces a region's snapshot, or deletes it if `data` is undefined. */
export interface SaveSnapshotOperation {
  readonly kind: "save-snapshot";
  readonly slot: number;
  readonly regionId: number;
  readonly index: number;
  readonly data: Uint8Array | undefined;
}

/** Replaces the cluster bootstrap record. */
export interface SaveBootstrapOperation {
  readonly kind: "save-bootstrap";
  readonly record: string;
}

/** Releases up to `pagesMax` free pages from the database file. */
export interface VacuumOperation {
  readonly kind: "vacuum";
  readonly pagesMax: number;
}

/** Rewrites one page unchanged, as the first transaction of a WAL. See `writer.ts`. */
export interface ResetOperation {
  readonly kind: "reset";
}

/** One step of a transaction. */
export type WriteOperation =
  | AppendOperation
  | DeleteOperation
  | SaveRegionOperation
  | DestroyRegionOperation
  | SaveSnapshotOperation
  | SaveBootstrapOperation
  | VacuumOperation
  | ResetOperation;
