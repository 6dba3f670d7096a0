/** Contract tests that every `Transport` implementation must pass. */

import { test } from "node:test";
import { nodeHeartbeat } from "../../src/transport/wire/mod.ts";
import assert from "node:assert/strict";
import { createMessage } from "../../src/raft/mod.ts";
import { NoResponseError, type Transport } from "../../src/transport/mod.ts";
import { append, heartbeat, heartbeats, proposal, Recorder } from "./support.ts";
import { until } from "../harness/wait.ts";

/** Transport limits that a test can override. */
export interface NodeLimits {
  /** Maximum messages queued per peer. */
  readonly queueMessagesMax?: number;
}

/** Creates transports that can reach each other. */
export interface TransportFactory {
  /** Creates an unstarted transport, optionally at a fixed address. */
  make(nodeId: number, limits?: NodeLimits, address?: string): Transport;
  /** Returns the address of a started transport. */
  address(transport: Transport): string;
  /** An address with no listener. */
  readonly deadAddress: string;
}

interface Started {
  readonly transport: Transport;
  readonly recorder: Recorder;
}

/** Registers the contract tests. Each test gets a fresh factory. */
export function transportContract(
  name: string,
  createFactory: (limits: NodeLimits) => TransportFactory,
): void {
  contractTest(
    "messages arrive intact, in order and with their sender's ID",
    {},
    async (factory, start) => {
      const [a, b] = [await start(1), await start(2)];
      a.transport.addNode(2, factory.address(b.transport));
      const batch = [
        ...heartbeats(50),
        { regionId: 2 ** 53 - 2, message: append() },
        nodeHeartbeat({ incarnation: 7, outages: 1 }),
        proposal(100),
      ];
      a.transport.send(2, batch);
      await until("the batch", () => b.recorder.items.length >= batch.length);
      assert.deepEqual(b.recorder.items, batch);
      assert.ok(b.recorder.batches.every(({ from }) => from === 1));
      assert.deepEqual(a.recorder.items, []);
      assert.equal(a.transport.counters().messagesSent, batch.length);
      assert.equal(b.transport.counters().messagesReceived, batch.length);
      assert.equal(b.transport.counters().bytesReceived, a.transport.counters().bytesSent);
    },
  );

  contractTest(
    "featuresOf() returns the features that a peer advertises",
    {},
    async (factory, start) => {
      const [a, b] = [await start(1), await start(2)];
      assert.equal(a.transport.featuresOf(2), undefined);
      a.transport.addNode(2, factory.address(b.transport));
      a.transport.send(2, heartbeats(1));
      await until("the message", () => b.recorder.items.length === 1);
      assert.deepEqual(a.transport.featuresOf(2), ["tests"]);
    },
  );

  contractTest("two nodes send to each other at the same time", {}, async (factory, start) => {
    const [a, b] = [await start(1), await start(2)];
    a.transport.addNode(2, factory.address(b.transport));
    b.transport.addNode(1, factory.address(a.transport));
    a.transport.send(2, heartbeats(10));
    b.transport.send(1, heartbeats(10));
    await until("both batches", () => a.recorder.items.length + b.recorder.items.length === 20);
    assert.deepEqual(a.recorder.commits, b.recorder.commits);
    assert.ok(a.recorder.batches.every(({ from }) => from === 2));
  });

  contractTest(
    "message order is preserved across send() calls",
    {},
    async (factory, start) => {
      const [a, b] = [await start(1), await start(2)];
      a.transport.addNode(2, factory.address(b.transport));
      for (let i = 1; i <= 200; i++) {
        a.transport.send(2, [heartbeat(i)]);
        if (i % 7 === 0) await until("some progress", () => b.recorder.items.length > i - 20);
      }
      await until("all messages", () => b.recorder.items.length === 200);
      assert.deepEqual(b.recorder.commits, Array.from({ length: 200 }, (_, i) => i + 1));
    },
  );

  contractTest(
    "messages for an unknown node are dropped and counted",
    {},
    async (_factory, start) => {
      const a = await start(1);
      a.transport.send(9, [heartbeat(1), proposal(1)]);
      assert.equal(a.transport.counters().droppedUnknownNode, 2);
      await until("the report", () => a.recorder.unsent.length === 1);
      assert.deepEqual(a.recorder.unsent, [proposal(1)]);
    },
  );

  contractTest("messages for a removed node are dropped", {}, async (factory, start) => {
    const [a, b] = [await start(1), await start(2)];
    a.transport.addNode(2, factory.address(b.transport));
    a.transport.send(2, [heartbeat(1)]);
    await until("the first message", () => b.recorder.items.length === 1);
    a.transport.removeNode(2);
    a.transport.send(2, [heartbeat(2)]);
    assert.equal(a.transport.counters().droppedUnknownNode, 1);
    a.transport.addNode(2, factory.address(b.transport));
    a.transport.send(2, [heartbeat(3)]);
    await until("the third message", () => b.recorder.items.length === 2);
    assert.deepEqual(b.recorder.commits, [1, 3]);
  });

  contractTest(
    "an unencodable message is dropped without affecting its batch",
    {},
    async (factory, start) => {
      const [a, b] = [await start(1), await start(2)];
      a.transport.addNode(2, factory.address(b.transport));
      const local = { regionId: 1, message: createMessage({ type: "storage-append", to: 2 }) };
      const broken = { regionId: 1, message: createMessage({ type: "append", term: NaN }) };
      const nowhere = { ...heartbeat(9), regionId: 0 };
      a.transport.send(2, [heartbeat(1), local, broken, nowhere, heartbeat(2)]);
      await until("the others", () => b.recorder.items.length === 2);
      assert.deepEqual(b.recorder.commits, [1, 2]);
      assert.equal(a.transport.counters().droppedUnencodable, 3);
    },
  );

  contractTest(
    "an unreachable node is reported once, along with each unsent proposal",
    {},
    async (factory, start) => {
      const a = await start(1);
      a.transport.addNode(2, factory.deadAddress);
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
  );

  contractTest(
    "a full queue drops the newest messages and is reported once",
    { queueMessagesMax: 4 },
    async (factory, start) => {
      const [a, b] = [await start(1), await start(2)];
      a.transport.addNode(2, factory.address(b.transport));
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
  );

  contractTest(
    "a handler exception is counted and does not stop delivery",
    {},
    async (factory, start) => {
      const [a, b] = [await start(1), await start(2)];
      b.recorder.before = () => {
        throw new Error("handler bug");
      };
      a.transport.addNode(2, factory.address(b.transport));
      a.transport.send(2, [heartbeat(1)]);
      await until("the failure", () => b.transport.counters().handlerErrors === 1);
      b.recorder.before = () => {};
      a.transport.send(2, [heartbeat(2)]);
      await until("the second message", () => b.recorder.items.length === 1);
      assert.deepEqual(b.recorder.commits, [2]);
    },
  );

  contractTest(
    "the handler is never called from within a transport method",
    {},
    async (factory, start) => {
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
      guarded(() => a.transport.addNode(2, factory.address(b.transport)));
      guarded(() => a.transport.addNode(3, factory.deadAddress));
      guarded(() => a.transport.send(2, heartbeats(3)));
      guarded(() => a.transport.send(3, [heartbeat(1), proposal(1)]));
      guarded(() => a.transport.send(4, [proposal(1)]));
      guarded(() => a.transport.removeNode(3));
      await until("the messages", () => b.recorder.items.length === 3);
      await until("the reports", () => a.recorder.unsent.length === 2);
      assert.equal(a.transport.counters().handlerErrors, 0);
    },
  );

  contractTest(
    "close() is idempotent, and later messages are dropped",
    {},
    async (factory, start) => {
      const [a, b] = [await start(1), await start(2)];
      a.transport.addNode(2, factory.address(b.transport));
      a.transport.send(2, [heartbeat(1)]);
      await until("the message", () => b.recorder.items.length === 1);
      await Promise.all([a.transport.close(), a.transport.close()]);
      await a.transport.close();
      a.transport.addNode(2, factory.address(b.transport));
      a.transport.send(2, [heartbeat(2), proposal(1)]);
      a.transport.removeNode(2);
      assert.equal(a.transport.counters().messagesSent, 1);
      assert.equal(a.transport.counters().droppedUnknownNode, 2);
      assert.deepEqual(a.recorder.unsent, []);
    },
  );

  contractTest("a started or closed transport cannot be started", {}, async (factory, start) => {
    const a = await start(1);
    await assert.rejects(a.transport.start(new Recorder()), { code: "TRANSPORT_STATE" });
    const b = factory.make(2);
    await b.close();
    await assert.rejects(b.start(new Recorder()), { code: "TRANSPORT_STATE" });
  });

  contractTest(
    "a node that restarts at the same address becomes reachable again",
    {},
    async (factory, start) => {
      const [a, b] = [await start(1), await start(2)];
      const address = factory.address(b.transport);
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
  );

  contractTest(
    "request() delivers the sender's ID and returns the handler's response",
    {},
    async (factory, start) => {
      const [a, b] = [await start(1), await start(2)];
      b.recorder.respond = (from, body) => Promise.resolve(Uint8Array.of(from, ...body, 255));
      a.transport.addNode(2, factory.address(b.transport));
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
  );

  contractTest(
    "a failed request reports whether it may have arrived",
    {},
    async (factory, start) => {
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
      a.transport.addNode(2, factory.address(b.transport));
      assert.equal(
        (await failedRequest()).mayHaveArrived,
        false,
        "a node without a request handler",
      );
      b.recorder.respond = () => Promise.reject(new Error("not today"));
      const failed = await failedRequest();
      assert.match(failed.message, /not today/);
      assert.equal(failed.mayHaveArrived, true);
      b.recorder.respond = () => new Promise(() => {});
      assert.equal((await failedRequest(500)).mayHaveArrived, true, "a late response");
      const pending = failedRequest();
      await a.transport.close();
      await pending;
    },
  );

  function contractTest(
    title: string,
    limits: NodeLimits,
    run: (
      factory: TransportFactory,
      start: (nodeId: number, address?: string) => Promise<Started>,
    ) => Promise<void>,
  ): void {
    test(`${name}: ${title}`, async () => {
      const factory = createFactory(limits);
      const started: Transport[] = [];
      const start = async (nodeId: number, address?: string): Promise<Started> => {
        const transport = factory.make(nodeId, limits, address);
        const recorder = new Recorder();
        await transport.start(recorder);
        started.push(transport);
        return { transport, recorder };
      };
      try {
        await run(factory, start);
      } finally {
        await Promise.all(started.map((transport) => transport.close()));
      }
    });
  }
}
