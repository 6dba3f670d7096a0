/** When the transport reports a node as gone. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../../harness/wait.ts";
import { LoopbackProxy } from "../loopback_proxy.ts";
import { heartbeat } from "../support.ts";
import { type Started, withTransports } from "./support.ts";

/** Runs `body` on nodes 1 and 2, which reach each other through one proxy per direction. */
function withProxies(
  body: (a: Started, b: Started, toA: LoopbackProxy, toB: LoopbackProxy) => Promise<void>,
): Promise<void> {
  return withTransports(async (start) => {
    const [a, b] = [await start(1), await start(2)];
    const toA = await LoopbackProxy.start(a.transport.address());
    const toB = await LoopbackProxy.start(b.transport.address());
    try {
      a.transport.addNode(2, toB.address);
      b.transport.addNode(1, toA.address);
      a.transport.send(2, [heartbeat(1)]);
      b.transport.send(1, [heartbeat(1)]);
      await until("both streams", () => a.recorder.items.length + b.recorder.items.length === 2);
      await body(a, b, toA, toB);
    } finally {
      await Promise.all([toA.close(), toB.close()]);
    }
  });
}

test("a node that has closed behind a proxy is gone", () =>
  withProxies(async (a, b) => {
    await b.transport.close();
    await until("the report", () => a.recorder.goneNodes.includes(2));
  }));

test("a node whose connections a proxy resets is not gone", () =>
  withProxies(async (a, b, toA, toB) => {
    toA.cut();
    toB.cut();
    await until(
      "the new connections",
      () => [a, b].every(({ transport }) => transport.counters().connectionsOpened === 2),
    );
    assert.deepEqual([a.recorder.goneNodes, b.recorder.goneNodes], [[], []]);
  }));

test("a node that refuses connections is gone only once its own stream has ended", () =>
  withProxies(async (a, _b, toA, toB) => {
    await toB.close();
    await until("two attempts", () => a.transport.counters().connectionsFailed >= 2);
    assert.deepEqual(a.recorder.goneNodes, []);
    await toA.close();
    await until("the report", () => a.recorder.goneNodes.includes(2));
  }));
