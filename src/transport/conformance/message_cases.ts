/**
 * Conformance cases for Raft messages and a transport's lifecycle.
 *
 * @module
 */

import assert from "node:assert/strict";
import { createMessage } from "../../raft/mod.ts";
import { laneOf, nodeHeartbeat } from "../contract.ts";
import { append, heartbeat, heartbeats, proposal, Recorder } from "./fixtures.ts";
import { type Cases, until } from "./harness.ts";

/** Cases for a transport with its default limits. */
export const MESSAGE_CASES: Cases = {
  async "messages arrive intact, in order and with their sender's ID"(network, start) {
    const [a, b] = [await start(1), await start(2)];
    a.transport.addNode(2, network.address(b.transport));
    const batch = [
      ...heartbeats(50),
      { regionId: 2 ** 53 - 2, message: append() },
      nodeHeartbeat({ incarnation: 7, outages: 1 }),
      proposal(100),
      { ...heartbeat(51), wallMs: 1_700_000_000_000 },
      { ...heartbeat(52), witness: Uint8Array.of(8, 1) },
    ];
    a.transport.send(2, batch);
    await until("the batch", () => b.recorder.items.length >= batch.length);
    // Other messages may overtake entries.
    assert.deepEqual(Map.groupBy(b.recorder.items, laneOf), Map.groupBy(batch, laneOf));
    assert.ok(b.recorder.batches.every(({ from }) => from === 1));
    assert.deepEqual(a.recorder.items, []);
    assert.equal(a.transport.counters().messagesSent, batch.length);
    assert.equal(b.transport.counters().messagesReceived, batch.length);
    assert.equal(b.transport.counters().bytesReceived, a.transport.counters().bytesSent);
  },

  async "featuresOf() returns the features that a peer advertises"(network, start) {
    const [a, b] = [await start(1), await start(2)];
    assert.equal(a.transport.featuresOf(2), undefined);
    a.transport.addNode(2, network.address(b.transport));
    a.transport.send(2, heartbeats(1));
    await until("the message", () => b.recorder.items.length === 1);
    assert.deepEqual(a.transport.featuresOf(2), ["tests"]);
  },

  async "two nodes send to each other at the same time"(network, start) {
    const [a, b] = [await start(1), await start(2)];
    a.transport.addNode(2, network.address(b.transport));
    b.transport.addNode(1, network.address(a.transport));
    a.transport.send(2, heartbeats(10));
    b.transport.send(1, heartbeats(10));
    await until("both batches", () => a.recorder.items.length + b.recorder.items.length === 20);
    assert.deepEqual(a.recorder.commits, b.recorder.commits);
    assert.ok(a.recorder.batches.every(({ from }) => from === 2));
  },

  async "message order is preserved across send() calls"(network, start) {
    const [a, b] = [await start(1), await start(2)];
    a.transport.addNode(2, network.address(b.transport));
    for (let i = 1; i <= 200; i++) {
      a.transport.send(2, [heartbeat(i)]);
      if (i % 7 === 0) await until("some progress", () => b.recorder.items.length > i - 20);
    }
    await until("all messages", () => b.recorder.items.length === 200);
    assert.deepEqual(b.recorder.commits, Array.from({ length: 200 }, (_, i) => i + 1));
  },

  async "messages for an unknown node are dropped and counted"(_network, start) {
    const a = await start(1);
    a.transport.send(9, [heartbeat(1), proposal(1)]);
    assert.equal(a.transport.counters().droppedUnknownNode, 2);
    await until("the report", () => a.recorder.unsent.length === 1);
    assert.deepEqual(a.recorder.unsent, [proposal(1)]);
  },

  async "messages for a removed node are dropped"(network, start) {
    const [a, b] = [await start(1), await start(2)];
    a.transport.addNode(2, network.address(b.transport));
    a.transport.send(2, [heartbeat(1)]);
    await until("the first message", () => b.recorder.items.length === 1);
    a.transport.removeNode(2);
    a.transport.send(2, [heartbeat(2)]);
    assert.equal(a.transport.counters().droppedUnknownNode, 1);
    a.transport.addNode(2, network.address(b.transport));
    a.transport.send(2, [heartbeat(3)]);
    await until("the third message", () => b.recorder.items.length === 2);
    assert.deepEqual(b.recorder.commits, [1, 3]);
  },

  async "an unencodable message is dropped without affecting its batch"(network, start) {
    const [a, b] = [await start(1), await start(2)];
    a.transport.addNode(2, network.address(b.transport));
    const local = { regionId: 1, message: createMessage({ type: "storage-append", to: 2 }) };
    const broken = { regionId: 1, message: createMessage({ type: "append", term: NaN }) };
    const nowhere = { ...heartbeat(9), regionId: 0 };
    a.transport.send(2, [heartbeat(1), local, broken, nowhere, heartbeat(2)]);
    await until("the others", () => b.recorder.items.length === 2);
    assert.deepEqual(b.recorder.commits, [1, 2]);
    assert.equal(a.transport.counters().droppedUnencodable, 3);
  },

  async "an unreachable node is reported once, along with each unsent proposal"(network, start) {
    const a = await start(1);
    a.transport.addNode(2, network.deadAddress);
    a.transport.send(2, [heartbeat(1), proposal(10)]);
    await until("the report", () => a.recorder.unreachableNodes.length > 0);
    await until("the first proposal", () => a.recorder.unsent.length > 0);
    a.transport.send(2, [heartbeat(2), proposal(20)]);
    await until("the second proposal", () => a.recorder.unsent.length > 1);
    assert.deepEqual(a.recorder.unsent, [proposal(10), proposal(20)]);
    assert.deepEqual(a.recorder.unreachableNodes, [2]);
    assert.equal(a.transport.counters().droppedUnreachable, 4);
    assert.equal(a.transport.counters().unreachableReports, 1);
  },

  async "a handler exception is counted and does not stop delivery"(network, start) {
    const [a, b] = [await start(1), await start(2)];
    b.recorder.before = () => {
      throw new Error("handler bug");
    };
    a.transport.addNode(2, network.address(b.transport));
    a.transport.send(2, [heartbeat(1)]);
    await until("the failure", () => b.transport.counters().handlerErrors === 1);
    b.recorder.before = () => {};
    a.transport.send(2, [heartbeat(2)]);
    await until("the second message", () => b.recorder.items.length === 1);
    assert.deepEqual(b.recorder.commits, [2]);
  },

  async "the handler is never called from within a transport method"(network, start) {
    const [a, b] = [await start(1), await start(2)];
    let inside = false;
    const check = () => assert.equal(inside, false);
    a.recorder.before = check;
    b.recorder.before = check;
    const guarded = (call: () => void) => {
      inside = true;
      call();
      inside = false;
    };
    guarded(() => a.transport.addNode(2, network.address(b.transport)));
    guarded(() => a.transport.addNode(3, network.deadAddress));
    guarded(() => a.transport.send(2, heartbeats(3)));
    guarded(() => a.transport.send(3, [heartbeat(1), proposal(1)]));
    guarded(() => a.transport.send(4, [proposal(1)]));
    guarded(() => a.transport.removeNode(3));
    await until("the messages", () => b.recorder.items.length === 3);
    await until("the reports", () => a.recorder.unsent.length === 2);
    assert.equal(a.transport.counters().handlerErrors, 0);
  },

  async "close() is idempotent, and later messages are dropped"(network, start) {
    const [a, b] = [await start(1), await start(2)];
    a.transport.addNode(2, network.address(b.transport));
    a.transport.send(2, [heartbeat(1)]);
    await until("the message", () => b.recorder.items.length === 1);
    await Promise.all([a.transport.close(), a.transport.close()]);
    await a.transport.close();
    a.transport.addNode(2, network.address(b.transport));
    a.transport.send(2, [heartbeat(2), proposal(1)]);
    a.transport.removeNode(2);
    assert.equal(a.transport.counters().messagesSent, 1);
    assert.equal(a.transport.counters().droppedUnknownNode, 2);
    assert.deepEqual(a.recorder.unsent, []);
  },

  async "a started or closed transport cannot be started"(network, start) {
    const a = await start(1);
    await assert.rejects(a.transport.start(new Recorder()), { code: "TRANSPORT_STATE" });
    const b = network.create(2);
    await b.close();
    await assert.rejects(b.start(new Recorder()), { code: "TRANSPORT_STATE" });
  },

  async "a node that restarts at the same address becomes reachable again"(network, start) {
    const [a, b] = [await start(1), await start(2)];
    const address = network.address(b.transport);
    a.transport.addNode(2, address);
    a.transport.send(2, [heartbeat(1)]);
    await until("the first message", () => b.recorder.items.length === 1);
    await b.transport.close();
    await until("the report", () => {
      if (a.recorder.unreachableNodes.length === 0) a.transport.send(2, [heartbeat(2)]);
      return a.recorder.unreachableNodes.length > 0;
    });
    const again = await start(2, address);
    await until("a message", () => {
      if (again.recorder.items.length === 0) a.transport.send(2, [heartbeat(3)]);
      return again.recorder.items.length > 0;
    });
    assert.deepEqual(a.recorder.unreachableNodes, [2]);
  },
};

/** Cases for a transport that queues at most four messages per destination. */
export const SHORT_QUEUE_CASES: Cases = {
  async "a full queue drops the newest messages and is reported once"(network, start) {
    const [a, b] = [await start(1), await start(2)];
    a.transport.addNode(2, network.address(b.transport));
    a.transport.send(2, [...heartbeats(10), proposal(1)]);
    await until("the queued messages", () => b.recorder.items.length === 4);
    await until("the report", () => a.recorder.unsent.length === 1);
    assert.deepEqual(a.recorder.unreachableNodes, [2]);
    assert.deepEqual(b.recorder.commits, [1, 2, 3, 4]);
    assert.equal(a.transport.counters().droppedQueueFull, 7);
    a.transport.send(2, heartbeats(5));
    await until("the next four messages", () => b.recorder.items.length === 8);
    await until("the second report", () => a.recorder.unreachableNodes.length === 2);
  },
};
