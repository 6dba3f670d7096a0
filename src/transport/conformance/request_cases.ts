/**
 * Conformance cases for `request` and `discover`.
 *
 * @module
 */

import assert from "node:assert/strict";
import { NoResponseError } from "../contract.ts";
import type { Cases } from "./harness.ts";

/** Cases for `request`. */
export const REQUEST_CASES: Cases = {
  async "request() delivers the sender's ID and returns the handler's response"(network, start) {
    const [a, b] = [await start(1), await start(2)];
    b.recorder.respond = (from, body) => Promise.resolve(Uint8Array.of(from, ...body, 255));
    a.transport.addNode(2, network.address(b.transport));
    const response = await a.transport.request(2, Uint8Array.of(7, 8), 10_000);
    assert.deepEqual([...response], [1, 7, 8, 255]);
    const largest = new Uint8Array(64 * 1024).fill(3);
    b.recorder.respond = (_from, body) => Promise.resolve(body);
    assert.deepEqual(await a.transport.request(2, largest, 10_000), largest);
    await assert.rejects(
      a.transport.request(2, new Uint8Array(largest.length + 1), 10_000),
      NoResponseError,
    );
  },

  async "a failed request reports whether it may have arrived"(network, start) {
    const [a, b] = [await start(1), await start(2)];
    const failedRequest = async (timeoutMs = 10_000): Promise<NoResponseError> => {
      try {
        await a.transport.request(2, Uint8Array.of(1), timeoutMs);
      } catch (error) {
        assert.ok(error instanceof NoResponseError, String(error));
        assert.equal(error.code, "NO_RESPONSE");
        return error;
      }
      throw new Error("the request should have failed");
    };
    assert.equal((await failedRequest()).mayHaveArrived, false, "an unknown node");
    a.transport.addNode(2, network.address(b.transport));
    assert.equal(
      (await failedRequest()).mayHaveArrived,
      false,
      "a node without a request handler",
    );
    b.recorder.respond = () => Promise.reject(new Error("not today"));
    const failed = await failedRequest();
    assert.match(failed.message, /not today/);
    assert.equal(failed.mayHaveArrived, true);
    // On a busy machine, a short timeout can expire before the request is sent.
    for (let timeoutMs = 500, hasArrived = false; !hasArrived; timeoutMs *= 2) {
      assert.ok(timeoutMs < 60_000, "the request must reach the handler");
      b.recorder.respond = () => {
        hasArrived = true;
        return new Promise(() => {});
      };
      const { mayHaveArrived } = await failedRequest(timeoutMs);
      if (hasArrived) assert.equal(mayHaveArrived, true, "a late response");
    }
    const pending = failedRequest();
    await a.transport.close();
    await pending;
  },
};

/** Cases for the optional `discover`. */
export const DISCOVERY_CASES: Cases = {
  async "discover() reaches a node by its address alone, before start()"(network, start) {
    const b = await start(2);
    b.transport.identify("ours");
    const address = network.address(b.transport);
    const caller = network.create(1);
    try {
      assert.ok(caller.discover, "implement discover(), or pass { canDiscover: false }");
      const request = Uint8Array.of(7);
      await assert.rejects(caller.discover(network.deadAddress, request, 10_000), NoResponseError);
      await assert.rejects(caller.discover(address, request, 10_000), NoResponseError);
      b.recorder.describe = (body) => Promise.resolve(Uint8Array.of(...body, 8));
      assert.deepEqual([...await caller.discover(address, request, 10_000)], [7, 8]);
    } finally {
      await caller.close();
    }
  },
};
