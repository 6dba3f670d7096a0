/** Maintenance calls on a member that installs a snapshot. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { MEMBER } from "../../../../src/server/kv/mod.ts";
import { SYSTEM_CLOCK } from "../../../../src/node/mod.ts";
import { until } from "../../../harness/wait.ts";
import { withServer } from "../support.ts";

const UNAVAILABLE = { code: "UNAVAILABLE", message: /snapshot restore/ };

test("maintenance calls fail with UNAVAILABLE during an installation", () =>
  withServer(async ({ client, store }) => {
    await client.put("a", "1");
    const chunks = await Array.fromAsync(store.snapshot());
    const gate = Promise.withResolvers<void>();
    async function* delayed() {
      await gate.promise;
      yield* chunks;
    }
    const restored = store.restore(delayed(), store.lastApplied());
    try {
      const options = { timeoutMs: 500 };
      await Promise.all([
        assert.rejects(client.hashKv(0, options), UNAVAILABLE),
        assert.rejects(client.defragment(options), UNAVAILABLE),
        assert.rejects(client.snapshot().next(), UNAVAILABLE),
        assert.rejects(store.as(MEMBER).maintenance.hash(), { code: "KV_READ_INTERRUPTED" }),
        client.status(),
        client.alarms(),
      ]);
    } finally {
      gate.resolve();
      await restored;
    }
    await client.hashKv();
  }));

test("a hash that outlasts an installation is interrupted, and the store stays usable", () => {
  let isHolding = false;
  let now = 0;
  const held: (() => void)[] = [];
  const clock = {
    ...SYSTEM_CLOCK,
    // Every time slice ends at once.
    now: () => now += isHolding ? 10 : 0,
    after: (ms: number, run: () => void) =>
      isHolding ? (held.push(run), () => {}) : SYSTEM_CLOCK.after(ms, run),
  };
  return withServer(
    async ({ client, store }) => {
      await client.put("a", "1");
      const { hash } = await client.hashKv();
      isHolding = true;
      const hashing = store.as(MEMBER).maintenance.hashKv();
      await until("the hash to pause", () => held.length > 0);
      isHolding = false;
      await store.restore(store.snapshot(), store.lastApplied());
      for (const run of held) run();
      await assert.rejects(hashing, { code: "KV_READ_INTERRUPTED" });
      assert.equal((await client.hashKv()).hash, hash);
    },
    {},
    { clock },
  );
});
