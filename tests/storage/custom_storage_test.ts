import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { JournalStorage } from "../../examples/custom_storage/journal_storage.ts";
import { createEntry } from "../../src/raft/mod.ts";
import {
  ConformanceError,
  storageConformance,
  type StorageUnderTest,
} from "../../src/storage/conformance/mod.ts";
import { MemoryNodeStorage } from "../../src/storage/mod.ts";
import { temporaryDirectory, withDirectory } from "../harness/temporary_directory.ts";

const identity = { cluster: "tests", id: 1 };

function makeStorage(): StorageUnderTest {
  const directory = temporaryDirectory();
  let broken = false;
  const sync = (): void => {
    if (!broken) return;
    broken = false;
    throw new Error("the disk is broken");
  };
  return {
    // deno-lint-ignore require-await -- open() must reject instead of throwing.
    open: async (identity) => new JournalStorage(join(directory.path, "journal"), identity, sync),
    breakDisk: () => broken = true,
    dispose: () => {
      directory.remove();
      return Promise.resolve();
    },
  };
}

for (const { name, skip, run } of storageConformance(makeStorage)) {
  test(`example journal storage: ${name}`, { skip }, run);
}

test("example journal storage drops a torn last line and rejects a corrupt line", () =>
  withDirectory(async (directory) => {
    const path = join(directory, "journal");
    let storage = new JournalStorage(path, identity);
    const region = await storage.createRegion({ regionId: 1, peerId: 1 });
    await region.append({ entries: [createEntry({ index: 1, term: 1 })] });
    await storage.close();
    appendFileSync(path, '123 [1,"append",{"ent');
    storage = new JournalStorage(path, identity);
    assert.equal(storage.region(1)?.lastIndex(), 1);
    await storage.close();
    writeFileSync(path, readFileSync(path, "utf8").replace('"index":1', '"index":2'));
    assert.throws(() => new JournalStorage(path, identity), { code: "STORAGE_CORRUPT" });
  }));

test("example journal storage persists Buffer commands", () =>
  withDirectory(async (directory) => {
    const path = join(directory, "journal");
    const storage = new JournalStorage(path, identity);
    const region = await storage.createRegion({ regionId: 1, peerId: 1 });
    await region.append({
      entries: [createEntry({ index: 1, term: 1, command: Buffer.from("a") })],
    });
    await storage.close();
    const again = new JournalStorage(path, identity);
    const [{ command }] = again.region(1)!.entries(1, 2, Infinity);
    assert.deepEqual(command, Uint8Array.of(97));
    await again.close();
  }));

test("an unsupported conformance case is skipped, and fails if run", async () => {
  const make = (): StorageUnderTest => ({
    open: (identity) => Promise.resolve(new MemoryNodeStorage(identity)),
    dispose: () => Promise.resolve(),
  });
  const cases = storageConformance(make, { canBreakDisk: false });
  const skipped = cases.filter(({ skip }) => skip !== false);
  assert.ok(skipped.length > 0 && skipped.length < cases.length);
  assert.match(String(skipped[0].skip), /does not support fault injection/);
  for (const { run } of skipped) await assert.rejects(run(), ConformanceError);
  assert.ok(storageConformance(make).every(({ skip }) => skip === false));
});

test("the conformance suite rejects a durable log with volatile snapshots", async () => {
  const make = (): StorageUnderTest => {
    const subject = makeStorage();
    const openSnapshots = () => new MemoryNodeStorage(identity).openSnapshots();
    return {
      ...subject,
      open: async (id) => Object.assign(await subject.open(id), { openSnapshots }),
    };
  };
  const { run } = storageConformance(make).find(({ name }) =>
    name.includes("sealed snapshot keeps")
  )!;
  await assert.rejects(run(), /snapshots of region 1 after reopening/);
});
