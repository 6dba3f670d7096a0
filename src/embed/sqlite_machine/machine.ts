/**
 * A `DurableStateMachine` whose commands are SQL statements. It contains no code of the application,
 * so members of different releases agree. Each batch is one SQLite transaction, which becomes durable
 * at the next checkpoint. Until then, the Raft log holds its entries.
 *
 * @module
 */

import { existsSync, renameSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { checkOptionNames, type OptionNames } from "../../base/option_names.ts";
import { errorMessage } from "../../base/error_message.ts";
import { makePrivateDirectory } from "../../base/files.ts";
import { connect, type Connection, failureOf } from "../../base/sqlite.ts";
import {
  type ApplyBatch,
  type Codec,
  decodeCommand,
  DivergedError,
  type DurableStateMachine,
  type LogCommand,
  type MachineDescriptor,
  type MachineHost,
  type SnapshotChunks,
  StateMachineError,
  StoppedError,
} from "../../node/mod.ts";
import { ConfigError } from "../../raft/mod.ts";
import { BackgroundReaders, type BackgroundView } from "./background_readers.ts";
import { localBuild } from "./build.ts";
import { DatabaseFile, removeDatabase, writeSnapshot } from "./file/database_file.ts";
import { contentOf, digestOf } from "./digest.ts";
import { Executor } from "./engine/executor.ts";
import { type Metadata, METADATA_SCHEMA, MetadataTables } from "./engine/metadata.ts";
import type { Failure, Outcome, Statement, Verdict } from "./engine/model.ts";
import type { ConnectionSettings } from "./engine/reader.ts";
import { encodeStatements } from "./engine/remote_format.ts";
import { type Entry, type Group, GROUP_CODEC, hasStatements, needsThread } from "./entries.ts";
import { forgetForeignWrites, markerOf } from "./file/foreign_writes.ts";
import { Judge } from "./judge.ts";
import { Maintenance } from "./maintenance.ts";
import { canStartQueryProcess } from "./query_process.ts";
import { Readers, type ReadView } from "./readers.ts";
import { RESULT_CODEC, resultOf } from "./results.ts";
import { SlowStatements } from "./slow_statements.ts";
import { CLIENT_THREADS, READ_THREADS, type ThreadSource, WRITE_THREADS } from "./threads.ts";
import { type Speculation, Writer } from "./writer.ts";

/** Options for a `SqliteMachine`. */
export interface SqliteMachineOptions {
  /** Database file, on a local file system. Created with its directory if missing. */
  readonly path: string;
  /**
   * Treats a double-quoted name that matches no column as a string, as SQLite once did by default.
   * Each write records its caller's setting, so members may differ in it.
   *
   * @default false
   */
  readonly doubleQuotedStrings?: boolean | undefined;
  /**
   * For a runtime upgrade, the old and the new value of `SqliteMachine.build`. Set it on all members
   * before the first is upgraded. Members diverge if the application's writes behave differently on
   * these builds. Transactions conflict more often until it is removed.
   *
   * @default []
   */
  readonly compatibleBuilds?: readonly string[] | undefined;
}

/** The member's own user of the database. */
export interface MachineObserver {
  /** Called for each entry after its batch has committed. */
  applied(entry: Entry, verdict: Verdict): void;
  /** See `DurableStateMachine.isWatched`. */
  isWatched(): boolean;
  closed(): void;
}

/** The components that a restore replaces. */
interface OpenDatabase {
  readonly file: DatabaseFile;
  readonly tables: MetadataTables;
  readonly writer: Writer;
  readonly readers: Readers;
  readonly backgroundReaders: BackgroundReaders;
  readonly maintenance: Maintenance;
}

/** Marks the options of a database that has no other members, and so can change its build freely. */
export const IS_STANDALONE: symbol = Symbol("standalone");

const OPTION_NAMES: OptionNames<SqliteMachineOptions> = {
  path: true,
  doubleQuotedStrings: true,
  compatibleBuilds: true,
};

/** Time after which a batch lets the event loop run: half of the default heartbeat interval. */
const SLICE_MS = 50;

/** Probed once, because a process may open thousands of databases. */
let runtimeBuild: string | undefined;

/**
 * The state machine of a replicated SQL database. `openDatabase` creates one for you. Create it
 * yourself for `openMultiRegion` or `TestCluster`, and use it through `Database.of`. The node owns
 * and closes it.
 *
 * @example
 * ```ts
 * import { Database, SqliteMachine } from "@flaredb/raft/sqlite";
 * import { TestCluster } from "@flaredb/raft/testing";
 *
 * await using cluster = await TestCluster.open({
 *   machine: ({ data }) => new SqliteMachine({ path: `${data}/app.db` }),
 * });
 * const db = Database.of(cluster.member(1).node);
 * await db.migrate(["CREATE TABLE users (name TEXT)"]);
 * ```
 */
export class SqliteMachine implements DurableStateMachine<unknown, unknown> {
  /** This runtime's SQLite version and a fingerprint of its compile options and driver settings. */
  readonly build: string = runtimeBuild ??= localBuild();
  /** Description for backups and offline tools. */
  readonly descriptor: MachineDescriptor;
  /** The builds that this member can work with. Read by the node. */
  readonly release: { readonly build: string; readonly compatibleBuilds: readonly string[] };
  /** Format of `digestChunks`, which is the same in all application versions. */
  readonly digestFormat: string = "sqlite 1";
  /** Codec for log entries. */
  readonly commandCodec: Codec = GROUP_CODEC as Codec;
  /** Codec for the verdicts that sessions store. */
  readonly resultCodec: Codec = RESULT_CODEC;
  /** @internal */
  readonly settings: ConnectionSettings;
  /** @internal */
  observer: MachineObserver | undefined;
  /** @internal Replaced by the simulator. */
  readThreads: ThreadSource = READ_THREADS;
  /** @internal Replaced by the simulator. */
  writeThreads: ThreadSource = WRITE_THREADS;

  readonly #path: string;
  readonly #judge: Judge;
  readonly #lock: Connection;
  readonly #slow = new SlowStatements(() => this.#host);
  #host: MachineHost | undefined;
  #database: OpenDatabase | undefined;
  #metadata: Metadata = { lastApplied: 0, timeMs: 0, lastWrite: "" };
  #durableIndex = 0;
  /** Set while a restore waits for the users of the old file. */
  #replacing: Promise<void> | undefined;
  #isClosing = false;
  #failure: unknown;

  /**
   * Opens the database, or creates an empty one.
   *
   * @throws ConfigError if an option is invalid.
   * @throws StateMachineError if the database is in use or unreadable.
   */
  constructor(options: SqliteMachineOptions) {
    checkOptionNames(options, OPTION_NAMES);
    checkOptions(options);
    const { doubleQuotedStrings = false, compatibleBuilds = [] } = options;
    const isStandalone = IS_STANDALONE in options;
    const path = this.#path = resolve(options.path);
    this.settings = { path, doubleQuotedStrings };
    this.descriptor = { format: "sqlite", path };
    this.release = isStandalone
      ? { build: "", compatibleBuilds: [] }
      : { build: this.build, compatibleBuilds: [...compatibleBuilds] };
    this.#judge = new Judge(this, isStandalone);
    makePrivateDirectory(dirname(path));
    this.#lock = connect(`${path}-lock`);
    try {
      this.#lock.run("PRAGMA journal_mode = memory");
      this.#lock.run("BEGIN EXCLUSIVE");
      removeDatabase(`${path}-restore`);
      if (!existsSync(path)) forgetForeignWrites(path);
      this.#open();
      this.#reindex();
    } catch (cause) {
      this.#closeDatabase();
      this.#lock.close();
      const reason = failureOf(cause) === "locked" ? "it is already in use" : errorMessage(cause);
      throw new StateMachineError(`cannot open ${path}: ${reason}`, { cause });
    }
  }

  /** @internal */
  get metadata(): Readonly<Metadata> {
    return this.#metadata;
  }

  /** @internal */
  attach(host: MachineHost): void {
    this.#host = host;
    this.#live.maintenance.schedule();
  }

  /** @internal */
  replayBuild(): string {
    return this.build;
  }

  /** @internal */
  problem(): string | undefined {
    return this.#database?.maintenance.problem;
  }

  /** @internal */
  damage(): string | undefined {
    if (!this.#database?.file.foreignWrites.check()) return undefined;
    return `another program has written to the database, as ${markerOf(this.#path)} records`;
  }

  /** @internal Runs queries on the applied state. */
  read(statements: readonly Statement[]): Outcome[] {
    const outcomes = this.#slow.time(statements, () => this.#live.readers.read(statements));
    this.#checkIntact();
    return outcomes;
  }

  /** @internal Runs queries on the applied state, on a worker thread, unless aborted by then. */
  async readInBackground(
    statements: readonly Statement[],
    signal?: AbortSignal,
  ): Promise<Outcome[]> {
    for (;;) {
      const view = await this.viewInBackground();
      const outcomes = signal?.aborted ? undefined : view.run(statements);
      view.close();
      signal?.throwIfAborted();
      if (outcomes !== undefined) return await outcomes;
    }
  }

  /** @internal Runs a remote client's queries until `signal` aborts. Returns encoded results. */
  async readForClient(
    statements: readonly Statement[],
    signal: AbortSignal,
  ): Promise<string | Failure> {
    const encoded = encodeStatements(statements);
    for (;;) {
      const view = await this.viewInBackground(CLIENT_THREADS);
      const results = signal.aborted ? undefined : view.runEncoded(encoded);
      view.close();
      signal.throwIfAborted();
      if (results === undefined) continue;
      const interrupt = (): void => {
        if (canStartQueryProcess()) return view.interrupt("its query was cancelled");
        this.#host?.logger.warn(
          "a cancelled query runs to its end, because this member cannot start a child process",
        );
      };
      signal.addEventListener("abort", interrupt);
      return await results.finally(() => signal.removeEventListener("abort", interrupt));
    }
  }

  /** @internal Opens a fixed view of the applied state. */
  view(): ReadView {
    const { run, close } = this.#live.readers.view(this.lastApplied());
    this.#checkIntact(close);
    return { run: (statements) => this.#slow.time(statements, () => run(statements)), close };
  }

  /** @internal Waits for a worker thread, and opens a fixed view of the applied state on it. */
  async viewInBackground(threads: ThreadSource = this.readThreads): Promise<BackgroundView> {
    for (;;) {
      const thread = await threads.acquire();
      const readers = this.#isClosing ? undefined : this.#database?.backgroundReaders;
      const wait = this.#replacing ?? readers?.draining;
      if (readers !== undefined && wait === undefined) return readers.view(thread);
      // The other databases of this process need the thread meanwhile.
      thread.release();
      if (readers === undefined) throw new StoppedError(false, { cause: this.#failure });
      await wait;
    }
  }

  /** @internal Waits for the writer, and starts a speculation on the applied state. */
  async speculate(isBackground: boolean): Promise<Speculation> {
    for (let wait; (wait = this.#replacing ?? this.#live.writer.busy);) await wait;
    const { writer } = this.#live;
    const speculation = isBackground
      ? await writer.speculateInBackground(this.settings)
      : writer.speculate(this.#slow);
    // The speculation holds the write lock, so no other program can write until it ends.
    if (this.damage() === undefined) return speculation;
    await speculation.end();
    throw this.#divergedError();
  }

  /**
   * Returns a hash of the schema and all rows, equal on members at the same `lastApplied()`. Blocks
   * while it reads the whole database.
   */
  digest(): string {
    return this.#live.file.read(digestOf);
  }

  /** Yields the schema and all rows as of the first chunk. Called by the node to compare members. */
  digestChunks(): Iterable<string | { readonly table: string }> {
    this.#write(({ file }) => file.catchUp());
    return this.#live.file.view(contentOf);
  }

  /** Applies a batch in one transaction, once the writer is free. Called by the node. */
  apply(batch: ApplyBatch): unknown[] | Promise<unknown[]> {
    return this.#write(({ file, writer }) => {
      const wait = writer.busy ?? file.backpressure();
      if (wait !== undefined) return wait.then(() => this.apply(batch));
      const groups = batch.commands.map(groupOf);
      const next = { ...this.#metadata, lastApplied: batch.lastApplied };
      const results = batch.commands.some(({ bytes }) => this.appliesAlone(bytes))
        ? this.#applyInBackground(batch, groups, next)
        : writer.run((executor) => this.#applyInSlices(executor, batch, groups, next));
      return Array.isArray(results) ? results : results.catch((error) => this.#fail(error));
    });
  }

  /** Returns whether an entry runs on a worker thread, which has its own transaction. */
  appliesAlone(bytes: Uint8Array): boolean {
    return needsThread(bytes, this.settings.doubleQuotedStrings);
  }

  /** Returns the distinct statements of an entry, without their arguments. */
  describeCommand(bytes: Uint8Array): string {
    const statements = GROUP_CODEC.decode(bytes).flatMap((entry) => entry.statements);
    return [...new Set(statements.map(({ sql }) => sql))].join("; ");
  }

  /** Returns the index of the last applied entry. */
  lastApplied(): number {
    return this.#metadata.lastApplied;
  }

  /** Returns the timestamp of the last applied command. */
  lastTimeMs(): number {
    return this.#metadata.timeMs;
  }

  /** Returns the last applied index that would survive a power failure. */
  durableIndex(): number {
    return this.#durableIndex;
  }

  /** Checkpoints the WAL, unless it is being read or a background checkpoint is running. */
  flush(): void {
    this.#write(({ maintenance }) => maintenance.checkpoint());
  }

  /** Returns whether a transaction of this member is waiting for other members' entries. */
  isWatched(): boolean {
    return this.observer?.isWatched() ?? false;
  }

  /** Returns whether an entry has no statements, so that `Node.changes` omits it. */
  isInternal(bytes: Uint8Array): boolean {
    return !hasStatements(bytes);
  }

  /** Returns the rows of the client session table. */
  sessionRows(): ReadonlyMap<string, Uint8Array> {
    return this.#live.tables.sessionRows();
  }

  /** Streams the database as of this call, while later batches are applied. */
  snapshot(): SnapshotChunks {
    const chunks = this.#write(({ file }) => file.snapshot());
    if (chunks !== undefined) return chunks;
    throw new StateMachineError(`another connection is reading ${this.#path}: close it`);
  }

  /** Replaces the database atomically. Local reads see the old state until then. */
  async restore(chunks: SnapshotChunks, lastApplied: number): Promise<void> {
    const staged = `${this.#path}-restore`;
    const replacing = Promise.withResolvers<void>();
    try {
      await writeSnapshot(staged, chunks);
      const metadata = this.#prepareRestored(staged, lastApplied);
      if (metadata.indexBuild !== this.build) {
        await this.#reindexRestored(staged, metadata);
        // SQLite ignores a failed checkpoint when the thread's connection closes.
        this.#prepareRestored(staged, lastApplied);
      }
      this.#replacing = replacing.promise;
      for (let wait; (wait = this.#otherUsers() ?? this.#live.file.caughtUp);) await wait;
      this.#write(() => {
        this.#closeDatabase();
        // The last connection deletes the WAL. A leftover one would corrupt the new file.
        if (existsSync(`${this.#path}-wal`)) {
          throw new StateMachineError(
            `cannot checkpoint ${this.#path}: close other connections to it and check the disk`,
          );
        }
        renameSync(staged, this.#path);
        forgetForeignWrites(this.#path);
        this.#open();
      });
    } finally {
      this.#replacing = undefined;
      replacing.resolve();
      removeDatabase(staged);
    }
  }

  /**
   * Closes the database. Returns a promise if it must first wait for a running statement. Called by
   * the node when it stops. Idempotent.
   */
  close(): void | Promise<void> {
    this.#isClosing = true;
    this.observer?.closed();
    const wait = this.#otherUsers();
    if (wait !== undefined) return wait.then(() => this.close());
    this.#closeDatabase();
    this.#lock.close();
  }

  /** Revokes the background views. Returns a promise while a speculation or a thread uses the file. */
  #otherUsers(): Promise<unknown> | undefined {
    this.#database?.backgroundReaders.revokeViews();
    return this.#database?.backgroundReaders.draining ?? this.#database?.writer.busy;
  }

  /** Calls `release` and throws if what has been read may include another program's write. */
  #checkIntact(release?: () => void): void {
    if (this.damage() === undefined) return;
    release?.();
    throw this.#divergedError();
  }

  #divergedError(): DivergedError {
    return new DivergedError(this.lastApplied(), false);
  }

  get #live(): OpenDatabase {
    if (this.#database !== undefined) return this.#database;
    const cause = this.#failure;
    const reason = cause === undefined ? "" : ` after a failure: ${errorMessage(cause)}`;
    throw new StateMachineError(`${this.#path} is closed${reason}`, { cause });
  }

  /** Runs an operation whose failure closes the database, because a failed sync cannot be retried. */
  #write<Value>(operation: (database: OpenDatabase) => Value): Value {
    const database = this.#live;
    try {
      return operation(database);
    } catch (error) {
      this.#fail(error);
    }
  }

  #fail(error: unknown): never {
    this.#abandon(error);
    throw error;
  }

  #abandon(error: unknown): void {
    this.#failure ??= error;
    const database = this.#database;
    // The program that holds the write lock may commit after this member has stopped watching.
    if (failureOf(error) === "locked") database?.file.foreignWrites.found();
    database?.file.abandon();
    this.#closeDatabase();
  }

  #closeDatabase(): void {
    const database = this.#database;
    this.#database = undefined;
    database?.maintenance.close();
    database?.backgroundReaders.revokeViews();
    // Only a writable connection that closes last checkpoints the WAL.
    database?.readers.close();
    database?.file.close();
    database?.writer.close();
  }

  #open(): void {
    const readers = new Readers(this.settings);
    const { doubleQuotedStrings } = this.settings;
    const file = new DatabaseFile(this.#path, {
      doubleQuotedStrings,
      endReads: () => readers.revokeViews(),
      checkpointed: () => {
        this.#durableIndex = this.lastApplied();
        this.#database?.maintenance.checkpointed();
      },
    });
    try {
      const names = file.run("SELECT name FROM sqlite_schema").map(({ name }) => name);
      if (names.length === 0) this.#create(file);
      else if (!names.includes("_flaredb_state")) {
        throw new StateMachineError(
          "it is not a replicated database; use a new path, and importDatabase() to keep its data",
        );
      }
      const tables = new MetadataTables(file.writer);
      this.#metadata = tables.load();
      this.#durableIndex = this.lastApplied();
      const writer = new Writer(file, new Executor(file.writer), {
        acquire: () => this.writeThreads.acquire(),
      });
      const backgroundReaders = new BackgroundReaders(
        file,
        this.settings,
        () => this.#checkIntact(),
      );
      const parts = { file, writer, readers, backgroundReaders };
      const failed = (error: unknown) => {
        this.#abandon(error);
        this.#host?.fail(error);
      };
      const maintenance = new Maintenance({ ...parts, host: () => this.#host, failed });
      this.#database = { ...parts, tables, maintenance };
      maintenance.schedule();
    } catch (error) {
      file.abandon();
      throw error;
    }
  }

  #create(file: DatabaseFile): void {
    file.run("BEGIN IMMEDIATE");
    for (const sql of METADATA_SCHEMA) file.run(sql);
    new MetadataTables(file.writer).save({ ...this.#metadata, indexBuild: this.build });
    file.foreignWrites.own(() => file.run("COMMIT"));
  }

  /** Rebuilds the indexes of another SQLite build, which may format a REAL differently, for example. */
  #reindex(): void {
    if (this.#metadata.indexBuild === this.build) return;
    this.#write(({ file, writer }) => {
      this.#metadata = { ...this.#metadata, indexBuild: this.build };
      const executor = writer.take();
      executor.begin();
      executor.reindex();
      file.foreignWrites.own(() => executor.commit(this.#metadata));
    });
  }

  /** Like `#reindex`, but on a worker thread, because the node is running. */
  async #reindexRestored(path: string, metadata: Metadata): Promise<void> {
    const thread = await this.writeThreads.acquire();
    try {
      await thread.call("begin", { ...this.settings, path });
      await thread.call("reindex");
      await thread.call("commit", { ...metadata, indexBuild: this.build }, undefined);
    } finally {
      await thread.call("end").finally(thread.release);
    }
  }

  /** Validates a received database, sets its applied index and merges its WAL. */
  #prepareRestored(path: string, lastApplied: number): Metadata {
    const file = new DatabaseFile(path);
    try {
      const tables = new MetadataTables(file.writer);
      const metadata = tables.load();
      file.foreignWrites.own(() => tables.save({ ...metadata, lastApplied }));
      if (!file.checkpoint("TRUNCATE")) throw new StateMachineError(`${path} is in use`);
      return metadata;
    } finally {
      file.close();
    }
  }

  /** Yields between entries, because the node cannot split a group that would delay heartbeats. */
  *#applyInSlices(executor: Executor, batch: ApplyBatch, groups: Group[], next: Metadata) {
    const clock = this.#host?.clock;
    const now = () => clock?.now() ?? 0;
    let sliceEnd: number | undefined;
    const verdicts = groups.map((): Verdict[] => []);
    executor.begin();
    for (const [at, group] of groups.entries()) {
      for (const entry of group) {
        if (sliceEnd === undefined) sliceEnd = now() + SLICE_MS;
        else if (now() > sliceEnd) {
          yield new Promise<void>((resume) => clock!.after(0, resume));
          sliceEnd = now() + SLICE_MS;
        }
        const run = () => executor.apply(entry);
        verdicts[at].push(
          this.#judge.before(batch.commands[at], entry, next) ??
            this.#judge.after(entry, this.#slow.time(entry.statements, run), next),
        );
      }
    }
    const results = verdicts.map(resultOf);
    this.#live.file.foreignWrites.own(() => executor.commit(next, batch.sessionChanges?.(results)));
    this.#committed(next, groups, verdicts);
    return results;
  }

  async #applyInBackground(batch: ApplyBatch, groups: Group[], next: Metadata) {
    if (groups.length > 1) throw new StateMachineError("a batch must honor appliesAlone()");
    const [group] = groups;
    const { file, writer, readers } = this.#live;
    const [{ doubleQuotedStrings }] = group;
    const { call, end } = await writer.beginInBackground({ path: this.#path, doubleQuotedStrings });
    try {
      const verdicts: Verdict[] = [];
      for (const entry of group) {
        verdicts.push(
          this.#judge.before(batch.commands[0], entry, next) ??
            this.#judge.after(entry, await call("apply", entry), next),
        );
      }
      const results = [resultOf(verdicts)];
      const commit = () => call("commit", next, batch.sessionChanges?.(results));
      await readers.during(() => file.foreignWrites.ownInBackground(commit));
      // A snapshot has the old state until the transaction ends, and must match `lastApplied()`.
      await end(() => this.#committed(next, groups, [verdicts]));
      return results;
    } finally {
      await end();
    }
  }

  #committed(next: Metadata, groups: readonly Group[], verdicts: readonly Verdict[][]): void {
    this.#metadata = next;
    // On modified data, a verdict may differ from the cluster's.
    if (this.damage() === undefined) {
      for (const [at, group] of groups.entries()) {
        group.forEach((entry, position) => this.observer?.applied(entry, verdicts[at][position]));
      }
    }
    this.#live.maintenance.committed();
  }
}

function groupOf({ bytes, index, timeMs }: LogCommand): Group {
  return decodeCommand(GROUP_CODEC, bytes, index)
    .map((entry) => entry.timeMs === 0 ? Object.assign(entry, { timeMs }) : entry);
}

function checkOptions(options: SqliteMachineOptions): void {
  const { path, doubleQuotedStrings = false, compatibleBuilds: builds = [] } = options;
  const check = (isValid: boolean, rule: string, value: unknown): void => {
    if (!isValid) throw new ConfigError(`${rule}: current value is ${String(value)}`);
  };
  const isText = (value: unknown) => typeof value === "string";
  check(isText(path) && path !== "" && path !== ":memory:", "path must name a file", path);
  const isFlag = typeof doubleQuotedStrings === "boolean";
  check(isFlag, "doubleQuotedStrings must be a boolean", doubleQuotedStrings);
  const isList = Array.isArray(builds) && builds.every(isText);
  check(isList, "compatibleBuilds must be an array of strings", builds);
}
