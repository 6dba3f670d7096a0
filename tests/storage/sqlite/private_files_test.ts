/** All data files, including SQLite's auxiliary files, are accessible only to their owner. */

import assert from "node:assert/strict";
import { chmodSync, mkdirSync, readdirSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { test } from "node:test";
import { FileSnapshotStore } from "../../../src/storage/directory/file_store.ts";
import { createPrivateFile, isOpenToOthers } from "../../../src/base/files.ts";
import { SqliteNodeStorage } from "../../../src/storage/sqlite/mod.ts";
import { KvStore } from "../../../src/server/kv/mod.ts";
import { put } from "../../server/kv/support.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";

const skip = process.platform === "win32" && "Windows has no POSIX permissions";

/** Returns the octal mode of every entry under a directory, by relative path. */
function modesIn(directory: string): Record<string, string> {
  const names = readdirSync(directory, { recursive: true }) as string[];
  return Object.fromEntries(
    names.map((name) => [name, (statSync(join(directory, name)).mode & 0o777).toString(8)]),
  );
}

test(
  "log, store and snapshot files have mode 0600, and their directories 0700",
  { skip },
  () =>
    withDirectory(async (root) => {
      const directory = join(root, "new", "data");
      const identity = { cluster: "shop", id: 1 };
      const storage = await SqliteNodeStorage.open({ data: directory, ...identity });
      const store = KvStore.open({ directory });
      put(store, "a", "1");
      store.flush();
      const snapshots = new FileSnapshotStore(join(directory, "snapshots"));
      const metadata = { index: 5, term: 1, confState: {} } as Parameters<
        typeof snapshots.create
      >[1];
      const writer = await snapshots.create(1, metadata);
      const modes = modesIn(root);
      const expected = Object.keys(modes).map((name) => {
        const isDirectory = statSync(join(root, name)).isDirectory();
        return [name, isDirectory ? "700" : "600"];
      });
      assert.deepEqual(modes, Object.fromEntries(expected));
      for (const name of ["raft.db", "lock.db", "kv.db", "kv.db-wal"]) {
        assert.ok(join("new", "data", name) in modes, name);
      }
      await writer.discard();
      store.close();
      await storage.close();
    }),
);

test(
  "createPrivateFile() replaces an existing symlink instead of following it",
  { skip },
  () =>
    withDirectory(async (directory) => {
      const [target, path] = [join(directory, "target"), join(directory, "backup.part")];
      writeFileSync(target, "another user's data");
      symlinkSync(target, path);
      const file = await createPrivateFile(path);
      await file.writeFile("mine");
      await file.close();
      assert.equal(statSync(target).size, "another user's data".length);
      assert.equal(statSync(path).mode & 0o777, 0o600);
    }),
);

test(
  "isOpenToOthers() detects a world-accessible directory",
  { skip },
  () =>
    withDirectory((directory) => {
      const path = join(directory, "data");
      mkdirSync(path);
      for (const [mode, isOpen] of [[0o755, true], [0o701, true], [0o750, false]] as const) {
        chmodSync(path, mode);
        assert.equal(isOpenToOthers(path), isOpen, mode.toString(8));
      }
      assert.equal(isOpenToOthers(join(directory, "none")), false);
    }),
);
