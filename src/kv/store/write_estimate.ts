/**
 * How much commands change, which is known before they are carried out: many keys are changed a few at a
 * time, so that others have the processor in between.
 *
 * @module
 */

import type { CommandRejection } from "../model/command_codec.ts";
import { keyRangeOf } from "../model/key_range.ts";
import type { KvCommand, TxnOperation } from "../model/types.ts";
import type { VersionTable } from "../mvcc/version_table.ts";

/** Keys and leases that are changed at once: a few milliseconds. */
export const CHANGED_AT_ONCE_MAX = 1_000;

/** Whether commands delete more keys, or renew more leases, than are changed at once. */
export function changeMany(
  versions: VersionTable,
  commands: readonly (KvCommand | CommandRejection)[],
): boolean {
  return sumUpTo(versions, commands, CHANGED_AT_ONCE_MAX + 1) > CHANGED_AT_ONCE_MAX;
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

/** Of a transaction both branches count, as nobody knows yet which is taken. */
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
