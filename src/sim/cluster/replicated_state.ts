/**
 * All that a replica replicates: the state machine under test, and the node's own part of the state
 * (client sessions), which every machine would store next to its data. Both are
 * applied, saved, restored and compared together.
 *
 * Commands are marked with a number by which the simulator knows them again, whatever the way they
 * come: as objects or as bytes, once or twice. The machine under test sees them without.
 *
 * @module
 */

import type { ApplyBatch, SessionRowChanges } from "../../node/mod.ts";
import type { SimStateMachine } from "../workload/machine.ts";
import { hashBytes, hashText, mix } from "../world/trace.ts";

const MARK_BYTES = 4;

/** A command with its mark: an integer from 0 to 2^32-1. */
export function markCommand(command: Uint8Array, mark: number): Uint8Array {
  const bytes = new Uint8Array(MARK_BYTES + command.length);
  new DataView(bytes.buffer).setUint32(0, mark);
  bytes.set(command, MARK_BYTES);
  return bytes;
}

/** The mark of a command. */
export function markOf(command: Uint8Array): number {
  return new DataView(command.buffer, command.byteOffset).getUint32(0);
}

/** All that is replicated, as of an index. */
export interface SavedState {
  readonly index: number;
  readonly rows: Iterable<readonly [string, Uint8Array]>;
  readonly bytes: Uint8Array;
}

/** A state machine and the node's own state. */
export class ReplicatedState {
  /** The state machine under test. */
  readonly machine: SimStateMachine;
  #sessionRows = new Map<string, Uint8Array>();
  #digest = 0;

  /** Around an empty machine. */
  constructor(machine: SimStateMachine) {
    this.machine = machine;
  }

  /** The node's own state. */
  get sessionRows(): ReadonlyMap<string, Uint8Array> {
    return this.#sessionRows;
  }

  /** Applies a batch; one result a command. */
  apply(batch: ApplyBatch): unknown[] {
    const { lastApplied, sessionChanges } = batch;
    const commands = batch.commands.map(({ index, term, bytes }) => ({
      index,
      term,
      bytes: bytes.slice(MARK_BYTES),
    }));
    const results = this.machine.apply({ commands, lastApplied, sessionChanges });
    this.keepRows(batch.sessionChanges?.(results) ?? []);
    return results;
  }

  /** The node's own state changes. */
  keepRows(changes: SessionRowChanges): void {
    for (const [key, value] of changes) this.#set(key, value);
  }

  /** The node's own state is replaced. */
  replaceRows(rows: Iterable<readonly [string, Uint8Array]>): void {
    this.#sessionRows = new Map();
    this.#digest = 0;
    for (const [key, value] of rows) this.#set(key, value);
  }

  /** The last index applied. */
  lastApplied(): number {
    return this.machine.lastApplied();
  }

  /** The whole state. */
  save(): SavedState {
    return { index: this.lastApplied(), rows: [...this.#sessionRows], bytes: this.machine.save() };
  }

  /** Replaces the whole state. */
  load({ index, rows, bytes }: SavedState): void | Promise<void> {
    this.replaceRows(rows);
    return this.machine.load(bytes, index);
  }

  /** A number that equal states share. */
  digest(): number {
    return mix(this.machine.digest(), this.#digest);
  }

  #set(key: string, value: Uint8Array | undefined): void {
    const before = this.#sessionRows.get(key);
    if (before !== undefined) this.#digest ^= itemHash(key, before);
    if (value === undefined) {
      this.#sessionRows.delete(key);
    } else {
      this.#sessionRows.set(key, value);
      this.#digest ^= itemHash(key, value);
    }
  }
}

function itemHash(key: string, value: Uint8Array): number {
  return mix(hashText(key), hashBytes(value));
}
