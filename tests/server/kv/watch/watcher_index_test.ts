/** The watcher index agrees with a linear scan. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { compareBytes } from "../../../../src/server/kv/model/key_range.ts";
import { type Watched, WatcherIndex } from "../../../../src/server/kv/watch/watcher_index.ts";
import { Random } from "../../../../src/node/common/random.ts";

function covers({ key: start, range }: Watched, key: Uint8Array): boolean {
  if (range === undefined) return compareBytes(start, key) === 0;
  return compareBytes(start, key) <= 0 && (!range.end || compareBytes(key, range.end) < 0);
}

test("the index finds exactly the watchers of a key as it grows and shrinks", () => {
  for (let seed = 0; seed < 20; seed++) {
    const random = new Random(seed);
    const someKey = () => Uint8Array.from({ length: random.below(4) }, () => random.below(4) * 85);
    const index = new WatcherIndex<Watched & { id: number }>();
    const all: (Watched & { id: number })[] = [];
    for (let id = 0; id < 1000; id++) {
      if (all.length === 0 || random.below(3) < (id < 500 ? 2 : 1)) {
        const key = someKey();
        // Mostly narrow ranges: wide ones would hide a stale subtree bound.
        const ends = [undefined, someKey(), someKey(), Uint8Array.of(...key, 170)];
        const end = ends[Math.min(random.below(20), 3)];
        all.push({ id, key, range: random.below(8) === 0 ? undefined : { key, end } });
        index.add(all.at(-1)!);
      } else index.delete(all.splice(random.below(all.length), 1)[0]);
      const key = someKey();
      const found: number[] = [];
      index.forEach(key, ({ id }) => found.push(id));
      const expected = all.filter((watcher) => covers(watcher, key)).map(({ id }) => id);
      assert.deepEqual(found.sort((a, b) => a - b), expected, `seed ${seed}, step ${id}`);
      assert.equal(index.size, all.length);
    }
  }
});
