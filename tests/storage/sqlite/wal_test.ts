import assert from "node:assert/strict";
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createEntry } from "../../../src/raft/mod.ts";
import { SqliteNodeStorage } from "../../../src/storage/sqlite/mod.ts";
import { scanWal } from "../../../src/storage/sqlite/wal.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";

/** Long timeout, because the test scans hundreds of files. */
const SLOW = { timeout: 300_000 };

const identity = { cluster: "tests", id: 1 };
const FRAME_BYTES = 24 + 4096;
const TRANSACTIONS = 8;
/** Approximate page count of the test databases. */
const SOME_PAGES = 8;

/** Copies an open storage's files to simulate a crash with several transactions in the WAL. */
async function crashImage(directory: string, checkpoint = false): Promise<string> {
  const [live, image] = [join(directory, "live"), join(directory, "image")];
  const checkpointBytes = checkpoint ? 16 * 4096 : undefined;
  const storage = await SqliteNodeStorage.open({ data: live, ...identity, checkpointBytes });
  const region = await storage.createRegion({ regionId: 1, peerId: 1 });
  for (let index = 1; index <= TRANSACTIONS; index++) {
    const command = new Uint8Array(index % 3 * 3000 + 10).fill(index);
    await region.append({ entries: [createEntry({ index, term: 1, command })] });
  }
  mkdirSync(image);
  for (const name of ["raft.db", "raft.db-wal"]) copyFileSync(join(live, name), join(image, name));
  await storage.close();
  return image;
}

interface FrameInfo {
  readonly number: number;
  readonly offset: number;
  readonly commit: boolean;
  readonly current: boolean;
}

function framesOf(wal: Uint8Array): FrameInfo[] {
  const view = new DataView(wal.buffer, wal.byteOffset);
  const frames: FrameInfo[] = [];
  for (let offset = 32; offset + FRAME_BYTES <= wal.length; offset += FRAME_BYTES) {
    const current = view.getBigUint64(offset + 8) === view.getBigUint64(16);
    const commit = current && view.getUint32(offset + 4) > 0;
    frames.push({ number: frames.length + 1, offset, commit, current });
  }
  return frames;
}

/** Scans a copy of `wal` with one byte changed. */
function scanCorrupted(path: string, wal: Uint8Array, offset: number, mask: number) {
  const corrupted = new Uint8Array(wal);
  corrupted[offset] ^= mask;
  writeFileSync(path, corrupted);
  return scanWal(path, SOME_PAGES);
}

test("scanWal() counts the frames and transactions of an intact WAL", () =>
  withDirectory(async (directory) => {
    const path = join(await crashImage(directory), "raft.db-wal");
    const frames = framesOf(readFileSync(path));
    const scan = scanWal(path, SOME_PAGES);
    assert.equal(scan.frames, frames.length);
    assert.equal(scan.transactions, frames.filter((frame) => frame.commit).length);
    // Schema creation and region creation each add one transaction.
    assert.equal(scan.transactions, TRANSACTIONS + 2);
    assert.equal(scan.tornFrame, 0);
  }));

test("scanWal() accepts a missing, empty or frameless WAL", () =>
  withDirectory((directory) => {
    const path = join(directory, "raft.db-wal");
    const empty = { frames: 0, transactions: 0, tornFrame: 0 };
    assert.deepEqual(scanWal(path, 0), empty);
    for (const bytes of [0, 20, 32, 40]) {
      writeFileSync(path, new Uint8Array(bytes));
      assert.deepEqual(scanWal(path, 0), empty);
    }
  }));

test(
  "scanWal() detects and names any corrupt frame before the last transaction",
  SLOW,
  () =>
    withDirectory(async (directory) => {
      const path = join(await crashImage(directory), "raft.db-wal");
      const wal = readFileSync(path);
      const frames = framesOf(wal);
      const lastButOne = frames.filter((frame) => frame.commit).at(-2)?.number ?? 0;
      for (const { number, offset } of frames) {
        // Corrupt each frame header field (page number, commit mark, salts, checksums), then the
        // page.
        for (const at of [0, 3, 6, 8, 12, 16, 20, 24, 24 + number * 61 % 4096, 24 + 4095]) {
          // Skip the top bit. Two such flips can cancel in SQLite's checksum, so the frame would
          // look like it had lost its commit mark and be rejected, which is also safe.
          const scanWithFlip = () => scanCorrupted(path, wal, offset + at, 1 << (number % 7));
          const rejected = {
            code: "STORAGE_CORRUPT",
            message: new RegExp(`^frame ${number} of the write-ahead log`),
          };
          if (number <= lastButOne) {
            assert.throws(scanWithFlip, rejected, `frame ${number}, byte ${at}`);
          } else if (at === 6 && number < frames.length) {
            // A spurious commit mark cannot result from a torn write.
            assert.throws(scanWithFlip, rejected, `frame ${number}, byte ${at}`);
          } else {
            assert.equal(scanWithFlip().tornFrame, number, `frame ${number}, byte ${at}`);
          }
        }
      }
    }),
);

test("scanWal() detects a zeroed commit mark", () =>
  withDirectory(async (directory) => {
    const path = join(await crashImage(directory), "raft.db-wal");
    const wal = readFileSync(path);
    const commits = framesOf(wal).filter((frame) => frame.commit);
    // Without its commit mark, the second-to-last transaction appears to be part of the last.
    const { number, offset } = commits[commits.length - 2];
    wal.fill(0, offset + 4, offset + 8);
    writeFileSync(path, wal);
    assert.throws(() => scanWal(path, SOME_PAGES), {
      code: "STORAGE_CORRUPT",
      message: new RegExp(`^frame ${number} `),
    });
  }));

test("scanWal() detects a fully zeroed commit frame", () =>
  withDirectory(async (directory) => {
    const path = join(await crashImage(directory), "raft.db-wal");
    const wal = readFileSync(path);
    const { number, offset } = framesOf(wal).filter((frame) => frame.commit).at(-2) as FrameInfo;
    // With the frame zeroed, only a repeated page number reveals the transaction boundary.
    wal.fill(0, offset, offset + FRAME_BYTES);
    writeFileSync(path, wal);
    assert.throws(() => scanWal(path, SOME_PAGES), {
      code: "STORAGE_CORRUPT",
      message: new RegExp(`^frame ${number} `),
    });
  }));

test("scanWal() detects corruption of any header byte", () =>
  withDirectory(async (directory) => {
    const path = join(await crashImage(directory), "raft.db-wal");
    const wal = readFileSync(path);
    for (let offset = 0; offset < 32; offset++) {
      // Bytes 12 to 15 count checkpoints; the checksum covers them too.
      assert.throws(() => scanCorrupted(path, wal, offset, 0x40), {
        code: "STORAGE_CORRUPT",
        message: /header of the write-ahead log/,
      }, `byte ${offset}`);
    }
  }));

test("scanWal() accepts a WAL truncated at any point", () =>
  withDirectory(async (directory) => {
    const path = join(await crashImage(directory), "raft.db-wal");
    const wal = readFileSync(path);
    const frames = framesOf(wal);
    for (const { number, offset } of frames) {
      for (const cut of [offset, offset + 10, offset + 24, offset + FRAME_BYTES - 1]) {
        writeFileSync(path, wal.subarray(0, cut));
        assert.equal(scanWal(path, SOME_PAGES).frames, number - 1);
      }
    }
  }));

test("scanWal() ignores stale frames after the last transaction", () =>
  withDirectory(async (directory) => {
    const path = join(await crashImage(directory, true), "raft.db-wal");
    const frames = framesOf(readFileSync(path));
    assert.ok(frames.some((frame) => !frame.current), "the log was restarted after a checkpoint");
    const scan = scanWal(path, SOME_PAGES);
    assert.equal(scan.frames, frames.filter((frame) => frame.current).length);
    assert.equal(scan.tornFrame, 0);
  }));

test("a torn last transaction is dropped and earlier transactions are kept", () =>
  withDirectory(async (directory) => {
    const image = await crashImage(directory);
    const path = join(image, "raft.db-wal");
    const wal = readFileSync(path);
    const frames = framesOf(wal);
    wal[frames[frames.length - 1].offset + 24 + 100] ^= 1;
    writeFileSync(path, wal);
    assert.equal(scanWal(path, SOME_PAGES).tornFrame, frames.length);
    const storage = await SqliteNodeStorage.open({ data: image, ...identity });
    assert.equal(storage.region(1)?.lastIndex(), TRANSACTIONS - 1);
    await storage.close();
  }));

test("a write-ahead log whose database is missing or empty is rejected and kept", () =>
  withDirectory(async (directory) => {
    const image = await crashImage(directory);
    const wal = readFileSync(join(image, "raft.db-wal"));
    writeFileSync(join(image, "raft.db"), "");
    await assert.rejects(SqliteNodeStorage.open({ data: image, ...identity }), {
      code: "STORAGE_CORRUPT",
      message: /missing or empty/,
    });
    assert.deepEqual(readFileSync(join(image, "raft.db-wal")), wal);
  }));
