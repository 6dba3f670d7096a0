/**
 * Low-level MVCC access to the `history` and `current` tables: appends key versions and looks them
 * up at any point in history. Every row read is verified.
 *
 * A point in history is identified by the sequence number of its last `history` row. Rows are
 * immutable, so a read stays consistent while writes continue.
 *
 * @module
 */

import { AttachedKeys } from "./lease_keys.ts";
import type { ColumnType, Row } from "../sqlite/columns.ts";
import type { Database, Query, RowWriter } from "../sqlite/database.ts";
import { KvCorruptError } from "../model/errors.ts";
import { compareBytes, type KeyRange, successor } from "../model/key_range.ts";
import { VersionCache } from "./version_cache.ts";
import { currentSum, historyChecksum, historySum, keyChecksum } from "../sqlite/row_checksum.ts";
import { NO_LEASE } from "../model/types.ts";
import { type ChainNode, jumpAfter, versionAt } from "./version_chain.ts";
import {
  CORRUPTED_NEWEST,
  CURRENT_CORRUPTED,
  HISTORY_SUM_VALID,
  type HistoryRow,
  leaseFromColumn,
  leaseToColumn,
  type NewVersion,
  setValue,
  type Version,
  VERSION_SQL,
  VERSION_TYPES,
  versionOf,
} from "./version_rows.ts";
import { ROW_BYTES, WorkMeter } from "./work_meter.ts";

/** One page of a range scan. A page of deleted keys has no items, even before the end. */
export interface Page<Item> {
  readonly items: Item[];
  /** Unvisited remainder of the range, or undefined after the last page. */
  readonly rest: KeyRange | undefined;
}

/** Key counts for one page of a range. */
export interface CountedPage {
  /** Key range that the page covers. */
  readonly range: KeyRange;
  /** Number of live keys that are unchanged since the revision being read. */
  readonly existing: number;
  /** Number of keys modified after the revision being read, which need a history lookup. */
  readonly newer: number;
  /** Unvisited remainder of the range, or undefined after the last page. */
  readonly rest: KeyRange | undefined;
}

/**
 * Largest value fetched with a page of rows. Larger values are loaded individually to bound memory.
 */
const INLINE_VALUE_BYTES_MAX = 4 * 1024;

/** Length above which a key ends its page, which bounds the bytes that one query visits. */
const LONG_KEY_BYTES = 4 * 1024;

/** Number of rows that SQLite passes over in the time it takes to return one. */
const SCANNED_PER_ROW = 8;

/** Number of `current` rows counted per query. */
const COUNTED_ROWS = 8 * 1024;

/** SQL condition: a `current` row and the `history` row it references are valid and consistent. */
const NEWEST_VALID =
  `(c.key = h.key AND c.version = h.version AND NOT ${CURRENT_CORRUPTED} AND ${HISTORY_SUM_VALID})`;
/**
 * Single-key form of {@linkcode NEWEST_VALID}; the key is bound a second time. Uses subqueries
 * because a join is ten times slower on Bun.
 */
const SINGLE_KEY_VALID =
  `(h.key = ? AND ${HISTORY_SUM_VALID} AND EXISTS (SELECT 1 FROM current c WHERE c.key = h.key AND ` +
  `c.version = h.version AND NOT ${CURRENT_CORRUPTED}))`;
const FROM_SINGLE_KEY =
  "FROM history h WHERE h.sequence = (SELECT sequence FROM current WHERE key = ?)";
const IS_INLINE = `length(h.value) <= ${INLINE_VALUE_BYTES_MAX}`;
/** Selects the small value of a leased key, which is needed to verify the shared checksum. */
const VALUE_OF_LEASE = `CASE WHEN h.lease IS NOT NULL AND ${IS_INLINE} THEN h.value END`;

const WHOLE_ROW = `SELECT h.value, ${VERSION_SQL}, ${HISTORY_SUM_VALID}, NULL FROM history h`;
const WHOLE_ROW_TYPES = ["bytes", ...VERSION_TYPES] as const;

/** Reads and writes key versions in one database. */
export class VersionTable {
  /** Called for each appended version. */
  onAppend: ((row: HistoryRow) => void) | undefined;
  /** Lookup of the keys attached to leases. */
  readonly attached: AttachedKeys;
  /** Work done by the current step of a read or an apply. */
  readonly meter: WorkMeter;
  /** Total size of the keys and values appended since the table was opened. */
  appendedBytes = 0;
  readonly #database: Database;
  readonly #cache: VersionCache;
  readonly #history: RowWriter;
  readonly #current: RowWriter;
  readonly #link: Query<readonly ["integer", "integer"]>;
  readonly #newest: Query<typeof VERSION_TYPES>;
  readonly #newestWithoutValue: Query<typeof VERSION_TYPES>;
  readonly #isCurrent: Query<readonly ["integer"]>;
  readonly #bySequence: Query<typeof VERSION_TYPES>;
  readonly #value: Query<readonly ["bytes"]>;
  readonly #valueBytes: Query<readonly ["integer"]>;
  readonly #revision: Query<readonly ["integer", "integer", "integer"]>;
  readonly #row: Query<typeof WHOLE_ROW_TYPES>;
  readonly #ranges = new Map<string, unknown>();

  /** @param cacheBytes Approximate size of the latest-version cache. 0 disables the cache. */
  constructor(database: Database, cacheBytes = 0, meter: WorkMeter = new WorkMeter()) {
    this.meter = meter;
    this.#database = database;
    this.#cache = new VersionCache(cacheBytes);
    this.attached = new AttachedKeys(database);
    const columns = "(?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)";
    this.#history = database.rowWriter("INSERT INTO history VALUES", columns);
    this.#current = database.rowWriter("REPLACE INTO current VALUES", "(?, ?, ?, ?, ?)");
    this.#link = database.query("SELECT ordinal, jump FROM history WHERE sequence = ?", [
      "integer",
      "integer",
    ]);
    const newest = (value: string) =>
      database.query(
        `SELECT ${VERSION_SQL}, ${SINGLE_KEY_VALID}, ${value} ${FROM_SINGLE_KEY}`,
        VERSION_TYPES,
      );
    this.#newest = newest("h.value");
    this.#newestWithoutValue = newest(VALUE_OF_LEASE);
    this.#isCurrent = database.query("SELECT 1 FROM current WHERE key = ?", ["integer"]);
    this.#bySequence = database.query(
      `SELECT ${VERSION_SQL}, ${HISTORY_SUM_VALID}, ${VALUE_OF_LEASE} FROM history h WHERE h.sequence = ?`,
      VERSION_TYPES,
    );
    this.#value = database.query("SELECT value FROM history WHERE sequence = ?", ["bytes"]);
    this.#valueBytes = database.query(`SELECT length(h.value) ${FROM_SINGLE_KEY}`, ["integer"]);
    this.#row = database.query(`${WHOLE_ROW} WHERE h.sequence = ?`, WHOLE_ROW_TYPES);
    this.#revision = database.query(
      `SELECT h.sequence, h.revision, ifnull(${HISTORY_SUM_VALID}, 0) FROM history h ` +
        "WHERE h.sequence >= ? ORDER BY h.sequence LIMIT 1",
      ["integer", "integer", "integer"],
    );
  }

  /**
   * Returns the latest version of a key, which may be a tombstone. Its jump target is not validated
   * until a read follows it.
   */
  head(key: Uint8Array): Version | undefined {
    return this.#cache.get(key) ?? this.#read(key, this.#newestWithoutValue);
  }

  /** Returns the size of a key's latest value, or 0. Unverified, so only suitable for estimates. */
  valueBytes(key: Uint8Array): number {
    return this.#valueBytes.first(key)?.[0] ?? 0;
  }

  #read(key: Uint8Array, query: Query<typeof VERSION_TYPES>): Version | undefined {
    const row = query.first(key, key);
    if (row === undefined) return this.#absent(key);
    const newest = versionOf(row, this.#database.path, CORRUPTED_NEWEST);
    // Do not cache tombstones, because compaction may delete them.
    if (newest.version > 0) this.#cache.set(newest);
    return newest;
  }

  /** Appends a version as row `sequence` and makes it the newest of its key. */
  append(sequence: number, version: NewVersion, head: Version | undefined): void {
    const target = head === undefined ? null : jumpAfter(head, this.#readLink);
    const { key, revision, createRevision, version: number, lease, value } = version;
    const row: HistoryRow = {
      sequence,
      key,
      revision,
      createRevision,
      version: number,
      lease,
      value,
      previous: head === undefined ? 0 : head.sequence,
      // Clamp the jump in case it came from a corrupt row. A read that follows it detects the
      // error.
      jump: head === undefined ? 0 : Math.min(target!.sequence, head.sequence),
      ordinal: head === undefined ? 1 : head.ordinal + 1,
    };
    const checksum = this.#add(row);
    this.meter.add(1, key.length + value.length);
    this.appendedBytes += key.length + value.length;
    if (number === 0) this.#cache.delete(key);
    else {
      this.#cache.set({
        sequence,
        previous: row.previous,
        jump: row.jump,
        ordinal: row.ordinal,
        target: target === head && head !== undefined ? linkOf(head) : target,
        // Copy the key so that the cache does not retain the command's larger buffer.
        key: head?.key ?? key.slice(),
        createRevision,
        revision,
        version: number,
        lease: leaseToColumn(lease),
        checksum,
        value: undefined,
      });
    }
    this.onAppend?.(row);
  }

  readonly #readLink = (sequence: number): ChainNode | null => {
    const row = sequence === 0 ? undefined : this.#link.first(sequence);
    return row === undefined
      ? null
      : { sequence, ordinal: row[0], jump: row[1], target: undefined };
  };

  /**
   * Inserts a row as its key's latest version. Writes immediately, so the caller may reuse its
   * bytes.
   */
  insert(row: HistoryRow): void {
    this.#add(row);
    this.#history.flush();
    this.#current.flush();
  }

  /** Queues a row for insertion and returns its checksum. */
  #add(row: HistoryRow): number {
    const { sequence, key, revision, createRevision, version, value, previous, jump, ordinal } =
      row;
    const lease = leaseToColumn(row.lease);
    const checksum = historyChecksum(keyChecksum(key), revision, lease, value);
    this.#history.add(
      sequence,
      key,
      revision,
      createRevision,
      version,
      lease,
      previous,
      jump,
      ordinal,
      historySum(
        sequence,
        revision,
        createRevision,
        version,
        previous,
        jump,
        ordinal,
        lease !== null,
      ),
      checksum,
      value,
    );
    const attached = row.lease === NO_LEASE ? null : row.lease;
    this.#current.add(key, sequence, version, attached, currentSum(sequence, version, attached));
    return checksum;
  }

  /**
   * Returns a key's version as of `history` row `last`, or undefined if the key did not exist. The
   * lease ID shares the value's checksum, so callers that use the lease must set `withValue`.
   */
  find(key: Uint8Array, last: number, withValue: boolean): Version | undefined {
    const newest = this.#cache.get(key) ??
      this.#read(key, withValue ? this.#newest : this.#newestWithoutValue);
    this.meter.add(1, key.length + (withValue ? newest?.value?.length ?? 0 : 0));
    if (newest === undefined) return undefined;
    const found = this.versionAt(newest, last);
    if (found === undefined || found.version === 0) return undefined;
    if (!withValue || found.value !== undefined) return found;
    const whole = { ...found };
    this.loadValue(whole);
    if (found === newest) this.#cache.set(whole);
    return whole;
  }

  /** Checks that a key with no `history` row has no dangling row in `current`. */
  #absent(key: Uint8Array): undefined {
    if (this.#isCurrent.first(key) !== undefined) {
      this.#corrupt(`${CORRUPTED_NEWEST} fails its checksum`);
    }
    return undefined;
  }

  /**
   * Splits off the start of a range, so that a query on it visits a bounded number of rows and
   * bytes. Tombstones count as rows.
   */
  #split(range: KeyRange, rowsMax: number): { page: KeyRange; rest: KeyRange | undefined } {
    const rows = Math.min(rowsMax, Math.ceil(this.meter.stepBytes / ROW_BYTES * SCANNED_PER_ROW));
    const keys = `SELECT c.key FROM current c ${WHERE}`;
    const firstKey = (select: string, tail: string) =>
      this.#rangeQuery(select, tail, range, ["bytes"]).first(...bounds(range), rows)?.[0];
    // The unary plus keeps SQLite from preparing the statement again for each bound limit.
    const long = firstKey(
      `SELECT key FROM (${keys}`,
      `ORDER BY c.key LIMIT +?) WHERE length(key) > ${LONG_KEY_BYTES} LIMIT 1`,
    );
    const next = long ? successor(long) : firstKey(keys, "ORDER BY c.key LIMIT 1 OFFSET +?");
    this.meter.add(rows / SCANNED_PER_ROW, next?.length);
    if (next === undefined) return { page: range, rest: undefined };
    return { page: { key: range.key, end: next }, rest: { key: next, end: range.end } };
  }

  /** Returns the live keys among the first `rowsMax` rows of a range, in key order. */
  liveKeys(range: KeyRange, rowsMax: number): Page<Uint8Array> {
    const { page, rest } = this.#split(range, rowsMax);
    // Include corrupt rows, so that reading them reports the corruption.
    const live = `AND (c.version > 0 OR ${CURRENT_CORRUPTED}) ORDER BY c.key`;
    const query = this.#rangeQuery(`SELECT c.key FROM current c ${WHERE}`, live, page, ["bytes"]);
    return { items: query.all(...bounds(page)).map(([key]) => key), rest };
  }

  /**
   * Returns the latest versions among the first `rowsMax` rows of a range, except for tombstones at
   * or before row `last`. With `withValues`, small values at or before that row are preloaded.
   */
  newestOf(range: KeyRange, last: number, rowsMax: number, withValues: boolean): Page<Version> {
    const { page, rest } = this.#split(range, rowsMax);
    const value = withValues
      ? `CASE WHEN c.sequence <= ? AND ${IS_INLINE} THEN h.value END`
      : `CASE WHEN c.sequence <= ? AND h.lease IS NOT NULL AND ${IS_INLINE} THEN h.value END`;
    // LEFT JOIN makes a missing `history` row show up as corruption instead of a missing key.
    const query = this.#rangeQuery(
      `SELECT ${VERSION_SQL}, ${NEWEST_VALID}, ${value} ` +
        `FROM current c LEFT JOIN history h ON h.sequence = c.sequence ${WHERE}`,
      `AND (c.version > 0 OR c.sequence > ? OR ${CURRENT_CORRUPTED}) ORDER BY c.key`,
      page,
      VERSION_TYPES,
    );
    const rows = query.all(last, ...bounds(page), last);
    return { items: rows.map((row) => this.#visit(row, CORRUPTED_NEWEST)), rest };
  }

  /** Decodes a row and charges it to the meter. */
  #visit(row: Row<typeof VERSION_TYPES>, name?: string): Version {
    const version = versionOf(row, this.#database.path, name);
    this.meter.add(1, version.key.length + (version.value?.length ?? 0));
    return version;
  }

  /** Counts the first page of keys in a range, as of `history` row `last`. */
  countPage(range: KeyRange, last: number): CountedPage {
    const { page, rest } = this.#split(range, COUNTED_ROWS);
    const query = this.#rangeQuery(
      "SELECT total(c.version > 0 AND c.sequence <= ?), total(c.sequence > ?), " +
        `total(${CURRENT_CORRUPTED}) FROM current c ${WHERE}`,
      "",
      page,
      ["integer", "integer", "integer"],
    );
    const [existing, newer, corruptRows] = query.first(last, last, ...bounds(page))!;
    if (corruptRows !== 0) this.#corrupt(`${corruptRows} rows of current fail their checksums`);
    return { range: page, existing, newer, rest };
  }

  /** Binary-searches rows up to `last` for the last `history` row at or before `revision`. */
  rowAt(revision: number, last: number): number {
    let [low, high] = [0, last];
    while (low < high) {
      const middle = Math.ceil((low + high) / 2);
      // Compaction leaves gaps, so the query may return a row after `middle`.
      const [sequence, found, valid] = this.#revision.first(middle) ?? [Infinity, 0, 1];
      if (valid !== 1) this.#corrupt(`row ${sequence} of history fails its checksum`);
      if (sequence <= high && found <= revision) low = sequence;
      else high = middle - 1;
    }
    return low;
  }

  /** Walks back from `newest` to the key's version as of row `last`, if there was one. */
  versionAt(newest: Version, last: number): Version | undefined {
    if (newest.sequence <= last) return newest;
    let lastRequested = 0;
    const found = versionAt(newest, last, (sequence) => {
      lastRequested = sequence;
      const version = this.version(sequence);
      if (version === undefined || compareBytes(version.key, newest.key) === 0) return version;
      return this.#corrupt(`row ${sequence} of history belongs to another key than its successor`);
    });
    return found === undefined ? this.#missing(lastRequested) : found ?? undefined;
  }

  /** Reads a version by sequence number, or returns undefined if the row does not exist. */
  version(sequence: number): Version | undefined {
    const row = this.#bySequence.first(sequence);
    return row && this.#visit(row);
  }

  /** Reads a version by sequence number. A missing row is reported as corruption. */
  existing(sequence: number): Version {
    return this.version(sequence) ?? this.#missing(sequence);
  }

  /** Loads a version's value if it is not loaded yet. */
  loadValue(version: Version): void {
    if (version.value !== undefined) return;
    const [value] = this.#value.first(version.sequence) ?? [];
    if (value === undefined) return this.#missing(version.sequence);
    this.meter.add(1, value.length);
    setValue(version, value, this.#database.path);
  }

  /** Iterates over all `history` rows in write order. */
  *history(): Generator<HistoryRow> {
    const query = this.#database.query(`${WHOLE_ROW} ORDER BY h.sequence`, WHOLE_ROW_TYPES);
    for (const row of query.iterate()) yield this.#wholeRow(row);
  }

  /** Reads a `history` row including its value, if the row exists. */
  row(sequence: number): HistoryRow | undefined {
    const row = this.#row.first(sequence);
    return row && this.#wholeRow(row);
  }

  #wholeRow([value, ...columns]: Row<typeof WHOLE_ROW_TYPES>): HistoryRow {
    const version = this.#visit(columns);
    this.meter.add(0, value.length);
    setValue(version, value, this.#database.path);
    return { ...version, value, lease: leaseFromColumn(version.lease) };
  }

  #missing(sequence: number): never {
    return this.#corrupt(`row ${sequence} of history is missing`);
  }

  #corrupt(found: string): never {
    throw new KvCorruptError(this.#database.path, found);
  }

  #rangeQuery<const Types extends readonly ColumnType[]>(
    select: string,
    rest: string,
    range: KeyRange,
    types: Types,
  ): Query<Types> {
    const sql = `${select} ${range.end === undefined ? "" : "AND c.key < ?"} ${rest}`;
    let query = this.#ranges.get(sql) as Query<Types> | undefined;
    if (query === undefined) {
      query = this.#database.query(sql, types);
      this.#ranges.set(sql, query);
    }
    return query;
  }
}

const WHERE = "WHERE c.key >= ?";

function bounds(range: KeyRange): Uint8Array[] {
  return range.end === undefined ? [range.key] : [range.key, range.end];
}

/** Copies only a version's chain fields, so that jump targets do not retain keys and values. */
function linkOf({ sequence, ordinal, jump, target }: ChainNode): ChainNode {
  return { sequence, ordinal, jump, target };
}
