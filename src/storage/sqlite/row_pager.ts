/**
 * Reads `raft_log` in pages of bounded size. Each page is fetched with a single call, because
 * Deno's row iterators end silently on a read error.
 *
 * @module
 */

import type { Connection, SqlValue, Statement } from "../../base/sqlite.ts";
import { INDEX_MAX, KEY_INDEX_SQL, KEY_SLOT_SQL, KEY_SQL } from "./schema.ts";

/** Maximum number of rows per page. */
const PAGE_ROWS = 512;

/** Payload size (commands and contexts) at which a page of rows ends. */
const PAGE_BYTES = 1024 * 1024;

/** Selected columns: index, term, type, command, context, checksum, slot. */
const COLUMNS = `${KEY_INDEX_SQL}, term, type, command, context, checksum, ${KEY_SLOT_SQL}`;

/** Position of a row in `raft_log`. */
export type RowPosition = readonly [slot: number, index: number];

/** Reads log rows one page at a time. */
export class RowPager {
  readonly #lengths: Statement;
  readonly #rows: Statement;

  constructor(database: Connection) {
    const range = `FROM raft_log WHERE key BETWEEN ${KEY_SQL} AND ${KEY_SQL} ORDER BY key LIMIT ?`;
    // SQLite computes `length()` without loading the blob.
    this.#lengths = database.prepare(
      `SELECT length(command) + ifnull(length(context), 0) ${range}`,
    );
    this.#rows = database.prepare(`SELECT ${COLUMNS} ${range}`);
  }

  /**
   * Yields the rows from `low` to `high` (inclusive). A page ends at the row limit or with the first
   * row that exceeds the byte limit.
   *
   * @param wantedBytes Payload size after which the caller stops, so that no more is read ahead.
   */
  *rows(low: RowPosition, high: RowPosition, wantedBytes = Infinity): Generator<SqlValue[]> {
    for (;;) {
      const limit = Math.min(wantedBytes, PAGE_BYTES);
      const lengths = this.#lengths.all(...low, ...high, PAGE_ROWS);
      if (lengths.length === 0) return;
      let count = 0;
      let bytes = 0;
      do bytes += lengths[count++][0] as number; while (count < lengths.length && bytes <= limit);
      wantedBytes -= bytes;
      const page = this.#rows.all(...low, ...high, count);
      yield* page;
      const [index, slot] = [page.at(-1)![0] as number, page.at(-1)![6] as number];
      if (slot === high[0] && index === high[1]) return;
      low = index === INDEX_MAX ? [slot + 1, 0] : [slot, index + 1];
    }
  }
}
