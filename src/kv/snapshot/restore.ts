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
import { setTimeout } from "node:timers/promises";
import type { SnapshotChunks } from "../../node/contract/state_machine.ts";
import { syncDirectory } from "../../base/files.ts";
import { Database } from "../sqlite/database.ts";
import { KvSnapshotError, KvStorageError } from "../model/errors.ts";
import { AlarmTable, LeaseTable } from "../mvcc/lease_table.ts";
import { metaRow, prepareSchema, recordRow, WRITE_META, WRITE_RECORD } from "../sqlite/schema.ts";
import { decodeSnapshot, type SnapshotRecord } from "./codec.ts";
import { VersionTable } from "../mvcc/version_table.ts";

/** Suffix appended to the database path to name the temporary restore file. */
export const RESTORING_SUFFIX = "-restoring";

/** Page cache size during a restore. Pages are written once, so a small cache suffices. */
const CACHE_BYTES = 4 * 1024 * 1024;

/**
 * Value bytes written between syncs. Frequent small syncs avoid delaying Raft log syncs on the same
 * disk, and keep the final sync short.
 */
const SYNC_BYTES = 1024 * 1024;

/** Time spent inserting rows per event loop turn, in milliseconds. */
const SLICE_MS = 2;

/** Pause after each insertion slice, in milliseconds. Leaves about a third of the CPU time free. */
const PAUSE_MS = 1;

/** Removes the temporary files of an interrupted restore of the store at `path`. */
export function removeRestoreFile(path: string): void {
  for (const suffix of ["", "-journal", "-wal", "-shm"]) {
    rmSync(path + RESTORING_SUFFIX + suffix, { force: true });
  }
}

/**
 * Writes a snapshot to a temporary file next to `path` and syncs it. Removes the file on any error.
 *
 * @param lastApplied Expected applied index of the snapshot.
 * @param bytesMax Maximum file size.
 * @throws KvSnapshotError if the snapshot is corrupt. Disk errors propagate unchanged.
 */
export async function writeRestoreFile(
  path: string,
  chunks: SnapshotChunks,
  lastApplied: number,
  bytesMax: number,
): Promise<void> {
  removeRestoreFile(path);
  const restoring = path + RESTORING_SUFFIX;
  const writer = new Database(restoring, {
    cacheBytes: CACHE_BYTES,
    synchronous: "off",
    journal: "memory",
    bytesMax,
  });
  let file: FileHandle | undefined;
  try {
    prepareSchema(writer);
    file = await open(restoring, "r+");
    writer.begin("immediate");
    await insertRecords(writer, file, chunks, lastApplied);
    writer.commit();
    writer.useWriteAheadLog();
    writer.close();
    await file.sync();
    await file.close();
  } catch (error) {
    await discard(path, writer, file);
    throw error;
  }
}

/** Cleans up after a failed restore. Ignores errors so that the original error is reported. */
async function discard(
  path: string,
  writer: Database,
  file: FileHandle | undefined,
): Promise<void> {
  try {
    writer.close();
    await file?.close();
    removeRestoreFile(path);
  } catch {
    // The temporary file is removed the next time the store opens.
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
    throw new KvStorageError(`Cannot restore ${path} as another process has it open`);
  }
  rmSync(log, { force: true });
  syncDirectory(dirname(path));
  renameSync(path + RESTORING_SUFFIX, path);
  syncDirectory(dirname(path));
}

async function insertRecords(
  writer: Database,
  file: FileHandle,
  chunks: SnapshotChunks,
  lastApplied: number,
): Promise<void> {
  const insert = recordInserter(writer, lastApplied);
  let bytes = 0;
  let turnEndMs = performance.now() + SLICE_MS;
  for await (const record of decodeSnapshot(chunks)) {
    bytes += record.version?.value.length ?? 0;
    insert(record);
    if (bytes >= SYNC_BYTES) {
      bytes = 0;
      await file.datasync();
    } else if (performance.now() < turnEndMs) {
      continue;
    }
    await setTimeout(PAUSE_MS);
    turnEndMs = performance.now() + SLICE_MS;
  }
}

function recordInserter(writer: Database, lastApplied: number): (record: SnapshotRecord) => void {
  const versions = new VersionTable(writer);
  const leases = new LeaseTable(writer);
  const alarms = new AlarmTable(writer);
  const writeMeta = writer.prepare(WRITE_META);
  const writeAuth = writer.prepare(WRITE_RECORD.auth);
  const writeNodeState = writer.prepare(WRITE_RECORD.node_state);
  return ({ version, lease, alarm, auth, nodeState, header }) => {
    if (version !== undefined) return versions.insert(version);
    if (lease !== undefined) return leases.write(lease.id, lease);
    if (alarm !== undefined) return alarms.insert(alarm);
    if (auth !== undefined) return writeAuth.run(...recordRow(auth.key, auth.value));
    if (nodeState !== undefined) {
      return writeNodeState.run(...recordRow(nodeState.key, nodeState.value));
    }
    if (header === undefined) throw new KvSnapshotError("Cannot restore: a record of unknown kind");
    if (header.lastApplied === lastApplied) return writeMeta.run(...metaRow(header));
    throw new KvSnapshotError(
      `Cannot restore: expected a snapshot as of index ${lastApplied}, found ${header.lastApplied}`,
    );
  };
}
