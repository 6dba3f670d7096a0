/**
 * Checks a history of SQL operations for strict serializability: they must have one serial order
 * that explains every result and respects real time.
 *
 * The journal gives the order of the writes. Any other operation takes the earliest place that
 * explains it, which leaves the most room for later ones. The check thus needs no backtracking.
 *
 * @module
 */

import { isDeepStrictEqual } from "node:util";
import { violated } from "../../../src/sim/errors.ts";
import { INITIAL_STATE, replay, type State, type Step } from "./model.ts";

/** The outcome of an operation, as its caller saw it. */
export type Response =
  /** `position` is the rowid of the journal row, if its result was available. */
  | { readonly type: "committed"; readonly steps: Step[]; readonly position?: number | undefined }
  /** The operation has only read, or has rolled back because of what it saw. */
  | { readonly type: "observed"; readonly steps: Step[]; readonly mayBeStale?: boolean }
  /** An error. It is `unknown` if its `mayHaveTakenEffect` is true. */
  | { readonly type: "failed" | "unknown"; readonly code: string };

/** Queries for the `Contents` of a database. */
export const CONTENTS_SQL: readonly string[] = [
  "SELECT id, steps FROM journal ORDER BY position",
  "SELECT value FROM cells ORDER BY key",
  "SELECT count(*) FROM items",
];

/** The rows of each query in `CONTENTS_SQL`. */
export type Contents = readonly (readonly (readonly unknown[])[])[];

/** A write in the journal. */
interface Commit {
  readonly position: number;
  readonly steps: Step[];
}

/** The calls and responses of all clients. */
export class SqlHistory {
  /** In real-time order. An event without a response is the call. */
  readonly events: { readonly id: number; readonly response?: Response }[] = [];
  #lastId = 0;

  /** Records the start of an operation, and returns its ID. */
  call(): number {
    this.events.push({ id: ++this.#lastId });
    return this.#lastId;
  }

  /** Records a response. An operation without one has an unknown outcome. */
  respond(id: number, response: Response): void {
    this.events.push({ id, response });
  }

  /**
   * Checks the history against the database as it is after the last response.
   *
   * @throws InvariantViolation
   */
  check(contents: Contents): void {
    const { states, commits } = replayJournal(contents);
    /** The number of writes that each operation must follow. */
    const floors = new Map<number, number>();
    let floor = 0;
    for (const { id, response } of this.events) {
      const commit = commits.get(id);
      const name = () => `operation ${id} ${JSON.stringify(response)}`;
      if (response === undefined) {
        floors.set(id, floor);
        if (commit === undefined || commit.position > floor) continue;
        violated("serializability", `operation ${id} precedes one that ended before it began`);
      }
      if (response.type === "unknown") continue;
      if ((response.type === "committed") !== (commit !== undefined)) {
        violated("exactly-once", `${name()} ${commit ? "has taken effect" : "is lost"}`);
      }
      if (response.type === "committed") {
        const { steps, position = commit!.position } = response;
        if (!isDeepStrictEqual({ position, steps }, commit)) {
          violated("serializability", `${name()} has committed as ${JSON.stringify(commit)}`);
        }
        floor = Math.max(floor, position);
      } else if (response.type === "observed") {
        const first = response.mayBeStale ? 0 : floors.get(id)!;
        let at = first;
        while (at < states.length && replay(states[at], response.steps) === undefined) at++;
        if (at === states.length) {
          violated("serializability", `no state from write ${first} on explains ${name()}`);
        }
        floor = Math.max(floor, at);
      }
    }
  }
}

/** Returns the state after each number of writes, and the writes by ID. */
function replayJournal([journal, ...tables]: Contents) {
  const states: State[] = [INITIAL_STATE];
  const commits = new Map<number, Commit>();
  for (const [id, text] of journal as readonly (readonly [number, string])[]) {
    if (commits.has(id)) violated("exactly-once", `operation ${id} has taken effect twice`);
    const [before, steps] = [states.at(-1)!, JSON.parse(text)];
    commits.set(id, { position: states.length, steps });
    states.push(
      replay(before, steps) ??
        violated("serializability", `operation ${id} committed on ${before}, but saw ${text}`),
    );
  }
  if (!isDeepStrictEqual(tables.flat(2), states.at(-1))) {
    violated("serializability", `the tables hold ${tables}, but the writes give ${states.at(-1)}`);
  }
  return { states, commits };
}
