/**
 * Conformance cases for log reads: ranges, size limits, terms, errors and ownership of results.
 *
 * @module
 */

import { createEntry, entrySize } from "../../raft/mod.ts";
import {
  type Cases,
  entriesOf,
  entry,
  expect,
  expectContents,
  expectEqual,
  expectThrows,
} from "./harness.ts";

const COMPACTED = "COMPACTED";
const UNAVAILABLE = "UNAVAILABLE";

/** Conformance cases for the synchronous read methods. */
export const READ_CASES: Cases = {
  "entries() returns the range [low, high)": async (region, scenario) => {
    await region.append({ entries: entriesOf(1, 9, 1) });
    await scenario.expectDurable(region, (region) => {
      expectEqual(region.entries(3, 6, Infinity), entriesOf(3, 5, 1), "entries 3 to 5");
      expectEqual(region.entries(9, 10, Infinity), entriesOf(9, 9, 1), "entry 9");
      expectEqual(region.entries(4, 4, Infinity), [], "no entries");
      expectEqual(region.entries(10, 10, Infinity), [], "no entries after the last");
    });
  },
  "entries() returns the longest prefix within sizeMax, and at least one entry": async (
    region,
    scenario,
  ) => {
    const entries = [10, 300, 1, 0, 5000, 2].map((size, i) =>
      createEntry({
        index: i + 1,
        term: 130,
        type: i % 2 === 0 ? "normal" : "conf-change-v2",
        command: new Uint8Array(size),
        context: i === 2 ? new Uint8Array(200) : undefined,
      })
    );
    await region.append({ entries });
    await scenario.expectDurable(region, (region) => {
      for (let low = 1; low <= entries.length; low++) {
        const found = (sizeMax: number): number => region.entries(low, 7, sizeMax).length;
        expectEqual(found(0), 1, `entry count from index ${low} with sizeMax 0`);
        let bytes = 0;
        for (let high = low; high <= entries.length; high++) {
          bytes += entrySize(entries[high - 1]);
          const count = high - low + 1;
          expectEqual(found(bytes), count, `entry count from index ${low} with sizeMax ${bytes}`);
          expectEqual(
            found(bytes - 1),
            Math.max(1, count - 1),
            `entry count from index ${low} with sizeMax ${bytes - 1}`,
          );
        }
      }
    });
  },
  "reads outside the log throw CompactedError and UnavailableError": async (region, scenario) => {
    await region.append({ entries: entriesOf(1, 10, 1) });
    await region.compact(4);
    await scenario.expectDurable(region, (region) => {
      expectThrows(() => region.entries(4, 6, Infinity), COMPACTED, "entries from 4");
      expectThrows(() => region.entries(0, 1, Infinity), COMPACTED, "entries from 0");
      expectThrows(() => region.entries(5, 12, Infinity), UNAVAILABLE, "entries to 11");
      expectThrows(() => region.term(3), COMPACTED, "the term at 3");
      expectThrows(() => region.term(11), UNAVAILABLE, "the term at 11");
      expectEqual(region.term(4), 1, "the term at the compacted index");
      expectContents(region, { entries: entriesOf(5, 10, 1) });
    });
  },
  "the caller owns the array that entries() returns": async (region) => {
    await region.append({ entries: entriesOf(1, 5, 1) });
    region.entries(1, 6, Infinity).length = 0;
    region.entries(1, 6, Infinity)[0] = entry(9, 9);
    expectContents(region, { entries: entriesOf(1, 5, 1) });
  },
  "a large log reads back in pages": async (region, scenario) => {
    for (let low = 1; low <= 3000; low += 500) {
      await region.append({ entries: entriesOf(low, low + 499, low) });
    }
    await scenario.expectDurable(region, (region) => {
      let index = 1;
      while (index <= 3000) {
        const page = region.entries(index, 3001, 1000);
        expect(page.length > 0, `a page from ${index} on is not empty`);
        for (const actual of page) {
          const term = Math.floor((index - 1) / 500) * 500 + 1;
          expectEqual(actual, entry(index, term), `the entry at ${index}`);
          expectEqual(region.term(index), term, `the term at ${index}`);
          index++;
        }
      }
    });
  },
  "a region reports its IDs, and region() always returns the same object": async (_, scenario) => {
    const created = await scenario.create({ regionId: 7, peerId: 12 });
    expect(scenario.node.region(7) === created, "region returns what createRegion returned");
    await scenario.expectDurable(created, (region) => {
      expectEqual([region.regionId, region.peerId], [7, 12], "the ids");
      expect(scenario.node.region(7) === scenario.node.region(7), "region returns one object");
    });
  },
};
