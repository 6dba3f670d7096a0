/**
 * Streams snapshots of the store, each from a dedicated read connection.
 *
 * @module
 */

import { freeBytes } from "../../../api/internal.ts";
import type { SnapshotChunks } from "../../../api/transport.ts";
import * as pb from "../../proto/generated/etcd.ts";
import { type Database, reasonOf } from "../database/database.ts";
import { KvCorruptError, KvReadError, KvSnapshotError } from "../model/errors.ts";
import { sequenceHash } from "../index/history_index.ts";
import { ROWS_DIFFER } from "../verify/consistency.ts";
import { readAlarms, readLeases } from "../mvcc/lease_table.ts";
import { readMeta, readRecords } from "../database/schema.ts";
import {
  type EncodedRecord,
  encodeSnapshot,
  SNAPSHOT_CHUNK_BYTES,
  SNAPSHOT_VERSION,
  type SnapshotRecord,
} from "./codec.ts";
import { HistoryTable } from "../database/history_table.ts";

/** Callbacks for the owner of a snapshot's connection. */
export interface SnapshotListener {
  /** Returns whether a restore has closed the connection. */
  isReplaced(): boolean;
  /** Called once only history rows are left to read. Rows appended later are ignored. */
  onHistory(): void;
  /** Called after the connection is closed. */
  onClose(): void;
  /** Called if a corrupt row is found. */
  onCorruption(error: KvCorruptError): void;
}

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
  let sum = 0;
  for (const { rows, records } of new HistoryTable(reader).pages(meta.sequence)) {
    const sequences = pb.Versions.encode({ sequences: rows.map(({ sequence }) => sequence) });
    yield pb.SnapshotRecord.embed("versions", [sequences, records]);
    freeBytes(records);
    for (const { sequence } of rows) sum = (sum + sequenceHash(sequence)) | 0;
  }
  // Check for missing rows here: the receiver cannot distinguish them from compacted rows.
  if (sum !== historySum) throw new KvCorruptError(reader.path, ROWS_DIFFER);
}

/**
 * Streams the state visible to `reader`, and closes `reader` when the stream ends or is cancelled.
 */
export function snapshotChunks(
  reader: Database,
  { isReplaced, onHistory, onClose, onCorruption }: SnapshotListener,
): SnapshotChunks {
  const spare: Uint8Array[] = [];
  const chunks = encodeSnapshot(recordsOf(reader, onHistory), spare);
  const release = () => {
    chunks.return(undefined);
    reader.close();
    onClose();
  };
  return {
    [Symbol.asyncIterator]: () => ({
      next() {
        try {
          const result = chunks.next();
          if (result.done === true) release();
          return Promise.resolve(result);
        } catch (cause) {
          const isInterrupted = isReplaced();
          release();
          if (isInterrupted) return Promise.reject(new KvReadError("KV_READ_INTERRUPTED"));
          if (cause instanceof KvCorruptError) onCorruption(cause);
          if (cause instanceof KvSnapshotError) return Promise.reject(cause);
          const message = `cannot stream the snapshot: ${reasonOf(cause)}`;
          return Promise.reject(new KvSnapshotError(message, { cause }));
        }
      },
      return() {
        release();
        return Promise.resolve({ done: true, value: undefined });
      },
    }),
    recycle(chunk) {
      if (chunk.length === SNAPSHOT_CHUNK_BYTES && spare.length === 0) spare.push(chunk);
    },
  };
}
