/**
 * The `history` table. Each row holds one key version as a record: a protobuf `KeyValue`, framed as
 * field 2. Concatenated records are therefore both the `kvs` of a `RangeResponse` and the `pairs`
 * of a snapshot's `Versions`, and SQLite returns a whole page of rows as one blob that can be sent
 * as it is. Every record that is read is verified.
 *
 * @module
 */

import * as pb from "../../proto/generated/etcd.ts";
import type { RowRef } from "../index/version_slots.ts";
import { KvCorruptError } from "../model/errors.ts";
import { type KeyValue, NO_BYTES } from "../model/types.ts";
import type { Database, Query, RowWriter, Statement } from "./database.ts";
import { historyChecksum } from "./row_checksum.ts";

/** Bounds of a page of {@linkcode HistoryTable.pages}. A page has at least one row. */
const PAGE_ROWS = 512;
const PAGE_BYTES = 256 * 1024;

/** Minimum size of the buffer in which records wait for insertion. */
const PENDING_BYTES = 256 * 1024;

/** SQL that concatenates records in the order of the scan. The checksums confirm that order. */
const RECORDS_SQL = "CAST(group_concat(record, '') AS BLOB)";

/** Consecutive rows and their concatenated records. */
export interface HistoryPage {
  readonly rows: readonly RowRef[];
  readonly records: Uint8Array;
}

/** Decodes verified records. Keys and values are views of `records`. */
export function decodeRecords(records: Uint8Array): readonly KeyValue[] {
  return pb.Versions.decode(records).pairs;
}

/** Encodes pairs as concatenated records. */
export function encodeRecords(pairs: readonly KeyValue[]): Uint8Array {
  return pb.Versions.encode({ pairs });
}

/** Reads and writes the `history` rows of one connection. */
export class HistoryTable {
  readonly #path: string;
  /** Records that may not have been inserted yet. The buffer is reused once they are. */
  #pending: Uint8Array = NO_BYTES;
  #pendingBytes = 0;
  readonly #allocate = (length: number): Uint8Array => {
    if (this.#pendingBytes + length > this.#pending.length) {
      this.#insert.flush();
      this.#pendingBytes = 0;
      if (length > this.#pending.length) this.#pending = new Uint8Array(PENDING_BYTES + length);
    }
    return this.#pending.subarray(this.#pendingBytes, this.#pendingBytes += length);
  };
  readonly #insert: RowWriter;
  readonly #delete: Statement;
  readonly #one: Query<readonly ["bytes"]>;
  readonly #listed: Query<readonly ["bytes?"]>;
  readonly #between: Query<readonly ["bytes?"]>;
  readonly #refs: Query<readonly ["text?"]>;

  constructor(database: Database) {
    this.#path = database.path;
    // Any failure rolls back the whole transaction, so `OR FAIL` safely avoids a statement journal.
    this.#insert = database.rowWriter("INSERT OR FAIL INTO history VALUES", "(?, ?, ?)");
    this.#delete = database.prepare(
      "DELETE FROM history WHERE sequence IN (SELECT value FROM json_each(?))",
    );
    this.#one = database.query("SELECT record FROM history WHERE sequence = ?", ["bytes"]);
    this.#listed = database.query(
      `SELECT ${RECORDS_SQL} FROM json_each(?) CROSS JOIN history ON sequence = value`,
      ["bytes?"],
    );
    this.#between = database.query(
      `SELECT ${RECORDS_SQL} FROM history WHERE sequence BETWEEN ? AND ?`,
      ["bytes?"],
    );
    // A column of the wrong type yields a checksum that matches no record. The unary plus keeps
    // SQLite from preparing the statement again for each bound limit.
    this.#refs = database.query(
      `SELECT group_concat(sequence || ',' || bytes || ',' || checksum) FROM (
         SELECT sequence, ifnull(octet_length(record), 0) AS bytes,
           iif(typeof(record) = 'blob' AND typeof(checksum) = 'integer', checksum, -1) AS checksum
         FROM history WHERE sequence > ? AND sequence <= ? ORDER BY sequence LIMIT +?)`,
      ["text?"],
    );
  }

  /** Appends a row. The caller may reuse the bytes of `pair` afterwards. */
  append(sequence: number, pair: KeyValue): RowRef {
    const record = pb.Versions.encode({ pairs: [pair] }, this.#allocate);
    const checksum = historyChecksum(sequence, record);
    this.#insert.add(sequence, checksum, record);
    return { sequence, recordBytes: record.length, checksum };
  }

  /** Deletes rows by sequence number. */
  delete(sequences: readonly number[]): void {
    this.#insert.flush();
    this.#delete.run(JSON.stringify(sequences));
  }

  /**
   * Returns the concatenated records of `rows`, with one query.
   *
   * @throws KvCorruptError if a row is missing or corrupt.
   */
  read(rows: readonly RowRef[]): Uint8Array {
    if (rows.length === 0) return NO_BYTES;
    const found = rows.length === 1
      ? this.#one.first(rows[0].sequence)
      : this.#listed.first(JSON.stringify(rows.map(({ sequence }) => sequence)));
    const page = { rows, records: found?.[0] ?? NO_BYTES };
    this.#verify(page);
    return page.records;
  }

  /**
   * Iterates over the rows up to `last` in write order. No query stays open between pages.
   *
   * @param report Receives each corrupt row, which is then left out. By default, the first one throws
   * `KvCorruptError`.
   */
  *pages(
    last: number = Number.MAX_SAFE_INTEGER,
    report?: (found: string) => void,
  ): Generator<HistoryPage> {
    for (let after = Number.MIN_SAFE_INTEGER, count = PAGE_ROWS;;) {
      const rows = this.#refsAfter(after, last, count);
      if (rows.length === 0) return;
      after = rows[rows.length - 1].sequence;
      // Query about as many rows as fit in a page, because excess rows are read again.
      count = Math.min(rows.length === count ? count + 1 + (count >> 3) : rows.length, PAGE_ROWS);
      const page = { rows, records: this.#between.first(rows[0].sequence, after)![0] ?? NO_BYTES };
      if (report === undefined) this.#verify(page);
      if (report === undefined || firstCorrupt(page) === undefined) yield page;
      else yield* this.#intactRows(rows, report);
    }
  }

  #refsAfter(after: number, last: number, count: number): RowRef[] {
    const numbers: number[] = JSON.parse(`[${this.#refs.first(after, last, count)![0] ?? ""}]`);
    const rows: RowRef[] = [];
    for (let at = 0, bytes = 0; at < numbers.length && bytes < PAGE_BYTES; at += 3) {
      const sequence = numbers[at];
      if (sequence <= after || !Number.isSafeInteger(sequence)) {
        throw new KvCorruptError(this.#path, `row ${sequence} of history is out of order`);
      }
      rows.push({ sequence, recordBytes: numbers[at + 1], checksum: numbers[at + 2] });
      bytes += numbers[at + 1];
      after = sequence;
    }
    return rows;
  }

  *#intactRows(rows: readonly RowRef[], report: (found: string) => void): Generator<HistoryPage> {
    for (const row of rows) {
      const records = this.#between.first(row.sequence, row.sequence)![0] ?? NO_BYTES;
      const page = { rows: [row], records };
      if (firstCorrupt(page) === undefined) yield page;
      else report(`row ${row.sequence} of history fails its checksum`);
    }
  }

  #verify(page: HistoryPage): void {
    const row = firstCorrupt(page);
    if (row === undefined) return;
    const problem = this.#one.first(row.sequence) ? "fails its checksum" : "is missing";
    throw new KvCorruptError(this.#path, `row ${row.sequence} of history ${problem}`);
  }
}

/** Returns the first row whose record does not match its length and checksum. */
function firstCorrupt({ rows, records }: HistoryPage): RowRef | undefined {
  let at = 0;
  for (const row of rows) {
    const record = records.subarray(at, at += row.recordBytes);
    if (record.length === 0 || historyChecksum(row.sequence, record) !== row.checksum) return row;
  }
  return at === records.length ? undefined : rows[rows.length - 1];
}
