/**
 * The directory of a storage and how its files are opened: what is checked before SQLite may touch
 * anything, who the data belongs to, and the settings of the connection.
 *
 * @module
 */

import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  openSync,
  readSync,
  statSync,
} from "node:fs";
import { dirname, join } from "node:path";
import type { NodeIdentity } from "../contract.ts";
import { StorageError } from "../errors.ts";
import { makePrivateDirectory, rewriteFile, syncDirectory } from "../../base/files.ts";
import {
  checkJournal,
  connect,
  type Connection,
  journalSql,
  sizeLimit,
  whileConnected,
  writeSettings,
} from "../../base/sqlite.ts";
import { corruptError, toStorageError, withStorageErrors } from "./disk_errors.ts";
import { bootstrapChecksum, identityChecksum } from "./rows.ts";
import { APPLICATION_ID, createTables, FORMAT_VERSION } from "./schema.ts";
import { scanWal, type WalScan } from "./wal.ts";

/** The name of the database in the storage's directory. */
export const DATABASE_FILE = "raft.db";

/** How long our connection waits for a reader's lock, in milliseconds: only tools take any. */
export const BUSY_TIMEOUT_MS = 1000;

/** Creates the directory when it is missing. @throws StorageError when it cannot be used. */
export function prepareDirectory(directory: string): void {
  try {
    if (!existsSync(directory)) {
      makePrivateDirectory(directory);
      syncParent(directory);
    }
    if (!statSync(directory).isDirectory()) {
      throw new StorageError(
        "STORAGE_IO",
        `Cannot open the storage in ${directory}: not a directory`,
      );
    }
  } catch (error) {
    throw toStorageError(error, `use the directory ${directory}`);
  }
}

/**
 * The error for a failure to open `directory`: where it cannot be written, that is the cause, whatever
 * SQLite could not do because of it.
 */
export function openError(error: unknown, directory: string): StorageError {
  const failure = toStorageError(error, `open the storage in ${directory}`);
  if (failure.code !== "STORAGE_IO" || isWritable(directory)) return failure;
  return new StorageError(
    "STORAGE_READ_ONLY",
    `Cannot open the storage in ${directory}: the directory is read-only for this process; make it ` +
      "and its files writable",
    { cause: failure },
  );
}

function isWritable(directory: string): boolean {
  try {
    accessSync(directory, constants.W_OK);
    return true;
  } catch (error) {
    // Deno asks for another permission here; without it nothing is known.
    return !["EACCES", "EPERM", "EROFS"].includes((error as { code?: string }).code ?? "");
  }
}

/**
 * Opens the database in `directory`, which is locked already, and creates its tables. What
 * it shows is on the disk then. Nothing is altered when it belongs to somebody else or is damaged.
 *
 * @throws StorageError `STORAGE_CORRUPT`, `STORAGE_FORMAT`, `STORAGE_IDENTITY`, `STORAGE_READ_ONLY`, …
 */
export function openDatabaseFile(
  directory: string,
  identity: NodeIdentity,
): { database: Connection; walScan: WalScan } {
  const path = join(directory, DATABASE_FILE);
  return withStorageErrors(`open ${path}`, () => {
    const walScan = checkWal(path);
    const version = inspect(path, identity);
    // SQLite would add to frames that are in memory alone, and what is acknowledged behind them be lost.
    if (walScan.frames > 0) rewriteFile(`${path}-wal`);
    const database = connect(path, { busyTimeoutMs: BUSY_TIMEOUT_MS });
    try {
      // Takes effect only before the first table; lets space go back to the file system later.
      if (version === 0) database.prepare("PRAGMA auto_vacuum = INCREMENTAL").all();
      configure(database);
      prepareTables(database, identity);
      syncDirectory(directory);
      return { database, walScan };
    } catch (error) {
      database.close();
      throw error;
    }
  });
}

/**
 * What sets up another connection to a database that {@linkcode openDatabaseFile} has opened, for
 * the thread that writes: SQL, of which the first gives the rows for `checkJournal`.
 * Beyond `bytesMax` writes fail.
 */
export function connectionSettings(bytesMax: number): string[] {
  return [JOURNAL_SQL, ...SETTINGS, sizeLimit(bytesMax)];
}

/**
 * Scans the write-ahead log of the database at `path`, which nobody may have open.
 *
 * @throws StorageError `STORAGE_CORRUPT`, naming the frame, when SQLite would drop transactions that
 *   were committed after a damaged frame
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

/** The size that the database's header states, in pages; 0 when there is no database. */
export function databasePages(path: string): number {
  if (!existsSync(path)) return 0;
  const header = new Uint8Array(32);
  const file = openSync(path, "r");
  try {
    if (readSync(file, header, 0, header.length, 0) < header.length) return 0;
  } finally {
    closeSync(file);
  }
  return new DataView(header.buffer).getUint32(28);
}

/** Checks whose database it is through a connection that cannot write; returns its version, 0 when it is new. */
function inspect(path: string, identity: NodeIdentity): number {
  if (databasePages(path) === 0) return 0;
  rollBack(path);
  return whileConnected(path, { readOnly: true }, (database) => {
    const version = readVersion(database, path);
    if (version > 0) checkOwner(database, version, identity, path);
    return version;
  });
}

/**
 * Ends what a crash interrupted before the database was in WAL mode, which is when it was created: a
 * rollback journal is left then. A connection that cannot write could not even read it.
 */
function rollBack(path: string): void {
  if (!existsSync(`${path}-journal`)) return;
  whileConnected(path, {}, (database) => database.prepare("PRAGMA user_version").first());
}

/** The format's version; 0 when the database has no tables yet. */
export function readVersion(database: Connection, path: string): number {
  const pragma = (name: string): number =>
    database.prepare(`PRAGMA ${name}`).first()?.[0] as number;
  const version = pragma("user_version");
  const tables = database.prepare("SELECT count(*) FROM sqlite_schema").first()?.[0] as number;
  if (tables === 0 && version === 0) return 0;
  if (pragma("application_id") !== APPLICATION_ID) {
    throw new StorageError(
      "STORAGE_FORMAT",
      `${path} is a database of another application: choose another directory`,
    );
  }
  if (version !== FORMAT_VERSION) {
    throw new StorageError(
      "STORAGE_FORMAT",
      `${path} has format version ${version}, and this program reads version ${FORMAT_VERSION} only: ` +
        "start the program that wrote it, or save a snapshot with that and restore it here, or replace " +
        "this member by a new one with an empty data folder",
    );
  }
  return version;
}

/** Who the database belongs to. @throws StorageError `STORAGE_CORRUPT` when that is not known. */
export function readIdentity(database: Connection, version: number, path: string): NodeIdentity {
  const row = database
    .prepare("SELECT cluster_id, node_id, format_version, checksum FROM node_identity")
    .first();
  const found = { clusterId: String(row?.[0]), nodeId: Number(row?.[1]) };
  if (row === undefined || row[2] !== version || row[3] !== identityChecksum(found, version)) {
    throw corruptError(`In ${path}, the row of node_identity is missing or fails its checksum`);
  }
  return found;
}

/** What is stored of the bootstrap of the cluster, if anything. @throws StorageError `STORAGE_CORRUPT` */
export function readBootstrap(database: Connection, path: string): string | undefined {
  const row = database.prepare("SELECT bootstrap, checksum FROM node_bootstrap").first();
  if (row === undefined) return undefined;
  const bootstrap = String(row[0]);
  if (row[1] === bootstrapChecksum(bootstrap)) return bootstrap;
  throw corruptError(`In ${path}, the row of node_bootstrap fails its checksum`);
}

function checkOwner(
  database: Connection,
  version: number,
  identity: NodeIdentity,
  path: string,
): void {
  const found = readIdentity(database, version, path);
  if (found.clusterId !== identity.clusterId || found.nodeId !== identity.nodeId) {
    throw new StorageError(
      "STORAGE_IDENTITY",
      `${path} belongs to node ${found.nodeId} of cluster ${JSON.stringify(found.clusterId)}, ` +
        `not to node ${identity.nodeId} of cluster ${JSON.stringify(identity.clusterId)}: choose ` +
        "the directory of this node, or correct the ids it is started with",
    );
  }
}

const JOURNAL_SQL = journalSql("wal");
const SETTINGS = writeSettings({ synchronous: "full", cacheBytes: 8 * 1024 * 1024 });

function configure(database: Connection): void {
  // To the end: the change is committed after the row, and its failure would not be told otherwise.
  checkJournal(database.prepare(JOURNAL_SQL).all(), "wal");
  for (const sql of SETTINGS) database.run(sql);
}

/** Creates the tables where there are none; takes and so tests the right to write in any case. */
function prepareTables(database: Connection, identity: NodeIdentity): void {
  database.run("BEGIN IMMEDIATE");
  try {
    const version = database.prepare("PRAGMA user_version").first()?.[0] as number;
    if (version === 0) {
      createTables(database);
      database
        .prepare("REPLACE INTO node_identity VALUES (1, ?, ?, ?, ?)")
        .run(
          identity.clusterId,
          identity.nodeId,
          FORMAT_VERSION,
          identityChecksum(identity, FORMAT_VERSION),
        );
    } else {
      // To begin is not enough: where SQLite can open the file for reading only, it begins to read.
      database.run("DELETE FROM node_identity WHERE false");
    }
    database.run("COMMIT");
  } catch (error) {
    try {
      database.run("ROLLBACK");
    } catch {
      // Rolled back already; the first error counts.
    }
    throw error;
  }
}

/** Makes the name of a new directory durable, where this process may look at its parent. */
function syncParent(directory: string): void {
  try {
    syncDirectory(dirname(directory));
  } catch {
    // Without the permission, whoever gave it has made the directory known to the disk, or it is
    // missing after a crash of the whole machine, which is found when the node starts.
  }
}
