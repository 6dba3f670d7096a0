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

import { statSync } from "node:fs";
import { readInto, withFile } from "../../base/files.ts";
import { StorageError } from "../errors.ts";
import { corruptError } from "./disk_errors.ts";

const HEADER_BYTES = 32;
const FRAME_HEADER_BYTES = 24;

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

/** The two words of SQLite's WAL checksum. */
type Checksum = readonly [number, number];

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
  const size = statSync(path, { throwIfNoEntry: false })?.size ?? 0;
  if (size < HEADER_BYTES + FRAME_HEADER_BYTES) return { frames: 0, transactions: 0, tornFrame: 0 };
  return withFile(path, "r", (file) => scan(readFrames(file, path, size, databasePages), path));
}

function scan(all: Iterable<Frame>, path: string): WalScan {
  let frames = 0;
  let transactions = 0;
  let corrupt: Frame | undefined;
  // Whether the transaction containing the corrupt frame has ended.
  let ended = false;
  // Pages seen in the current transaction. A repeated page implies a new transaction.
  const written = new Set<number>();
  for (const frame of all) {
    if (corrupt !== undefined && frame.current) {
      ended ||= written.has(frame.page);
      written.add(frame.page);
    }
    if (corrupt === undefined && frame.intact) {
      frames++;
      written.add(frame.page);
      if (frame.commit > 0) {
        transactions++;
        written.clear();
      }
    } else if (corrupt === undefined) {
      corrupt = frame;
      ended = frame.current && frame.commit > 0;
    } else if (frame.intact && ended) {
      throw corruptError(
        `frame ${corrupt.number} of the write-ahead log ${path} is corrupt (offset ` +
          `${corrupt.offset}, page ${corrupt.page}), but frame ${frame.number} of a later ` +
          "transaction is intact: SQLite would drop committed transactions",
      );
    } else if (frame.current && frame.commit > 0) {
      ended = true;
    }
  }
  // A WAL reset leaves the earlier frames in the file. They fail validation too, and would be
  // mistaken for a torn write.
  const torn = corrupt !== undefined && (corrupt.current || ended);
  return { frames, transactions, tornFrame: torn ? (corrupt as Frame).number : 0 };
}

/** Verifies the header, and yields the complete frames of a file of `size` bytes. */
function* readFrames(file: number, path: string, size: number, pages: number): Generator<Frame> {
  const read = (into: Uint8Array, offset: number): DataView => {
    const { length } = readInto(file, into, offset);
    if (length === into.length) return new DataView(into.buffer);
    throw new StorageError(
      "STORAGE_IO",
      `cannot read ${path}: it ends at ${offset + length} but had ${size} bytes`,
    );
  };
  const header = read(new Uint8Array(HEADER_BYTES), 0);
  const magic = header.getUint32(0);
  const littleEndian = magic === MAGIC_LITTLE_ENDIAN;
  const known = (littleEndian || magic === MAGIC_BIG_ENDIAN) && header.getUint32(4) === WAL_VERSION;
  if (!known || !isStored(header, 24, sum([0, 0], header, 0, 24, littleEndian))) {
    // This cannot be a torn write. A new file's header is synced before the first frame is written,
    // and a reset replaces it within one sector (see `writer/writer.ts`).
    throw corruptError(
      `the header of the write-ahead log ${path} is corrupt (offset 0) and ` +
        `${size - HEADER_BYTES} bytes follow it: SQLite would drop every transaction in it`,
    );
  }
  const pageBytes = header.getUint32(8) === 1 ? 65536 : header.getUint32(8);
  const buffer = new Uint8Array(FRAME_HEADER_BYTES + pageBytes);
  // The stored checksum of the previous frame or the header, which seeds the next checksum.
  let seed = storedAt(header, 24);
  // Whether the previous frame was written since the last WAL reset.
  let current = true;
  for (let number = 1; HEADER_BYTES + number * buffer.length <= size; number++) {
    const offset = HEADER_BYTES + (number - 1) * buffer.length;
    const frame = read(buffer, offset);
    const matches = (): boolean => {
      const start = sum(seed, frame, 0, 8, littleEndian);
      return isStored(frame, 16, sum(start, frame, FRAME_HEADER_BYTES, pageBytes, littleEndian));
    };
    const page = frame.getUint32(0);
    let commit = frame.getUint32(4);
    const salted = frame.getBigUint64(8) === header.getBigUint64(16);
    // The checksum does not cover the salts. If it chains from a current frame, mismatched salts
    // indicate corruption rather than a stale frame.
    const summed: boolean = page > 0 && (salted || current) && matches();
    const intact = salted && summed;
    if (intact && commit > 0) pages = commit;
    if (salted && !intact && commit === 0) commit = lostCommit(frame, pages, matches);
    current = salted || summed;
    seed = storedAt(frame, 16);
    yield { number, offset, page, current, intact, commit };
  }
}

/**
 * Detects a commit frame whose database size field was zeroed, by trying sizes near `pages`.
 * Returns the size that makes the checksum match, or 0.
 */
function lostCommit(frame: DataView, pages: number, matches: () => boolean): number {
  for (let size = Math.max(1, pages - 256); size <= pages + 256; size++) {
    frame.setUint32(4, size);
    if (matches()) return size;
  }
  return 0;
}

/** Updates SQLite's WAL checksum with `length` bytes starting at offset `at`. */
function sum(
  seed: Checksum,
  view: DataView,
  at: number,
  length: number,
  littleEndian: boolean,
): Checksum {
  let [sum0, sum1] = seed;
  for (let i = at; i < at + length; i += 8) {
    sum0 = (sum0 + view.getInt32(i, littleEndian) + sum1) | 0;
    sum1 = (sum1 + view.getInt32(i + 4, littleEndian) + sum0) | 0;
  }
  return [sum0, sum1];
}

function storedAt(view: DataView, at: number): Checksum {
  return [view.getInt32(at), view.getInt32(at + 4)];
}

function isStored(view: DataView, at: number, [sum0, sum1]: Checksum): boolean {
  return view.getInt32(at) === sum0 && view.getInt32(at + 4) === sum1;
}
