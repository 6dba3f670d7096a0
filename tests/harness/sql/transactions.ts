/**
 * The transactions of the SQL workload. An attempt that is repeated leaves no trace in the history,
 * so each one checks for itself that it sees a single state.
 *
 * @module
 */

import { type SqlClient, SqlError } from "../../../src/embed/database/mod.ts";
import type { RandomStream } from "../../../src/sim/world/random.ts";
import { ACCOUNTS, COUNTERS, FLAGS, LOCK, type Step, TOTAL } from "./model.ts";

export const GET_SQL = "SELECT value FROM cells WHERE key = ?";
export const ADD_SQL = "UPDATE cells SET value = value + ? WHERE key = ?";
const SET_SQL = "UPDATE cells SET value = ? WHERE key = ?";

/** The exception with which a function rolls back. */
export class Rollback extends Error {
  readonly steps: Step[];

  constructor(steps: Step[]) {
    super("rolled back by the workload");
    this.steps = steps;
  }
}

/** Returns whether a statement failed because a cell would have become negative. */
export function isOverdraft(error: unknown): boolean {
  return error instanceof SqlError && error.code === "SQLITE_CONSTRAINT_CHECK";
}

/** Runs the statements of one attempt, and records them with their results. */
export class Cells {
  readonly steps: Step[] = [];
  #tx: SqlClient;
  readonly #pause: () => Promise<void> | undefined;
  readonly #mixed: (problem: string) => void;

  /** @param pause Called after each statement. */
  constructor(
    tx: SqlClient,
    pause: () => Promise<void> | undefined,
    mixed: (problem: string) => void,
  ) {
    this.#tx = tx;
    this.#pause = pause;
    this.#mixed = mixed;
  }

  async get(key: number): Promise<number> {
    const { values } = await this.#tx.run(GET_SQL, key);
    return await this.#record(["get", key, 0, Number(values[0][0])]);
  }

  async set(key: number, value: number): Promise<void> {
    await this.#tx.run(SET_SQL, value, key);
    await this.#record(["set", key, value]);
  }

  async add(key: number, value: number): Promise<number> {
    const added = await this.#tx.run(ADD_SQL, value, key)
      .then(() => 1, (error) => isOverdraft(error) ? 0 : Promise.reject(error));
    return await this.#record(["add", key, value, added]);
  }

  async toggle(key: number, value: number): Promise<number> {
    const result = await this.#tx.run(`${SET_SQL} AND value <> ?`, value, key, value);
    await this.#pause();
    return await this.#record(["toggle", key, value, result.changes]);
  }

  async insert(): Promise<number> {
    const result = await this.#tx.run("INSERT INTO items DEFAULT VALUES");
    await this.#pause();
    return await this.#record(["insert", 0, 0, Number(result.lastInsertRowid)]);
  }

  /** Runs a nested transaction, and continues if it throws `Rollback`. */
  async nested(run: () => Promise<void>): Promise<void> {
    const outer = this.#tx;
    this.steps.push(["begin"]);
    try {
      await outer.transaction((tx) => {
        this.#tx = tx;
        return run();
      });
      this.steps.push(["release"]);
    } catch (error) {
      if (!(error instanceof Rollback)) throw error;
      this.steps.push(["rollback"]);
    } finally {
      this.#tx = outer;
    }
  }

  /** Reports a condition that holds in every state. An exception could be discarded by a retry. */
  expect(holds: boolean): void {
    if (!holds) this.#mixed(`an attempt saw no single state: ${JSON.stringify(this.steps)}`);
  }

  async #record(step: Step): Promise<number> {
    this.steps.push(step);
    await this.#pause();
    return step[3] ?? 0;
  }
}

/** The body of a transaction. */
export type Program = (cells: Cells, random: RandomStream) => Promise<void>;

/** Returns two different accounts and an amount, which the first one often lacks. */
export function drawTransfer(random: RandomStream) {
  const from = random.pick(ACCOUNTS);
  const to = random.pick(ACCOUNTS.filter((key) => key !== from));
  return { from, to, amount: random.between(45, 105) };
}

/** Reads all accounts and a counter. */
export const audit: Program = async (cells, random) => {
  let sum = 0;
  for (const key of ACCOUNTS) sum += await cells.get(key);
  cells.expect(sum === TOTAL);
  await cells.get(random.pick(COUNTERS));
};

const transfer: Program = async (cells, random) => {
  const { from, to, amount } = drawTransfer(random);
  const [source, target] = await Promise.all([cells.get(from), cells.get(to)]);
  if (source < amount) return;
  await cells.set(from, source - amount);
  await cells.set(to, target + amount);
};

/** Depends only on whether a statement fails. */
const blindTransfer: Program = async (cells, random) => {
  const { from, to, amount } = drawTransfer(random);
  await cells.add(to, amount);
  if (await cells.add(from, -amount) === 0) throw new Rollback(cells.steps);
};

/** Writes another row than it reads, which snapshot isolation would not protect. */
const writeSkew: Program = async (cells, random) => {
  const [own, other] = random.hits(500) ? FLAGS : FLAGS.toReversed();
  const mayClear = await cells.get(other) === 1;
  await cells.set(own, mayClear && random.hits(600) ? 0 : 1);
};

/** Increments a counter. */
export const increment: Program = async (cells, random) => {
  const key = random.pick(COUNTERS);
  const value = await cells.get(key);
  if (random.hits(500)) return await cells.set(key, value + 1);
  await cells.add(key, 1);
  cells.expect(await cells.get(key) === value + 1);
};

/** Depends only on rowids. */
const generateIds: Program = async (cells, random) => {
  const id = await cells.insert();
  if (random.hits(500)) cells.expect(await cells.insert() === id + 1);
};

/** Depends only on a count of changes. */
const toggleLock: Program = async (cells, random) => {
  await cells.toggle(LOCK, random.below(2));
};

const throwing: Program = async (cells, random) => {
  await random.pick([transfer, increment, generateIds])(cells, random);
  throw new Rollback(cells.steps);
};

const nesting: Program = async (cells, random) => {
  await cells.nested(() => random.pick([throwing, blindTransfer, nesting])(cells, random));
  await random.pick([increment, audit, generateIds])(cells, random);
};

/** The transactions by name. */
export const PROGRAMS = {
  "transfers": transfer,
  "blind transfers": blindTransfer,
  "write skews": writeSkew,
  "increments": increment,
  "generated IDs": generateIds,
  "conditional updates": toggleLock,
  "audits": audit,
  "throwing transactions": throwing,
  "nested transactions": nesting,
} as const;
