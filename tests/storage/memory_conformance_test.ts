import { test } from "node:test";
import { storageConformance, type StorageUnderTest } from "../../src/storage/conformance/mod.ts";
import { MemoryDisk, MemoryNodeStorage, StorageError } from "../../src/storage/mod.ts";

function makeStorage(): StorageUnderTest {
  const disk = new MemoryDisk();
  return {
    // deno-lint-ignore require-await -- open() must reject instead of throwing.
    open: async (identity) => new MemoryNodeStorage(identity, disk),
    breakDisk: () => disk.failNextWrite = new StorageError("STORAGE_IO", "the disk is broken"),
    dispose: () => Promise.resolve(),
  };
}

for (const { name, run } of storageConformance(makeStorage)) test(`memory storage: ${name}`, run);
