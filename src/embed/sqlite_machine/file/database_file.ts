/**
 * The database file: connections, checkpoints and snapshots.
 *
 * A snapshot is streamed from the live files, because the driver's `backup` blocks the event loop
 * on Deno and Bun and needs space for a copy. A read transaction that starts after a complete
 * checkpoint blocks all others, so the main file is immutable and the WAL append-only until it ends.
 * A snapshot that starts while another is open also includes the WAL frames committed so far.
 *
 * A WAL that has grown large meanwhile is checkpointed by a worker thread while writes continue.
 *
 * Format: `SQL1`, the sizes of the main file and the WAL (8 bytes each, big-endian), then both.
 *
 * @module
 */

import { closeSync, existsSync, fstatSync, fsyncSync, openSync, readSync, rmSync } from "node:fs";
import type { FileHandle } from "node:fs/promises";
import { dirname } from "node:path";
import { DatabaseSync } from "node:sqlite";
import {
  createPrivateDatabase,
  createPrivateFile,
  databaseFilesCheck,
  rewriteFile,
  syncDirectory,
} from "../../../base/files.ts";
import {
  connect,
  type Connection,
  PAGE_BYTES,
  whileConnected,
  writeSettings,
} from "../../../base/sqlite.ts";
import { type SnapshotChunks, StateMachineError } from "../../../node/mod.ts";
import { errorMessage } from "../../../base/error_message.ts";
import { DiskThread } from "../../../base/disk_thread.ts";
import { trackIo } from "../../../base/pending_io.ts";
import { ForeignWrites } from "./foreign_writes.ts";
import { backlogFrames, commitCount } from "./wal_index.ts";

const MAGIC = 0x53514c31;
const HEADER_BYTES = 20;
const CHUNK_BYTES = 256 * 1024;
const CACHE_BYTES = 16 * 1024 * 1024;
/** WAL size that triggers a checkpoint. */
const WAL_BYTES_MAX = 8 * 1024 * 1024;
const WAL_HEADER_BYTES = 32;
const WAL_FRAME_BYTES = 24 + PAGE_BYTES;
/** Bytes of a received snapshot between syncs. One large sync would stall the Raft log's. */
const SYNC_BYTES = 16 * 1024 * 1024;
const SETTINGS = writeSettings({ synchronous: "normal", cacheBytes: CACHE_BYTES });
const BEGIN_READ_SQL = "BEGIN; SELECT count(*) FROM sqlite_schema";
/** A checkpoint in another thread, or another program, may hold the write lock for an instant. */
const BUSY_SQL = "PRAGMA busy_timeout = 5000";

/** A background checkpoint, which lasts until little of the WAL is left to copy. */
interface CatchUp {
  /** Never rejects. */
  readonly ended: Promise<void>;
  /** Whether writes must wait for the end. */
  blocksWrites: boolean;
  /** Set at the end: whether the files were pinned for the snapshots that started meanwhile. */
  hasPinned?: boolean;
}

/** Options for a `DatabaseFile`. */
interface DatabaseFileOptions {
  readonly doubleQuotedStrings?: boolean;
  /** Ends this process's read transactions, which would keep a checkpoint from completing. */
  readonly endReads?: () => void;
  /** Called whenever a checkpoint has made all commits durable. */
  readonly checkpointed?: () => void;
}

/** An open database in WAL mode. The caller must be its only writer. */
export class DatabaseFile {
  readonly path: string;
  readonly foreignWrites: ForeignWrites;
  readonly writer: DatabaseSync;
  /** Runs checkpoints, which `writer` cannot do during a speculative transaction. */
  readonly #checkpointer: DatabaseSync;
  readonly #endReads: () => void;
  readonly #checkpointed: () => void;
  /** Owns `writer`. Undefined if it could not be opened. */
  readonly #connection: Connection | undefined;
  /** Holds the read transaction while snapshots are open. */
  readonly #pin: DatabaseSync;
  /** Closed last, because closing a descriptor releases the process's POSIX locks on the file. */
  readonly #main: number;
  readonly #wal: number;
  readonly #walIndex: number;
  readonly #checkFiles: () => void;
  readonly #closers: (() => void)[] = [];
  #snapshots = 0;
  #isPinned = false;
  #isBlocked = false;
  /** While another thread writes: the WAL frames of the state before its transaction, if known. */
  #lent: { readonly frames: number | undefined } | undefined;
  #thread: DiskThread | undefined;
  #catchUp: CatchUp | undefined;
  /** The error of a checkpoint. */
  #failure: unknown;
  /** Size of the WAL when it was last synced during the open snapshots. */
  #syncedWalBytes = 0;

  /** Opens or creates the database, and makes its content durable. */
  constructor(path: string, options: DatabaseFileOptions = {}) {
    const { doubleQuotedStrings, endReads, checkpointed } = options;
    this.#checkpointed = checkpointed ?? (() => {});
    this.#endReads = endReads ?? (() => {});
    this.path = path;
    createPrivateDatabase(path);
    if (existsSync(`${path}-wal`)) rewriteFile(`${path}-wal`);
    try {
      this.#main = this.#openDescriptor(path, "r");
      const connection = this.#connection = connect(path, { doubleQuotedStrings });
      this.#closers.push(connection.close);
      this.writer = connection.driver;
      this.run(`PRAGMA page_size = ${PAGE_BYTES}`);
      if (fstatSync(this.#main).size === 0) this.run("PRAGMA auto_vacuum = incremental");
      connection.useJournal("wal");
      for (const sql of SETTINGS) this.run(sql);
      this.run(`PRAGMA journal_size_limit = ${WAL_BYTES_MAX}`);
      this.run("SELECT count(*) FROM sqlite_schema");
      // Windows can sync only through a writable descriptor.
      this.#wal = this.#openDescriptor(`${path}-wal`, "r+");
      this.#walIndex = this.#openDescriptor(`${path}-shm`, "r");
      this.foreignWrites = new ForeignWrites(path, () => {
        this.#checkOpen();
        return commitCount(this.#walIndex);
      });
      this.run(BUSY_SQL);
      this.#checkFiles = databaseFilesCheck(path);
      this.#checkpointer = this.#openConnection({ readOnly: false });
      for (const sql of SETTINGS) this.#checkpointer.prepare(sql).all();
      this.#pin = this.#openConnection({ readOnly: true });
      syncDirectory(dirname(path));
    } catch (error) {
      this.abandon();
      throw error;
    }
  }

  get isCheckpointDue(): boolean {
    return fstatSync(this.#wal).size > WAL_BYTES_MAX;
  }

  /** Size of the commits that no checkpoint has copied yet. The WAL's file can be larger. */
  get backlogBytes(): number {
    return backlogFrames(this.#walIndex) * WAL_FRAME_BYTES;
  }

  /** Whether a snapshot, a digest or a worker thread is blocking checkpoints. */
  get isPinned(): boolean {
    return this.#isPinned;
  }

  /** Whether a reader kept the last checkpoint from completing. */
  get isBlocked(): boolean {
    return this.#isBlocked;
  }

  /** Returns the pages of the committed state, and how many of them a vacuum can release. */
  pageCounts(): { total: number; free: number } {
    const pragma = (name: string) =>
      Number(this.#checkpointer.prepare(`PRAGMA ${name}`).all()[0][name]);
    return { total: pragma("page_count"), free: pragma("auto_vacuum") && pragma("freelist_count") };
  }

  /** Resolves when the background checkpoint has ended, if one is running. */
  get caughtUp(): Promise<void> | undefined {
    return this.#catchUp?.ended;
  }

  /** Returns a promise if the next write must wait for it. Throws if a checkpoint has failed. */
  backpressure(): Promise<void> | undefined {
    if (this.#failure !== undefined) throw this.#failure;
    return this.#catchUp?.blocksWrites ? this.#catchUp.ended : undefined;
  }

  /** Runs a statement on the writable connection. */
  run(sql: string): Record<string, unknown>[] {
    return this.writer.prepare(sql).all();
  }

  /** Calls `read` with a new connection that sees the committed state. */
  read<Value>(read: (connection: DatabaseSync) => Value): Value {
    return whileConnected(this.path, { readOnly: true }, ({ driver }) => {
      driver.exec(BEGIN_READ_SQL);
      return read(driver);
    });
  }

  /** Returns true if all commits are now durable in the main file. A reader can prevent that. */
  checkpoint(mode: "PASSIVE" | "TRUNCATE"): boolean {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#catchUp !== undefined || this.#lent !== undefined) return false;
    try {
      return this.#checkpoint(mode);
    } catch (error) {
      // The caller may be a mere query, but a second attempt at a failed sync would falsely succeed.
      throw this.#failure = error;
    }
  }

  #checkpoint(mode: "PASSIVE" | "TRUNCATE"): boolean {
    this.#checkFiles();
    // The WAL grows during a snapshot. Syncing or truncating all of it at once would block the
    // event loop for long enough to cause an election, so both happen in steps.
    const { size } = fstatSync(this.#wal);
    if (this.#isPinned) {
      if (size - this.#syncedWalBytes > WAL_BYTES_MAX) {
        fsyncSync(this.#wal);
        this.#syncedWalBytes = size;
      }
      return false;
    }
    this.#syncedWalBytes = 0;
    this.run(`PRAGMA journal_size_limit = ${Math.max(WAL_BYTES_MAX, size - WAL_BYTES_MAX)}`);
    const [{ busy, log, checkpointed }] = this.#checkpointer
      .prepare(`PRAGMA wal_checkpoint(${mode})`).all();
    this.#isBlocked = busy !== 0 || log !== checkpointed;
    if (!this.#isBlocked) this.#checkpointed();
    return !this.#isBlocked;
  }

  /**
   * Blocks checkpoints until the returned function is called, for a long query on another thread.
   * Snapshots can start meanwhile, which the query's read transaction would otherwise prevent.
   */
  async hold(): Promise<() => void> {
    this.catchUp();
    while (this.#catchUp !== undefined) await this.#catchUp.ended;
    this.#checkOpen();
    return this.#isPinned || this.#pinFiles() ? this.#retain() : () => {};
  }

  /**
   * Lets another thread write until the returned function is called. Snapshots that start meanwhile
   * have the current state, even if that thread has already committed.
   */
  async lend(): Promise<() => void> {
    const release = await this.hold();
    this.#lent = { frames: this.#isPinned ? this.#committedFrames() : undefined };
    return () => {
      this.#lent = undefined;
      release();
    };
  }

  /** Starts a background checkpoint if the backlog is too large for the event loop. */
  catchUp(): void {
    if (this.#isPinned || this.#catchUp !== undefined || this.#lent !== undefined) return;
    if (this.backlogBytes <= 2 * WAL_BYTES_MAX) return;
    const { promise: ended, resolve } = Promise.withResolvers<void>();
    const catchUp = this.#catchUp = { ended, blocksWrites: false };
    void this.#runCatchUp(catchUp).then(resolve);
  }

  /** Streams the committed state. Returns undefined if another program's reader prevents it. */
  snapshot(): SnapshotChunks | undefined {
    const frames = this.#isPinned ? this.#committedFrames() : this.#pinFiles() ? 0 : undefined;
    if (frames === undefined) return undefined;
    const release = this.#retain();
    const spare: Uint8Array[] = [];
    const chunks = this.#read(
      frames && WAL_HEADER_BYTES + frames * WAL_FRAME_BYTES,
      spare,
      release,
      this.#catchUp,
    );
    return {
      [Symbol.asyncIterator]: () => ({
        next: () => chunks.next(),
        return: () => {
          // A generator that was never started does not run its `finally` block.
          release();
          return chunks.return();
        },
      }),
      recycle: (chunk) => void (chunk.length === CHUNK_BYTES && spare.push(chunk)),
    };
  }

  /**
   * Runs `read` on a connection that sees the state as of the first chunk. It counts as a snapshot,
   * so that others can start meanwhile. Chunks are empty until a background checkpoint has ended,
   * which needs turns of the event loop.
   *
   * @throws StateMachineError if the database is closed, or another program's reader prevents it.
   */
  *view<Chunk>(read: (connection: DatabaseSync) => Iterable<Chunk>): Generator<Chunk | string> {
    if (!this.#isPinned && !this.#pinFiles()) throw this.#pinError();
    const catchUp = this.#catchUp;
    const release = this.#retain();
    let connection: DatabaseSync | undefined;
    try {
      if (catchUp === undefined) {
        connection = new DatabaseSync(this.path, { readOnly: true });
        connection.exec(BEGIN_READ_SQL);
      } else {
        while (catchUp.hasPinned === undefined) yield "";
        this.#checkOpen();
        if (!catchUp.hasPinned) throw this.#pinError();
      }
      for (const chunk of read(connection ?? this.#pin)) {
        yield chunk;
        this.#checkOpen();
      }
    } finally {
      connection?.close();
      release();
    }
  }

  /**
   * Blocks checkpoints, or else writes until the background checkpoint has ended and does so.
   * Returns false if a reader prevents it.
   */
  #pinFiles(): boolean {
    if (this.#catchUp !== undefined) return this.#catchUp.blocksWrites = true;
    this.#endReads();
    if (!this.checkpoint("PASSIVE")) return false;
    this.#pin.exec(BEGIN_READ_SQL);
    return this.#isPinned = true;
  }

  #pinError(): unknown {
    return this.#failure ?? new StateMachineError(`another connection is reading ${this.path}`);
  }

  /** Returns the WAL frames that a snapshot of the pinned files needs, unless the WAL is locked. */
  #committedFrames(): number | undefined {
    if (this.#lent !== undefined) return this.#lent.frames;
    const [{ busy, log, checkpointed }] = this.#checkpointer.prepare("PRAGMA wal_checkpoint").all();
    if (busy !== 0) return undefined;
    // The next write may overwrite a WAL that is completely checkpointed.
    return log === checkpointed ? 0 : Number(log);
  }

  /** Keeps the files pinned until the returned function is called, which is idempotent. */
  #retain(): () => void {
    this.#snapshots++;
    let isRetained = true;
    return () => {
      if (!isRetained) return;
      isRetained = false;
      if (--this.#snapshots > 0 || !this.#isPinned || this.#closers.length === 0) return;
      this.#pin.exec("COMMIT");
      this.#isPinned = false;
      this.catchUp();
    };
  }

  /** Repeats a background checkpoint until one is short, so that few frames were added during it. */
  async #runCatchUp(catchUp: CatchUp): Promise<void> {
    try {
      this.#checkFiles();
      this.#thread ??= new DiskThread(this.path, [BUSY_SQL, ...SETTINGS]);
      for (let position = 0, frames = Infinity; frames * WAL_FRAME_BYTES > WAL_BYTES_MAX;) {
        this.#endReads();
        // Before SQLite 3.51.3, a checkpoint that races with a WAL reset can corrupt the database.
        // A reader excludes one or the other.
        this.#pin.exec(BEGIN_READ_SQL);
        const copied = await trackIo(this.#thread.checkpoint()) - position;
        if (this.#closers.length === 0) return;
        this.#pin.exec("COMMIT");
        // The disk does not keep up with the writes.
        if (copied > frames * 3 / 4) catchUp.blocksWrites = true;
        [position, frames] = [position + copied, copied];
      }
      this.#catchUp = undefined;
      catchUp.hasPinned = this.#snapshots > 0 && this.#pinFiles();
      if (this.#snapshots > 0) return;
      // Overlapping read transactions would otherwise keep the WAL from ever being reset.
      this.#endReads();
      this.checkpoint("PASSIVE");
    } catch (error) {
      if (this.#closers.length === 0) return;
      this.#failure = new StateMachineError(errorMessage(error), { cause: error });
    } finally {
      this.#catchUp = undefined;
      catchUp.hasPinned ??= false;
    }
  }

  /** Closes the database. Open snapshots fail at their next chunk. Idempotent. */
  close(): void {
    // Undefined if the constructor has failed.
    if (this.#closers.length > 0) this.foreignWrites?.check();
    this.#thread?.close();
    if (this.#failure !== undefined || this.#thread?.hasFailed) this.#connection?.keepLog();
    while (this.#closers.length > 0) this.#closers.pop()!();
  }

  /** Closes the database after a failure, without a checkpoint. See `Connection.keepLog`. */
  abandon(): void {
    this.#connection?.keepLog();
    this.close();
  }

  async *#read(
    walBytes: number,
    spare: Uint8Array[],
    release: () => void,
    catchUp: CatchUp | undefined,
  ): AsyncGenerator<Uint8Array, void> {
    try {
      if (catchUp !== undefined) await catchUp.ended;
      this.#checkOpen();
      if (catchUp?.hasPinned === false) throw this.#pinError();
      const mainBytes = fstatSync(this.#main).size;
      const header = new DataView(new ArrayBuffer(HEADER_BYTES));
      header.setUint32(0, MAGIC);
      header.setBigUint64(4, BigInt(mainBytes));
      header.setBigUint64(12, BigInt(walBytes));
      yield new Uint8Array(header.buffer);
      for (const [file, size] of [[this.#main, mainBytes], [this.#wal, walBytes]]) {
        for (let offset = 0; offset < size;) {
          this.#checkOpen();
          const chunk = spare.pop() ?? new Uint8Array(CHUNK_BYTES);
          const read = readSync(file, chunk, 0, Math.min(CHUNK_BYTES, size - offset), offset);
          if (read === 0) throw new StateMachineError(`${this.path} shrank during a snapshot`);
          offset += read;
          yield chunk.subarray(0, read);
        }
      }
    } finally {
      release();
    }
  }

  #checkOpen(): void {
    if (this.#closers.length > 0) return;
    throw new StateMachineError(`${this.path} was closed or replaced during a snapshot`);
  }

  #openDescriptor(path: string, flags: "r" | "r+"): number {
    const file = openSync(path, flags);
    // SQLite takes no locks on the WAL, and deletes it when the last connection closes.
    if (path.endsWith("-wal")) this.#closers.push(() => closeSync(file));
    else this.#closers.unshift(() => closeSync(file));
    return file;
  }

  #openConnection(options: { readOnly: boolean }): DatabaseSync {
    const connection = new DatabaseSync(this.path, options);
    this.#closers.push(() => connection.close());
    return connection;
  }
}

/** Deletes a database with its WAL and shared memory file. */
export function removeDatabase(path: string): void {
  for (const suffix of ["-wal", "-shm", ""]) rmSync(path + suffix, { force: true });
}

/**
 * Writes a snapshot to a new database and syncs it.
 *
 * @throws StateMachineError if the snapshot has the wrong format or length.
 */
export async function writeSnapshot(path: string, chunks: SnapshotChunks): Promise<void> {
  const header = new Uint8Array(HEADER_BYTES);
  const view = new DataView(header.buffer);
  const files: FileHandle[] = [];
  let [offset, synced, mainEnd, end] = [0, 0, Infinity, Infinity];
  let syncing: Promise<void> | undefined;
  try {
    for (const suffix of ["", "-wal"]) files.push(await createPrivateFile(path + suffix));
    for await (const chunk of chunks) {
      let at = 0;
      while (offset < HEADER_BYTES && at < chunk.length) header[offset++] = chunk[at++];
      if (offset === HEADER_BYTES) {
        if (view.getUint32(0) !== MAGIC) {
          throw new StateMachineError(
            "the snapshot was not created by a SqliteMachine, or by a newer one",
          );
        }
        mainEnd = HEADER_BYTES + Number(view.getBigUint64(4));
        end = mainEnd + Number(view.getBigUint64(12));
      }
      while (at < chunk.length) {
        const isMain = offset < mainEnd;
        const length = Math.min(chunk.length - at, isMain ? mainEnd - offset : Infinity);
        const { bytesWritten } = await trackIo(files[isMain ? 0 : 1].write(chunk, at, length));
        at += bytesWritten;
        offset += bytesWritten;
      }
      chunks.recycle?.(chunk);
      if (offset - synced < SYNC_BYTES) continue;
      // The sync overlaps the next writes. It is awaited later, because a failure is reported once.
      await syncing;
      syncing = trackIo(files[0].sync());
      syncing.catch(() => {});
      synced = offset;
    }
    if (offset !== end) {
      throw new StateMachineError(`the snapshot has the wrong length: found ${offset} bytes`);
    }
    await syncing;
    for (const file of files) await trackIo(file.sync());
  } finally {
    await syncing?.catch(() => {});
    for (const file of files) await trackIo(file.close());
  }
}
