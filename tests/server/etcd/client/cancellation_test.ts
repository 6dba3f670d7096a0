/** The `signal` option of client calls. */

import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { EtcdClient, EtcdSession } from "../../../../src/server/etcd/mod.ts";
import { fullTest } from "../../../harness/tiers.ts";
import { until } from "../../../harness/wait.ts";
import { LoopbackProxy } from "../../../transport/loopback_proxy.ts";
import { withListener } from "../listener.ts";
import { withServer } from "../support.ts";

/** Longer than any test, so that only an abort ends a call. */
const timeoutMs = 3_600_000;

const UNSENT = { code: "CANCELLED", mayHaveTakenEffect: false, retryable: false };

for (const [kind, hasSession] of [["plain", false], ["session", true]] as const) {
  const connect = (address: string) =>
    new EtcdClient({
      endpoints: [address],
      timeoutMs,
      session: hasSession ? new EtcdSession() : undefined,
    });

  test(`${kind}: a call with an aborted signal has no effect`, () =>
    withServer(async ({ address }) => {
      const client = connect(address);
      try {
        const live = new AbortController().signal;
        await client.put("a", "1", { signal: live });
        assert.equal(getEventListeners(live, "abort").length, 0);
        const signal = AbortSignal.abort();
        await assert.rejects(client.put("a", "2", { signal }), UNSENT);
        await assert.rejects(client.delete("a", { signal }), UNSENT);
        await assert.rejects(client.get("a", { signal }), UNSENT);
        await assert.rejects(client.snapshot({ signal }).next(), UNSENT);
        assert.equal((await client.get("a")).kvs[0].version, 1);
      } finally {
        client.close();
      }
    }));

  test(`${kind}: an abort ends calls that are connecting`, () =>
    withListener(() => {}, async (hung) => {
      const client = connect(hung);
      try {
        const controller = new AbortController();
        const options = { signal: controller.signal };
        const ended = [
          assert.rejects(client.put("a", "1", options), UNSENT),
          assert.rejects(client.snapshot(options).next(), UNSENT),
          assert.rejects(client.lock("a", options), { message: "stop" }),
          client.observe("a", options).next().then(({ done }) => assert.ok(done)),
        ];
        controller.abort(new Error("stop"));
        await Promise.all(ended);
      } finally {
        client.close();
      }
    }));

  test(`${kind}: a write that is cancelled in flight may have taken effect`, () =>
    withServer(async ({ address, store }) => {
      const proxy = await LoopbackProxy.start(address);
      const client = connect(proxy.address);
      try {
        await client.put("a", "1");
        const { revision } = store;
        proxy.backward.hold();
        const controller = new AbortController();
        const put = client.put("a", "2", { signal: controller.signal });
        await until("the write", () => store.revision > revision);
        controller.abort();
        await assert.rejects(put, { code: "CANCELLED", mayHaveTakenEffect: true });
      } finally {
        client.close();
        await proxy.close();
      }
    }));
}

fullTest(
  "an abort between chunks frees the server for the next snapshot",
  () =>
    withServer(async ({ client }) => {
      for (let at = 0; at < 24; at++) await client.put(`${at}`, new Uint8Array(1024 * 1024));
      const aborted = [];
      // More streams than the server serves at once.
      for (let round = 0; round < 5; round++) {
        const controller = new AbortController();
        const chunks = client.snapshot({ signal: controller.signal });
        await chunks.next();
        controller.abort();
        aborted.push(chunks);
      }
      for (const chunks of aborted) await assert.rejects(chunks.next(), UNSENT);
    }),
);
