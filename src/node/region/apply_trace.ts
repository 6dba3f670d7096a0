/**
 * Finds the entry that kills or stalls the process in `apply`, where no exception can name it.
 *
 * Each batch is marked while it is applied. A marker for each command would cost as much as a cheap
 * command does. If a start finds a marker, it applies those entries one at a time, and logs each
 * beforehand. Any crash can leave a marker, so only an entry that is interrupted again is reported
 * as the cause.
 *
 * @module
 */

import type { Logger } from "../../raft/mod.ts";
import type { ApplyMarker, ApplyMarkers, RaftStorage } from "../../storage/contract.ts";
import type { ApplyBatch, DurableStateMachine } from "../contract/state_machine.ts";

/** Characters of a command's description that are logged. */
const DESCRIPTION_LENGTH_MAX = 1_000;

/** Dependencies of an `ApplyTrace`. */
interface ApplyTraceDeps {
  readonly markers: ApplyMarkers;
  readonly storage: RaftStorage;
  readonly machine: Pick<DurableStateMachine, "lastApplied" | "describeCommand">;
  readonly logger: Logger;
}

/** Marks the batches of one replica. */
export class ApplyTrace {
  readonly #deps: ApplyTraceDeps;
  /** The entries in which the previous run ended, until they have been applied. */
  #suspects: ApplyMarker | undefined;

  /** Reports the marker of the previous run, if its entries are still to be applied. */
  constructor(deps: ApplyTraceDeps) {
    const { markers, storage, machine, logger } = this.#deps = deps;
    const marker = markers.get(storage.regionId);
    if (marker === undefined) return;
    const { firstIndex, lastIndex, isRetry } = marker;
    const isInLog = storage.firstIndex() <= firstIndex && firstIndex <= lastIndex &&
      lastIndex <= storage.lastIndex();
    if (!isInLog || firstIndex <= machine.lastApplied()) return;
    this.#suspects = marker;
    const [{ command }] = storage.entries(firstIndex, firstIndex + 1, Infinity);
    const entry = this.#describe(firstIndex, command);
    if (isRetry) {
      logger.error(
        `this member has repeatedly stopped while applying ${entry}: if it fails again, fix the ` +
          `cause, or call recoverCluster() with toIndex ${firstIndex - 1}`,
      );
    } else {
      const entries = firstIndex === lastIndex ? entry : describeRange(firstIndex, lastIndex);
      logger.warn(`the previous run ended while applying ${entries}, which may be a coincidence`);
    }
  }

  /** Returns whether an entry must be alone in its batch. */
  isSuspect(index: number): boolean {
    const suspects = this.#suspects;
    return suspects !== undefined && suspects.firstIndex <= index && index <= suspects.lastIndex;
  }

  /** Called before a batch is applied. */
  applying({ commands }: ApplyBatch): void {
    if (commands.length === 0) return;
    const { markers, storage, logger } = this.#deps;
    const [{ index: firstIndex, bytes }] = commands;
    const isRetry = this.isSuspect(firstIndex);
    const lastIndex = isRetry ? this.#suspects!.lastIndex : commands[commands.length - 1].index;
    markers.set(storage.regionId, { firstIndex, lastIndex, isRetry });
    if (isRetry) logger.warn(`reapplying ${this.#describe(firstIndex, bytes)}`);
  }

  /** Called after a batch was applied. A failed batch keeps its marker. */
  applied({ lastApplied }: ApplyBatch): void {
    const { markers, storage, logger } = this.#deps;
    if (lastApplied >= (this.#suspects?.lastIndex ?? Infinity)) {
      this.#suspects = undefined;
      logger.warn("the interrupted entries have now been applied: no action is needed");
    } else if (this.isSuspect(lastApplied)) {
      this.#suspects = { ...this.#suspects!, firstIndex: lastApplied + 1, isRetry: false };
    }
    markers.set(storage.regionId, this.#suspects);
  }

  #describe(index: number, bytes: Uint8Array): string {
    let text: string | undefined;
    try {
      if (bytes.length > 0) text = this.#deps.machine.describeCommand?.(bytes);
    } catch {
      // The command may have stopped the member because it cannot be decoded.
    }
    const description = text ? ` ${JSON.stringify(text.slice(0, DESCRIPTION_LENGTH_MAX))}` : "";
    return `entry ${index}${description}`;
  }
}

/** Names a range of log entries in a message. */
export function describeRange(firstIndex: number, lastIndex: number): string {
  return firstIndex === lastIndex ? `entry ${firstIndex}` : `entries ${firstIndex} to ${lastIndex}`;
}
