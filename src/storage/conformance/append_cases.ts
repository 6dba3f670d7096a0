/**
 * Promises about appending: order, truncation, durability, hard state, and what is refused.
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

/** Each refused write, on a log of entries 1 to 5 of term 2 with commit index 3, term 4, vote 2. */
const REJECTED: readonly (readonly [what: string, code: string, write: LogWrite])[] = [
  ["a gap after the log", "STORAGE_GAP", { entries: [entry(7, 4)] }],
  ["a gap between entries", "STORAGE_GAP", { entries: [entry(6, 4), entry(8, 4)] }],
  ["entries in descending order", "STORAGE_GAP", { entries: [entry(6, 4), entry(5, 4)] }],
  ["a term lower than the one before", "STORAGE_REGRESSION", { entries: [entry(6, 1)] }],
  ["terms that decrease within a write", "STORAGE_REGRESSION", {
    entries: [entry(6, 4), entry(7, 3)],
  }],
  ["replacing a committed entry", "STORAGE_COMMITTED", { entries: entriesOf(3, 9, 4) }],
  ["a snapshot below the commit index", "STORAGE_COMMITTED", {
    snapshot: snapshotOf(2, 2, voters(1)),
  }],
  ["a current term that goes back", "STORAGE_REGRESSION", { hardState: hardState(3, 2, 3) }],
  ["a vote that changes within a term", "STORAGE_REGRESSION", { hardState: hardState(4, 1, 3) }],
  ["a commit index beyond the log", "STORAGE_RANGE", { hardState: hardState(4, 2, 6) }],
];

const REJECTIONS: Cases = Object.fromEntries(REJECTED.map(([what, code, write]) => [
  `${what} is refused and changes nothing`,
  async (region, scenario) => {
    const before = { entries: entriesOf(1, 5, 2), hardState: hardState(4, 2, 3) };
    await region.append(before);
    await expectRejects(region.append(write), code, "the write");
    await scenario.keeps(region, before);
  },
]));

/** Cases about `append`. */
export const APPEND_CASES: Cases = {
  "a region without an initial state starts empty at index 0": (region, scenario) =>
    scenario.keeps(region, {
      log: "0:0",
      hardState: EMPTY_HARD_STATE,
      confState: voters(),
      confStateIndex: 0,
    }),
  "entries come back as they were appended, with every type, context and empty bytes": async (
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
    await scenario.keeps(region, { entries });
  },
  "entries, hard state and truncation of one write are durable together": async (
    region,
    scenario,
  ) => {
    await region.append({ entries: entriesOf(1, 5, 1), hardState: hardState(1, 2, 2) });
    await region.append({ entries: [entry(4, 3)], hardState: hardState(3, 1, 3) });
    const entries = [...entriesOf(1, 3, 1), entry(4, 3)];
    await scenario.keeps(region, { entries, hardState: hardState(3, 1, 3) });
  },
  "an append at or before the last entry truncates the log there first": async (
    region,
    scenario,
  ) => {
    await region.append({ entries: entriesOf(1, 10, 1) });
    await region.append({ entries: entriesOf(3, 4, 2) });
    expectContents(region, { log: "0:0 1:1 2:1 3:2 4:2" });
    await region.append({ entries: entriesOf(1, 1, 3) });
    await scenario.keeps(region, { log: "0:0 1:3" });
  },
  "writes take effect in the order of the calls, however many are under way": async (
    region,
    scenario,
  ) => {
    const done: number[] = [];
    const writes: Promise<void>[] = [];
    for (let i = 1; i <= 200; i++) {
      // Each write replaces the last entry of the one before.
      const write = { entries: entriesOf(i, i + 1, i), hardState: hardState(i, 0, i - 1) };
      writes.push(region.append(write).then(() => void done.push(i)));
    }
    await Promise.all(writes);
    expectEqual(done, Array.from({ length: 200 }, (_, i) => i + 1), "the order of completion");
    await scenario.keeps(region, {
      entries: Array.from({ length: 201 }, (_, i) => entry(i + 1, Math.min(i + 1, 200))),
      hardState: hardState(200, 0, 199),
    });
  },
  "writes asked for before the storage is closed are durable": async (region, scenario) => {
    const write = region.append({ entries: entriesOf(1, 100, 1) });
    const reopened = await scenario.reopenRegion();
    await write;
    expectContents(reopened, { entries: entriesOf(1, 100, 1) });
  },
  "a write without any part resolves after the writes before it": async (region) => {
    const done: string[] = [];
    const first = region.append({ entries: [entry(1, 1)] }).then(() => done.push("entries"));
    await region.append({ entries: [] }).then(() => done.push("nothing"));
    await first;
    expectEqual(done, ["entries", "nothing"], "the order of completion");
  },
  "the caller's array may change after the call": async (region, scenario) => {
    const entries = entriesOf(1, 3, 1);
    const write = region.append({ entries });
    entries.length = 0;
    await write;
    await scenario.keeps(region, { entries: entriesOf(1, 3, 1) });
  },
  "a hard state alone is durable, and a lower commit index counts as the stored one": async (
    region,
    scenario,
  ) => {
    await region.append({ entries: entriesOf(1, 9, 1), hardState: hardState(4, 0, 8) });
    await region.append({ hardState: hardState(4, 7, 5) });
    await scenario.keeps(region, { hardState: hardState(4, 7, 8) });
  },
  "that entries were lost is durable, and outlives a snapshot": async (region, scenario) => {
    expectContents(region, { lostTerm: 0 });
    await region.append({ lostTerm: 7 });
    await region.append({ lostTerm: 5 });
    await region.append({ snapshot: snapshotOf(9, 6, voters(1)) });
    await scenario.keeps(region, { lostTerm: 7 });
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
    await scenario.keeps(region, (region) => {
      expectContents(region, write);
      expectEqual(region.term(index), term, "the term before the log");
      expectEqual([region.regionId, region.peerId], [regionId, peerId], "the ids");
    });
  },
  ...REJECTIONS,
  "a refused write changes nothing and is final for its region alone": async (region, scenario) => {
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
    await scenario.keeps(other, { entries: entriesOf(1, 2, 1) });
    const before = { entries: entriesOf(1, 3, 1), hardState: EMPTY_HARD_STATE };
    expectContents(scenario.node.region(1), before);
  },
};
