/**
 * Opens the log database: prepares the directory, checks the WAL, format version and node identity
 * before any write, and configures the connection.
 *
 * @module
 */

import { accessSync, constants, existsSync, statSync } from "node:fs";
import { join } from "node:path";
import type { NodeIdentity } from "../contract.ts";
import { StorageError } from "../errors.ts";
import { LIBRARY_VERSION, RECORD_VERSION, TOO_NEW_ADVICE } from "../../base/library_version.ts";
import {
  makePrivateDirectory,
  readInto,
  rewriteFile,
  syncAncestors,
  syncDirectory,
  withFile,
} from "../../base/files.ts";
import { connect, type Connection, whileConnected, writeSettings } from "../../base/sqlite.ts";
import { LOG_FILE } from "../directory/mod.ts";
import { checkOwner } from "../region_state.ts";
import { corruptError, toStorageError, withStorageErrors } from "./disk_errors.ts";
import { checkTables, throwingReport } from "./load.ts";
import { bootstrapChecksum, identityChecksum } from "./rows.ts";
import { APPLICATION_ID, FORMAT_VERSION, TABLES } from "./schema.ts";
import { scanWal, type WalScan } from "./wal.ts";

/** SQLite busy timeout, in milliseconds. Only external tools take competing locks. */
const BUSY_TIMEOUT_MS = 1000;

/**
 * Creates the data directory if it is missing.
 *
 * @throws StorageError if the directory is unusable.
 */
export function prepareDirectory(directory: string): void {
  withStorageErrors(`use the directory ${directory}`, () => {
    if (!existsSync(directory)) makePrivateDirectory(directory);
    if (statSync(directory).isDirectory()) return;
    throw new StorageError(
      "STORAGE_IO",
      `cannot open the storage in ${directory}: it is a file, not a directory`,
    );
  });
}

/**
 * Converts an open failure to a `StorageError`. An I/O error in an unwritable directory is reported
 * as `STORAGE_READ_ONLY`, its root cause.
 */
export function openError(error: unknown, directory: string): StorageError {
  const failure = toStorageError(error, `open the storage in ${directory}`);
  if (failure.code !== "STORAGE_IO" || isWritable(directory)) return failure;
  return new StorageError(
    "STORAGE_READ_ONLY",
    `cannot open the storage in ${directory}: the directory is read-only for this process; make it ` +
      "and its files writable",
    { cause: failure },
  );
}

function isWritable(directory: string): boolean {
  try {
    accessSync(directory, constants.W_OK);
    return true;
  } catch (error) {
    // Deno requires an extra permission for `access`. Without it, assume the directory is writable.
    return !["EACCES", "EPERM", "EROFS"].includes((error as { code?: string }).code ?? "");
  }
}

/**
 * Opens or creates the database in `directory`, which the caller must have locked. All data visible
 * afterwards is durable. A corrupt database, or one owned by another node, is not modified.
 *
 * @throws StorageError such as `STORAGE_CORRUPT`, `STORAGE_FORMAT`, `STORAGE_IDENTITY` or
 * `STORAGE_READ_ONLY`.
 */
export function openDatabaseFile(directory: string, identity: NodeIdentity): Connection {
  const path = join(directory, LOG_FILE);
  return withStorageErrors(`open ${path}`, () => {
    const { frames } = checkWal(path);
    const owner = readExisting(path, (database) => {
      checkRecordVersion(readBootstrapRecord(database, path) ?? "", path);
      return readIdentity(database, path);
    });
    // The caller may have created the directory without a sync. The sync must precede the first
    // transaction, after which a restart no longer sees the log as new.
    if (owner === undefined) syncAncestors(directory);
    else checkOwner(path, owner, identity);
    // WAL frames may exist only in the OS page cache. Rewrite them, or a power failure could lose
    // acknowledged transactions appended after them.
    if (frames > 0) rewriteFile(`${path}-wal`);
    const database = connect(path, { busyTimeoutMs: BUSY_TIMEOUT_MS });
    try {
      // Incremental vacuum lets the file shrink. It must be enabled before creating any table.
      if (owner === undefined) database.run("PRAGMA auto_vacuum = INCREMENTAL");
      database.useJournal("wal");
      for (const sql of SETTINGS) database.run(sql);
      prepareTables(database, identity);
      syncDirectory(directory);
      return database;
    } catch (error) {
      database.close();
      throw error;
    }
  });
}

/**
 * Scans the write-ahead log of the database at `path`, which must not be open.
 *
 * @throws StorageError `STORAGE_CORRUPT`, naming the frame, if SQLite would drop transactions
 * committed after a corrupt frame.
 */
export function checkWal(path: string): WalScan {
  const pages = databasePages(path);
  const scan = scanWal(`${path}-wal`, pages);
  if (pages === 0 && scan.transactions > 0) {
    throw corruptError(
      `${path} is missing or empty, yet its write-ahead log holds ${scan.transactions} ` +
        `transactions, which SQLite would drop`,
    );
  }
  return scan;
}

/** Returns the page count from the database header, or 0 if there is no database. */
function databasePages(path: string): number {
  if (!existsSync(path)) return 0;
  const header = withFile(path, "r", (file) => readInto(file, new Uint8Array(32), 0));
  return header.length < 32 ? 0 : new DataView(header.buffer).getUint32(28);
}

/** Runs `read` over a read-only connection. Returns undefined if the database has no tables yet. */
export function readExisting<T>(
  path: string,
  read: (database: Connection) => T,
): T | undefined {
  if (databasePages(path) === 0) return undefined;
  rollBack(path);
  return whileConnected(path, { readOnly: true }, (database) => {
    if (readVersion(database, path) === 0) return undefined;
    checkTables(database, throwingReport(path));
    return read(database);
  });
}

/**
 * Recovers a rollback journal left by a crash during database creation, before WAL mode was
 * enabled. A read-only connection cannot read the database until this is done.
 */
function rollBack(path: string): void {
  if (!existsSync(`${path}-journal`)) return;
  whileConnected(path, {}, (database) => database.prepare("PRAGMA user_version").first());
}

/** Validates and returns the format version, or 0 if the database has no tables yet. */
export function readVersion(database: Connection, path: string): number {
  const pragma = (name: string): number =>
    database.prepare(`PRAGMA ${name}`).first()?.[0] as number;
  const version = pragma("user_version");
  const tables = database.prepare("SELECT count(*) FROM sqlite_schema").first()?.[0] as number;
  if (tables === 0 && version === 0) return 0;
  if (pragma("application_id") !== APPLICATION_ID) {
    throw new StorageError(
      "STORAGE_FORMAT",
      `${path} belongs to another application: choose another directory`,
    );
  }
  if (version !== FORMAT_VERSION) {
    throw new StorageError(
      "STORAGE_FORMAT",
      `${path} has format version ${version}, but only version ${FORMAT_VERSION} is supported: ` +
        TOO_NEW_ADVICE,
    );
  }
  const agreed = agreedLibraryVersion(database);
  if (agreed > LIBRARY_VERSION) {
    throw new StorageError(
      "STORAGE_FORMAT",
      `${path} is at library version ${agreed}, but this release supports only ` +
        `${LIBRARY_VERSION}: ${TOO_NEW_ADVICE}`,
    );
  }
  return version;
}

/** Returns the highest library version that a region has agreed on. Any stored data may use it. */
function agreedLibraryVersion(database: Connection): number {
  const sql = "SELECT max(members ->> '$.upgrades[#-1].versions.libraryVersion') FROM raft_state";
  try {
    return Number(database.prepare(sql).first()?.[0]);
  } catch {
    // Loading the rows reports their corruption precisely. Throwing here would hide that report.
    return 0;
  }
}

/**
 * Reads the IDs of the cluster and node that own the database.
 *
 * @throws StorageError `STORAGE_CORRUPT` if the row is missing or corrupt.
 */
export function readIdentity(database: Connection, path: string): NodeIdentity {
  const row = database
    .prepare("SELECT cluster_id, node_id, format_version, checksum FROM node_identity")
    .first();
  const found = { cluster: String(row?.[0]), id: Number(row?.[1]) };
  if (row?.[2] !== FORMAT_VERSION || row[3] !== identityChecksum(found, FORMAT_VERSION)) {
    throw corruptError(`in ${path}, the row of node_identity is missing or fails its checksum`);
  }
  return found;
}

/**
 * Reads the cluster bootstrap record, if any.
 *
 * @throws StorageError `STORAGE_CORRUPT` if the checksum does not match.
 */
export function readBootstrapRecord(database: Connection, path: string): string | undefined {
  const row = database.prepare("SELECT bootstrap, checksum FROM node_bootstrap").first();
  if (row === undefined) return undefined;
  const record = String(row[0]);
  if (row[1] === bootstrapChecksum(record)) return record;
  throw corruptError(`in ${path}, the row of node_bootstrap fails its checksum`);
}

/** Throws `STORAGE_FORMAT` for a bootstrap record of a later release. `version` is its first key. */
function checkRecordVersion(record: string, path: string): void {
  const version = Number(/^\{"version":(\d+)/.exec(record)?.[1] ?? 0);
  if (version <= RECORD_VERSION) return;
  const text = `${path} has a bootstrap record of version ${version}, but only version ` +
    `${RECORD_VERSION} is supported: ${TOO_NEW_ADVICE}`;
  throw new StorageError("STORAGE_FORMAT", text);
}

/** Pragmas of a writable connection to the log database. */
export const SETTINGS: readonly string[] = writeSettings({
  synchronous: "full",
  cacheBytes: 8 * 1024 * 1024,
});

/**
 * Creates the tables of a new database, or checks that an existing database is writable. After a
 * failure, closing the connection rolls the transaction back.
 */
function prepareTables(database: Connection, identity: NodeIdentity): void {
  database.run("BEGIN IMMEDIATE");
  if (database.prepare("PRAGMA user_version").first()?.[0] === 0) {
    for (const sql of TABLES) database.run(sql);
    database.run(`PRAGMA application_id = ${APPLICATION_ID}`);
    database.run(`PRAGMA user_version = ${FORMAT_VERSION}`);
    const row = [identity.cluster, identity.id, FORMAT_VERSION];
    const checksum = identityChecksum(identity, FORMAT_VERSION);
    database.run("REPLACE INTO node_identity VALUES (1, ?, ?, ?, ?)", ...row, checksum);
  } else {
    // BEGIN IMMEDIATE succeeds on a read-only file. Without this no-op write, the node would open,
    // and fail at its first append.
    database.run("DELETE FROM node_identity WHERE false");
  }
  database.run("COMMIT");
}
