/**
 * Conformance cases for node-level storage: regions, identity, closing and disk failures.
 *
 * @module
 */

import {
  type Cases,
  entriesOf,
  entry,
  expect,
  expectContents,
  expectEqual,
  expectRejects,
  expectThrows,
  hardState,
  IDENTITY,
  snapshotOf,
  voters,
} from "./harness.ts";

/** Conformance cases for `NodeStorage`. */
export const NODE_CASES: Cases = {
  "regions are listed in ascending order and survive reopening": async (_, scenario) => {
    for (const regionId of [30, 4, 100]) await scenario.create({ regionId });
    expectEqual(scenario.node.regionIds(), [1, 4, 30, 100], "the regions");
    expectEqual((await scenario.reopen()).regionIds(), [1, 4, 30, 100], "after reopening");
    expectEqual(scenario.node.region(2), undefined, "a region that does not exist");
    expectEqual(scenario.node.identity, IDENTITY, "the identity");
  },
  "the bootstrap record is replaceable, durable and limited in length": async (_, scenario) => {
    expectEqual(
      scenario.node.bootstrapRecord(),
      undefined,
      "the bootstrap record of a new storage",
    );
    await scenario.node.saveBootstrapRecord("first");
    await scenario.node.saveBootstrapRecord("second, with \u00e9 and \u{1f525}");
    expectEqual(
      scenario.node.bootstrapRecord(),
      "second, with \u00e9 and \u{1f525}",
      "the bootstrap",
    );
    const tooLong = scenario.node.saveBootstrapRecord("x".repeat(65_537));
    await expectRejects(tooLong, "STORAGE_OPTION", "an oversized bootstrap record");
    const node = await scenario.reopen();
    expectEqual(node.bootstrapRecord(), "second, with \u00e9 and \u{1f525}", "after reopening");
    expectEqual(node.regionIds(), [1], "the regions");
  },
  "creating a duplicate region is rejected without failing the storage": async (
    region,
    scenario,
  ) => {
    const again = scenario.create({ peerId: 2 });
    await expectRejects(again, "STORAGE_REGION_EXISTS", "creating region 1 again");
    await region.append({ entries: entriesOf(1, 2, 1) });
    const first = scenario.create({ regionId: 2 });
    const second = scenario.create({ regionId: 2 });
    await expectRejects(second, "STORAGE_REGION_EXISTS", "creating region 2 twice concurrently");
    await first;
    expectContents(await scenario.reopenRegion(), { entries: entriesOf(1, 2, 1) });
  },
  "regions do not see each other's entries, truncations, snapshots and compactions": async (
    one,
    scenario,
  ) => {
    const [two, three] = await Promise.all([
      scenario.create({ regionId: 2 }),
      scenario.create({ regionId: 3 }),
    ]);
    await Promise.all(
      [one, two, three].map((region, i) => region.append({ entries: entriesOf(1, 20, i + 1) })),
    );
    await Promise.all([
      one.compact(15),
      two.append({ entries: [entry(5, 9)], hardState: hardState(9, 2, 4) }),
      three.append({ snapshot: snapshotOf(40, 8, voters(3)) }),
    ]);
    await scenario.expectDurable(one, () => {
      const { node } = scenario;
      expectContents(node.region(1), { entries: entriesOf(16, 20, 1), confState: voters() });
      expectContents(node.region(2), { entries: [...entriesOf(1, 4, 2), entry(5, 9)] });
      expectContents(node.region(3), { log: "40:8" });
    });
  },
  "concurrent appends to many regions are all durable": async (one, scenario) => {
    const ids = Array.from({ length: 19 }, (_, i) => i + 2);
    const others = await Promise.all(ids.map((regionId) => scenario.create({ regionId })));
    const writes: Promise<void>[] = [];
    const entries = Array.from({ length: 50 }, (_, i) => entry(i + 1, Math.floor(i / 5) + 1));
    for (let low = 0; low < 50; low += 5) {
      for (const region of [one, ...others]) {
        writes.push(region.append({ entries: entries.slice(low, low + 5) }));
      }
      if (low % 3 === 0) await writes[writes.length - 1];
    }
    await Promise.all(writes);
    const node = await scenario.reopen();
    for (const id of [1, ...ids]) expectContents(node.region(id), { entries });
  },
  "a destroyed region leaves only its tombstone, and other regions intact": async (
    one,
    scenario,
  ) => {
    const two = await scenario.create({ regionId: 2, peerId: 5 });
    await one.append({ entries: entriesOf(1, 3, 1) });
    await two.append({ snapshot: snapshotOf(4, 1, voters(5)), entries: entriesOf(5, 3_000, 1) });
    await Promise.all([
      two.compact(2_900),
      two.append({ entries: [entry(3_001, 1)] }),
      scenario.node.destroyRegion(2),
      scenario.node.destroyRegion(2),
      scenario.node.destroyRegion(7),
    ]);
    await expectRejects(two.append({ entries: [entry(3_002, 1)] }), "STORAGE_CLOSED", "a write");
    expectThrows(() => two.lastIndex(), "STORAGE_CLOSED", "lastIndex");
    await scenario.expectDurable(one, () => {
      const { node } = scenario;
      expectEqual(node.regionIds(), [1], "the regions");
      expectEqual(node.region(2), undefined, "the destroyed region");
      expectEqual([...node.tombstones()], [[2, 5]], "the tombstones");
      expectContents(node.region(1), { entries: entriesOf(1, 3, 1) });
    });
  },
  "a destroyed region is created again only with a higher peer ID, and empty": async (
    _,
    scenario,
  ) => {
    const old = await scenario.create({ regionId: 2, peerId: 5 });
    await old.append({ entries: entriesOf(1, 9, 1), hardState: hardState(3, 5, 9) });
    await Promise.all([
      old.append({ entries: [entry(10, 1)] }),
      scenario.node.destroyRegion(2),
      scenario.create({ regionId: 3 }),
    ]);
    await scenario.reopen();
    for (const peerId of [4, 5]) {
      const again = scenario.create({ regionId: 2, peerId });
      await expectRejects(again, "STORAGE_REGION_DESTROYED", `creating peer ${peerId}`);
    }
    await scenario.create({ regionId: 2, peerId: 6 });
    const node = await scenario.reopen();
    for (const regionId of [2, 3]) {
      expectContents(node.region(regionId), { log: "0:0", hardState: hardState(0, 0, 0) });
    }
    expectEqual([...node.tombstones()], [[2, 5]], "the tombstones");
    await node.destroyRegion(2);
    expectEqual([...(await scenario.reopen()).tombstones()], [[2, 6]], "the later tombstones");
  },
  "an open storage cannot be opened a second time": async (region, scenario) => {
    await expectRejects(scenario.subject.open(IDENTITY), "STORAGE_LOCKED", "opening it again");
    await region.append({ entries: entriesOf(1, 3, 1) });
    expectContents(await scenario.reopenRegion(), { entries: entriesOf(1, 3, 1) });
  },
  "data of another cluster or node is rejected and left unchanged": async (region, scenario) => {
    await region.append({ entries: entriesOf(1, 3, 1) });
    await scenario.node.close();
    for (const wrong of [{ cluster: "other", id: 1 }, { ...IDENTITY, id: 2 }]) {
      await expectRejects(scenario.subject.open(wrong), "STORAGE_IDENTITY", JSON.stringify(wrong));
    }
    expectContents(await scenario.reopenRegion(), { entries: entriesOf(1, 3, 1) });
  },
  "writes reject and reads throw after close(), which is idempotent": async (
    region,
    scenario,
  ) => {
    const { node } = scenario;
    await node.close();
    await node.close();
    const writes = [
      region.append({ entries: entriesOf(1, 1, 1) }),
      region.compact(0),
      region.saveConfState(voters(1), 0),
      node.createRegion({ regionId: 9, peerId: 1 }),
      node.destroyRegion(1),
      node.saveBootstrapRecord("late"),
    ];
    for (const write of writes) await expectRejects(write, "STORAGE_CLOSED", "a write");
    expectThrows(() => region.lastIndex(), "STORAGE_CLOSED", "lastIndex");
    expectThrows(() => region.initialState(), "STORAGE_CLOSED", "initialState");
    expectThrows(() => node.regionIds(), "STORAGE_CLOSED", "regionIds");
    expectThrows(() => node.bootstrapRecord(), "STORAGE_CLOSED", "bootstrapRecord");
    expectEqual((await scenario.reopen()).regionIds(), [1], "the regions after reopening");
  },
};

/** Conformance cases for disk failures. */
export const DISK_CASES: Cases = {
  "a disk failure permanently fails all regions and loses no acknowledged write": async (
    region,
    scenario,
  ) => {
    const other = await scenario.create({ regionId: 2 });
    await region.append({ entries: entriesOf(1, 3, 1), hardState: hardState(2, 1, 2) });
    scenario.breakDisk();
    const rejection = (write: Promise<unknown>): Promise<unknown> =>
      write.then(() => undefined, (error) => error);
    const error = await rejection(region.append({ entries: entriesOf(4, 6, 2) }));
    expect(error !== undefined, "the write on the broken disk is rejected");
    const later = [
      region.append({ entries: entriesOf(4, 6, 2) }),
      other.append({ entries: entriesOf(1, 1, 1) }),
      other.compact(0),
      other.saveConfState(voters(1), 0),
      scenario.create({ regionId: 3 }),
      scenario.node.destroyRegion(2),
      scenario.node.saveBootstrapRecord("late"),
    ];
    for (const write of later) {
      expect(await rejection(write) === error, "later writes reject with the same error");
    }
    const node = await scenario.reopen();
    // The failed write may have been persisted, but never partially.
    const written = node.region(1)?.lastIndex() === 6 ? entriesOf(4, 6, 2) : [];
    const entries = [...entriesOf(1, 3, 1), ...written];
    expectContents(node.region(1), { entries, hardState: hardState(2, 1, 2) });
    expectContents(node.region(2), { log: "0:0" });
    expectEqual(node.regionIds(), [1, 2], "the regions");
  },
};
