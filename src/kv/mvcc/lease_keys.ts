/**
 * Looks up the keys attached to leases in the `current` table, verifying each row's checksum.
 *
 * @module
 */

import type { Database, Query } from "../sqlite/database.ts";
import { KvCorruptError } from "../model/errors.ts";
import { NO_BYTES } from "../model/types.ts";
import { CORRUPTED_NEWEST, CURRENT_CORRUPTED } from "./version_rows.ts";

/** A key, and the lease that it is attached to. */
export interface AttachedKey {
  readonly lease: bigint;
  readonly key: Uint8Array;
}

const BEFORE_ALL: AttachedKey = { lease: -(2n ** 63n), key: NO_BYTES };

/** Total key size at which a page ends. */
const PAGE_BYTES = 256 * 1024;

/** Queries for the keys attached to leases. Pages may be short; only an empty one marks the end. */
export class AttachedKeys {
  readonly #path: string;
  readonly #ofLease: Query<readonly ["bytes", "integer"]>;
  readonly #attached: Query<readonly ["bytes", "integer", "long"]>;

  constructor(database: Database) {
    this.#path = database.path;
    this.#ofLease = database.query(
      `SELECT c.key, ${CURRENT_CORRUPTED} FROM current c WHERE c.lease = ? AND c.key >= ? ` +
        "ORDER BY c.key LIMIT ?",
      ["bytes", "integer"],
    );
    this.#attached = database.query(
      `SELECT c.key, ${CURRENT_CORRUPTED}, CAST(c.lease AS TEXT) ` +
        "FROM current c INDEXED BY current_lease " +
        "WHERE c.lease IS NOT NULL AND (c.lease, c.key) > (?, ?) ORDER BY c.lease, c.key LIMIT ?",
      ["bytes", "integer", "long"],
    );
  }

  /**
   * Returns the keys attached to a lease, in key order.
   *
   * @param count Maximum number of keys.
   * @param first Inclusive lower bound.
   */
  ofLease(lease: bigint, count: number, first: Uint8Array = NO_BYTES): Uint8Array[] {
    return this.#page(this.#ofLease.iterate(lease, first, count)).map(([key]) => key);
  }

  /**
   * Returns the keys attached to any lease, ordered by lease ID and key.
   *
   * @param count Maximum number of keys.
   * @param after Last item of the previous page.
   */
  all(count: number, after: AttachedKey = BEFORE_ALL): AttachedKey[] {
    return this.#page(this.#attached.iterate(after.lease, after.key, count))
      .map(([key, , lease]) => ({ lease: BigInt(lease), key }));
  }

  /** Verifies and collects rows until their keys fill a page. */
  #page<Row extends readonly [Uint8Array, number, ...unknown[]]>(rows: Iterable<Row>): Row[] {
    const page: Row[] = [];
    let bytes = 0;
    for (const row of rows) {
      const [key, corrupt] = row;
      if (corrupt !== 0) throw this.#corrupt();
      page.push(row);
      bytes += key.length;
      if (bytes >= PAGE_BYTES) break;
    }
    return page;
  }

  #corrupt(): KvCorruptError {
    return new KvCorruptError(this.#path, `${CORRUPTED_NEWEST} fails its checksum`);
  }
}
