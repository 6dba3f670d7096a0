/**
 * Restores a snapshot into a temporary file, which replaces the database once it is complete and
 * synced. An interrupted restore leaves the store unchanged, and the temporary file is removed at
 * the next start.
 *
 * Rows are inserted in short time slices, and the file is synced asynchronously rather than by
 * SQLite. A replica therefore keeps responding to its leader while it restores gigabytes.
 *
 * @module
 */

import { existsSync, renameSync, rmSync, statSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { dirname } from "node:path";
import { setImmediate } from "node:timers/promises";
import type { SnapshotChunks } from "../../../api/transport.ts";
import { syncDirectory } from "../../../api/internal.ts";
import { Database, withKvErrors } from "../database/database.ts";
import { KvSnapshotError, KvStorageError } from "../model/errors.ts";
import { AlarmTable, LeaseTable } from "../mvcc/lease_table.ts";
import { type Meta, metaRow, prepareSchema, recordWriter, WRITE_META } from "../database/schema.ts";
import { decodeSnapshot, type SnapshotRecord } from "./codec.ts";
import { HistoryIndex } from "../index/history_index.ts";
import { NO_LEASE } from "../model/types.ts";
import { HistoryTable } from "../database/history_table.ts";
import type { StoreLimits } from "../store/options.ts";

/** Suffix appended to the database path to name the temporary restore file. */
export const RESTORING_SUFFIX = "-restoring";

/** Page cache size of a new database. Pages are written once, so a small cache suffices. */
const CACHE_BYTES = 4 * 1024 * 1024;

/**
 * Record bytes written between syncs. Frequent small syncs avoid delaying Raft log syncs on the same
 * disk, and keep the final sync short.
 */
const SYNC_BYTES = 1024 * 1024;

/** Time spent inserting rows per event loop turn, in milliseconds. */
const SLICE_MS = 2;

/** Removes the temporary files of an interrupted restore of the store at `path`. */
export function removeRestoreFile(path: string): void {
  for (const suffix of ["", "-journal", "-wal", "-shm"]) {
    rmSync(path + RESTORING_SUFFIX + suffix, { force: true });
  }
}

/**
 * Writes a snapshot to a temporary file next to `path` and syncs it. Removes the file on any error.
 * Returns the file's index, which is built along the way so that no second scan is needed.
 *
 * @param lastApplied Expected applied index of the snapshot.
 * @throws KvSnapshotError if the snapshot is corrupt. Disk errors propagate unchanged.
 */
export async function writeRestoreFile(
  path: string,
  chunks: SnapshotChunks,
  lastApplied: number,
  { databaseBytesMax: bytesMax, indexBytesMax }: StoreLimits,
): Promise<HistoryIndex> {
  const index = new HistoryIndex(indexBytesMax);
  removeRestoreFile(path);
  try {
    await writeDatabase(path + RESTORING_SUFFIX, bytesMax, async (database, file) => {
      const meta = await insertRecords(database, file, index, chunks, lastApplied);
      return { meta, historySum: index.sum };
    });
    return index;
  } catch (error) {
    try {
      removeRestoreFile(path);
    } catch {
      // Report the original error. The file is removed the next time the store opens.
    }
    throw error;
  }
}

/**
 * Creates a database, lets `fill` write it in one transaction, and syncs it. After an error, the
 * caller must delete the incomplete file.
 *
 * @param fill Returns the contents of the `meta` row. Its errors propagate unchanged.
 */
export async function writeDatabase(
  path: string,
  bytesMax: number | undefined,
  fill: (database: Database, file: FileHandle) => Promise<{ meta: Meta; historySum: number }>,
): Promise<void> {
  const options = { cacheBytes: CACHE_BYTES, synchronous: "off", journal: "memory" } as const;
  const database = new Database(path, { ...options, bytesMax });
  let file: FileHandle | undefined;
  try {
    withKvErrors("write", path, () => {
      prepareSchema(database);
      database.begin("immediate");
    });
    file = await open(path, "r+");
    const { meta, historySum } = await fill(database, file);
    withKvErrors("write", path, () => {
      database.prepare(WRITE_META).run(...metaRow(meta, historySum));
      database.commit();
      database.useWriteAheadLog();
      database.close();
    });
    await file.sync();
  } finally {
    database.close();
    await file?.close();
  }
}

/**
 * Replaces the database with the restored file. All connections must be closed first.
 *
 * @throws KvStorageError if another process has the database open. The store is left unchanged.
 */
export function installRestoreFile(path: string): void {
  const log = `${path}-wal`;
  // SQLite would replay a leftover WAL into the restored database.
  if (existsSync(log) && statSync(log).size > 0) {
    throw new KvStorageError(`cannot restore ${path} as another process has it open`);
  }
  rmSync(log, { force: true });
  syncDirectory(dirname(path));
  renameSync(path + RESTORING_SUFFIX, path);
  syncDirectory(dirname(path));
}

/** Inserts the records of a snapshot into an empty database and its index. Returns its counters. */
async function insertRecords(
  database: Database,
  file: FileHandle,
  index: HistoryIndex,
  chunks: SnapshotChunks,
  lastApplied: number,
): Promise<Meta> {
  const history = new HistoryTable(database);
  const leases = new LeaseTable(database);
  const alarms = new AlarmTable(database);
  const writeAuth = recordWriter(database, "auth");
  const writeNodeState = recordWriter(database, "node_state");
  let meta: Meta | undefined;
  const last = { sequence: 0, revision: 1 };
  let bytes = 0;
  let turnEndMs = performance.now() + SLICE_MS;
  for await (const { versions, lease, alarm, auth, nodeState, header } of decodeSnapshot(chunks)) {
    if (versions !== undefined) {
      checkVersions(versions, meta!, last);
      for (const [at, pair] of versions.pairs.entries()) {
        const row = history.append(versions.sequences[at], pair);
        index.add(row, pair);
        bytes += row.recordBytes;
      }
    } else if (lease !== undefined) leases.write(lease.id, lease);
    else if (alarm !== undefined) alarms.insert(alarm);
    else if (auth !== undefined) writeAuth(auth.key, auth.value);
    else if (nodeState !== undefined) writeNodeState(nodeState.key, nodeState.value);
    else if (header === undefined) throw invalid("a record of unknown kind");
    else if (header.lastApplied !== lastApplied) {
      throw invalid(`expected a snapshot as of index ${lastApplied}, found ${header.lastApplied}`);
    } else meta = header;
    if (bytes >= SYNC_BYTES) {
      bytes = 0;
      await file.datasync();
    } else if (performance.now() < turnEndMs) continue;
    else await setImmediate();
    turnEndMs = performance.now() + SLICE_MS;
  }
  if (meta === undefined) throw invalid("the snapshot has no header");
  if (meta.sequence !== last.sequence && meta.compactedRevision < 1) {
    throw invalid(`expected ${meta.sequence} key versions, found ${last.sequence}`);
  }
  return meta;
}

/**
 * Validates key versions against the invariants of the index and of the startup check.
 *
 * @param last Position of the preceding version, updated in place.
 */
function checkVersions(
  { sequences, pairs }: NonNullable<SnapshotRecord["versions"]>,
  meta: Meta,
  last: { sequence: number; revision: number },
): void {
  if (sequences.length !== pairs.length) {
    throw invalid(`${pairs.length} key versions have ${sequences.length} sequence numbers`);
  }
  for (const [at, { key, modRevision, version, lease }] of pairs.entries()) {
    const sequence = sequences[at];
    const sequenceMax = meta.compactedRevision < 1 ? last.sequence + 1 : Infinity;
    if (
      sequence <= last.sequence || sequence > Math.min(sequenceMax, meta.sequence) ||
      modRevision < last.revision || modRevision > meta.revision
    ) throw invalid(`key version ${sequence} of revision ${modRevision} is out of order`);
    if (key.length === 0 || version <= 0 && lease !== NO_LEASE) {
      throw invalid(`key version ${sequence} has no key, or is a tombstone with a lease`);
    }
    last.sequence = sequence;
    last.revision = modRevision;
  }
}

function invalid(problem: string): KvSnapshotError {
  return new KvSnapshotError(`cannot restore: ${problem}`);
}
