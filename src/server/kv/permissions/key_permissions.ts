/**
 * Merges the permissions of a user's roles into readable and writable key ranges.
 *
 * @module
 */

import { type Permission, PermissionType } from "../model/auth_messages.ts";
import { compareBytes, compareEnds, type KeyRange, rangeOf } from "../model/key_range.ts";

/** Type of access to a key. */
export type KeyAccess = "read" | "write";

/** The key ranges that one user may read and write. */
export class KeyPermissions {
  readonly #ranges: Readonly<Record<KeyAccess, readonly KeyRange[]>>;

  /** @param permissions Permissions of all the user's roles, in any order. */
  constructor(permissions: readonly Permission[]) {
    const allowing = (type: number) =>
      merge(
        permissions.filter((grant) =>
          grant.type === type || grant.type === PermissionType.readWrite
        ),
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
    return this.#ranges[use].find((range) =>
      compareBytes(range.key, key) <= 0 && compareEnds(range.end, key) > 0
    );
  }
}

/** Merges overlapping and adjacent ranges. */
function merge(permissions: readonly Permission[]): KeyRange[] {
  const ranges = permissions.map(({ key, rangeEnd }) => rangeOf(key, rangeEnd))
    .sort((a, b) => compareBytes(a.key, b.key));
  const merged: KeyRange[] = [];
  for (const range of ranges) {
    const last = merged.at(-1);
    if (last === undefined || compareEnds(last.end, range.key) < 0) merged.push(range);
    else if (compareEnds(last.end, range.end) < 0) {
      merged[merged.length - 1] = { key: last.key, end: range.end };
    }
  }
  return merged;
}
