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

/** Queries for the keys attached to leases. */
export class AttachedKeys {
  readonly #path: string;
  readonly #ofLease: Query<readonly ["bytes", "integer"]>;
  readonly #attached: Query<readonly ["long", "bytes", "integer"]>;

  constructor(database: Database) {
    this.#path = database.path;
    this.#ofLease = database.query(
      `SELECT c.key, ${CURRENT_CORRUPTED} FROM current c WHERE c.lease = ? AND c.key >= ? ` +
        "ORDER BY c.key LIMIT ?",
      ["bytes", "integer"],
    );
    this.#attached = database.query(
      `SELECT CAST(c.lease AS TEXT), c.key, ${CURRENT_CORRUPTED} ` +
        "FROM current c INDEXED BY current_lease " +
        "WHERE c.lease IS NOT NULL AND (c.lease, c.key) > (?, ?) ORDER BY c.lease, c.key LIMIT ?",
      ["long", "bytes", "integer"],
    );
  }

  /**
   * Returns the keys attached to a lease, in key order.
   *
   * @param count Maximum number of keys, or -1 for all.
   * @param first Inclusive lower bound.
   */
  ofLease(lease: bigint, count: number, first: Uint8Array = NO_BYTES): Uint8Array[] {
    return this.#ofLease.all(lease, first, count).map(([key, corrupt]) => {
      if (corrupt !== 0) throw this.#corrupt();
      return key;
    });
  }

  /**
   * Returns the keys attached to any lease, ordered by lease ID and key.
   *
   * @param count Maximum number of keys.
   * @param after Last item of the previous page.
   */
  all(count: number, after: AttachedKey = BEFORE_ALL): AttachedKey[] {
    return this.#attached.all(after.lease, after.key, count).map(([lease, key, corrupt]) => {
      if (corrupt !== 0) throw this.#corrupt();
      return { lease: BigInt(lease), key };
    });
  }

  #corrupt(): KvCorruptError {
    return new KvCorruptError(this.#path, `${CORRUPTED_NEWEST} fails its checksum`);
  }
}
