/**
 * A `SqliteMachine` driven without a node.
 *
 * @module
 */

import { join } from "node:path";
import { bind, needsBackground } from "../../../src/embed/database/binding.ts";
import type { SqlArgument, SqlResult, SqlStatement } from "../../../src/embed/database/contract.ts";
import { errorOf } from "../../../src/embed/database/errors.ts";
import { resultOf } from "../../../src/embed/database/result.ts";
import { parseScript } from "../../../src/embed/sqlite_machine/engine/statements.ts";
import { BackgroundEngine } from "../../../src/embed/sqlite_machine/engine/worker.ts";
import {
  digestOfOutcome,
  type Entry,
  isFailure,
  type Outcome,
  SqliteMachine,
  type SqliteMachineOptions,
  type Verdict,
} from "../../../src/embed/sqlite_machine/mod.ts";
import { temporaryDirectory } from "../../harness/temporary_directory.ts";

/** A log entry: one statement, the statements of a batch, or the fields of any other entry. */
export type Work = string | (string | SqlStatement)[] | Partial<Entry>;
type Options = Partial<SqliteMachineOptions>;

/** Time of every entry: 2001-09-09 01:46:40.123 UTC. */
export const TIME_MS = 1_000_000_000_123;

/** One member's state machine, in a temporary directory. */
export class Replica {
  readonly #directory = temporaryDirectory();
  readonly #verdicts: Verdict[] = [];
  readonly path = join(this.#directory.path, "app.db");
  readonly options: SqliteMachineOptions;
  machine!: SqliteMachine;

  constructor(options: Options) {
    this.options = { path: this.path, ...options };
  }

  /** Creates the database with a schema. Uses no thread, and leaves the applied index at 0. */
  initialize(schema: string): void {
    this.restart();
    this.machine.close();
    const statements = parseScript(schema).map(({ sql }) => ({ sql, args: [] }));
    const fields = { statements, timeMs: TIME_MS, isBackground: true, allowsRecursion: true };
    const engine = new BackgroundEngine();
    try {
      engine.begin(this.machine.settings);
      resultsOf(engine.apply(this.#entryOf(fields, 0)));
      engine.commit(this.machine.metadata, undefined);
    } finally {
      engine.end();
    }
    this.#open({});
  }

  restart(options: Options = {}): void {
    this.machine?.close();
    this.#open(options);
  }

  /** Applies one batch, which must not wait. */
  apply(...entries: (Work | Uint8Array)[]): Verdict[] {
    const verdicts = this.start(...entries);
    if (Array.isArray(verdicts)) return verdicts;
    throw new Error("the batch waits for a checkpoint or a thread");
  }

  /** Passes one batch to the machine. An entry's ID defaults to its index. */
  start(...entries: (Work | Uint8Array)[]): Verdict[] | Promise<Verdict[]> {
    let index = this.machine.lastApplied();
    const commands = entries.map((entry) => {
      index++;
      const bytes = entry instanceof Uint8Array ? entry : this.encode(entry, index);
      return { index, term: 1, timeMs: TIME_MS, version: 0, bytes };
    });
    const applied = this.machine.apply({ commands, lastApplied: index });
    const verdicts = () => this.#verdicts.splice(0);
    return Array.isArray(applied) ? verdicts() : applied.then(verdicts);
  }

  encode(work: Work, index = this.machine.lastApplied() + 1): Uint8Array {
    return this.machine.commandCodec.encode([this.#entryOf(work, index)]);
  }

  /** Applies one entry, which must not wait. Throws `SqlError` if it fails. */
  run(entry: Work | Uint8Array): SqlResult[] {
    return resultsOf(this.apply(entry)[0]);
  }

  /** Applies one statement, even a query, and returns the values of all its rows. */
  sql(sql: string, ...args: SqlArgument[]): unknown[] {
    return this.run([{ sql, args }])[0].values.flat();
  }

  /** Runs a query on the read-only connection. */
  read(sql: string, ...args: SqlArgument[]): SqlResult {
    return resultOf(this.machine.read([bind(sql, args)])[0]);
  }

  /** Applies scripts as new migrations, in one entry. Throws `SqlError` if it fails. */
  async migrate(...scripts: string[]): Promise<void> {
    const index = this.machine.lastApplied() + 1;
    const statements = scripts.map((sql, at) => ({ name: `${index}.${at}`, sql, args: [] }));
    const flags = { isBackground: true, allowsRecursion: true };
    resultsOf((await this.start({ kind: "migrations", statements, ...flags }))[0]);
  }

  /** Runs statements as a transaction that catches every error: first speculatively, then applied. */
  async transact(...texts: string[]): Promise<{ seen: Outcome[]; verdict: Verdict }> {
    const entry = { ...this.#entryOf(texts, this.machine.lastApplied() + 1), timeMs: TIME_MS };
    const speculation = await this.machine.speculate(entry.isBackground);
    let seen: Outcome[];
    try {
      await speculation.enter(entry);
      seen = await speculation.run(entry.statements);
    } finally {
      await speculation.end();
    }
    const statements = entry.statements.map((one, at) => ({
      ...one,
      digest: digestOfOutcome(seen[at]),
    }));
    const [verdict] = await this.start({ ...entry, kind: "transaction", statements });
    return { seen, verdict };
  }

  async remove(): Promise<void> {
    await this.machine?.close();
    this.#directory.remove();
  }

  #open(options: Options): void {
    this.machine = new SqliteMachine({ ...this.options, ...options });
    this.machine.observer = {
      applied: (_entry, verdict) => void this.#verdicts.push(verdict),
      isWatched: () => false,
      closed() {},
    };
  }

  #entryOf(work: Work, index: number): Entry {
    if (typeof work === "string") return this.#entryOf([work], index);
    const statements = Array.isArray(work) ? work.map((statement) => bind(statement)) : [];
    return {
      id: `entry ${index}`,
      kind: "batch",
      statements,
      timeMs: 0,
      term: 0,
      isBackground: statements.some(needsBackground),
      allowsRecursion: false,
      doubleQuotedStrings: this.machine.settings.doubleQuotedStrings,
      build: this.machine.build,
      ...(Array.isArray(work) ? {} : work),
    };
  }
}

/** Returns the results of an entry's statements, or throws its failure as `SqlError`. */
export function resultsOf(verdict: Verdict): SqlResult[] {
  if (isFailure(verdict)) throw errorOf(verdict);
  return verdict.outcomes.map(resultOf);
}

/** Returns the message of a failure, or else the values of all rows. */
export function summaryOf(result: Verdict | Outcome): string {
  if (isFailure(result)) return result.message;
  return ("outcomes" in result ? result.outcomes.map(summaryOf) : result.values).join(" ").trim();
}

/** Returns a test body that can create replicas, which are removed afterwards. */
export function withReplicas(
  body: (create: (schema: string, options?: Options) => Replica) => unknown,
): () => Promise<void> {
  return async () => {
    const replicas: Replica[] = [];
    try {
      await body((schema, options = {}) => {
        const replica = new Replica(options);
        replicas.push(replica);
        replica.initialize(schema);
        return replica;
      });
    } finally {
      for (const replica of replicas) await replica.remove();
    }
  };
}

/** Matches the `SqlError` of a failed statement. */
export function rejected(message: RegExp): { name: string; message: RegExp } {
  return { name: "SqlError", message };
}
