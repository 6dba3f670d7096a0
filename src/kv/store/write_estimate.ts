/**
 * Estimates how many keys a batch modifies, so that large batches can be applied incrementally
 * without blocking the event loop.
 *
 * @module
 */

import type { CommandRejection } from "../model/command_codec.ts";
import { keyRangeOf } from "../model/key_range.ts";
import type { KvCommand, TxnOperation } from "../model/types.ts";
import type { VersionTable } from "../mvcc/version_table.ts";

/**
 * Maximum key deletions and lease renewals applied synchronously, which take a few milliseconds.
 */
export const SYNC_CHANGES_MAX = 1_000;

/** Whether a batch deletes too many keys or renews too many leases to apply synchronously. */
export function isLargeBatch(
  versions: VersionTable,
  commands: readonly (KvCommand | CommandRejection)[],
): boolean {
  return sumUpTo(versions, commands, SYNC_CHANGES_MAX + 1) > SYNC_CHANGES_MAX;
}

function sumUpTo(
  versions: VersionTable,
  commands: readonly (KvCommand | CommandRejection | TxnOperation)[],
  max: number,
): number {
  let sum = 0;
  for (const command of commands) {
    sum += changedBy(versions, command, max - sum);
    if (sum >= max) return sum;
  }
  return sum;
}

/** Estimates a command's changes. Counts both branches of a transaction, since either may run. */
function changedBy(
  versions: VersionTable,
  command: KvCommand | CommandRejection | TxnOperation,
  max: number,
): number {
  switch (command.kind) {
    case "delete-range": {
      const range = keyRangeOf(command.request.key, command.request.rangeEnd);
      return range === undefined ? 1 : versions.newestKeys(range, max).length;
    }
    case "txn": {
      const { success, failure } = command.request;
      return sumUpTo(versions, success, max) + sumUpTo(versions, failure, max);
    }
    case "lease-revoke":
    case "lease-expire":
      return versions.attached.ofLease(command.request.id, max).length;
    case "lease-renew":
      return command.request.ids.length;
    default:
      return 0;
  }
}
