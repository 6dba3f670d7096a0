/**
 * The types of log entries and snapshots.
 *
 * @module
 */

export type {
  ConfState,
  EntryType,
  PeerId,
  RaftLogEntry,
  Snapshot,
  SnapshotMetadata,
} from "../../raft/mod.ts";
