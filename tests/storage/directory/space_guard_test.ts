/** Snapshots leave disk space for the log. */

import assert from "node:assert/strict";
import { readdirSync, statSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { restoreReceived } from "../../../src/node/region/recovery.ts";
import { SnapshotFailures } from "../../../src/node/snapshots/failures.ts";
import { FileSnapshotStore } from "../../../src/storage/directory/file_store.ts";
import { SnapshotReceiver } from "../../../src/node/snapshots/receiver.ts";
import { createConfState, createMessage, SILENT_LOGGER } from "../../../src/raft/mod.ts";
import { MemberNames } from "../../../src/node/common/member_names.ts";

const KIB = 1024;
const METADATA = { index: 5, term: 2, confState: createConfState({ voters: [1] }) };
const NO_SPACE = /would leave less than 1 MiB of disk space for the log/;

/** Runs `body` with a store on a disk of 400 KiB, of which 100 KiB are reserved. */
async function withDisk(
  body: (store: FileSnapshotStore, disk: { otherBytes: number; free(): number }) => Promise<void>,
): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), "flaredb-space-"));
  const total = 400 * KIB;
  const disk = {
    otherBytes: 0,
    free: (): number =>
      readdirSync(directory)
        .reduce((free, name) => free - statSync(join(directory, name)).size, total) -
      disk.otherBytes,
  };
  try {
    await body(new FileSnapshotStore(directory, () => ({ free: disk.free(), total })), disk);
  } finally {
    await rm(directory, { recursive: true });
  }
}

test("concurrent snapshots fail before they use the space reserved for the log", () =>
  withDisk(async (store, disk) => {
    const writers = [await store.create(1, METADATA), await store.create(2, METADATA)];
    await assert.rejects(async () => {
      for (let at = 0; at < 40; at++) await writers[at % 2].write(new Uint8Array(10 * KIB));
    }, NO_SPACE);
    assert.equal(disk.free(), 100 * KIB);
    for (const writer of writers) await writer.discard();
  }));

test("a small snapshot is saved on a nearly full disk, so that the log can be compacted", () =>
  withDisk(async (store, disk) => {
    disk.otherBytes = 350 * KIB;
    const writer = await store.create(1, METADATA);
    await writer.write(new Uint8Array(5 * KIB));
    assert.equal((await writer.seal()).bytes, 5 * KIB);
  }));

test("a received snapshot is rejected if a durable state machine has no room for its copy", () =>
  withDisk(async (store) => {
    const receiveFailures = new SnapshotFailures({ now: () => 0 }, "install a snapshot");
    const region = {
      ...{ regionId: 1, commitIndex: 0, installing: false, copiesSnapshots: true, receiveFailures },
      replacement: { admit: () => () => Promise.resolve() },
      respond: () => assert.fail("unexpected response"),
      install: () => assert.fail("unexpected installation"),
    };
    const snapshot = { metadata: METADATA, data: new Uint8Array() };
    const offer = { regionId: 1, message: createMessage({ type: "snapshot", snapshot }) };
    const receiver = new SnapshotReceiver(store, new MemberNames(() => [], 1, SILENT_LOGGER));
    const sink = receiver.receive(region, 2, offer);
    assert.ok(typeof sink !== "string");
    await sink.write(new Uint8Array(200 * KIB));
    await assert.rejects(sink.finish(), NO_SPACE);
    sink.abort("failed");
    assert.match(receiveFailures.problem!, NO_SPACE);
    await store.close();
  }));

test("a restore is cancelled once it uses the space reserved for the log", () =>
  withDisk(async (store, disk) => {
    const writer = await store.create(1, METADATA);
    await writer.write(new Uint8Array(100 * KIB));
    const machine = {
      async restore(chunks: AsyncIterable<Uint8Array>) {
        for await (const chunk of chunks) disk.otherBytes += 2.5 * chunk.length;
      },
    };
    assert.match(`${await restoreReceived(machine, await writer.seal(), store)}`, NO_SPACE);
  }));
