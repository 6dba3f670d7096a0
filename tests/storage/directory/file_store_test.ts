/** The snapshot directory must not change after its store is closed. */

import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { FileSnapshotStore } from "../../../src/storage/directory/file_store.ts";
import { createConfState } from "../../../src/raft/mod.ts";

const METADATA = { index: 2, term: 2, confState: createConfState({ voters: [1] }) };

async function withStore(body: (store: FileSnapshotStore, directory: string) => Promise<void>) {
  const directory = await mkdtemp(join(tmpdir(), "flaredb-snapshots-"));
  try {
    await body(new FileSnapshotStore(directory), directory);
  } finally {
    await rm(directory, { recursive: true });
  }
}

test("close() waits for background deletions", () =>
  withStore(async (store, directory) => {
    const sealed = await (await store.create(1, METADATA)).seal();
    const incomplete = await store.create(1, METADATA);
    void sealed.remove();
    void incomplete.discard();
    await store.close();
    assert.deepEqual(readdirSync(directory), []);
  }));

test("a snapshot still being read at close() is deleted at the next start", () =>
  withStore(async (store, directory) => {
    const writer = await store.create(1, METADATA);
    await writer.write(Uint8Array.of(1));
    const sealed = await writer.seal();
    for await (const _ of sealed.read()) {
      await sealed.remove();
      await store.close();
    }
    assert.equal(readdirSync(directory).length, 1);
    await new FileSnapshotStore(directory).clean([]);
    assert.deepEqual(readdirSync(directory), []);
  }));
