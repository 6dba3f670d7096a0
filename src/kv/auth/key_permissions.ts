/**
 * The keys that a user may read and write: the permissions of all its roles, put together.
 *
 * @module
 */

import { type Permission, PermissionType } from "../model/auth_messages.ts";
import {
  compareBytes,
  compareEnds,
  type KeyRange,
  keyRangeOf,
  successor,
} from "../model/key_range.ts";

/** What can be done with keys. */
export type KeyUse = "read" | "write";

/** The keys of one user. */
export class KeyPermissions {
  readonly #ranges: Readonly<Record<KeyUse, readonly KeyRange[]>>;

  /** @param permissions of all roles, in any order. */
  constructor(permissions: readonly Permission[]) {
    const allowing = (type: number) =>
      merge(
        permissions.filter((one) => one.type === type || one.type === PermissionType.readWrite),
      );
    this.#ranges = {
      read: allowing(PermissionType.read),
      write: allowing(PermissionType.write),
    };
  }

  /** Whether all keys of a range may be used so; ranges side by side count as one. */
  allow(use: KeyUse, key: Uint8Array, rangeEnd: Uint8Array): boolean {
    const range = this.rangeWith(use, key);
    return range !== undefined && compareEnds(range.end, rangeOf(key, rangeEnd).end) >= 0;
  }

  /** All keys around `key` that may be used so; undefined when it may not be. */
  rangeWith(use: KeyUse, key: Uint8Array): KeyRange | undefined {
    return this.#ranges[use].find((range) =>
      compareBytes(range.key, key) <= 0 && compareEnds(range.end, key) > 0
    );
  }
}

function rangeOf(key: Uint8Array, rangeEnd: Uint8Array): KeyRange {
  return keyRangeOf(key, rangeEnd) ?? { key, end: successor(key) };
}

/** Ranges that touch become one. */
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
