/**
 * Taking snapshots of the store, each over a connection of its own.
 *
 * @module
 */

import { freeBytes } from "../../base/free_bytes.ts";
import type { SnapshotChunks } from "../../node/contract/state_machine.ts";
import { type Database, reasonOf } from "../sqlite/database.ts";
import { KvCorruptError, KvSnapshotError } from "../model/errors.ts";
import { readAlarms, readLeases } from "../mvcc/lease_table.ts";
import { readMeta, readRecords } from "../sqlite/schema.ts";
import {
  encodeSnapshot,
  SNAPSHOT_CHUNK_BYTES,
  SNAPSHOT_VERSION,
  type SnapshotRecord,
} from "./codec.ts";
import { VersionTable } from "../mvcc/version_table.ts";

/**
 * Everything in the store as one read transaction of `reader` sees it; the value of a version is gone
 * when the next record is asked for.
 */
function* recordsOf(reader: Database): Generator<SnapshotRecord> {
  yield { header: { version: SNAPSHOT_VERSION, ...readMeta(reader) } };
  for (const [key, value] of readRecords(reader, "node_state")) yield { nodeState: { key, value } };
  for (const [key, value] of readRecords(reader, "auth")) yield { auth: { key, value } };
  for (const [id, lease] of readLeases(reader)) yield { lease: { id, ...lease } };
  for (const alarm of readAlarms(reader)) yield { alarm };
  const [newest] = reader.query("SELECT max(sequence) FROM history", ["integer?"]).first()!;
  let last: number | null = null;
  for (const version of new VersionTable(reader).history()) {
    yield { version };
    last = version.sequence;
    freeBytes(version.value);
  }
  // Some runtimes end an iteration without an error when its connection is closed.
  if (last !== newest) {
    throw new KvSnapshotError(
      `Cannot go on with the snapshot: it ended at row ${last} of ${newest}`,
    );
  }
}

/**
 * Streams the state that `reader` sees; it is closed at the end, or when the stream is given up.
 *
 * @param closed is called once, after `reader` was closed.
 * @param damaged is called when a row turns out to be.
 */
export function snapshotChunks(
  reader: Database,
  closed: () => void,
  damaged: (error: KvCorruptError) => void,
): SnapshotChunks {
  const spare: Uint8Array[] = [];
  const chunks = encodeSnapshot(recordsOf(reader), spare);
  const release = () => {
    chunks.return(undefined);
    reader.close();
    closed();
  };
  return {
    [Symbol.asyncIterator]: () => ({
      next() {
        try {
          const result = chunks.next();
          if (result.done === true) release();
          return Promise.resolve(result);
        } catch (cause) {
          release();
          if (cause instanceof KvCorruptError) damaged(cause);
          if (cause instanceof KvSnapshotError) return Promise.reject(cause);
          const message = `Cannot go on with the snapshot: ${reasonOf(cause)}`;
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
