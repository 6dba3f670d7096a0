/**
 * A `DurableStateMachine` on the application's SQLite tables. Each batch is one transaction, which
 * becomes durable at the next checkpoint. Until then, the Raft log holds its entries.
 *
 * @module
 */

import { existsSync, renameSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { checkOptionNames, type OptionNames } from "../../base/option_names.ts";
import { errorMessage } from "../../base/error_message.ts";
import { makePrivateDirectory } from "../../base/files.ts";
import { connect, type Connection, failureOf } from "../../base/sqlite.ts";
import {
  type ApplyBatch,
  ApplyError,
  type Codec,
  CodecWithErrors,
  decodeCommand,
  type DurableStateMachine,
  handledOnly,
  json,
  lacksHandler,
  type LogCommand,
  type MachineDescriptor,
  type RequestOptions,
  type SnapshotChunks,
  StateMachineError,
  throwIfCancelled,
  VersionError,
} from "../../node/mod.ts";
import { ConfigError } from "../../raft/mod.ts";
import { localBuild } from "./build.ts";
import { SqlError, type SqliteMachineOptions, type SqlReader } from "./contract.ts";
import { DatabaseFile, removeDatabase, writeSnapshot } from "./database_file.ts";
import { contentOf, digestOf } from "./digest.ts";
import { entryCodec, fingerprint, isCommand, Migration, type Origin, originOf } from "./entries.ts";
import { Executor } from "./executor.ts";
import { type Metadata, METADATA_SCHEMA, MetadataTables } from "./metadata.ts";
import { INITIAL_ENTRY, Preview } from "./preview.ts";
import { classify, type Query, QueryCache, sqlReader } from "./queries.ts";
import { checkQuery } from "./statements.ts";

/** The components that a restore replaces. */
interface OpenDatabase {
  readonly file: DatabaseFile;
  readonly executor: Executor;
  readonly tables: MetadataTables;
  readonly reads: QueryCache;
}

const MIGRATE_TIMEOUT_MS_DEFAULT = 5_000;

/** Interval at which `migrate` checks whether all members are upgraded. */
const MIGRATE_POLL_MS = 50;

/** SQLite's messages for a statement that was written for another schema. */
const SCHEMA_MISMATCH = /^no such (column|table)|has no column named/;

const OPTION_NAMES: OptionNames<SqliteMachineOptions<never, never>> = {
  path: true,
  schema: true,
  migrations: true,
  apply: true,
  previous: true,
  commands: true,
  results: true,
  compatibleBuilds: true,
};

/**
 * Replicates SQLite tables. Pass it to `open` as `machine`; the node then owns and closes it.
 *
 * @typeParam Command Value passed to `Node.propose`.
 * @typeParam Result Return type of `apply`.
 *
 * @example
 * ```ts
 * import { mkdtempSync } from "node:fs";
 * import { tmpdir } from "node:os";
 * import { open } from "@flaredb/raft";
 * import { SqliteMachine } from "@flaredb/raft/sqlite";
 *
 * const data = mkdtempSync(`${tmpdir()}/raft-`);
 * const machine = new SqliteMachine({
 *   path: `${data}/app.db`,
 *   schema: "CREATE TABLE users (name TEXT UNIQUE)",
 *   apply: (db, name: string) => db.run("INSERT INTO users VALUES (?)", name),
 * });
 * const members = { 1: "127.0.0.1:17391" };
 * await using node = await open({ id: 1, cluster: "users", data, members, machine });
 * await node.propose("ada");
 * await node.read();
 * if (machine.db.all("SELECT * FROM users").length !== 1) throw new Error("no user");
 * ```
 */
export class SqliteMachine<Command = unknown, Result = unknown>
  implements DurableStateMachine<Command, Result> {
  /** This runtime's SQLite version and a fingerprint of its compile options and driver settings. */
  readonly build: string = localBuild();
  /** Read-only access to the applied state. Await `Node.read` first for a linearizable read. */
  readonly db: SqlReader = sqlReader((sql, read) => this.#query(sql, read));
  /** Description for backups and offline tools. */
  readonly descriptor: MachineDescriptor;
  /** The number of migrations, and a name for their text and `build`. Read by the node. */
  readonly release: { readonly version: number; readonly build: string };
  /** Format of `digestChunks`, which is the same in all application versions. */
  readonly digestFormat: string = "sqlite 1";
  /** Codec for log entries. */
  readonly commandCodec: Codec<Command>;
  /** Codec for cached results, including `ApplyError`s. */
  readonly resultCodec: Codec<Result>;

  readonly #options: SqliteMachineOptions<Command, Result>;
  readonly #path: string;
  /** The schema, followed by the migrations. */
  readonly #scripts: readonly string[];
  readonly #lock: Connection;
  #database: OpenDatabase | undefined;
  /** Serves reads until the first entry, if there are migrations. */
  #preview: Preview | undefined;
  #metadata: Metadata;
  #durableIndex = 0;
  #failure: unknown;

  /**
   * Opens the database, or creates it from `schema`. A database with another schema is recreated if
   * it has applied no entry.
   *
   * @throws ConfigError if an option is invalid or a script fails on a new database.
   * @throws StateMachineError if the database is in use or unreadable, or has another schema,
   * migration history or SQLite build, or if `previous` lacks its schema version.
   */
  constructor(options: SqliteMachineOptions<Command, Result>) {
    checkOptionNames(options, OPTION_NAMES);
    checkOptions(options);
    const { schema, migrations = [], commands = json(), results = json() } = options;
    this.#options = options;
    this.#path = resolve(options.path);
    this.descriptor = { format: "sqlite", path: this.#path };
    this.#scripts = [schema, ...migrations];
    const version = migrations.length;
    const canMigrate = migrations.length > 0 || options.compatibleBuilds !== undefined;
    // A failed migration may be edited, so equal counts do not imply equal scripts.
    const build = canMigrate ? `${this.build} ${fingerprint(JSON.stringify(migrations))}` : "";
    this.release = { version, build };
    const initial = this.#metadata = { lastApplied: 0, timeMs: 0, scripts: [fingerprint(schema)] };
    this.commandCodec = this.#entryCodec(commands as Codec) as Codec<Command>;
    this.resultCodec = new CodecWithErrors(results) as Codec<Result>;
    makePrivateDirectory(dirname(this.#path));
    this.#lock = connect(`${this.#path}-lock`);
    try {
      this.#lock.run("PRAGMA journal_mode = memory");
      this.#lock.run("BEGIN EXCLUSIVE");
      removeDatabase(`${this.#path}-restore`);
      this.#open();
      if (this.lastApplied() === 0 && this.#metadata.scripts[0] !== initial.scripts[0]) {
        // Nothing was applied, so the database holds only what the earlier schema created.
        this.#closeDatabase();
        removeDatabase(this.#path);
        this.#metadata = initial;
        this.#open();
      }
      this.#checkCompatible(this.#metadata);
      if (this.#hasStarted) this.#applyAt(this.schemaVersion);
      else if (version > 0) this.#preview = new Preview(`${this.#path}-preview`, this.#scripts);
      this.#reindex();
    } catch (cause) {
      this.close();
      if (cause instanceof ConfigError) throw cause;
      const reason = failureOf(cause) === "locked" ? "it is already in use" : errorMessage(cause);
      throw new StateMachineError(`cannot open ${this.#path}: ${reason}`, { cause });
    }
  }

  /** Number of migrations that this member has applied. Before the first command, all of them. */
  get schemaVersion(): number {
    return (this.#hasStarted ? this.#metadata.scripts : this.#scripts).length - 1;
  }

  /**
   * Waits until all members have this member's migrations and SQLite build. Then applies the
   * pending migrations atomically, and makes the build the cluster's. Idempotent, and safe at any
   * time. Call it at every start, in the background: `migrate(node, { timeoutMs: Infinity })`.
   *
   * @param options `timeoutMs` limits each step. For the wait it defaults to 5000, and may be
   * `Infinity`.
   * @returns The new `schemaVersion`.
   * @throws VersionError if the wait times out. Nothing was proposed.
   * @throws ApplyError if a migration fails and is rolled back. See `Node.propose` for others.
   */
  async migrate(
    node: {
      propose(command: Command, options: RequestOptions): Promise<unknown>;
      read(options: RequestOptions): Promise<unknown>;
      status(regionId?: number): { machineRelease: { build: string } };
    },
    options: RequestOptions = {},
  ): Promise<number> {
    const latest = this.#scripts.length - 1;
    const { regionId, timeoutMs = MIGRATE_TIMEOUT_MS_DEFAULT } = options;
    const deadline = performance.now() + timeoutMs;
    await node.read(options);
    while (!this.#mayMigrate(node.status(regionId).machineRelease.build)) {
      throwIfCancelled("migration", options.signal);
      if (performance.now() >= deadline) {
        throw new VersionError(
          `not all members are known to have the same ${latest} migrations and SQLite build ` +
            `${this.build}: retry once all are upgraded and running, and none sets holdVersion`,
        );
      }
      await sleep(MIGRATE_POLL_MS);
    }
    const version = this.#metadata.scripts.length - 1;
    const migration = new Migration(version, this.#scripts.slice(version + 1));
    await node.propose(migration as Command, options);
    return this.schemaVersion;
  }

  /**
   * Returns a hash of the schema and all rows, equal on members at the same `lastApplied()`. Blocks
   * while it reads the whole database.
   */
  digest(): string {
    return digestOf(this.#live.file.reader, this.#metadata.scripts);
  }

  /** Yields the schema and all rows as of the first chunk. Called by the node to compare members. */
  digestChunks(): Iterable<string | { readonly table: string }> {
    const { scripts } = this.#metadata;
    this.#write(({ file }) => file.checkpoint("PASSIVE"));
    return this.#live.file.view((connection) => contentOf(connection, scripts));
  }

  /** Applies a batch in one transaction, which may wait for a checkpoint. Called by the node. */
  apply(batch: ApplyBatch): Result[] | Promise<Result[]> {
    return this.#write(({ file, tables, reads }) => {
      const backpressure = file.backpressure();
      if (backpressure !== undefined) return backpressure.then(() => this.apply(batch));
      const next = { ...this.#metadata, lastApplied: batch.lastApplied };
      file.writer.exec("BEGIN IMMEDIATE");
      const results = batch.commands.map((entry) => this.#applyOne(entry, next));
      tables.save(next, batch.sessionChanges?.(results));
      file.writer.exec("COMMIT");
      if (next.scripts !== this.#metadata.scripts) {
        reads.clear();
        // A connection notices a new schema only when it runs a statement, not when it prepares one.
        file.reader.exec("SELECT count(*) FROM sqlite_schema");
      }
      this.#metadata = next;
      if (this.#hasStarted) this.#closePreview();
      if (file.isCheckpointDue) this.flush();
      return results as Result[];
    });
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

  /** Checkpoints the WAL, unless a snapshot is being read or a background checkpoint is running. */
  flush(): void {
    if (this.#write(({ file }) => file.checkpoint("PASSIVE"))) {
      this.#durableIndex = this.lastApplied();
    }
  }

  /** Returns whether an entry is a migration, which `Node.changes` omits. */
  isInternal(bytes: Uint8Array): boolean {
    return !isCommand(bytes);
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

  /** Replaces the database atomically. `db` serves the old state until then. */
  async restore(chunks: SnapshotChunks, lastApplied: number): Promise<void> {
    const staged = `${this.#path}-restore`;
    try {
      await writeSnapshot(staged, chunks);
      this.#prepareRestored(staged, lastApplied);
      await this.#live.file.caughtUp;
      this.#write(() => {
        this.#closeDatabase();
        // The last connection deletes the WAL. A leftover one would corrupt the new file.
        if (existsSync(`${this.#path}-wal`)) {
          throw new StateMachineError(
            `cannot checkpoint ${this.#path}: close other connections to it and check the disk`,
          );
        }
        renameSync(staged, this.#path);
        this.#open();
      });
      if (this.#hasStarted) this.#closePreview();
      this.#reindex();
    } finally {
      removeDatabase(staged);
    }
  }

  /** Closes the database. Called by the node when it stops. Idempotent. */
  close(): void {
    this.#closeDatabase();
    this.#closePreview();
    this.#lock.close();
  }

  /** Returns a codec that gives each command the latest schema version with a handler for it. */
  #entryCodec(commands: Codec): Codec {
    const { apply, previous = {} } = this.#options;
    const handled = handledOnly(commands, apply, Object.values(previous));
    const codecAt = (version: number) => {
      const schema = fingerprint(...this.#scripts.slice(0, version + 1));
      return entryCodec(handled, { build: this.build, schema, version });
    };
    const latest = codecAt(this.release.version);
    const earlier = Object.entries(previous).map(([at, it]) => [it, codecAt(Number(at))] as const);
    return {
      encode(command) {
        const isRemoved = !(command instanceof Migration) && lacksHandler(apply, command);
        const found = isRemoved && earlier.findLast(([older]) => !lacksHandler(older, command));
        return (found ? found[1] : latest).encode(command);
      },
      decode: latest.decode,
    };
  }

  /** Whether an entry has decided the cluster's SQLite build and initial schema version. */
  get #hasStarted(): boolean {
    return this.#metadata.build !== undefined;
  }

  #closePreview(): void {
    this.#preview?.close();
    this.#preview = undefined;
  }

  /** Whether `migrate` would change nothing, or all members have the same release. */
  #mayMigrate(agreedBuild: string): boolean {
    const { build = this.build, scripts } = this.#metadata;
    const isCurrent = scripts.length === this.#scripts.length && build === this.build;
    return isCurrent || agreedBuild === this.release.build;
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
      this.#failure = error;
      database.file.abandon();
      this.#closeDatabase();
      throw error;
    }
  }

  #closeDatabase(): void {
    const database = this.#database;
    this.#database = undefined;
    database?.file.close();
    database?.executor.close();
  }

  #open(): void {
    const file = new DatabaseFile(this.#path);
    let executor: Executor | undefined;
    try {
      executor = new Executor(file.writer);
      const names = file.run("SELECT name FROM sqlite_schema").map(({ name }) => name);
      if (names.length === 0) this.#create(file, executor);
      else if (!names.includes("_flaredb_state")) {
        throw new StateMachineError(
          "it was not created by a SqliteMachine; use a new path and import the rows with commands",
        );
      }
      const tables = new MetadataTables(file.writer);
      this.#metadata = tables.load();
      this.#durableIndex = this.lastApplied();
      this.#database = { file, executor, tables, reads: new QueryCache(file.reader, checkQuery) };
    } catch (error) {
      file.abandon();
      executor?.close();
      throw error;
    }
  }

  #create(file: DatabaseFile, executor: Executor): void {
    file.run("BEGIN IMMEDIATE");
    for (const sql of METADATA_SCHEMA) file.run(sql);
    const error = executor.scripts(INITIAL_ENTRY, [this.#scripts[0]]);
    if (error !== undefined) throw new ConfigError(`invalid schema: ${errorMessage(error.cause)}`);
    new MetadataTables(file.writer).save({ ...this.#metadata, indexBuild: this.build });
    file.run("COMMIT");
  }

  /** Rebuilds the indexes of another SQLite build, which may format a REAL differently, for example. */
  #reindex(): void {
    if (this.#metadata.indexBuild === this.build) return;
    this.#write(({ file, executor, tables }) => {
      this.#metadata = { ...this.#metadata, indexBuild: this.build };
      file.run("BEGIN IMMEDIATE");
      executor.reindex();
      tables.save(this.#metadata);
      file.run("COMMIT");
    });
  }

  /** Validates a received database, sets its applied index and merges its WAL. */
  #prepareRestored(path: string, lastApplied: number): void {
    const file = new DatabaseFile(path);
    try {
      const tables = new MetadataTables(file.writer);
      const metadata = tables.load();
      this.#checkCompatible(metadata);
      tables.save({ ...metadata, lastApplied });
      if (!file.checkpoint("TRUNCATE")) throw new StateMachineError(`${path} is in use`);
    } finally {
      file.close();
    }
  }

  #query<Value>(sql: string, read: (query: Query) => Value): Value {
    const { executor, reads } = this.#live;
    if (executor.isActive) {
      throw new SqlError("machine.db cannot be used during apply: use the db passed to apply");
    }
    try {
      return read((this.#preview?.reads ?? reads).get(sql));
    } catch (error) {
      throw classify(error);
    }
  }

  #applyOne(entry: LogCommand, next: Metadata): unknown {
    const { index, term, timeMs, version, bytes } = entry;
    const command = decodeCommand(this.commandCodec, bytes, index);
    next.timeMs = timeMs;
    if (next.build === undefined) this.#start(originOf(bytes), next);
    if (command instanceof Migration) return this.#applyMigration(entry, command, next);
    const schemaVersion = next.scripts.length - 1;
    const apply = this.#applyAt(schemaVersion);
    if (lacksHandler(apply, command) && originOf(bytes).version === schemaVersion) {
      // Its proposer has a handler at this schema version, so rejecting it would diverge.
      throw new StateMachineError(
        `no handler for the command type "${Object(command).type}" at schema version ` +
          `${schemaVersion}: restore the handler, and remove it only together with a migration`,
      );
    }
    const context = { index, term, timeMs, version, schemaVersion };
    const result = this.#live.executor.command(entry, (db) => apply(db, command as never, context));
    if (schemaVersion < this.release.version) checkFitsSchema(result, schemaVersion);
    return result;
  }

  /** Returns the function that was written for a schema version. */
  #applyAt(schemaVersion: number) {
    const { apply, previous } = this.#options;
    const found = schemaVersion === this.release.version ? apply : previous?.[schemaVersion];
    if (found !== undefined) return found;
    throw new StateMachineError(
      `the database is at schema version ${schemaVersion}, but apply is for version ` +
        `${this.release.version}: pass the earlier release's apply as previous[${schemaVersion}]`,
    );
  }

  /** Starts the cluster with the SQLite build and the latest schema of its first proposer. */
  #start({ build, schema, version }: Origin, next: Metadata): void {
    const scripts = this.#scripts.slice(0, version + 1);
    next.build = build;
    this.#checkCompatible(next);
    if (version > this.release.version) throw unknownMigration(scripts.length);
    if (fingerprint(...scripts) !== schema) {
      throw new StateMachineError(
        `the schema differs from the one that the cluster started with, at version ${version}: ` +
          "restore the text of the scripts, and make changes in a new migration",
      );
    }
    for (const script of scripts.slice(1)) {
      // The proposer has run the script in the same way, for its preview.
      const error = this.#live.executor.scripts(INITIAL_ENTRY, [script]);
      if (error !== undefined) throw error;
      next.scripts = [...next.scripts, fingerprint(script)];
    }
  }

  #applyMigration(entry: LogCommand, migration: Migration, next: Metadata): ApplyError | undefined {
    // Check the SQLite build first, because it can decide whether the script succeeds.
    next.build = originOf(entry.bytes).build;
    this.#checkCompatible(next);
    const scripts = migration.scripts.slice(next.scripts.length - 1 - migration.version);
    if (scripts.length === 0) return;
    const error = this.#live.executor.scripts(entry, scripts);
    if (error !== undefined) return error;
    next.scripts = [...next.scripts, ...scripts.map((script) => fingerprint(script))];
    this.#checkCompatible(next);
  }

  /** Throws if this member could apply commands differently from the rest of the cluster. */
  #checkCompatible({ build = this.build, scripts }: Pick<Metadata, "build" | "scripts">): void {
    if (build !== this.build && !this.#options.compatibleBuilds?.includes(build)) {
      throw new StateMachineError(
        `the cluster uses SQLite build ${build}, but this runtime has ${this.build}: run the ` +
          `same runtime version on all members, or add "${build}" to compatibleBuilds to upgrade`,
      );
    }
    for (const [version, applied] of scripts.entries()) {
      const script = this.#scripts[version];
      if (script === undefined) throw unknownMigration(version);
      if (fingerprint(script) === applied) continue;
      throw new StateMachineError(
        `${version === 0 ? "the schema" : `migration ${version}`} differs from the one that was ` +
          "applied: restore its text, and make changes in a new migration",
      );
    }
  }
}

function unknownMigration(version: number): StateMachineError {
  return new StateMachineError(`migration ${version} is unknown: upgrade this application`);
}

/**
 * Throws if a function in `previous` was written for another schema. Members that still run the
 * earlier release have applied the command, so rejecting it would diverge.
 */
function checkFitsSchema(result: unknown, schemaVersion: number): void {
  if (!(result instanceof ApplyError)) return;
  // Drizzle wraps some errors.
  const cause = [result.cause, Object(result.cause).cause].find((it) => it instanceof SqlError);
  if (cause === undefined || !SCHEMA_MISMATCH.test(cause.message)) return;
  throw new StateMachineError(
    `previous[${schemaVersion}] does not fit schema version ${schemaVersion} (${cause.message}): ` +
      "use that release's apply and table definitions, unchanged",
  );
}

function checkOptions(options: object): void {
  const { path, schema, apply, migrations = [], previous = {} } = options as Record<
    string,
    unknown
  >;
  const check = (isValid: boolean, rule: string, value: unknown): void => {
    if (!isValid) throw new ConfigError(`${rule}: current value is ${String(value)}`);
  };
  const isText = (value: unknown) => typeof value === "string";
  check(isText(path) && path !== "" && path !== ":memory:", "path must name a file", path);
  check(isText(schema), "schema must be a string", schema);
  check(typeof apply === "function", "apply must be a function", apply);
  const isList = Array.isArray(migrations) && migrations.every(isText);
  check(isList, "migrations must be an array of strings", migrations);
  const latest = (migrations as string[]).length;
  for (const [version, older] of Object.entries(previous as object)) {
    const isOlder = /^\d+$/.test(version) && Number(version) < latest;
    check(isOlder, `a key of previous must be a schema version below ${latest}`, version);
    check(typeof older === "function", `previous[${version}] must be a function`, older);
  }
}
