/**
 * The statements over `history` and `current`: writing versions of keys, and finding them as of any
 * row of `history`. Each row read is checked. It knows nothing of commands, requests or transactions.
 *
 * A state of the past is named by the last row of `history` that it holds. Rows are never changed, so
 * a read may go on while the store is written, and still show one state.
 *
 * @module
 */

import { AttachedKeys } from "./lease_keys.ts";
import type { ColumnType, Row } from "../sqlite/columns.ts";
import type { Database, Query, RowWriter } from "../sqlite/database.ts";
import { KvCorruptError } from "../model/errors.ts";
import { compareBytes, type KeyRange } from "../model/key_range.ts";
import { NewestVersions } from "./version_cache.ts";
import { currentSum, historyChecksum, historySum, keyChecksum } from "../sqlite/row_checksum.ts";
import { NO_LEASE } from "../model/types.ts";
import { type ChainNode, jumpAfter, versionAt } from "./version_chain.ts";
import {
  CORRUPTED_NEWEST,
  CURRENT_CORRUPTED,
  type HistoryRow,
  leaseFromColumn,
  leaseToColumn,
  type NewVersion,
  setValue,
  SUM_HOLDS,
  type Version,
  VERSION_SQL,
  VERSION_TYPES,
  versionOf,
} from "./version_rows.ts";

/** How many keys the rows of a page are about. */
export interface CountedPage {
  /** The keys of the page. */
  readonly range: KeyRange;
  /** How many exist, as far as rows of `current` tell that are not too new. */
  readonly existing: number;
  /** How many were written since, so that `current` does not tell. */
  readonly newer: number;
  /** The first key after the page; undefined where the range ends with it. */
  readonly next: Uint8Array | undefined;
}

/** Longer values are read one by one, so that a page of rows never holds many of them. */
const INLINE_VALUE_BYTES_MAX = 4 * 1024;

/** Rows of `current` that are counted at a time. */
const COUNTED_ROWS = 8 * 1024;

/** Whether a row of `current` and the one of `history` it leads to are sound and fit each other. */
const NEWEST_SOUND =
  `(c.key = h.key AND c.version = h.version AND NOT ${CURRENT_CORRUPTED} AND ${SUM_HOLDS})`;
/**
 * The same for one key, which statements take twice. Sub-queries instead of joins: Bun takes ten times
 * as long to join two tables, the others the same.
 */
const ONE_SOUND =
  `(h.key = ? AND ${SUM_HOLDS} AND EXISTS (SELECT 1 FROM current c WHERE c.key = h.key AND ` +
  `c.version = h.version AND NOT ${CURRENT_CORRUPTED}))`;
const ONE = "FROM history h WHERE h.sequence = (SELECT sequence FROM current WHERE key = ?)";
/** The value where it is needed to check a lease: they share a checksum. */
const VALUE_OF_LEASE = "CASE WHEN h.lease IS NOT NULL THEN h.value END";

const WHOLE_ROW = `SELECT h.value, ${VERSION_SQL}, ${SUM_HOLDS}, NULL FROM history h`;
const WHOLE_ROW_TYPES = ["bytes", ...VERSION_TYPES] as const;

/** The versions of one database. */
export class VersionTable {
  /** Told of every version that is appended. */
  onAppend: ((row: HistoryRow) => void) | undefined;
  /** Which keys are attached to leases. */
  readonly attached: AttachedKeys;
  readonly #database: Database;
  readonly #kept: NewestVersions;
  readonly #history: RowWriter;
  readonly #current: RowWriter;
  readonly #link: Query<readonly ["integer", "integer"]>;
  readonly #newest: Query<typeof VERSION_TYPES>;
  readonly #newestWithoutValue: Query<typeof VERSION_TYPES>;
  readonly #isCurrent: Query<readonly ["integer"]>;
  readonly #one: Query<typeof VERSION_TYPES>;
  readonly #value: Query<readonly ["bytes"]>;
  readonly #revision: Query<readonly ["integer", "integer", "integer"]>;
  readonly #row: Query<typeof WHOLE_ROW_TYPES>;
  readonly #ranges = new Map<string, unknown>();

  /** @param cacheBytes what newest versions may take in memory, about. Default: none are kept. */
  constructor(database: Database, cacheBytes = 0) {
    this.#database = database;
    this.#kept = new NewestVersions(cacheBytes);
    this.attached = new AttachedKeys(database);
    const columns = "(?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)";
    this.#history = database.rowWriter("INSERT INTO history VALUES", columns);
    this.#current = database.rowWriter("REPLACE INTO current VALUES", "(?, ?, ?, ?, ?)");
    this.#link = database.query("SELECT ordinal, jump FROM history WHERE sequence = ?", [
      "integer",
      "integer",
    ]);
    const newest = (value: string) =>
      database.query(`SELECT ${VERSION_SQL}, ${ONE_SOUND}, ${value} ${ONE}`, VERSION_TYPES);
    this.#newest = newest("h.value");
    this.#newestWithoutValue = newest(VALUE_OF_LEASE);
    this.#isCurrent = database.query("SELECT 1 FROM current WHERE key = ?", ["integer"]);
    this.#one = database.query(
      `SELECT ${VERSION_SQL}, ${SUM_HOLDS}, ${VALUE_OF_LEASE} FROM history h WHERE h.sequence = ?`,
      VERSION_TYPES,
    );
    this.#value = database.query("SELECT value FROM history WHERE sequence = ?", ["bytes"]);
    this.#row = database.query(`${WHOLE_ROW} WHERE h.sequence = ?`, WHOLE_ROW_TYPES);
    this.#revision = database.query(
      `SELECT h.sequence, h.revision, ifnull(${SUM_HOLDS}, 0) FROM history h ` +
        "WHERE h.sequence >= ? ORDER BY h.sequence LIMIT 1",
      ["integer", "integer", "integer"],
    );
  }

  /**
   * The newest version of a key, a tombstone included. Where it jumps to is not checked: a wrong jump is
   * found by whoever follows it.
   */
  head(key: Uint8Array): Version | undefined {
    return this.#kept.get(key) ?? this.#read(key, this.#newestWithoutValue);
  }

  #read(key: Uint8Array, query: Query<typeof VERSION_TYPES>): Version | undefined {
    const row = query.first(key, key);
    if (row === undefined) return this.#absent(key);
    const newest = versionOf(row, this.#database.path, CORRUPTED_NEWEST);
    // Compaction removes tombstones.
    if (newest.version > 0) this.#kept.set(newest);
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
      // Where a damaged row jumps to is nowhere further back, or found by whoever follows it.
      jump: head === undefined ? 0 : Math.min(target!.sequence, head.sequence),
      ordinal: head === undefined ? 1 : head.ordinal + 1,
    };
    const checksum = this.#add(row);
    if (number === 0) this.#kept.delete(key);
    else {
      this.#kept.set({
        sequence,
        previous: row.previous,
        jump: row.jump,
        ordinal: row.ordinal,
        target: target === head && head !== undefined ? linkOf(head) : target,
        // A command is a part of a larger buffer.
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

  /** Writes a whole row at once, whose bytes may change afterwards, and makes it the newest of its key. */
  insert(row: HistoryRow): void {
    this.#add(row);
    this.#history.flush();
    this.#current.flush();
  }

  /** Returns the checksum of the row. */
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

  /** The version of a key as of row `last`; undefined when the key did not exist. */
  find(key: Uint8Array, last: number, withValue: boolean): Version | undefined {
    const newest = this.#kept.get(key) ??
      this.#read(key, withValue ? this.#newest : this.#newestWithoutValue);
    if (newest === undefined) return undefined;
    const found = this.versionAt(newest, last);
    if (found === undefined || found.version === 0) return undefined;
    if (!withValue || found.value !== undefined) return found;
    const whole = { ...found };
    this.loadValue(whole);
    if (found === newest) this.#kept.set(whole);
    return whole;
  }

  /** A key without a row of `history` has none in `current` either, else that row leads nowhere. */
  #absent(key: Uint8Array): undefined {
    if (this.#isCurrent.first(key) !== undefined) {
      this.#corrupt(`${CORRUPTED_NEWEST} fails its checksum`);
    }
    return undefined;
  }

  /** The first keys of a range that exist, in their order. */
  newestKeys(range: KeyRange, count: number): Uint8Array[] {
    // Corrupted rows are not passed over: reading them finds the damage.
    const rest = `AND (c.version > 0 OR ${CURRENT_CORRUPTED}) ORDER BY c.key LIMIT ?`;
    const query = this.#rangeQuery(`SELECT c.key FROM current c ${WHERE}`, rest, range, ["bytes"]);
    return query.all(...bounds(range), count).map(([key]) => key);
  }

  /**
   * The newest versions of the first keys of a range, tombstones included. Short values of those
   * that are not newer than `last` are there already, if wanted.
   *
   * @param rows how many; fewer are all there are.
   */
  newestOf(range: KeyRange, last: number, rows: number, withValues: boolean): Version[] {
    const inline = `length(h.value) <= ${INLINE_VALUE_BYTES_MAX}`;
    const value = withValues
      ? `CASE WHEN c.sequence <= ? AND ${inline} THEN h.value END`
      : `CASE WHEN c.sequence <= ? AND h.lease IS NOT NULL AND ${inline} THEN h.value END`;
    // A row of `history` that cannot be found is damage, and must not hide that of `current`.
    const query = this.#rangeQuery(
      `SELECT ${VERSION_SQL}, ${NEWEST_SOUND}, ${value} ` +
        `FROM current c LEFT JOIN history h ON h.sequence = c.sequence ${WHERE}`,
      "ORDER BY c.key LIMIT ?",
      range,
      VERSION_TYPES,
    );
    const { path } = this.#database;
    return query.all(last, ...bounds(range), rows).map((row) =>
      versionOf(row, path, CORRUPTED_NEWEST)
    );
  }

  /** Counts the first keys of a range as of row `last`. */
  countPage(range: KeyRange, last: number): CountedPage {
    const offset = `ORDER BY c.key LIMIT 1 OFFSET ${COUNTED_ROWS}`;
    const [next] =
      this.#rangeQuery(`SELECT c.key FROM current c ${WHERE}`, offset, range, ["bytes"])
        .first(...bounds(range)) ?? [];
    const page = { key: range.key, end: next ?? range.end };
    const query = this.#rangeQuery(
      "SELECT total(c.version > 0 AND c.sequence <= ?), total(c.sequence > ?), " +
        `total(${CURRENT_CORRUPTED}) FROM current c ${WHERE}`,
      "",
      page,
      ["integer", "integer", "integer"],
    );
    const [existing, newer, damaged] = query.first(last, last, ...bounds(page))!;
    if (damaged !== 0) this.#corrupt(`${damaged} rows of current fail their sums`);
    return { range: page, existing, newer, next };
  }

  /** The last row of `history` that is not of a later revision; `last` is the newest row. */
  rowAt(revision: number, last: number): number {
    let [low, high] = [0, last];
    while (low < high) {
      const middle = Math.ceil((low + high) / 2);
      // Compaction leaves gaps: the row may be a later one.
      const [sequence, found, sound] = this.#revision.first(middle) ?? [Infinity, 0, 1];
      if (sound !== 1) this.#corrupt(`row ${sequence} of history fails its checksum`);
      if (sequence <= high && found <= revision) low = sequence;
      else high = middle - 1;
    }
    return low;
  }

  /** The version of a key as of row `last`, given a newer one or itself; undefined when there was none. */
  versionAt(newest: Version, last: number): Version | undefined {
    if (newest.sequence <= last) return newest;
    let asked = 0;
    const found = versionAt(newest, last, (sequence) => {
      asked = sequence;
      const version = this.version(sequence);
      if (version === undefined || compareBytes(version.key, newest.key) === 0) return version;
      return this.#corrupt(`row ${sequence} of history belongs to another key than its successor`);
    });
    return found === undefined ? this.#missing(asked) : found ?? undefined;
  }

  /** The version in a row of `history`; undefined when there is no such row. */
  version(sequence: number): Version | undefined {
    const row = this.#one.first(sequence);
    return row && versionOf(row, this.#database.path);
  }

  /** The version in a row of `history` that must be there. */
  existing(sequence: number): Version {
    return this.version(sequence) ?? this.#missing(sequence);
  }

  /** Reads the value of a version, unless it is there. */
  loadValue(version: Version): void {
    if (version.value !== undefined) return;
    const [value] = this.#value.first(version.sequence) ?? [];
    if (value === undefined) return this.#missing(version.sequence);
    setValue(version, value, this.#database.path);
  }

  /** Every row of `history` in the order of writing. */
  *history(): Generator<HistoryRow> {
    const query = this.#database.query(`${WHOLE_ROW} ORDER BY h.sequence`, WHOLE_ROW_TYPES);
    for (const row of query.iterate()) yield this.#wholeRow(row);
  }

  /** A whole row of `history`, if it exists. */
  row(sequence: number): HistoryRow | undefined {
    const row = this.#row.first(sequence);
    return row && this.#wholeRow(row);
  }

  #wholeRow([value, ...columns]: Row<typeof WHOLE_ROW_TYPES>): HistoryRow {
    const version = versionOf(columns, this.#database.path);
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

/** A version as others jump to it: without what they do not need of it. */
function linkOf({ sequence, ordinal, jump, target }: ChainNode): ChainNode {
  return { sequence, ordinal, jump, target };
}
