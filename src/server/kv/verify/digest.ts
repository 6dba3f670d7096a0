/**
 * A canonical form of the store's state, for comparing members. It does not depend on how far a
 * member has purged its compacted rows.
 *
 * @module
 */

import type { RowRef } from "../index/version_slots.ts";
import { isUnreachable } from "../mvcc/purge.ts";
import type { Database } from "../database/database.ts";
import { HistoryTable } from "../database/history_table.ts";
import type { StoreTables } from "../store/tables.ts";
import { hashRecords } from "./state_hash.ts";
import type { DigestChunk } from "../../../api/node.ts";

/** Bounds of a chunk, which has at least one row. */
const CHUNK_ROWS = 256;
const CHUNK_BYTES = 128 * 1024;

/**
 * Yields the counters, leases, alarms, users, roles and readable key versions as of the first chunk.
 * No row may be purged until the end.
 *
 * @param reader Connection with an open read transaction. It is ended early, so that checkpoints
 * continue: history rows are immutable.
 * @throws KvCorruptError if a row is corrupt.
 */
export function* stateChunks(reader: Database, tables: StoreTables): Generator<DigestChunk> {
  const { revision, compactedRevision, sequence: last } = tables.meta;
  const records = hashRecords(reader, 0);
  reader.rollback();
  yield { table: "metadata" };
  yield `${revision} ${compactedRevision} ${records}\n`;
  yield { table: "history" };
  const history = new HistoryTable(reader);
  const { index } = tables.versions;
  for (let next = 1; next <= last;) {
    const { versions } = index;
    const ids = index.rowsFrom(next, CHUNK_ROWS);
    if (ids.length === 0) return;
    const rows: RowRef[] = [];
    let bytes = 0;
    for (const id of ids) {
      const row = versions.row(id);
      next = row.sequence + 1;
      if (row.sequence > last) break;
      if (isUnreachable(versions, id, compactedRevision)) continue;
      rows.push(row);
      if ((bytes += row.recordBytes) >= CHUNK_BYTES) break;
    }
    yield history.read(rows);
  }
}
