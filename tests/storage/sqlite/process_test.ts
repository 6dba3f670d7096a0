import assert from "node:assert/strict";
import { cpSync, existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { whileConnected } from "../../../src/base/sqlite.ts";
import { SqliteNodeStorage } from "../../../src/storage/sqlite/mod.ts";
import { StorageChild } from "./child.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";
import { integrationTest } from "../../harness/tiers.ts";

/** Long timeout, because the tests start child processes. */
const SLOW = { timeout: 300_000 };

const identity = { cluster: "tests", id: 1 };

integrationTest(
  "the directory lock excludes a second process until the first is killed",
  SLOW,
  () =>
    withDirectory(async (directory) => {
      const first = new StorageChild("hold", directory);
      try {
        await first.waitForLines(1);
        assert.equal(first.lines[0], "open");
        const second = new StorageChild("hold", directory);
        try {
          await second.waitForLines(1);
        } finally {
          await second.kill();
        }
        assert.match(second.lines[0], /^rejected STORAGE_LOCKED .*open already/);
        assert.ok(second.lines[0].includes(directory), "the message names the directory");
        await assert.rejects(SqliteNodeStorage.open({ data: directory, ...identity }), {
          code: "STORAGE_LOCKED",
        });
      } finally {
        await first.kill();
      }
      const storage = await SqliteNodeStorage.open({ data: directory, ...identity });
      await storage.close();
    }),
);

integrationTest(
  "another process that inspects the database after checkpoints leaves the WAL in place",
  SLOW,
  () =>
    withDirectory(async (directory) => {
      const child = new StorageChild("write", directory);
      try {
        await child.waitForLines(100);
        const path = join(directory, "raft.db");
        whileConnected(
          path,
          { busyTimeoutMs: 60_000 },
          (shell) => shell.run("PRAGMA user_version"),
        );
        assert.ok(existsSync(`${path}-wal`));
      } finally {
        await child.kill();
      }
    }),
);

integrationTest(
  "copying the directory in the same process does not release the lock",
  SLOW,
  () =>
    withDirectory(async (parent) => {
      const data = join(parent, "data");
      const storage = await SqliteNodeStorage.open({ data, ...identity });
      try {
        cpSync(data, join(parent, "copy"), { recursive: true });
        const child = new StorageChild("hold", data);
        await child.waitForLines(1).finally(() => child.kill());
        assert.match(child.lines[0], /^rejected STORAGE_LOCKED/);
      } finally {
        await storage.close();
      }
    }),
);

integrationTest(
  "a failed second open in the same process does not release the lock",
  SLOW,
  () =>
    withDirectory(async (directory) => {
      const storage = await SqliteNodeStorage.open({ data: directory, ...identity });
      try {
        await assert.rejects(SqliteNodeStorage.open({ data: directory, ...identity }), {
          code: "STORAGE_LOCKED",
        });
        const child = new StorageChild("hold", directory);
        await Promise.race([child.waitForLines(1), child.exit()]);
        await child.kill();
        assert.match(child.lines[0], /^rejected STORAGE_LOCKED/);
      } finally {
        await storage.close();
      }
    }),
);

integrationTest(
  "acknowledged writes survive SIGKILL",
  SLOW,
  () =>
    withDirectory(async (directory) => {
      let acknowledged = 0;
      for (const lines of [2, 150, 300]) {
        const child = new StorageChild("write", directory);
        try {
          await child.waitForLines(1 + lines);
        } finally {
          await child.kill();
        }
        const [index, term] = child.lines[child.lines.length - 1].split(" ").map(Number);
        assert.ok(term > acknowledged, "the writer resumed from its previous state");
        acknowledged = term;
        const storage = await SqliteNodeStorage.open({ data: directory, ...identity });
        try {
          const region = storage.region(1);
          assert.ok(region !== undefined);
          // At most one unacknowledged write was in flight.
          const { hardState } = region.initialState();
          assert.ok(hardState.currentTerm === term || hardState.currentTerm === term + 1);
          assert.equal(hardState.votedFor, 1);
          assert.ok(hardState.commitIndex >= index - 2);
          assert.ok(region.lastIndex() >= index - 2);
          if (hardState.currentTerm === term) assert.equal(region.lastIndex(), index);
          for (
            const entry of region.entries(region.firstIndex(), region.lastIndex() + 1, Infinity)
          ) {
            const text = new TextDecoder().decode(entry.command);
            assert.ok(text.startsWith(`entry ${entry.index} of term ${entry.term} `));
          }
        } finally {
          await storage.close();
        }
      }
    }),
);

integrationTest(
  "open detects a flipped bit in the middle of a killed process's WAL and names the frame",
  SLOW,
  () =>
    withDirectory(async (directory) => {
      const child = new StorageChild("grow", directory);
      try {
        await child.waitForLines(60);
      } finally {
        await child.kill();
      }
      const path = join(directory, "raft.db-wal");
      assert.ok(existsSync(path) && statSync(path).size > 32, "the write-ahead log remains");
      const frameBytes = 24 + 4096;
      const wal = readFileSync(path);
      const salts = wal.subarray(16, 24);
      const frames = Math.floor((wal.length - 32) / frameBytes);
      const current = Array.from({ length: frames }, (_, i) => 32 + i * frameBytes)
        .filter((offset) => wal.subarray(offset + 8, offset + 16).equals(salts));
      const commits = current.filter((offset) => wal.readUInt32BE(offset + 4) > 0);
      assert.ok(commits.length > 2, "the WAL holds several transactions");
      const offset = commits[0];
      const number = (offset - 32) / frameBytes + 1;
      wal[offset + 24 + 1000] ^= 0x10;
      writeFileSync(path, wal);
      await assert.rejects(SqliteNodeStorage.open({ data: directory, ...identity }), {
        code: "STORAGE_CORRUPT",
        message: new RegExp(`^frame ${number} of the write-ahead log .*raft.db-wal is corrupt`),
      });
      assert.deepEqual(readFileSync(path), wal, "nothing was altered");
      wal[offset + 24 + 1000] ^= 0x10;
      writeFileSync(path, wal);
      const storage = await SqliteNodeStorage.open({ data: directory, ...identity });
      assert.ok((storage.region(1)?.lastIndex() ?? 0) > 0);
      await storage.close();
    }),
);
