import assert from "node:assert/strict";
import { test } from "node:test";
import { NO_VERSIONS } from "../../../src/node/common/versions.ts";
import { ApplyQueue } from "../../../src/node/peer/apply_queue.ts";
import { PeerCounters } from "../../../src/node/contract/status.ts";
import { createConfState, createEntry, createMessage } from "../../../src/raft/mod.ts";
import { NO_MEMBERS } from "../../../src/base/members.ts";

const CONF = createConfState({ voters: [1] });
const START = {
  lastApplied: 0,
  lacksState: false,
  confStateIndex: 0,
  members: NO_MEMBERS,
  versions: NO_VERSIONS,
  servesSessions: false,
  limit: () => Infinity,
};

/** Applies all queued entries at a simulated `entryMs` each, and returns the batch sizes. */
function applyAll(queue: ApplyQueue, entryMs: number): number[] {
  const lengths: number[] = [];
  for (;;) {
    const work = queue.next(() => CONF);
    if (work?.type !== "batch") return lengths;
    const { length } = work.batch.commands;
    queue.adaptBatchSize(length * entryMs);
    queue.applied(work.batch.commands.map(() => undefined));
    lengths.push(length);
  }
}

test("apply batches shrink for slow commands and grow for fast ones", () => {
  const queue = new ApplyQueue(START, new PeerCounters());
  let index = 0;
  const push = (count: number): void => {
    const entries = Array.from({ length: count }, () => {
      return createEntry({ index: ++index, term: 1, command: Uint8Array.of(1) });
    });
    queue.push(createMessage({ type: "storage-apply", to: 1, from: 1, term: 1, entries }));
  };
  push(1_000);
  const [first, ...slow] = applyAll(queue, 4);
  assert.ok(first < 100, `the first batch has ${first} entries`);
  assert.ok(slow.every((length) => length * 4 <= 20), `${slow}`);
  push(10_000);
  const fast = applyAll(queue, 0.001);
  assert.ok(fast.length < 20 && Math.max(...fast) > 2_000, `${fast}`);
  push(100);
  assert.equal(applyAll(queue, 1_000).at(-1), 100, "the slowdown has not been measured yet");
  push(3);
  assert.deepEqual(applyAll(queue, 1_000), [1, 1, 1]);
  assert.equal(queue.lastApplied, index);
});
