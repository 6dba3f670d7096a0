/**
 * What is to be written, as plain data: a list of these operations is one transaction.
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

/** Deletes the rows of a region from `low` to `high`, both included. */
export interface DeleteOperation {
  readonly kind: "delete";
  readonly slot: number;
  readonly low: number;
  readonly high: number;
}

/** Creates or replaces a region's row. */
export interface SaveRegionOperation {
  /** Whether there must be no row yet. */
  readonly kind: "create-region" | "save-region";
  /** The number that stands for the region in the keys of `raft_log`. */
  readonly slot: number;
  /** The region. */
  readonly regionId: number;
  /** The replica. */
  readonly peerId: PeerId;
  /** What to save. */
  readonly state: RegionState;
}

/** Replaces a region's snapshot; without data there is none afterwards. */
export interface SaveSnapshotOperation {
  readonly kind: "save-snapshot";
  readonly slot: number;
  readonly regionId: number;
  readonly index: number;
  readonly data: Uint8Array | undefined;
}

/** Replaces what is stored of the bootstrap of the cluster. */
export interface SaveBootstrapOperation {
  readonly kind: "save-bootstrap";
  readonly bootstrap: string;
}

/** Takes free pages off the end of the database, at most so many. */
export interface VacuumOperation {
  readonly kind: "vacuum";
  readonly pagesMax: number;
}

/** One step of a transaction. */
export type WriteOperation =
  | AppendOperation
  | DeleteOperation
  | SaveRegionOperation
  | SaveSnapshotOperation
  | SaveBootstrapOperation
  | VacuumOperation;
