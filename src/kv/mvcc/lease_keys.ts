/**
 * The keys that are attached to leases, as the rows of `current` say, each of which is checked.
 *
 * @module
 */

import type { Database, Query } from "../sqlite/database.ts";
import { KvCorruptError } from "../model/errors.ts";
import { NO_BYTES } from "../model/types.ts";
import { CORRUPTED_NEWEST, CURRENT_CORRUPTED } from "./version_rows.ts";

/** A key, and the lease that it is attached to. */
export interface AttachedKey {
  /** The id of the lease. */
  readonly lease: bigint;
  /** The key. */
  readonly key: Uint8Array;
}

const BEFORE_ALL: AttachedKey = { lease: -(2n ** 63n), key: NO_BYTES };

/** The attached keys of one database. */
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
   * The keys that are attached to a lease, in their order.
   *
   * @param count the most that are returned; -1 for all.
   * @param first where to begin.
   */
  ofLease(lease: bigint, count: number, first: Uint8Array = NO_BYTES): Uint8Array[] {
    return this.#ofLease.all(lease, first, count).map(([key, damaged]) => {
      if (damaged !== 0) throw this.#damaged();
      return key;
    });
  }

  /**
   * The keys that are attached to any lease, by their leases.
   *
   * @param count the most that are returned.
   * @param after the last one that is known.
   */
  all(count: number, after: AttachedKey = BEFORE_ALL): AttachedKey[] {
    return this.#attached.all(after.lease, after.key, count).map(([lease, key, damaged]) => {
      if (damaged !== 0) throw this.#damaged();
      return { lease: BigInt(lease), key };
    });
  }

  #damaged(): KvCorruptError {
    return new KvCorruptError(this.#path, `${CORRUPTED_NEWEST} fails its checksum`);
  }
}
