/** The storage quota: etcd's errors, and recovery from NOSPACE. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { DiskSpaceMonitor } from "../../../../src/embed/monitor/disk_space.ts";
import { TimedOutError } from "../../../../src/node/mod.ts";
import type { Logger } from "../../../../src/raft/mod.ts";
import { withReference } from "../oracle.ts";
import { withServer } from "../support.ts";
import { until } from "../../../harness/wait.ts";

/** Creates a logger that records warnings. */
function warningsOf(): { logger: Logger; warnings: string[] } {
  const warnings: string[] = [];
  const [nothing, warn] = [() => {}, (text: string) => void warnings.push(text)];
  return { warnings, logger: { debug: nothing, info: nothing, warn, error: nothing } };
}

const NO_SPACE = { code: 8, text: "etcdserver: mvcc: database space exceeded" };

test("writes beyond the quota raise NOSPACE, and operations that free space still succeed", () => {
  const { logger, warnings } = warningsOf();
  return withReference(async (client, { store }) => {
    const put = { key: "a", value: "x".repeat(50_000) };
    await assert.rejects(async () => {
      for (let i = 0; i < 20; i++) {
        await client.call("KV/Put", put);
        assert.ok(store.size().bytes < 700_000);
      }
    }, NO_SPACE);
    assert.match(warnings[0], /near its quota: \d+ of 500000 bytes used$/);
    await until("the alarm", () => store.alarms.length === 1);
    const branches = { success: [{ requestRange: { key: "a" } }], failure: [{ requestPut: put }] };
    await assert.rejects(client.call("KV/Txn", branches), NO_SPACE);
    await assert.rejects(client.call("Lease/LeaseGrant", { TTL: "60" }), NO_SPACE);
    await client.call("KV/Txn", { success: [{ requestRange: { key: "a" } }] });
    const { header } = await client.call("KV/DeleteRange", { key: "a" });
    await client.call("KV/Compact", { revision: header.revision, physical: true });
    await client.call("Maintenance/Defragment");
    const [alarm] = (await client.call("Maintenance/Alarm")).alarms;
    await client.call("Maintenance/Alarm", { ...alarm, action: "DEACTIVATE" });
    await until("free space", () => client.call("KV/Put", put).then(() => true, () => false));
    assert.equal((await client.call("Maintenance/Status")).dbSizeQuota, "500000");
  }, { quotaBackendBytes: 500_000, logger });
});

const QUOTA = { quotaBackendBytes: 1024 * 1024 };
const LARGE_PUT = { key: "a", value: "x".repeat(600_000) };

test("a full key index raises NOSPACE even without a quota, and deletions still succeed", () =>
  withServer(
    async ({ client, store }) => {
      for (let keys = 0; !store.isIndexFull; keys++) await client.put(`key-${keys}`, "");
      await assert.rejects(client.put("one more", ""), { code: "RESOURCE_EXHAUSTED" });
      await until("the alarm", () => store.alarms.length > 0);
      assert.ok((await client.delete("key-", { prefix: true })).deleted > 0);
    },
    { quotaBackendBytes: -1 },
    { indexBytesMax: 2_000 },
  ));

test("puts that keep their value are charged its size", () =>
  withReference(async (client, { store }) => {
    await client.call("KV/Put", { key: "a", value: "x".repeat(300_000) });
    const puts = Array.from(
      { length: 20 },
      () => client.call("KV/Put", { key: "a", ignoreValue: true }),
    );
    await Promise.allSettled(puts);
    await assert.rejects(Promise.all(puts), NO_SPACE);
    assert.ok(store.size().bytes < QUOTA.quotaBackendBytes);
  }, QUOTA));

test("a write counts against the quota until it is applied", () =>
  withReference(async (client, { node }) => {
    const propose = node.propose.bind(node);
    let resume: (() => void) | undefined;
    node.propose = async (command) => {
      if (resume === undefined) await new Promise<void>((resolve) => resume = resolve);
      return await propose(command);
    };
    const first = Promise.allSettled([client.call("KV/Put", LARGE_PUT)]);
    await until("the first proposal", () => resume !== undefined);
    await assert.rejects(client.call("KV/Put", LARGE_PUT), NO_SPACE).finally(resume);
    await first;
  }, QUOTA));

test("a write with an unknown outcome counts against the quota until a read barrier passes", () =>
  withReference(async (client, { node }) => {
    let passBarrier = (): void => {};
    node.read = () => new Promise((resolve) => passBarrier = resolve);
    node.failure = new TimedOutError("proposal", true);
    await assert.rejects(client.call("KV/Put", LARGE_PUT), { text: /timed out/ });
    await assert.rejects(client.call("KV/Put", LARGE_PUT), NO_SPACE);
    node.failure = undefined;
    passBarrier();
    await client.call("KV/Put", LARGE_PUT);
  }, QUOTA));

test("a warning is logged once each time the disk becomes nearly full", async () => {
  const { logger, warnings } = warningsOf();
  let free = 11;
  const watch = new DiskSpaceMonitor("/data", logger, () => Promise.resolve({ free, total: 100 }));
  for (free of [11, 9, 8, 10, 9]) await watch.check();
  watch.stop();
  assert.equal(warnings.length, 2);
  assert.match(warnings[0], /disk of \/data is nearly full: 0 MiB are free, 9 %/);
});
