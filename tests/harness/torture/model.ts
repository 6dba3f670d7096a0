/**
 * Sequential specification of one etcd key, for the linearizability checker. The server chooses
 * revisions, so the model identifies a revision by the unique value that it wrote. `revisions.ts`
 * checks the revision numbers.
 *
 * @module
 */

import type { HistoryOperation, Model } from "../../../src/sim/mod.ts";

/** The target of a comparison. */
export type KeyField = "value" | "version" | "modRevision" | "createRevision";

/** A transaction comparison on the key. */
export interface KeyCompare {
  readonly field: KeyField;
  /** Revisions and values use only `=` and `!=`. */
  readonly operator: "=" | "!=" | "<" | ">";
  /** A version, a value, or the value written at the compared revision. 0 for a missing key. */
  readonly operand: number;
  /** The actual revision sent in a revision comparison. */
  readonly revision?: number;
}

/** A read or write of the key. */
export type KeyAction =
  | { readonly type: "get" }
  | { readonly type: "put"; readonly value: number }
  | { readonly type: "delete" };

/** A transaction: runs `then` if the comparison is absent or true, otherwise `else`. */
export interface KeyInput {
  readonly key: string;
  readonly compare?: KeyCompare;
  readonly then: KeyAction;
  readonly else: KeyAction;
}

/** An operation's result: whether the comparison succeeded, and the key's previous state. */
export interface KeyOutput {
  readonly succeeded: boolean;
  /** Previous value of the key, or 0 if it did not exist. */
  readonly value: number;
  /** Previous version of the key, or 0 if it did not exist. */
  readonly version: number;
}

/** Value, version and creation marker of one key in the model. */
export interface KeyState {
  readonly value: number;
  readonly version: number;
  /** The value that the key was created with. */
  readonly creator: number;
}

/** An operation in a recorded history. */
export type KeyOperation = HistoryOperation<KeyInput, KeyOutput>;

const ABSENT: KeyState = { value: 0, version: 0, creator: 0 };

export const GET: KeyAction = { type: "get" };

/** The model of a key. An unknown output matches any expected output. */
export const KEY_MODEL: Model<KeyInput, KeyOutput, KeyState> = {
  partition: ({ key }) => key,
  initial: () => ABSENT,
  step(state, input) {
    const succeeded = holds(state, input.compare);
    const { value, version } = state;
    return {
      state: after(state, succeeded ? input.then : input.else),
      output: { succeeded, value, version },
    };
  },
  equal: (observed: KeyOutput | undefined, expected) =>
    observed === undefined ||
    (observed.succeeded === expected.succeeded && observed.value === expected.value &&
      observed.version === expected.version),
  stateKey: ({ value, version, creator }) => `${value}/${version}/${creator}`,
};

function holds(state: KeyState, compare: KeyCompare | undefined): boolean {
  if (compare === undefined) return true;
  const { field, operator, operand } = compare;
  // A value comparison on a missing key always fails.
  if (field === "value" && state.value === 0) return false;
  const found = fieldOf(state, field);
  switch (operator) {
    case "=":
      return found === operand;
    case "!=":
      return found !== operand;
    case "<":
      return found < operand;
    case ">":
      return found > operand;
  }
}

function fieldOf(state: KeyState, field: KeyField): number {
  if (field === "version") return state.version;
  return field === "createRevision" ? state.creator : state.value;
}

function after(state: KeyState, action: KeyAction): KeyState {
  if (action.type === "get") return state;
  if (action.type === "delete") return ABSENT;
  const { value } = action;
  const creator = state.value === 0 ? value : state.creator;
  return { value, version: state.version + 1, creator };
}

/** The values an operation may write. */
export function writtenValues(input: KeyInput): number[] {
  return [input.then, input.else].flatMap((action) => action.type === "put" ? [action.value] : []);
}
