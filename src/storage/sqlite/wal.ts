/**
 * Checks SQLite's write-ahead log (WAL) before SQLite opens it. SQLite silently ends recovery at
 * the first corrupt frame and drops all later transactions. This scan raises an error instead.
 *
 * The file (https://sqlite.org/fileformat2.html#walformat) has a 32-byte header followed by frames,
 * each a 24-byte header and one page. Frames of the current generation carry the header's two salts
 * and a checksum chained from the previous frame. Stale frames with other salts may follow.
 *
 * Each transaction is synced before the next begins. A corrupt frame in the *last* transaction may
 * therefore be a torn, unacknowledged write, which SQLite may drop. An intact frame after the
 * corrupt transaction proves that the transaction had been synced. If a commit frame is wiped
 * entirely, a repeated page number still reveals the transaction boundary.
 *
 * Two cases are indistinguishable from a torn write: corruption of the last transaction after it
 * was acknowledged, and a single-frame, second-to-last transaction that is wiped entirely.
 *
 * @module
 */

import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { StorageError } from "../errors.ts";
import { corruptError } from "./disk_errors.ts";

const HEADER_BYTES = 32;
const FRAME_HEADER_BYTES = 24;
const READ_BYTES = 1024 * 1024;

/** WAL magic numbers. The lowest bit is set if checksums use big-endian words. */
const MAGIC_LITTLE_ENDIAN = 0x377f0682;
const MAGIC_BIG_ENDIAN = 0x377f0683;
const WAL_VERSION = 3007000;

/**
 * Result of a write-ahead log scan.
 * @ignore
 */
export interface WalScan {
  /** Number of consecutive intact frames at the start of the WAL. */
  readonly frames: number;
  /** Transactions that SQLite will recover. */
  readonly transactions: number;
  /** 1-based number of the first corrupt frame of a torn last transaction, or 0 if none. */
  readonly tornFrame: number;
}

const EMPTY_SCAN: WalScan = { frames: 0, transactions: 0, tornFrame: 0 };

/** A WAL frame's header and the result of verifying its checksum. */
interface Frame {
  /** 1-based frame number, as in SQLite. */
  readonly number: number;
  readonly offset: number;
  readonly page: number;
  /** Whether the frame was written since the last WAL reset. */
  readonly current: boolean;
  readonly intact: boolean;
  /** Database size in pages if this is a commit frame, otherwise 0. */
  readonly commit: number;
}

/**
 * Scans the write-ahead log at `path`, if it exists, using bounded memory.
 *
 * @param databasePages Approximate page count of the database, used to recognize a corrupt commit
 * frame.
 * @throws StorageError `STORAGE_CORRUPT`, naming the frame, if committed transactions would be
 * lost.
 */
export function scanWal(path: string, databasePages: number): WalScan {
  let file: number;
  try {
    file = openSync(path, "r");
  } catch (error) {
    if ((error as { code?: unknown }).code === "ENOENT") return EMPTY_SCAN;
    throw error;
  }
  try {
    return new WalReader(file, path).scan(databasePages);
  } finally {
    closeSync(file);
  }
}

class WalReader {
  readonly #file: number;
  readonly #path: string;
  readonly #size: number;
  readonly #buffer = new Uint8Array(READ_BYTES);
  readonly #view = new DataView(this.#buffer.buffer);
  #littleEndian = true;
  #pageBytes = 0;
  #salt1 = 0;
  #salt2 = 0;
  /** Stored checksum of the previous frame or the header, which seeds the next checksum. */
  #seed0 = 0;
  #seed1 = 0;
  /** Whether the previous frame was written since the last WAL reset. Initially true. */
  #previousCurrent = true;
  /** The result of the last {@linkcode WalReader.#sum}. */
  #sum0 = 0;
  #sum1 = 0;

  constructor(file: number, path: string) {
    this.#file = file;
    this.#path = path;
    this.#size = fstatSync(file).size;
  }

  scan(databasePages: number): WalScan {
    if (this.#size < HEADER_BYTES + FRAME_HEADER_BYTES) return EMPTY_SCAN;
    this.#readHeader();
    let frames = 0;
    let transactions = 0;
    let pages = databasePages;
    let corrupt: Frame | undefined;
    // Whether the transaction containing the corrupt frame has ended.
    let ended = false;
    // Pages seen in the current transaction. A repeated page implies a new transaction.
    const written = new Set<number>();
    for (const frame of this.#frames(() => pages)) {
      if (corrupt !== undefined && frame.current) {
        ended ||= written.has(frame.page);
        written.add(frame.page);
      }
      if (corrupt === undefined && frame.intact) {
        frames++;
        written.add(frame.page);
        if (frame.commit > 0) {
          transactions++;
          pages = frame.commit;
          written.clear();
        }
      } else if (corrupt === undefined) {
        corrupt = frame;
        ended = frame.current && frame.commit > 0;
      } else if (frame.intact && ended) {
        this.#throwCorrupt(corrupt, frame);
      } else if (frame.current && frame.commit > 0) {
        ended = true;
      }
    }
    // Stale frames from before the last WAL reset are not corruption.
    const torn = corrupt !== undefined && (corrupt.current || ended);
    return { frames, transactions, tornFrame: torn ? (corrupt as Frame).number : 0 };
  }

  #readHeader(): void {
    this.#read(0, HEADER_BYTES);
    const view = this.#view;
    const magic = view.getUint32(0);
    this.#littleEndian = magic === MAGIC_LITTLE_ENDIAN;
    this.#pageBytes = view.getUint32(8) === 1 ? 65536 : view.getUint32(8);
    this.#salt1 = view.getUint32(16);
    this.#salt2 = view.getUint32(20);
    this.#seed0 = view.getUint32(24) | 0;
    this.#seed1 = view.getUint32(28) | 0;
    this.#sum(0, 0, 0, 24);
    const known = (magic === MAGIC_LITTLE_ENDIAN || magic === MAGIC_BIG_ENDIAN) &&
      view.getUint32(4) === WAL_VERSION;
    const intact = this.#sum0 === this.#seed0 && this.#sum1 === this.#seed1;
    if (known && intact) return;
    // This cannot be a torn write. A new file's header is synced before the first frame is written,
    // and a reset replaces it within one sector (see `writer/writer.ts`).
    throw corruptError(
      `the header of the write-ahead log ${this.#path} is corrupt (offset 0) and ` +
        `${this.#size - HEADER_BYTES} bytes follow it: SQLite would drop every transaction in it`,
    );
  }

  *#frames(pages: () => number): Generator<Frame> {
    const frameBytes = FRAME_HEADER_BYTES + this.#pageBytes;
    const count = Math.floor((this.#size - HEADER_BYTES) / frameBytes);
    const chunkFrames = Math.floor(READ_BYTES / frameBytes);
    for (let chunk = 0; chunk < count; chunk += chunkFrames) {
      const inChunk = Math.min(chunkFrames, count - chunk);
      const chunkOffset = HEADER_BYTES + chunk * frameBytes;
      this.#read(chunkOffset, inChunk * frameBytes);
      for (let i = 0; i < inChunk; i++) {
        yield this.#frame(i * frameBytes, chunk + i + 1, chunkOffset + i * frameBytes, pages());
      }
    }
  }

  #frame(at: number, number: number, offset: number, pages: number): Frame {
    const view = this.#view;
    const page = view.getUint32(at);
    let commit = view.getUint32(at + 4);
    const stored0 = view.getUint32(at + 16) | 0;
    const stored1 = view.getUint32(at + 20) | 0;
    const matches = (): boolean => {
      this.#sum(this.#seed0, this.#seed1, at, 8);
      this.#sum(this.#sum0, this.#sum1, at + FRAME_HEADER_BYTES, this.#pageBytes);
      return this.#sum0 === stored0 && this.#sum1 === stored1;
    };
    const salted = view.getUint32(at + 8) === this.#salt1 &&
      view.getUint32(at + 12) === this.#salt2;
    // The checksum does not cover the salts. If it chains from a current frame, mismatched salts
    // indicate corruption rather than a stale frame.
    const summed = page > 0 && (salted || this.#previousCurrent) && matches();
    const intact = salted && summed;
    const current = salted || summed;
    if (salted && !intact && commit === 0) commit = this.#lostCommit(at, pages, matches);
    this.#seed0 = stored0;
    this.#seed1 = stored1;
    this.#previousCurrent = current;
    return { number, offset, page, current, intact, commit };
  }

  /**
   * Detects a commit frame whose database size field was zeroed, by trying sizes near `pages`.
   * Returns the size that makes the checksum match, or 0.
   */
  #lostCommit(at: number, pages: number, matches: () => boolean): number {
    for (let size = Math.max(1, pages - 256); size <= pages + 256; size++) {
      this.#view.setUint32(at + 4, size);
      if (matches()) return size;
    }
    this.#view.setUint32(at + 4, 0);
    return 0;
  }

  /** Updates SQLite's WAL checksum with `length` bytes starting at offset `at`. */
  #sum(sum0: number, sum1: number, at: number, length: number): void {
    const view = this.#view;
    const littleEndian = this.#littleEndian;
    for (let i = at; i < at + length; i += 8) {
      sum0 = (sum0 + view.getInt32(i, littleEndian) + sum1) | 0;
      sum1 = (sum1 + view.getInt32(i + 4, littleEndian) + sum0) | 0;
    }
    this.#sum0 = sum0;
    this.#sum1 = sum1;
  }

  #read(offset: number, length: number): void {
    let done = 0;
    while (done < length) {
      const bytes = readSync(this.#file, this.#buffer, done, length - done, offset + done);
      if (bytes === 0) {
        throw new StorageError(
          "STORAGE_IO",
          `cannot read ${this.#path}: it ends at ${offset + done} but had ${this.#size} bytes`,
        );
      }
      done += bytes;
    }
  }

  #throwCorrupt(corrupt: Frame, intact: Frame): never {
    throw corruptError(
      `frame ${corrupt.number} of the write-ahead log ${this.#path} is corrupt (offset ` +
        `${corrupt.offset}, page ${corrupt.page}), but frame ${intact.number} of a later ` +
        "transaction is intact: SQLite would drop committed transactions",
    );
  }
}
