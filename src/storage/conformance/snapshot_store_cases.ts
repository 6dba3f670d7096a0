/**
 * Conformance cases for the store that `NodeStorage.openSnapshots` returns.
 *
 * @module
 */

import { encodeMemberList } from "../../base/members.ts";
import type { SnapshotMetadata } from "../../raft/mod.ts";
import type { SnapshotStore, StoredSnapshot } from "../snapshot_store.ts";
import { type Cases, expect, expectEqual, type Scenario, voters } from "./harness.ts";

/** Larger than a typical read buffer, and not a multiple of one. */
const LARGE_BYTES = 600_001;

function metadataAt(index: number): SnapshotMetadata {
  const members = { records: [{ peerId: 1, nodeId: 7, address: "host:1" }], removed: [3] };
  return { index, term: 2, confState: voters(1, 2), members: encodeMemberList(members) };
}

function dataOf(bytes: number): Uint8Array {
  return new Uint8Array(bytes).map((_, at) => (at + bytes) % 251);
}

async function save(
  store: SnapshotStore,
  regionId: number,
  index: number,
  data: Uint8Array = dataOf(index),
): Promise<StoredSnapshot> {
  const writer = await store.create(regionId, metadataAt(index));
  for (let at = 0; at < data.length; at += 100_000) {
    await writer.write(data.slice(at, at + 100_000));
  }
  return await writer.seal();
}

/** Asserts that a snapshot holds `data`. Calls `onChunk` after checking each chunk. */
async function expectData(
  stored: StoredSnapshot,
  data: Uint8Array,
  onChunk?: (chunk: Uint8Array) => unknown,
): Promise<void> {
  expectEqual(stored.bytes, data.length, "the snapshot's size");
  let offset = 0;
  for await (const chunk of stored.read()) {
    const isEqual = chunk.every((byte, at) => byte === data[offset + at]);
    expect(isEqual, `the chunk at byte ${offset} has the data that was written`);
    offset += chunk.length;
    await onChunk?.(chunk);
  }
  expectEqual(offset, data.length, "the number of bytes read");
}

/** Asserts the indexes of a region's snapshots, reopens the storage, and asserts them again. */
async function expectListed(
  scenario: Scenario,
  regionId: number,
  indexes: readonly number[],
): Promise<readonly StoredSnapshot[]> {
  const check = async (when: string) => {
    const { valid, corrupt } = await scenario.snapshots.list(regionId);
    const description = `snapshots of region ${regionId} ${when} reopening`;
    expectEqual(valid.map(({ metadata }) => metadata.index), indexes, `the ${description}`);
    expectEqual(corrupt, [], `the corrupt ${description}`);
    return valid;
  };
  await check("before");
  await scenario.reopen();
  return await check("after");
}

/** Cases for the snapshot store. */
export const SNAPSHOT_STORE_CASES: Cases = {
  async "a sealed snapshot keeps its data and metadata across a restart"(_, scenario) {
    const data = dataOf(LARGE_BYTES);
    const check = async (stored: StoredSnapshot) => {
      expectEqual(stored.regionId, 1, "the snapshot's region");
      expectEqual(stored.metadata, metadataAt(5), "the snapshot's metadata");
      await expectData(stored, data);
    };
    await check(await save(scenario.snapshots, 1, 5, data));
    await check((await expectListed(scenario, 1, [5]))[0]);
  },

  async "a sealed snapshot may be empty"(_, scenario) {
    await save(scenario.snapshots, 1, 5, dataOf(0));
    await expectData((await expectListed(scenario, 1, [5]))[0], dataOf(0));
  },

  async "sealed snapshots are all listed, by region and by descending index"(_, scenario) {
    for (const index of [9, 100, 10]) await save(scenario.snapshots, 1, index);
    await save(scenario.snapshots, 11, 7);
    await expectListed(scenario, 1, [100, 10, 9]);
    await expectListed(scenario, 11, [7]);
    await expectListed(scenario, 2, []);
  },

  async "an unsealed or discarded snapshot is not listed"(_, scenario) {
    const writer = await scenario.snapshots.create(1, metadataAt(5));
    await writer.write(dataOf(5));
    const listed = await scenario.snapshots.list(1);
    await writer.discard();
    await writer.discard();
    expectEqual(listed, { valid: [], corrupt: [] }, "the snapshots before sealing");
    await expectListed(scenario, 1, []);
  },

  async "discarding a writer keeps the snapshot that it has sealed"(_, scenario) {
    const writer = await scenario.snapshots.create(1, metadataAt(5));
    await writer.write(dataOf(5));
    await writer.seal();
    await writer.discard();
    await expectData((await expectListed(scenario, 1, [5]))[0], dataOf(5));
  },

  async "two stored snapshots of the same index are independent"(_, scenario) {
    const first = await scenario.snapshots.create(1, metadataAt(5));
    await first.write(dataOf(3));
    await save(scenario.snapshots, 1, 5, dataOf(4));
    const stored = await first.seal();
    await expectData(stored, dataOf(3));
    await stored.remove();
    await expectData((await expectListed(scenario, 1, [5]))[0], dataOf(4));
  },

  async "a stored snapshot shares no memory with its writer or its readers"(_, scenario) {
    const writer = await scenario.snapshots.create(1, metadataAt(5));
    const written = dataOf(5);
    await writer.write(written);
    written.fill(0);
    const stored = await writer.seal();
    await expectData(stored, dataOf(5), (chunk) => chunk.fill(0));
    await expectData(stored, dataOf(5));
  },

  async "a stored snapshot serves several readers at once"(_, scenario) {
    const data = dataOf(LARGE_BYTES);
    const stored = await save(scenario.snapshots, 1, 5, data);
    await Promise.all([expectData(stored, data), expectData(stored, data)]);
  },

  async "removing a stored snapshot lets its open readers finish"(_, scenario) {
    const data = dataOf(LARGE_BYTES);
    const stored = await save(scenario.snapshots, 1, 5, data);
    await expectData(stored, data, () => stored.remove());
    await scenario.reopen();
    await expectListed(scenario, 1, []);
  },

  async "clean deletes all but the given snapshots and regions"(_, scenario) {
    for (const [regionId, index] of [[1, 5], [1, 6], [1, 7], [2, 6], [3, 6]]) {
      await save(scenario.snapshots, regionId, index);
    }
    const [, kept] = await expectListed(scenario, 1, [7, 6, 5]);
    await scenario.snapshots.clean([kept], new Set([3]));
    await expectListed(scenario, 1, [6]);
    await expectListed(scenario, 2, []);
    await expectListed(scenario, 3, [6]);
  },

  async "purge deletes the stored snapshots of one region"(_, scenario) {
    await scenario.snapshots.purge(1);
    for (const [regionId, index] of [[1, 5], [1, 6], [11, 5]]) {
      await save(scenario.snapshots, regionId, index);
    }
    await scenario.snapshots.purge(1);
    await expectListed(scenario, 1, []);
    await expectListed(scenario, 11, [5]);
  },

  async "a store that keeps backups never replaces or deletes one"(_, scenario) {
    const locations: string[] = [];
    for (const bytes of [3, 4]) {
      const writer = await scenario.snapshots.create(1, metadataAt(5));
      await writer.write(dataOf(bytes));
      const location = await writer.keep?.("former-state");
      await writer.discard();
      expect(!writer.keep === !scenario.snapshots.kept, "keep and kept are implemented together");
      if (location === undefined) return;
      expect(location.includes("former-state"), "a backup's location contains its name");
      expect(!locations.includes(location), "each backup has its own location");
      locations.push(location);
    }
    await expectListed(scenario, 1, []);
    await scenario.snapshots.clean([]);
    await scenario.snapshots.purge(1);
    expectEqual(scenario.snapshots.kept!().toSorted(), locations.toSorted(), "the kept backups");
  },

  async "a closed snapshot store deletes nothing"(_, scenario) {
    const stored = await save(scenario.snapshots, 1, 5);
    await scenario.reopen();
    await stored.remove();
    await expectListed(scenario, 1, [5]);
  },
};
