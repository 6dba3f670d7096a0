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
import type { SnapshotChunks } from "../../../api/transport.ts";
import { syncDirectory } from "../../../api/internal.ts";
import { Database, type Statement } from "../database/database.ts";
import { KvSnapshotError, KvStorageError } from "../model/errors.ts";
import { AlarmTable, LeaseTable } from "../mvcc/lease_table.ts";
import {
  type Meta,
  metaRow,
  prepareSchema,
  recordRow,
  WRITE_META,
  WRITE_RECORD,
} from "../database/schema.ts";
import { decodeSnapshot, type SnapshotRecord } from "./codec.ts";
import { HistoryIndex } from "../index/history_index.ts";
import { type KeyValue, NO_LEASE } from "../model/types.ts";
import { HistoryTable } from "../database/history_table.ts";
import type { StoreLimits } from "../store/options.ts";

/** Suffix appended to the database path to name the temporary restore file. */
export const RESTORING_SUFFIX = "-restoring";

/** Page cache size during a restore. Pages are written once, so a small cache suffices. */
const CACHE_BYTES = 4 * 1024 * 1024;

/**
 * Record bytes written between syncs. Frequent small syncs avoid delaying Raft log syncs on the same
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
    await insertRecords(new RecordWriter(writer, index, lastApplied), file, chunks);
    writer.commit();
    writer.useWriteAheadLog();
    writer.close();
    await file.sync();
    await file.close();
    return index;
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
    throw new KvStorageError(`cannot restore ${path} as another process has it open`);
  }
  rmSync(log, { force: true });
  syncDirectory(dirname(path));
  renameSync(path + RESTORING_SUFFIX, path);
  syncDirectory(dirname(path));
}

async function insertRecords(
  writer: RecordWriter,
  file: FileHandle,
  chunks: SnapshotChunks,
): Promise<void> {
  let bytes = 0;
  let turnEndMs = performance.now() + SLICE_MS;
  for await (const record of decodeSnapshot(chunks)) {
    bytes += writer.insert(record);
    if (bytes >= SYNC_BYTES) {
      bytes = 0;
      await file.datasync();
    } else if (performance.now() < turnEndMs) {
      continue;
    }
    await setTimeout(PAUSE_MS);
    turnEndMs = performance.now() + SLICE_MS;
  }
  writer.finish();
}

/** Inserts the records of a snapshot, header first, into an empty database and its index. */
class RecordWriter {
  readonly #database: Database;
  readonly #index: HistoryIndex;
  readonly #lastApplied: number;
  readonly #history: HistoryTable;
  readonly #leases: LeaseTable;
  readonly #alarms: AlarmTable;
  readonly #writeAuth: Statement;
  readonly #writeNodeState: Statement;
  #meta: Meta | undefined;
  /** Sequence number and revision of the last version. */
  #sequence = 0;
  #revision = 1;

  constructor(database: Database, index: HistoryIndex, lastApplied: number) {
    this.#database = database;
    this.#index = index;
    this.#lastApplied = lastApplied;
    this.#history = new HistoryTable(database);
    this.#leases = new LeaseTable(database);
    this.#alarms = new AlarmTable(database);
    this.#writeAuth = database.prepare(WRITE_RECORD.auth);
    this.#writeNodeState = database.prepare(WRITE_RECORD.node_state);
  }

  /** Inserts a record and returns the bytes that it adds to `history`. */
  insert({ versions, lease, alarm, auth, nodeState, header }: SnapshotRecord): number {
    if (versions !== undefined) return this.#insertVersions(versions);
    if (lease !== undefined) this.#leases.write(lease.id, lease);
    else if (alarm !== undefined) this.#alarms.insert(alarm);
    else if (auth !== undefined) this.#writeAuth.run(...recordRow(auth.key, auth.value));
    else if (nodeState !== undefined) {
      this.#writeNodeState.run(...recordRow(nodeState.key, nodeState.value));
    } else if (header === undefined) throw invalid("a record of unknown kind");
    else if (header.lastApplied === this.#lastApplied) this.#meta = header;
    else {
      throw invalid(
        `expected a snapshot as of index ${this.#lastApplied}, found ${header.lastApplied}`,
      );
    }
    return 0;
  }

  /** Writes the store counters. */
  finish(): void {
    const meta = this.#meta;
    if (meta === undefined) throw invalid("the snapshot has no header");
    if (meta.sequence !== this.#sequence && meta.compactedRevision < 1) {
      throw invalid(`expected ${meta.sequence} key versions, found ${this.#sequence}`);
    }
    this.#database.prepare(WRITE_META).run(...metaRow(meta, this.#index.sum));
  }

  #insertVersions({ sequences, pairs }: NonNullable<SnapshotRecord["versions"]>): number {
    if (sequences.length !== pairs.length) {
      throw invalid(`${pairs.length} key versions have ${sequences.length} sequence numbers`);
    }
    let bytes = 0;
    for (const [at, pair] of pairs.entries()) {
      this.#advance(sequences[at], pair);
      const row = this.#history.append(sequences[at], pair);
      this.#index.add(row, pair);
      bytes += row.recordBytes;
    }
    return bytes;
  }

  /** Validates a key version against the invariants of the index and of the startup check. */
  #advance(sequence: number, { key, modRevision, version, lease }: KeyValue): void {
    const meta = this.#meta!;
    const sequenceMax = meta.compactedRevision < 1 ? this.#sequence + 1 : Infinity;
    if (
      sequence <= this.#sequence || sequence > Math.min(sequenceMax, meta.sequence) ||
      modRevision < this.#revision || modRevision > meta.revision
    ) throw invalid(`key version ${sequence} of revision ${modRevision} is out of order`);
    if (key.length === 0 || version <= 0 && lease !== NO_LEASE) {
      throw invalid(`key version ${sequence} has no key, or is a tombstone with a lease`);
    }
    this.#sequence = sequence;
    this.#revision = modRevision;
  }
}

function invalid(problem: string): KvSnapshotError {
  return new KvSnapshotError(`cannot restore: ${problem}`);
}
