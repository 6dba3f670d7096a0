/**
 * The production `SqliteMachine` of one simulated process. Each process has its own files. They
 * start as the snapshot that the virtual disk has kept, so a crash loses the later writes.
 *
 * @module
 */

import { mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { Database } from "../../../../src/embed/database/mod.ts";
import { writeSnapshot } from "../../../../src/embed/sqlite_machine/file/database_file.ts";
import { GROUP_CODEC, needsThread } from "../../../../src/embed/sqlite_machine/entries.ts";
import { type Group, SqliteMachine } from "../../../../src/embed/sqlite_machine/mod.ts";
import { RESULT_CODEC } from "../../../../src/embed/sqlite_machine/results.ts";
import {
  type ApplyBatch,
  type DurableStateMachine,
  json,
  type Node,
  type SnapshotChunks,
} from "../../../../src/node/mod.ts";
import { SILENT_LOGGER } from "../../../../src/raft/mod.ts";
import { chunksOf, type MachineOptions } from "../../../../src/sim/cluster/machines.ts";
import { unmarkCommand } from "../../../../src/sim/cluster/replicated_state.ts";
import type { SimStateMachine } from "../../../../src/sim/mod.ts";
import { hashText } from "../../../../src/sim/world/trace.ts";
import { entryOf } from "./entries.ts";
import { SqlProcess } from "./sql_process.ts";
import { type SqlWorld, STEP_ROUNDS } from "./sql_world.ts";

/** Encodes a position in `SqlWorld.images`. */
const POSITION = json<number>();
const INITIAL_POSITION = -1;

/** Adapts a `SqliteMachine` to the simulator. */
export class SqlMachine implements SimStateMachine {
  /** Whether a batch is in progress, so that the file may be ahead of `lastApplied`. */
  isApplying = false;
  readonly #sql: SqlWorld;
  readonly #isUpgrading: boolean;
  #process: SqlProcess | undefined;
  #path: string | undefined;
  #sqlite: SqliteMachine | undefined;
  #database: Database | undefined;
  #lastApplied = 0;
  #digest = hashText("");
  /** The latest snapshot, and the applied index for which it is current. */
  #saved = { position: INITIAL_POSITION, index: 0 };
  #closed: Promise<void> | undefined;
  #hasCrashed = false;

  constructor(sql: SqlWorld) {
    this.#sql = sql;
    this.#isUpgrading = sql.random.hits(sql.upgradingPerMille);
  }

  /** The machine. It is opened on first use, because many processes crash before that. */
  get sqlite(): SqliteMachine {
    if (this.#sqlite !== undefined) return this.#sqlite;
    if (this.#path === undefined) writeFileSync(this.#newPath(), this.#sql.initialFile);
    this.#sql.count("databases opened");
    const process = this.#process!;
    const compatibleBuilds = this.#isUpgrading ? ["another build"] : [];
    this.#sqlite = new SqliteMachine({ path: this.#path!, compatibleBuilds });
    this.#sqlite.readThreads = this.#sqlite.writeThreads = process;
    const fail = (error: unknown) => this.#sql.world.fail(error);
    this.#sqlite.attach({ clock: process, logger: SILENT_LOGGER, fail });
    return this.#sqlite;
  }

  /** Adds the other methods of a `SqliteMachine` to the machine that the simulator gives a node. */
  extend(machine: DurableStateMachine, { replica, clock }: MachineOptions): DurableStateMachine {
    this.#process = new SqlProcess(this.#sql, clock);
    const encode = (group: Group | Uint8Array): Uint8Array => {
      if (group instanceof Uint8Array) return group;
      if (group.length > 1) this.#sql.count("groups of several entries");
      for (const { follows, turn } of group) {
        if (follows !== undefined) this.#sql.count("transactions proposed with mixed builds");
        if (turn?.isExclusive) this.#sql.count("exclusive turns requested");
      }
      return replica.oracle.propose(GROUP_CODEC.encode(group)).command;
    };
    return {
      ...machine,
      commandCodec: { encode, decode: (bytes) => bytes },
      resultCodec: RESULT_CODEC,
      release: { build: this.#isUpgrading ? entryOf().build : "" },
      appliesAlone: (bytes) => needsThread(unmarkCommand(bytes), false),
      isWatched: () => this.#sqlite?.isWatched() ?? false,
      flush: () => {
        if (this.#closed !== undefined) return;
        this.#sqlite?.flush();
        machine.flush!();
      },
      close: () => this.#close(),
    };
  }

  /** Returns the database of this process's node. */
  database(node: Node): Database {
    if (this.#database !== undefined) return this.#database;
    const replica = {
      ...node.localReplica(),
      machine: this.sqlite,
      clock: this.#process!,
      randomId: () => String(this.#sql.random.epoch()),
    };
    return this.#database = Database.of(Object.assign(node, { localReplica: () => replica }));
  }

  apply(batch: ApplyBatch): unknown[] | Promise<unknown[]> {
    const finish = (results: unknown[]): unknown[] | Promise<never> => {
      if (this.#hasCrashed) return new Promise(() => {});
      this.#sql.world.requestFlush(STEP_ROUNDS);
      this.isApplying = false;
      this.#advance(batch.lastApplied);
      return results;
    };
    if (this.#hasCrashed) return finish([]);
    const results = this.sqlite.apply(batch);
    if (Array.isArray(results)) return finish(results);
    this.isApplying = true;
    this.#sql.count("batches that waited for the writer or a thread");
    return results.then(finish, (error) => this.#hasCrashed ? finish([]) : Promise.reject(error));
  }

  lastApplied(): number {
    return this.#lastApplied;
  }

  /** Identifies the last write. Results are compared for each entry, and all rows at the end. */
  digest(): number {
    return this.#digest;
  }

  save(): Uint8Array {
    if (this.#saved.index !== this.#lastApplied) {
      const { images, world } = this.#sql;
      const chunks = copyChunks(this.sqlite.snapshot());
      world.holdFor(chunks.then(() => {}));
      this.#saved = { position: images.length, index: this.#lastApplied };
      images.push({ digest: this.#digest, chunks });
    }
    return POSITION.encode(this.#saved.position);
  }

  load(bytes: Uint8Array, index: number): void | Promise<void> {
    const { images, world, count } = this.#sql;
    const position = POSITION.decode(bytes);
    const image = images[position];
    if (this.#process === undefined || image === undefined) {
      // A restarting node reads the index and the digest without waiting.
      this.#saved = { position, index };
      this.#lastApplied = index;
      if (image === undefined) return;
      this.#digest = image.digest;
      return world.external(async () =>
        writeSnapshot(this.#newPath(), chunksOf(await image.chunks))
      );
    }
    count("snapshots restored");
    return world.external(() =>
      this.#process!.withoutDelays(async () => {
        // Pending microtasks would otherwise race with real I/O.
        await setImmediate();
        await this.sqlite.restore(chunksOf(await image.chunks), index);
      })
    ).then(() => {
      this.#saved = { position, index };
      this.#advance(index);
    });
  }

  /** Ends the process. */
  dispose(): Promise<void> {
    this.#hasCrashed = true;
    return this.#close();
  }

  #close(): Promise<void> {
    return this.#closed ??= Promise.resolve(this.#sql.images[this.#saved.position]?.chunks)
      .then(() => this.#process?.withoutDelays(() => this.#sqlite?.close()));
  }

  #advance(index: number): void {
    this.#lastApplied = index;
    this.#digest = hashText(this.sqlite.metadata.lastWrite);
  }

  #newPath(): string {
    return this.#path = join(mkdtempSync(join(this.#sql.directory, "process-")), "app.db");
  }
}

async function copyChunks(snapshot: SnapshotChunks): Promise<Uint8Array[]> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of snapshot) chunks.push(chunk.slice());
  return chunks;
}
