/**
 * The SQL workload of the simulator and the torture test. It uses only the public `Database`.
 *
 * @module
 */

import {
  type Database,
  type SqlClient,
  SqlError,
  type SqlResult,
} from "../../../src/embed/database/mod.ts";
import { RequestError } from "../../../src/node/mod.ts";
import { RandomStream } from "../../../src/sim/world/random.ts";
import type { Response } from "./history.ts";
import { ACCOUNTS, COUNTERS, type Step } from "./model.ts";
import {
  ADD_SQL,
  audit,
  Cells,
  drawTransfer,
  GET_SQL,
  isOverdraft,
  type Program,
  PROGRAMS,
  Rollback,
} from "./transactions.ts";

const JOURNAL_SQL = "INSERT INTO journal (id, steps, counter) VALUES";

/** Relative frequency of each kind of operation. */
export const OPERATION_WEIGHTS = {
  "transfers": 60,
  "blind transfers": 25,
  "write skews": 40,
  "increments": 50,
  "generated IDs": 40,
  "conditional updates": 25,
  "audits": 30,
  "throwing transactions": 25,
  "nested transactions": 25,
  "read-only transactions": 25,
  "statements": 25,
  "batches": 25,
  "queries": 20,
  "migrations": 1,
} as const;

export type OperationKind = keyof typeof OPERATION_WEIGHTS;
export const OPERATION_KINDS = Object.keys(OPERATION_WEIGHTS) as readonly OperationKind[];

/** An operation, as plain data. */
export interface Operation {
  readonly id: number;
  readonly kind: OperationKind;
  /** Determines its keys, amounts, options and waits. */
  readonly seed: number;
}

/** The process in which an operation runs. */
export interface Caller {
  /** Whether its member has joined after the first migration, and so has started without tables. */
  readonly hasJoined?: boolean;
  sleep(delayMs: number): Promise<void>;
  /** Reports an attempt that has seen a mix of states. */
  mixed(problem: string): void;
  /** Called when an attempt starts, and after each of its statements. */
  progressed?(event: "transaction attempts" | "statements in transactions"): void;
}

/** Runs an operation. Throws any error that faults do not explain. */
export async function perform(
  db: Database,
  operation: Operation,
  caller: Caller,
): Promise<Response> {
  try {
    return await dispatch(db, operation, caller);
  } catch (error) {
    if (error instanceof Rollback) return { type: "observed", steps: error.steps };
    if (!(error instanceof RequestError) || error instanceof SqlError) throw error;
    return { type: error.mayHaveTakenEffect ? "unknown" : "failed", code: error.code };
  }
}

async function dispatch(db: Database, operation: Operation, caller: Caller): Promise<Response> {
  const { id, kind, seed } = operation;
  const random = new RandomStream(seed, 0);
  if (random.hits(kind === "queries" ? 50 : 2)) db = db.with({ background: true });
  const counter = random.pick(COUNTERS);
  const increment: Step[] = [["add", counter, 1]];
  switch (kind) {
    case "statements":
      return committed(increment, await db.run(journalRow(id, increment, counter)));
    case "migrations": {
      const sql = "DROP INDEX IF EXISTS by_value; CREATE INDEX by_value ON cells (value); " +
        `${JOURNAL_SQL} (${id}, '${JSON.stringify(increment)}', ${counter})`;
      await db.migrate([{ name: `operation ${id}`, sql }]);
      return { type: "committed", steps: increment };
    }
    case "batches":
      return await transferInBatch(db, id, random);
    case "queries": {
      const [keys, mayBeStale] = [[...ACCOUNTS, counter], random.hits(300)];
      const results = await db.with({ consistency: mayBeStale ? "local" : "linearizable" })
        .batch(keys.map((key) => ({ sql: GET_SQL, args: [key] })))
        .catch((error) => {
          // A local read does not wait for the member's first snapshot.
          if (!(mayBeStale && caller.hasJoined && /no such table/.test(error.message))) throw error;
        });
      if (results === undefined) return { type: "failed", code: "SQLITE_ERROR" };
      const steps = keys.map((key, at): Step => ["get", key, 0, Number(results[at].values[0][0])]);
      return { type: "observed", steps, mayBeStale };
    }
    case "read-only transactions":
      return await transact(db.with({ readOnly: true }), operation, audit, caller);
    default:
      return await transact(db, operation, PROGRAMS[kind], caller);
  }
}

async function transferInBatch(db: Database, id: number, random: RandomStream): Promise<Response> {
  const { from, to, amount } = drawTransfer(random);
  const steps: Step[] = [["add", to, amount, 1], ["add", from, -amount, 1]];
  try {
    const [row] = await db.batch([
      journalRow(id, steps),
      { sql: ADD_SQL, args: [amount, to], changes: 1 },
      { sql: ADD_SQL, args: [-amount, from] },
    ]);
    return committed(steps, row);
  } catch (error) {
    if (!isOverdraft(error)) throw error;
    return { type: "observed", steps: [["add", from, -amount, 0]] };
  }
}

async function transact(
  db: Database,
  { id, kind, seed }: Operation,
  program: Program,
  caller: Caller,
): Promise<Response> {
  const random = new RandomStream(seed, 1);
  // Only a view that stays open for a while is ever revoked.
  const waitPerMille = kind === "read-only transactions" ? 900 : random.hits(300) ? 400 : 0;
  const pause = () => {
    caller.progressed?.("statements in transactions");
    return random.hits(waitPerMille) ? caller.sleep(random.skewed(3, 60)) : undefined;
  };
  const attempt = async (tx: SqlClient) => {
    caller.progressed?.("transaction attempts");
    const cells = new Cells(tx, pause, caller.mixed);
    await program(cells, new RandomStream(seed, 2));
    const { steps } = cells;
    if (steps.every(([type]) => type === "get")) return { steps };
    const row = await tx.run(journalRow(id, steps));
    await pause();
    return { steps, row };
  };
  const { steps, row } = random.hits(100)
    ? await db.retry(() => db.transaction(attempt, { retry: false }))
    : await db.transaction(attempt);
  return row === undefined ? { type: "observed", steps } : committed(steps, row);
}

function journalRow(id: number, steps: readonly Step[], counter: number | null = null) {
  return { sql: `${JOURNAL_SQL} (?, ?, ?)`, args: [id, JSON.stringify(steps), counter] };
}

/** A rowid that is first read after the commit must be the committed one, not a speculative one. */
function committed(steps: Step[], row: SqlResult): Response {
  try {
    return { type: "committed", steps, position: Number(row.lastInsertRowid) };
  } catch (error) {
    if ((error as RequestError).code !== "RESULT_FORGOTTEN") throw error;
    return { type: "committed", steps };
  }
}
