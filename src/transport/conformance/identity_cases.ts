/**
 * Conformance cases for the checks of the cluster identity and the destination. Without them, a
 * reused address would let a stranger vote or overwrite a log.
 *
 * @module
 */

import assert from "node:assert/strict";
import { NoResponseError } from "../contract.ts";
import { heartbeat, OFFER, Source } from "./fixtures.ts";
import { type Cases, type Started, until } from "./harness.ts";

/** Asserts that no message or snapshot that `a` sends to node 2 reaches `b`. */
async function expectIsolated(a: Started, b: Started): Promise<void> {
  a.transport.send(2, [heartbeat(1)]);
  await until("the report", () => a.recorder.unreachableNodes.length + b.recorder.items.length > 0);
  const { ok } = await a.transport.sendSnapshot(2, { ...OFFER, chunks: new Source(1, 8) }).done;
  assert.equal(b.recorder.items.length, 0, "the message must not be delivered");
  assert.ok(!ok && b.recorder.offers.length === 0, "the snapshot must not be offered");
}

/** Sends a request from `a` to node 2, which `b` would echo. */
function echo(a: Started, b: Started): Promise<Uint8Array> {
  b.recorder.respond = (_from, body) => Promise.resolve(body);
  return a.transport.request(2, Uint8Array.of(7), 10_000);
}

/** Cases for `identify` and misdirected traffic. */
export const IDENTITY_CASES: Cases = {
  async "nodes with different identities exchange nothing"(network, start) {
    const [a, b] = [await start(1), await start(2)];
    a.transport.identify("ours");
    b.transport.identify("theirs");
    a.transport.addNode(2, network.address(b.transport));
    await expectIsolated(a, b);
    await assert.rejects(echo(a, b), NoResponseError);
  },

  async "a request from another cluster is rejected, but shown to the handler"(network, start) {
    const [a, b] = [await start(1), await start(2)];
    a.transport.identify("ours");
    a.transport.addNode(2, network.address(b.transport));
    await assert.rejects(echo(a, b), NoResponseError);
    b.transport.identify("theirs");
    await assert.rejects(echo(a, b), NoResponseError);
    assert.deepEqual(b.recorder.misdirectedRequests, [[7], [7]]);
  },

  async "a node can send only requests until it has the identity"(network, start) {
    const [a, b] = [await start(1), await start(2)];
    b.transport.identify("ours");
    a.transport.addNode(2, network.address(b.transport));
    await expectIsolated(a, b);
    assert.deepEqual([...await echo(a, b)], [7]);
    a.transport.identify("ours");
    await until("a message", () => {
      a.transport.send(2, [heartbeat(2)]);
      return b.recorder.items.length > 0;
    });
  },

  async "a node receives nothing that is addressed to another node ID"(network, start) {
    const [a, b] = [await start(1), await start(3)];
    a.transport.addNode(2, network.address(b.transport));
    await expectIsolated(a, b);
    await assert.rejects(echo(a, b), NoResponseError);
  },
};
