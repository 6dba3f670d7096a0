/** Sequence numbers, revisions and versions must not be truncated to 32 bits anywhere. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCommand, KvStore, MEMBER, rangeRequest } from "../../../../src/server/kv/mod.ts";
import { encodeSnapshot, SNAPSHOT_VERSION } from "../../../../src/server/kv/snapshot/codec.ts";
import { applyAll, bytes, put, streamOf, text, withStore } from "../support.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";

for (const boundary of [2 ** 31, 2 ** 32, 2 ** 52]) {
  test(`counters cross ${boundary} through writes, compaction, restart and snapshot`, () =>
    withDirectory(async (directory) => {
      const first = boundary - 3;
      const counters = { revision: first, compactedRevision: first, sequence: first };
      const header = { version: SNAPSHOT_VERSION, lastApplied: first, ...counters };
      const pair = { createRevision: first, modRevision: first, version: first, lease: 0n };
      const pairs = [{ key: bytes("a"), value: bytes("0"), ...pair }];
      const built = KvStore.open({ directory });
      const records = [{ header }, { versions: { sequences: [first], pairs } }];
      await built.restore(streamOf(encodeSnapshot(records)), first);
      for (let round = 1; round <= 6; round++) put(built, round === 2 ? "b" : "a", `${round}`);
      applyAll(built, encodeCommand("compact", { revision: boundary }));
      const hash = await built.as(MEMBER).maintenance.hashKv();
      async function check(store: KvStore): Promise<void> {
        const range = { key: bytes("a"), rangeEnd: bytes("c"), revision: boundary + 1 };
        const found = store.as(MEMBER).range(rangeRequest(range)).pairs
          .map(({ value, modRevision, version }) => [text(value), modRevision, version]);
        assert.deepEqual(found, [["4", boundary + 1, boundary], ["2", boundary - 1, 1]]);
        assert.deepEqual(await store.as(MEMBER).maintenance.hashKv(), hash);
      }
      await check(built);
      built.close();
      const reopened = KvStore.open({ directory });
      await check(reopened);
      await withStore(async (copy) => {
        await copy.restore(reopened.snapshot(), reopened.lastApplied());
        await check(copy);
      });
      reopened.close();
    }));
}
