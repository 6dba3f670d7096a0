/**
 * A replica's replicated state: the state machine under test plus the client session table. Both
 * are applied, saved, restored and compared together.
 *
 * Each command is prefixed with a unique number (its mark), so the simulator can identify it after
 * encoding or duplication. The prefix is removed before the state machine sees the command.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import type { ApplyBatch, SessionRowChanges } from "../../node/mod.ts";
import type { SimStateMachine } from "../workload/machine.ts";
import { hashBytes, hashText, mix } from "../world/trace.ts";

const MARK_BYTES = 4;
const TRAILER_BYTES = MARK_BYTES + 1;

/** Prefixes a command with `mark`, an identifying integer from 0 to 2^32-1. */
export function markCommand(command: Uint8Array, mark: number): Uint8Array {
  const bytes = new Uint8Array(MARK_BYTES + command.length);
  new DataView(bytes.buffer).setUint32(0, mark);
  bytes.set(command, MARK_BYTES);
  return bytes;
}

/** Removes the prefix added by `markCommand`. */
export function unmarkCommand(command: Uint8Array): Uint8Array {
  return command.subarray(MARK_BYTES);
}

/** Returns the identifying prefix added by `markCommand`. */
export function markOf(command: Uint8Array): number {
  return new DataView(command.buffer, command.byteOffset).getUint32(0);
}

/** A checkpoint of the state machine and session table. */
export interface SavedState {
  readonly index: number;
  readonly rows: Iterable<readonly [string, Uint8Array]>;
  readonly bytes: Uint8Array;
  readonly isCorrupt: boolean;
}

/** Splits the output of `ReplicatedState.snapshot`. */
export function parseSnapshot(snapshot: Uint8Array) {
  const trailer = snapshot.subarray(-TRAILER_BYTES);
  const bytes = snapshot.slice(0, -TRAILER_BYTES);
  return { bytes, takenBy: markOf(trailer), isCorrupt: trailer[MARK_BYTES] === 1 };
}

/** A state machine and its client session table. */
export class ReplicatedState {
  /** The state machine under test. */
  readonly machine: SimStateMachine;
  /** Whether the state counts as wrong. Checkpoints and snapshots carry this injected fault. */
  isCorrupt = false;
  /** Rows of the client session table. */
  sessionRows = new Map<string, Uint8Array>();
  #digest = 0;

  /** Wraps an empty state machine. */
  constructor(machine: SimStateMachine) {
    this.machine = machine;
  }

  /** Applies a batch and returns one result per command. */
  apply(batch: ApplyBatch): unknown[] | Promise<unknown[]> {
    const { lastApplied } = batch;
    // The node allows one call, and a machine that stores the rows itself also makes it.
    let changes: SessionRowChanges | undefined;
    const sessionChanges: ApplyBatch["sessionChanges"] = batch.sessionChanges &&
      ((results) => changes ??= batch.sessionChanges!(results));
    const commands = batch.commands.map(({ index, term, timeMs, version, bytes }) => ({
      index,
      term,
      timeMs,
      version,
      bytes: bytes.slice(MARK_BYTES),
    }));
    const results = this.machine.apply({ commands, lastApplied, sessionChanges });
    const finish = (results: unknown[]): unknown[] => {
      this.updateRows(sessionChanges?.(results) ?? []);
      return results;
    };
    return Array.isArray(results) ? finish(results) : results.then(finish);
  }

  /** Applies changes to the session table. */
  updateRows(changes: SessionRowChanges): void {
    for (const [key, value] of changes) {
      const before = this.sessionRows.get(key);
      if (before !== undefined) this.#digest ^= itemHash(key, before);
      if (value === undefined) {
        this.sessionRows.delete(key);
      } else {
        this.sessionRows.set(key, value);
        this.#digest ^= itemHash(key, value);
      }
    }
  }

  lastApplied(): number {
    return this.machine.lastApplied();
  }

  /** Returns a checkpoint of the state machine and session table. */
  save(): SavedState {
    const { machine, isCorrupt } = this;
    const rows = [...this.sessionRows];
    return { index: this.lastApplied(), rows, bytes: machine.save(), isCorrupt };
  }

  /** Serializes the state machine, followed by the ID of its peer and `isCorrupt`. */
  snapshot(peerId: number): Uint8Array {
    // Bootstrap compares the members' initial snapshots.
    const takenBy = this.lastApplied() > 0 ? peerId : 0;
    const trailer = markCommand(Uint8Array.of(Number(this.isCorrupt)), takenBy);
    return new Uint8Array(Buffer.concat([this.machine.save(), trailer]));
  }

  /** Restores the state machine and session table from a checkpoint. */
  load({ index, rows, bytes, isCorrupt }: SavedState): void | Promise<void> {
    this.isCorrupt = isCorrupt;
    this.sessionRows = new Map();
    this.#digest = 0;
    this.updateRows([...rows]);
    return this.machine.load(bytes, index);
  }

  /** Returns a hash of the state machine and session table. */
  digest(): number {
    return mix(this.machine.digest(), this.#digest);
  }
}

function itemHash(key: string, value: Uint8Array): number {
  return mix(hashText(key), hashBytes(value));
}
