/**
 * Streams snapshots of the store, each from a dedicated read connection.
 *
 * @module
 */

import { freeBytes } from "../../../api/internal.ts";
import * as pb from "../../proto/generated/etcd.ts";
import type { Database } from "../database/database.ts";
import { completeHistory } from "../verify/consistency.ts";
import { readAlarms, readLeases } from "../mvcc/lease_table.ts";
import { readMeta, readRecords } from "../database/schema.ts";
import {
  type EncodedRecord,
  encodeSnapshot,
  SNAPSHOT_VERSION,
  type SnapshotRecord,
} from "./codec.ts";
import { NO_BYTES } from "../model/types.ts";

/**
 * Yields all records visible to `reader`'s transaction. Key versions are passed on as they are
 * stored, and freed when the next record is requested.
 */
function* recordsOf(
  reader: Database,
  onHistory: () => void,
): Generator<SnapshotRecord | EncodedRecord> {
  const { meta, historySum } = readMeta(reader);
  yield { header: { version: SNAPSHOT_VERSION, ...meta } };
  for (const [key, value] of readRecords(reader, "node_state")) yield { nodeState: { key, value } };
  for (const [key, value] of readRecords(reader, "auth")) yield { auth: { key, value } };
  for (const [id, lease] of readLeases(reader)) yield { lease: { id, ...lease } };
  for (const alarm of readAlarms(reader)) yield { alarm };
  onHistory();
  // Check for missing rows here: the receiver cannot distinguish them from compacted rows.
  for (const { rows, records } of completeHistory(reader, meta.sequence, historySum)) {
    const sequences = pb.Versions.encode({ sequences: rows.map(({ sequence }) => sequence) });
    yield pb.SnapshotRecord.embed("versions", [sequences, records]);
    freeBytes(records);
  }
}

/**
 * Yields an empty chunk, and then the encoded state that is visible to `reader`.
 *
 * @param onHistory Called once only history rows are left to read. Rows appended later are ignored.
 * @param spare Pool of chunk buffers to reuse before allocating.
 */
export function* snapshotChunks(
  reader: Database,
  onHistory: () => void,
  spare: Uint8Array[],
): Generator<Uint8Array, void> {
  yield NO_BYTES;
  yield* encodeSnapshot(recordsOf(reader, onHistory), spare);
}
