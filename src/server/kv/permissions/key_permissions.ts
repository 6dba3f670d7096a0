/**
 * Merges the permissions of a user's roles into readable and writable key ranges.
 *
 * @module
 */

import { type Permission, PermissionType } from "../model/auth_messages.ts";
import { compareEnds, findRange, type KeyRange, mergeRanges, rangeOf } from "../model/key_range.ts";

/** Type of access to a key. */
export type KeyAccess = "read" | "write";

/** The key ranges that one user may read and write. */
export class KeyPermissions {
  readonly #ranges: Readonly<Record<KeyAccess, readonly KeyRange[]>>;

  /** @param permissions Permissions of all the user's roles, in any order. */
  constructor(permissions: readonly Permission[]) {
    const allowing = (type: number) =>
      mergeRanges(
        permissions.filter((grant) =>
          grant.type === type || grant.type === PermissionType.readWrite
        )
          .map(({ key, rangeEnd }) => rangeOf(key, rangeEnd)),
      );
    this.#ranges = {
      read: allowing(PermissionType.read),
      write: allowing(PermissionType.write),
    };
  }

  /** Whether the access is permitted on the entire range. Adjacent permissions are combined. */
  allow(use: KeyAccess, key: Uint8Array, rangeEnd: Uint8Array): boolean {
    const range = this.rangeWith(use, key);
    return range !== undefined && compareEnds(range.end, rangeOf(key, rangeEnd).end) >= 0;
  }

  /** Returns the merged permitted range that contains `key`, or undefined if access is denied. */
  rangeWith(use: KeyAccess, key: Uint8Array): KeyRange | undefined {
    return findRange(this.#ranges[use], key);
  }
}
