/**
 * A `SqliteMachine` driven without a node.
 *
 * @module
 */

import { join } from "node:path";
import { ApplyError } from "../../../src/node/mod.ts";
import {
  type SqlArgument,
  SqliteMachine,
  type SqliteMachineOptions,
  type SqlWriter,
} from "../../../src/embed/sqlite_machine/mod.ts";
import { temporaryDirectory } from "../../harness/temporary_directory.ts";

/** A command: a function, which the log refers to by its position in `WORK`. */
export type Work = (db: SqlWriter) => unknown;
type Options = Partial<SqliteMachineOptions<number, unknown>>;

const WORK: Work[] = [];

/** Time of every entry: 2001-09-09 01:46:40.123 UTC. */
export const TIME_MS = 1_000_000_000_123;

/** One member's state machine, in a temporary directory. */
export class Replica {
  readonly #directory = temporaryDirectory();
  readonly path = join(this.#directory.path, "app.db");
  readonly options: SqliteMachineOptions<number, unknown>;
  machine!: SqliteMachine<number>;

  constructor(schema: string, options: Options) {
    this.options = { path: this.path, schema, apply: (db, at) => WORK[at](db), ...options };
  }

  restart(options: Options = {}): void {
    this.machine?.close();
    const all = { ...this.options, ...options };
    const { migrations = [], apply } = all;
    if (migrations.length > 0 && (this.machine?.lastApplied() ?? 0) === 0) {
      // Start the cluster with an earlier release, so that the migrations are pending.
      const first = new SqliteMachine({ ...all, migrations: [], apply() {} });
      const bytes = first.commandCodec.encode(0);
      const commands = [{ index: 0, term: 1, timeMs: TIME_MS, version: 0, bytes }];
      first.apply({ commands, lastApplied: 0 });
      first.close();
    }
    const previous = Object.fromEntries(migrations.map((_, version) => [version, apply]));
    this.machine = new SqliteMachine({ previous, ...all });
  }

  encode(work: Work): Uint8Array {
    return this.machine.commandCodec.encode(WORK.push(work) - 1);
  }

  /** Applies one batch, which must not wait. */
  apply(...entries: (Work | Uint8Array)[]): unknown[] {
    const results = this.start(...entries);
    if (Array.isArray(results)) return results;
    throw new Error("the batch waits for a checkpoint");
  }

  /** Passes one batch to the machine. */
  start(...entries: (Work | Uint8Array)[]): unknown[] | Promise<unknown[]> {
    let index = this.machine.lastApplied();
    const commands = entries.map((entry) => {
      const bytes = entry instanceof Uint8Array ? entry : this.encode(entry);
      return { index: ++index, term: 1, timeMs: TIME_MS, version: 0, bytes };
    });
    return this.machine.apply({ commands, lastApplied: index });
  }

  /** Applies one entry, and throws if it is rejected. */
  run(entry: Work | Uint8Array): unknown {
    const [result] = this.apply(entry);
    if (result instanceof ApplyError) throw result;
    return result;
  }

  /** Applies one statement and returns the values of all its rows. */
  sql(sql: string, ...args: SqlArgument[]): unknown[] {
    return this.run((db) => db.all(sql, ...args).flatMap(Object.values)) as unknown[];
  }

  /** Applies the pending migrations and returns their entries. */
  async migrate(): Promise<Uint8Array[]> {
    const entries: Uint8Array[] = [];
    await this.machine.migrate({
      read: () => Promise.resolve({ index: 0 }),
      status: () => ({ machineRelease: this.machine.release }),
      propose: (command) => {
        entries.push(this.machine.commandCodec.encode(command));
        return Promise.resolve(this.run(entries.at(-1)!) as never);
      },
    });
    return entries;
  }

  remove(): void {
    this.machine?.close();
    this.#directory.remove();
  }
}

/** Returns a test body that can create replicas, which are removed afterwards. */
export function withReplicas(
  body: (create: (schema: string, options?: Options) => Replica) => unknown,
): () => Promise<void> {
  return async () => {
    const replicas: Replica[] = [];
    try {
      await body((schema, options = {}) => {
        const replica = new Replica(schema, options);
        replicas.push(replica);
        replica.restart();
        return replica;
      });
    } finally {
      for (const replica of replicas) replica.remove();
    }
  };
}

/** Matches the `ApplyError` of a rejected command. */
export function rejected(message: RegExp): { code: string; message: RegExp } {
  return { code: "APPLY", message };
}
