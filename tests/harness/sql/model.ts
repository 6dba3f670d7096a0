/**
 * The database of the SQL workload, and its sequential model, which does not use SQLite.
 *
 * @module
 */

/** Keys of the accounts, whose sum is always `TOTAL`. */
export const ACCOUNTS: readonly number[] = [0, 1, 2, 3];
export const TOTAL = 400;
/** Keys of two flags. Only write skew can clear both. */
export const FLAGS: readonly number[] = [4, 5];
export const COUNTERS: readonly number[] = [6, 7];
/** Key of a lock, which is 0 or 1. */
export const LOCK = 8;

/** The values of the table `cells` by key, followed by the last ID in the table `items`. */
export type State = readonly number[];

const CELLS = [100, 100, 100, 100, 1, 1, 0, 0, 0];
const LAST_ID = CELLS.length;
export const INITIAL_STATE: State = [...CELLS, 0];

/**
 * Every write appends its steps to `journal`, which so records the commit order. No transaction
 * reads it, so it causes no conflict. The trigger lets a single statement also change a counter.
 */
export const SCHEMA = `
  CREATE TABLE cells (key INTEGER PRIMARY KEY, value INTEGER NOT NULL CHECK (value >= 0));
  CREATE TABLE items (id INTEGER PRIMARY KEY);
  CREATE TABLE journal (position INTEGER PRIMARY KEY, id INTEGER, steps TEXT, counter INTEGER);
  CREATE TRIGGER increment AFTER INSERT ON journal WHEN NEW.counter IS NOT NULL
    BEGIN UPDATE cells SET value = value + 1 WHERE key = NEW.counter; END;
  INSERT INTO cells VALUES ${CELLS.map((value, key) => `(${key}, ${value})`)}`;

/**
 * A statement, and the result that its caller saw, if any.
 *
 * - `get` returns a cell, and `set` overwrites it.
 * - `add` returns 1, or 0 without effect if the cell would become negative.
 * - `toggle` sets a cell and returns 1, or returns 0 if it has that value already.
 * - `insert` returns a generated ID.
 * - `begin`, and then `release` or `rollback`, enclose a nested transaction.
 */
export type Step = readonly [
  type: "get" | "set" | "add" | "toggle" | "insert" | "begin" | "release" | "rollback",
  key?: number,
  value?: number,
  seen?: number,
];

/** Returns the state after the steps, or undefined if one saw another result than the model's. */
export function replay(before: State, steps: readonly Step[]): State | undefined {
  let state = before;
  const savepoints: State[] = [];
  for (const [type, key = 0, value = 0, seen] of steps) {
    let result: number | undefined;
    switch (type) {
      case "get":
        result = state[key];
        break;
      case "set":
      case "toggle":
        result = Number(state[key] !== value);
        state = state.with(key, value);
        break;
      case "add":
        result = Number(state[key] + value >= 0);
        if (result === 1) state = state.with(key, state[key] + value);
        break;
      case "insert":
        result = state[LAST_ID] + 1;
        state = state.with(LAST_ID, result);
        break;
      case "begin":
        savepoints.push(state);
        break;
      case "release":
        savepoints.pop();
        break;
      case "rollback":
        state = savepoints.pop()!;
    }
    if (seen !== undefined && seen !== result) return undefined;
  }
  return state;
}
