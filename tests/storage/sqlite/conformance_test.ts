import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { storageConformance, type StorageUnderTest } from "../../../src/storage/conformance/mod.ts";
import { SqliteNodeStorage, type SqliteStorageOptions } from "../../../src/storage/sqlite/mod.ts";
import { temporaryDirectory } from "../../harness/temporary_directory.ts";
import { integrationTest } from "../../harness/tiers.ts";

type Limits = Omit<SqliteStorageOptions, "data" | "id" | "cluster">;

function makeStorage(limits: Limits): StorageUnderTest {
  const directory = temporaryDirectory();
  let intruder: DatabaseSync | undefined;
  return {
    open: (identity) => {
      intruder?.close();
      intruder = undefined;
      return SqliteNodeStorage.open({ data: directory.path, ...identity, ...limits });
    },
    // Another connection that holds the write lock makes the next transaction fail.
    breakDisk: () => {
      intruder = new DatabaseSync(join(directory.path, "raft.db"));
      intruder.prepare("BEGIN IMMEDIATE").run();
    },
    dispose: () => {
      intruder?.close();
      directory.remove();
      return Promise.resolve();
    },
  };
}

for (const { name, run } of storageConformance(() => makeStorage({}))) {
  integrationTest(`SQLite storage: ${name}`, run);
}

// With no cache, no batching and a checkpoint after every transaction, all reads go to disk.
const TIGHT: Limits = {
  cacheBytesMax: 0,
  transactionBytesMax: 1,
  checkpointBytes: 4096,
};

for (const { name, run } of storageConformance(() => makeStorage(TIGHT))) {
  integrationTest(`SQLite storage with the smallest limits: ${name}`, run);
}
