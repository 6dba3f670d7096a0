/**
 * Conformance cases for snapshots, configurations and log compaction.
 *
 * @module
 */

import { createConfState } from "../../raft/mod.ts";
import { encodeMemberList, type MemberList, NO_MEMBERS } from "../../base/members.ts";
import {
  type Cases,
  entriesOf,
  entry,
  expectContents,
  expectRejects,
  hardState,
  snapshotOf,
  voters,
} from "./harness.ts";

const JOINT = createConfState({
  voters: [1, 2, 4],
  learners: [7],
  votersOutgoing: [1, 2, 3],
  learnersNext: [3],
  autoLeave: true,
});

const MEMBERS: MemberList = {
  records: [
    { peerId: 1, nodeId: 1, address: "one:1" },
    { peerId: 7, nodeId: 70, clientAddress: "seven:2", name: "g", becomesVoter: true, replaces: 2 },
  ],
  removed: [3, 2 ** 52],
  removedNames: ["db-2", "db-ü"],
  repairs: {
    findings: [{
      peerId: 7,
      index: 2,
      isStopped: true,
      differsFrom: [1],
      cause: "c",
      recordedAt: 3,
    }],
    rebuilds: [{ peerId: 7, source: 1, index: 4, isRunning: false, failure: "f", keptAt: "k" }],
  },
};

const NO_DATA = new Uint8Array(0);

/** Conformance cases for snapshots, `saveConfState` and `compact`. */
export const SNAPSHOT_CASES: Cases = {
  "a new region's log starts after the index of its initial state": async (_, scenario) => {
    const initial = { index: 10, term: 3, confState: voters(1, 2, 3) };
    await scenario.expectDurable(await scenario.create({ regionId: 2, initial }), {
      log: "10:3",
      confState: voters(1, 2, 3),
      hardState: hardState(0, 0, 10),
      confStateIndex: 10,
      snapshot: { metadata: initial, data: NO_DATA },
    });
  },
  "a snapshot replaces the log and the configuration and commits its index": async (
    region,
    scenario,
  ) => {
    await region.append({ entries: entriesOf(1, 30, 1), hardState: hardState(1, 0, 5) });
    const snapshot = snapshotOf(20, 4, JOINT);
    await region.append({ snapshot, hardState: hardState(4, 0, 20) });
    await scenario.expectDurable(region, {
      log: "20:4",
      snapshot,
      confState: JOINT,
      confStateIndex: 20,
      hardState: hardState(4, 0, 20),
    });
  },
  "entries written together with a snapshot are appended after it": async (region, scenario) => {
    await region.append({ entries: entriesOf(1, 4, 1) });
    const snapshot = snapshotOf(50, 5, voters(1, 2));
    await region.append({ snapshot, entries: entriesOf(51, 53, 6) });
    await region.append({ entries: entriesOf(54, 55, 6) });
    await scenario.expectDurable(region, {
      log: "50:5 51:6 52:6 53:6 54:6 55:6",
      entries: entriesOf(51, 55, 6),
      snapshot,
      hardState: hardState(0, 0, 50),
    });
  },
  "a write with a gap between its snapshot and its entries is rejected": async (
    region,
    scenario,
  ) => {
    const write = { snapshot: snapshotOf(50, 5, voters(1)), entries: entriesOf(52, 53, 6) };
    await expectRejects(region.append(write), "STORAGE_GAP", "the write");
    await scenario.expectDurable(region, { log: "0:0" });
  },
  "a newer snapshot replaces an older one": async (region, scenario) => {
    await region.append({ snapshot: snapshotOf(10, 1, voters(1)), entries: entriesOf(11, 19, 1) });
    const snapshot = snapshotOf(15, 2, voters(1, 2));
    await region.append({ snapshot });
    await scenario.expectDurable(region, { log: "15:2", snapshot });
  },
  "saveConfState() persists the configuration and commits its index": async (
    region,
    scenario,
  ) => {
    await region.append({ entries: entriesOf(1, 9, 1), hardState: hardState(1, 0, 2) });
    await region.saveConfState(voters(1), 3);
    await region.saveConfState(JOINT, 6);
    const metadata = { index: 6, term: 1, confState: JOINT, members: encodeMemberList(NO_MEMBERS) };
    await scenario.expectDurable(region, {
      confState: JOINT,
      confStateIndex: 6,
      hardState: hardState(1, 0, 6),
      snapshot: { metadata, data: NO_DATA },
    });
  },
  "members are persisted with their configuration and kept until replaced": async (
    region,
    scenario,
  ) => {
    expectContents(region, { members: NO_MEMBERS });
    await region.append({ entries: entriesOf(1, 9, 1) });
    await region.saveConfState(voters(1), 3, MEMBERS);
    await region.saveConfState(JOINT, 6);
    const metadata = { index: 6, term: 1, confState: JOINT, members: encodeMemberList(MEMBERS) };
    await scenario.expectDurable(region, {
      members: MEMBERS,
      snapshot: { metadata, data: NO_DATA },
    });
  },
  "a snapshot replaces the member list only if it includes one": async (
    region,
    scenario,
  ) => {
    const without = snapshotOf(10, 1, voters(1));
    await region.append({
      snapshot: {
        ...without,
        metadata: { ...without.metadata, members: encodeMemberList(MEMBERS) },
      },
    });
    expectContents(region, { members: MEMBERS });
    await region.append({ snapshot: snapshotOf(20, 1, voters(1)) });
    await scenario.expectDurable(region, { members: MEMBERS });
  },
  "a configuration with a stale index or an index beyond the log is rejected": async (
    region,
    scenario,
  ) => {
    const other = await scenario.create({ regionId: 2 });
    await region.append({ entries: entriesOf(1, 9, 1) });
    await region.saveConfState(voters(1), 5);
    const older = region.saveConfState(voters(2), 4);
    await expectRejects(older, "STORAGE_REGRESSION", "an older configuration");
    const beyond = other.saveConfState(voters(2), 1);
    await expectRejects(beyond, "STORAGE_RANGE", "a configuration beyond the log");
    expectContents(region, { confState: voters(1) });
  },
  "compaction discards entries up to its index and keeps the term there": async (
    region,
    scenario,
  ) => {
    await region.append({ entries: [...entriesOf(1, 5, 1), ...entriesOf(6, 9, 2)] });
    await region.compact(3);
    expectContents(region, { log: "3:1 4:1 5:1 6:2 7:2 8:2 9:2" });
    await region.compact(7);
    await scenario.expectDurable(region, {
      log: "7:2 8:2 9:2",
      entries: entriesOf(8, 9, 2),
      hardState: hardState(0, 0, 7),
    });
  },
  "appends continue after the whole log is compacted": async (
    region,
    scenario,
  ) => {
    await region.append({ entries: entriesOf(1, 5, 3) });
    await region.compact(5);
    await scenario.expectDurable(region, { log: "5:3" });
    const emptied = scenario.node.region(1)!;
    await emptied.append({ entries: [entry(6, 4)] });
    await scenario.expectDurable(emptied, { log: "5:3 6:4" });
  },
  "compacting to an already compacted index changes nothing": async (region, scenario) => {
    await region.append({ entries: entriesOf(1, 9, 1) });
    for (const index of [5, 5, 2, 0]) await region.compact(index);
    await scenario.expectDurable(region, { log: "5:1 6:1 7:1 8:1 9:1" });
  },
  "compaction of many entries discards all of them": async (region, scenario) => {
    await region.append({ entries: entriesOf(1, 5000, 1) });
    await region.compact(4990);
    await region.append({ entries: entriesOf(5001, 5010, 1) });
    await scenario.expectDurable(region, { entries: entriesOf(4991, 5010, 1) });
  },
  "compaction beyond the log is rejected": async (region, scenario) => {
    await region.append({ entries: entriesOf(1, 5, 1) });
    await expectRejects(region.compact(6), "STORAGE_RANGE", "compacting to 6");
    await scenario.expectDurable(region, { entries: entriesOf(1, 5, 1) });
  },
  "a local snapshot leaves the log intact and is kept until compaction passes it": async (
    region,
    scenario,
  ) => {
    await region.append({ entries: entriesOf(1, 9, 2) });
    const snapshot = snapshotOf(7, 2, voters(1, 2));
    await region.compact(3, snapshot);
    const log = "3:2 4:2 5:2 6:2 7:2 8:2 9:2";
    await scenario.expectDurable(region, { log, snapshot, confStateIndex: 0 });
    const reopened = scenario.node.region(1)!;
    await reopened.saveConfState(voters(1, 2), 5);
    await reopened.compact(8);
    const metadata = {
      index: 8,
      term: 2,
      confState: voters(1, 2),
      members: encodeMemberList(NO_MEMBERS),
    };
    await scenario.expectDurable(reopened, { snapshot: { metadata, data: NO_DATA } });
  },
  "a local snapshot outside the log or with the wrong term is rejected": async (_, scenario) => {
    const wrong = [
      ["STORAGE_RANGE", snapshotOf(10, 1, voters(1))],
      ["STORAGE_RANGE", snapshotOf(4, 1, voters(1))],
      ["STORAGE_REGRESSION", snapshotOf(6, 2, voters(1))],
    ] as const;
    for (const [i, [code, snapshot]] of wrong.entries()) {
      const region = await scenario.create({ regionId: i + 2 });
      await region.append({ entries: entriesOf(1, 9, 1) });
      await expectRejects(region.compact(5, snapshot), code, `snapshot ${i}`);
      expectContents(region, { entries: entriesOf(1, 9, 1) });
    }
  },
};
