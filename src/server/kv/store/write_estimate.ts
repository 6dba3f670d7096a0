/**
 * Estimates the cost of commands before they run. No estimate scans a range or affects an outcome.
 *
 * @module
 */

import type { LogCommand } from "../../../api/node.ts";
import {
  type CommandRejection,
  type CommandWithCaller,
  decodeCommand,
} from "../model/command_codec.ts";
import { type Compare, CompareTarget, type KvCommand, type TxnOperation } from "../model/types.ts";
import type { VersionTable } from "../mvcc/version_table.ts";
import { ROW_BYTES } from "../mvcc/work_meter.ts";

/** Maximum work of a batch that is applied without yielding, in steps. */
const SMALL_BATCH_STEPS = 4;

/**
 * Decides whether a batch is certain to be short. Such a batch never yields, so it can share a
 * database transaction with earlier batches.
 */
export class BatchEstimate {
  /** The commands decoded so far. Decoding stops once the batch exceeds the work limit. */
  readonly decoded: (CommandWithCaller | CommandRejection)[] = [];
  readonly #versions: VersionTable;
  #bytesLeft: number;
  /** Upper bound on the size of any value written by the commands so far. */
  #commandBytesMax = 0;

  constructor(versions: VersionTable, entries: readonly LogCommand[]) {
    this.#versions = versions;
    this.#bytesLeft = SMALL_BATCH_STEPS * versions.meter.stepBytes;
    for (const { bytes, version } of entries) {
      const command = decodeCommand(bytes, version);
      this.decoded.push(command);
      this.#commandBytesMax = Math.max(this.#commandBytesMax, bytes.length);
      this.#bytesLeft -= bytes.length;
      this.#add(command);
      if (!this.isSmall) break;
    }
  }

  /** Whether the batch may be applied without yielding. */
  get isSmall(): boolean {
    return this.#bytesLeft >= 0;
  }

  #add(command: KvCommand | CommandRejection | TxnOperation): void {
    this.#bytesLeft -= ROW_BYTES;
    switch (command.kind) {
      case "put": {
        const { key, ignoreValue } = command.request;
        if (ignoreValue) this.#addValue(key);
        return;
      }
      case "delete-range":
        if (command.request.rangeEnd.length > 0) this.#addScan();
        return;
      case "txn":
        for (const compare of command.request.compare) this.#addCompare(compare);
        for (const operation of command.request.success) this.#add(operation);
        for (const operation of command.request.failure) this.#add(operation);
        return;
      case "lease-revoke":
      case "lease-expire":
        return this.#addScan();
    }
  }

  #addCompare(compare: Compare): void {
    this.#bytesLeft -= ROW_BYTES;
    if (compare.rangeEnd.length > 0) this.#addScan();
    else if (compare.target === CompareTarget.value) this.#addValue(compare.key);
  }

  /** Adds the cost of reading a value, which an earlier command of the batch may have replaced. */
  #addValue(key: Uint8Array): void {
    if (!this.isSmall) return;
    this.#bytesLeft -= Math.max(this.#versions.valueBytes(key), this.#commandBytesMax);
  }

  /** Adds the cost of a range scan, whose length is unknown until it runs. */
  #addScan(): void {
    this.#bytesLeft = -Infinity;
  }
}
