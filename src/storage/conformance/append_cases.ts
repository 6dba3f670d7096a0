/**
 * Conformance cases for `append`: ordering, truncation, durability, hard state and invalid writes.
 *
 * @module
 */

import { createEntry, EMPTY_HARD_STATE } from "../../raft/mod.ts";
import type { LogWrite } from "../contract.ts";
import {
  type Cases,
  entriesOf,
  entry,
  expect,
  expectContents,
  expectEqual,
  expectRejects,
  hardState,
  snapshotOf,
  voters,
} from "./harness.ts";

/**
 * Invalid writes to a log with entries 1-5 of term 2, commit index 3, current term 4 and vote 2.
 */
const REJECTED: readonly (readonly [description: string, code: string, write: LogWrite])[] = [
  ["a gap after the log", "STORAGE_GAP", { entries: [entry(7, 4)] }],
  ["a gap between entries", "STORAGE_GAP", { entries: [entry(6, 4), entry(8, 4)] }],
  ["entries in descending order", "STORAGE_GAP", { entries: [entry(6, 4), entry(5, 4)] }],
  ["an entry with a lower term than its predecessor", "STORAGE_REGRESSION", {
    entries: [entry(6, 1)],
  }],
  ["terms that decrease within a write", "STORAGE_REGRESSION", {
    entries: [entry(6, 4), entry(7, 3)],
  }],
  ["replacing a committed entry", "STORAGE_COMMITTED", { entries: entriesOf(3, 9, 4) }],
  ["a snapshot below the commit index", "STORAGE_COMMITTED", {
    snapshot: snapshotOf(2, 2, voters(1)),
  }],
  ["a decreasing current term", "STORAGE_REGRESSION", { hardState: hardState(3, 2, 3) }],
  ["a vote that changes within a term", "STORAGE_REGRESSION", { hardState: hardState(4, 1, 3) }],
  ["a commit index beyond the log", "STORAGE_RANGE", { hardState: hardState(4, 2, 6) }],
];

const REJECTIONS: Cases = Object.fromEntries(REJECTED.map(([description, code, write]) => [
  `${description} is rejected and changes nothing`,
  async (region, scenario) => {
    const before = { entries: entriesOf(1, 5, 2), hardState: hardState(4, 2, 3) };
    await region.append(before);
    await expectRejects(region.append(write), code, "the write");
    await scenario.expectDurable(region, before);
  },
]));

/** Conformance cases for `RaftStorage.append`. */
export const APPEND_CASES: Cases = {
  "a region without an initial state starts empty at index 0": (region, scenario) =>
    scenario.expectDurable(region, {
      log: "0:0",
      hardState: EMPTY_HARD_STATE,
      confState: voters(),
      confStateIndex: 0,
    }),
  "entries round-trip with every type, context and payload size": async (
    region,
    scenario,
  ) => {
    const entries = [
      createEntry({ index: 1, term: 1 }),
      createEntry({ index: 2, term: 1, type: "conf-change", command: new Uint8Array([1, 2]) }),
      createEntry({ index: 3, term: 1, type: "conf-change-v2", context: new Uint8Array(0) }),
      createEntry({ index: 4, term: 2, command: new Uint8Array(70_000).fill(7) }),
      createEntry({ index: 5, term: 2, context: new Uint8Array([0, 255]) }),
      createEntry({ index: 6, term: Number.MAX_SAFE_INTEGER, command: new Uint8Array([9]) }),
    ];
    await region.append({ entries });
    await scenario.expectDurable(region, { entries });
  },
  "entries, hard state and truncation of one write are durable together": async (
    region,
    scenario,
  ) => {
    await region.append({ entries: entriesOf(1, 5, 1), hardState: hardState(1, 2, 2) });
    await region.append({ entries: [entry(4, 3)], hardState: hardState(3, 1, 3) });
    const entries = [...entriesOf(1, 3, 1), entry(4, 3)];
    await scenario.expectDurable(region, { entries, hardState: hardState(3, 1, 3) });
  },
  "an append at or before the last entry truncates the log there first": async (
    region,
    scenario,
  ) => {
    await region.append({ entries: entriesOf(1, 10, 1) });
    await region.append({ entries: entriesOf(3, 4, 2) });
    expectContents(region, { log: "0:0 1:1 2:1 3:2 4:2" });
    await region.append({ entries: entriesOf(1, 1, 3) });
    await scenario.expectDurable(region, { log: "0:0 1:3" });
  },
  "concurrent writes take effect in call order": async (
    region,
    scenario,
  ) => {
    const done: number[] = [];
    const writes: Promise<void>[] = [];
    for (let i = 1; i <= 200; i++) {
      // Each write replaces the last entry of the previous write.
      const write = { entries: entriesOf(i, i + 1, i), hardState: hardState(i, 0, i - 1) };
      writes.push(region.append(write).then(() => void done.push(i)));
    }
    await Promise.all(writes);
    expectEqual(done, Array.from({ length: 200 }, (_, i) => i + 1), "the order of completion");
    await scenario.expectDurable(region, {
      entries: Array.from({ length: 201 }, (_, i) => entry(i + 1, Math.min(i + 1, 200))),
      hardState: hardState(200, 0, 199),
    });
  },
  "writes issued before close are durable": async (region, scenario) => {
    const write = region.append({ entries: entriesOf(1, 100, 1) });
    const reopened = await scenario.reopenRegion();
    await write;
    expectContents(reopened, { entries: entriesOf(1, 100, 1) });
  },
  "an empty write resolves after all earlier writes": async (region) => {
    const done: string[] = [];
    const first = region.append({ entries: [entry(1, 1)] }).then(() => done.push("entries"));
    await region.append({ entries: [] }).then(() => done.push("nothing"));
    await first;
    expectEqual(done, ["entries", "nothing"], "the order of completion");
  },
  "append() does not retain the caller's array": async (region, scenario) => {
    const entries = entriesOf(1, 3, 1);
    const write = region.append({ entries });
    entries.length = 0;
    await write;
    await scenario.expectDurable(region, { entries: entriesOf(1, 3, 1) });
  },
  "a write of only the hard state is durable and never lowers the commit index": async (
    region,
    scenario,
  ) => {
    await region.append({ entries: entriesOf(1, 9, 1), hardState: hardState(4, 0, 8) });
    await region.append({ hardState: hardState(4, 7, 5) });
    await scenario.expectDurable(region, { hardState: hardState(4, 7, 8) });
  },
  "facts are durable, and survive a snapshot and compaction": async (region, scenario) => {
    expectContents(region, { facts: { lostTerm: 0, isSuperseded: false, marks: [], sources: [] } });
    const marks = [{ peerId: 2, disk: 2 ** 48, term: 3, index: 9 }];
    const facts = {
      lostTerm: 7,
      isSuperseded: true,
      marks,
      sources: [2, 3],
      machine: { format: "sqlite", path: "a.db" },
    };
    await region.append({ facts });
    await region.append({ snapshot: snapshotOf(9, 6, voters(1)), entries: entriesOf(10, 12, 6) });
    await region.compact(11);
    await region.append({ facts: {} });
    await scenario.expectDurable(region, { facts });
  },
  "a write replaces only the given facts, and never lowers lostTerm": async (region, scenario) => {
    const marks = [{ peerId: 2, disk: 5, term: 3, index: 9 }];
    const facts = { lostTerm: 7, isSuperseded: true, marks, sources: [2, 3] };
    await region.append({ facts });
    await region.append({ facts: { lostTerm: 5 } });
    expectContents(region, { facts });
    const given = { isSuperseded: false, marks: [], sources: [4] };
    await region.append({ snapshot: snapshotOf(9, 6, voters(1)), facts: given });
    await scenario.expectDurable(region, { log: "9:6", facts: { lostTerm: 7, ...given } });
  },
  "a large term, vote and index survive": async (_, scenario) => {
    const index = 2 ** 45;
    const term = Number.MAX_SAFE_INTEGER - 1;
    const peerId = Number.MAX_SAFE_INTEGER - 2;
    const initial = { index, term, confState: voters(peerId) };
    const regionId = Number.MAX_SAFE_INTEGER;
    const region = await scenario.create({ regionId, peerId, initial });
    const write = {
      entries: entriesOf(index + 1, index + 3, term),
      hardState: hardState(term, peerId, index + 2),
    };
    await region.append(write);
    await scenario.expectDurable(region, (region) => {
      expectContents(region, write);
      expectEqual(region.term(index), term, "the term before the log");
      expectEqual([region.regionId, region.peerId], [regionId, peerId], "the ids");
    });
  },
  ...REJECTIONS,
  "an invalid write changes nothing and permanently fails only its own region": async (
    region,
    scenario,
  ) => {
    const other = await scenario.create({ regionId: 2 });
    await region.append({ entries: entriesOf(1, 3, 1) });
    const write = { entries: [entry(5, 1)], hardState: hardState(9, 9, 1) };
    const error = await expectRejects(region.append(write), "STORAGE_GAP", "a gap");
    const later = [region.append({}), region.compact(1), region.saveConfState(voters(), 1)];
    for (const call of later) {
      const isSame = await call.then(() => false, (later) => later === error);
      expect(isSame, "every later write rejects with the same error");
    }
    await other.append({ entries: entriesOf(1, 2, 1) });
    await scenario.expectDurable(other, { entries: entriesOf(1, 2, 1) });
    const before = { entries: entriesOf(1, 3, 1), hardState: EMPTY_HARD_STATE };
    expectContents(scenario.node.region(1), before);
  },
};
