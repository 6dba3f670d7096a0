/** The two streams of a link. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { FIRST_MESSAGE_BYTES_MAX } from "../../../src/transport/grpc/call_limits.ts";
import { Reassembly } from "../../../src/transport/grpc/reassembly.ts";
import { Budget } from "../../../src/transport/net/budget.ts";
import { fullTest } from "../../harness/tiers.ts";
import { until } from "../../harness/wait.ts";
import { LoopbackProxy } from "../loopback_proxy.ts";
import { heartbeat, Lines, proposal } from "../support.ts";
import { withTransports } from "./support.ts";

test("a heartbeat overtakes a large proposal, which arrives intact", () =>
  withTransports(async (start) => {
    const [a, b] = [await start(1), await start(2)];
    a.transport.addNode(2, b.transport.address());
    a.transport.send(2, [proposal(500_000), heartbeat(1)]);
    await until("both", () => b.recorder.items.length === 2);
    assert.deepEqual(b.recorder.items, [heartbeat(1), proposal(500_000)]);
    await until("the acknowledgement", () => a.transport.linkStatus(2)!.queuedBytes === 0);
    const { deliveredBytes, roundTripMs } = a.transport.linkStatus(2)!;
    assert.ok(deliveredBytes > 500_000 && roundTripMs! > 0);
  }));

fullTest(
  "a bulk stream that dies silently is replaced without HTTP/2 pings",
  () =>
    withTransports(async (start) => {
      const logger = new Lines();
      const keepaliveMs = 1_000_000;
      const [a, b] = [await start(1, { keepaliveMs, logger }), await start(2, { keepaliveMs })];
      const proxy = await LoopbackProxy.start(b.transport.address());
      try {
        proxy.forward.chunkBytesMax = 4_000;
        a.transport.addNode(2, proxy.address);
        a.transport.send(2, [proposal(20_000)]);
        await until("the report", () => a.recorder.unreachableNodes.length > 0);
        assert.match(logger.warnings[0], /no response on the bulk stream/);
        await until("the new stream", () => a.transport.linkStatus(2)!.isConnected);
        a.transport.send(2, [proposal(10)]);
        await until("the proposal", () => b.recorder.items.length === 1);
        assert.equal(a.transport.counters().connectionsLost, 0, "the control stream remains");
      } finally {
        await proxy.close();
      }
    }),
);

test("a frame in parts has the limits of a whole frame", () => {
  const budget = new Budget(2 * FIRST_MESSAGE_BYTES_MAX);
  const create = () => new Reassembly(1_000_000, budget);
  const part = (frameBytes: number) => ({ frameBytes, data: Uint8Array.of(1, 2) });
  assert.throws(() => create().add(part(1_000_001), true), { code: "WIRE_LIMIT" });
  assert.throws(() => create().add(part(FIRST_MESSAGE_BYTES_MAX + 1), false), /not a known member/);
  assert.throws(() => create().add(part(1), true), { code: "WIRE_MALFORMED" });
  const open = [create(), create()];
  for (const each of open) each.add(part(FIRST_MESSAGE_BYTES_MAX), false);
  assert.throws(() => create().add(part(4), false), { code: "WIRE_LIMIT" });
  for (const each of open) each.clear();
  assert.equal(open[0].add(part(4), false), undefined);
  assert.deepEqual([...open[0].add(part(4), false)!], [1, 2, 1, 2]);
  assert.equal(budget.used, 0);
});
