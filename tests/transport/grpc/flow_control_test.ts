import { test } from "node:test";
import assert from "node:assert/strict";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { setImmediate } from "node:timers/promises";
import { createMessage } from "../../../src/raft/mod.ts";
import { decodeFrame, messageWireSize } from "../../../src/transport/wire/mod.ts";
import { PeerClient } from "../../../src/transport/grpc/client.ts";
import { GrpcTransport } from "../../../src/transport/grpc/mod.ts";
import { checkOptions } from "../../../src/transport/grpc/options.ts";
import { RAFT_SERVICE } from "../../../src/transport/grpc/service.ts";
import { RawServer, welcome, withTransports } from "./support.ts";
import { heartbeat, heartbeats, Lines, proposal } from "../support.ts";
import { until } from "../../harness/wait.ts";

test("messages sent during a pending write are batched into the next frame", () =>
  withTransports(async (start) => {
    const [a, b] = [await start(1), await start(2)];
    a.transport.addNode(2, b.transport.address());
    a.transport.send(2, [heartbeat(0)]);
    await until("the connection", () => b.recorder.items.length === 1);
    for (let i = 1; i <= 60; i++) a.transport.send(2, [heartbeat(i)]);
    await setImmediate();
    for (let i = 61; i <= 100; i++) a.transport.send(2, [heartbeat(i)]);
    await until("all messages", () => b.recorder.items.length === 101);
    const { framesSent } = a.transport.counters();
    assert.ok(framesSent <= 4, `${framesSent} frames`);
    assert.equal(b.transport.counters().framesReceived, framesSent);
  }));

test("a write stays pending until it reaches the connection", async () => {
  const server = new RawServer();
  const options = checkOptions({
    cluster: "test",
    id: 1,
    listen: "127.0.0.1:0",
    insecure: true,
  });
  const client = new PeerClient({ options, dialCursors: new Map() }, 2, await server.start());
  try {
    const call = client.openStream(RAFT_SERVICE.deliver, { message() {}, ended() {} });
    const hadConnected = await new Promise((resolve) => {
      call.write(new Uint8Array(1), () => resolve(client.hasConnected));
    });
    assert.equal(hadConnected, true);
  } finally {
    client.close();
    server.close();
  }
});

test("messages queued while connecting are batched", () =>
  withTransports(async (start) => {
    const [a, b] = [await start(1), await start(2)];
    a.transport.addNode(2, b.transport.address());
    for (let i = 1; i <= 20; i++) {
      a.transport.send(2, [heartbeat(i)]);
      if (a.transport.counters().connectionsOpened === 0) await setImmediate();
    }
    await until("all messages", () => b.recorder.items.length === 20);
    assert.deepEqual(b.recorder.commits, heartbeats(20).map(({ message }) => message.commit));
    assert.ok(a.transport.counters().framesSent < 20);
  }));

test("only a single-message frame may exceed frameBytesMax", () =>
  withTransports(async (start) => {
    const server = new RawServer();
    try {
      const { transport } = await start(1, { frameBytesMax: 4096 });
      transport.addNode(2, await server.start());
      transport.send(2, [...heartbeats(1000), proposal(10_000), ...heartbeats(10)]);
      await until("all messages", () => transport.counters().messagesSent === 1011);
      await until("all frames", () => server.frames.length === transport.counters().framesSent);
      const frames = server.frames.map((frame) => decodeFrame(frame).messages);
      assert.equal(frames.flat().length, 1011);
      for (const [i, messages] of frames.entries()) {
        assert.ok(server.frames[i]!.length <= 4096 || messages.length === 1);
      }
      assert.ok(frames.length > 4 && frames.length < 20, `${frames.length} frames`);
    } finally {
      server.close();
    }
  }));

test("messages for a stalled receiver are queued up to the limit, then dropped", () =>
  withTransports(async (start) => {
    const server = new RawServer();
    try {
      const { transport, recorder } = await start(1, {
        queueBytesMax: 1_000_000,
        frameBytesMax: 200_000,
      });
      transport.addNode(2, await server.start());
      transport.send(2, [heartbeat(1)]);
      await until("the connection", () => server.frames.length === 1);
      server.pause();
      let sent = 1;
      await until("the send queue to fill", () => {
        for (let i = 0; i < 20; i++) transport.send(2, [proposal(1000)]);
        sent += 20;
        return transport.counters().droppedQueueFull > 0;
      });
      await until("the report", () => recorder.unreachableNodes.length > 0);
      assert.ok(
        transport.counters().bytesSent < 400_000,
        "at most one window plus one frame is in flight",
      );
      for (let i = 0; i < 100; i++) transport.send(2, [heartbeat(i)]);
      sent += 100;
      assert.deepEqual(recorder.unreachableNodes, [2], "reported once per overflow");
      const framesWhilePaused = transport.counters().framesSent;
      server.resume();
      const arrived = () => server.frames.flatMap((frame) => decodeFrame(frame).messages).length;
      const kept = sent - transport.counters().droppedQueueFull;
      await until(
        "the queued messages to be sent",
        () => transport.counters().messagesSent === kept,
      );
      await until("its arrival", () => arrived() === kept);
      const frames = transport.counters().framesSent - framesWhilePaused;
      assert.ok(frames < 20, `the 1 MB backlog was sent in ${frames} frames`);
      const proposals = server.frames.flatMap((frame) => decodeFrame(frame).messages)
        .filter(({ message }) => message.type === "propose");
      assert.equal(
        recorder.unsent.length,
        sent - 101 - proposals.length,
        "every dropped proposal is reported",
      );
    } finally {
      server.close();
    }
  }));

test("a lost connection and its unsent proposals are reported once", () =>
  withTransports(async (start) => {
    const logger = new Lines();
    const server = new RawServer();
    const { transport, recorder } = await start(1, { logger });
    try {
      transport.addNode(2, await server.start());
      transport.send(2, [heartbeat(1)]);
      await until("the connection", () => server.frames.length === 1);
      server.pause();
      transport.send(2, [proposal(10_000_000), proposal(1000)]);
      await until("an in-flight frame", () => transport.counters().framesSent === 2);
    } finally {
      server.close();
    }
    await until("the report", () => recorder.unsent.length > 0);
    assert.deepEqual(recorder.unsent, [proposal(1000)], "the first proposal may have arrived");
    await until("further attempts", () => transport.counters().connectionsFailed >= 2);
    assert.deepEqual(recorder.unreachableNodes, [2]);
    assert.equal(transport.counters().connectionsLost, 1);
    assert.equal(logger.warnings.length, 1);
    assert.match(logger.warnings[0]!, /node 2 .* is no longer reachable/);
  }));

test("a small flow-control window loses no messages", () =>
  withTransports(async (start) => {
    const [a, b] = [await start(1), await start(2, { windowBytes: 1024 })];
    a.transport.addNode(2, b.transport.address());
    a.transport.send(2, heartbeats(1));
    await until("the connection", () => b.recorder.items.length === 1);
    for (let round = 0; round < 50; round++) {
      a.transport.send(2, heartbeats(100));
      await setImmediate();
    }
    await until("all messages", () => b.recorder.items.length === 5001);
    assert.equal(a.transport.counters().droppedQueueFull, 0);
  }));

test("a window of 0 disables flow control", () =>
  withTransports(async (start) => {
    const server = new RawServer(welcome({ windowBytes: 0 }));
    try {
      const { transport } = await start(1);
      transport.addNode(2, await server.start());
      server.pause();
      for (let i = 0; i < 10; i++) transport.send(2, [proposal(100_000)]);
      await until("all messages", () => transport.counters().messagesSent === 10);
    } finally {
      server.close();
    }
  }));

test("a message at the size limit arrives, and a larger message is dropped and counted", () =>
  withTransports(async (start) => {
    const messageBytesMax = 3_000_000;
    const [a, b] = [await start(1, { messageBytesMax }), await start(2, { messageBytesMax })];
    a.transport.addNode(2, b.transport.address());
    const overhead = messageWireSize(proposal(messageBytesMax - 100).message) -
      (messageBytesMax - 100);
    const largest = proposal(messageBytesMax - overhead);
    assert.equal(messageWireSize(largest.message), messageBytesMax);
    a.transport.send(2, [heartbeat(1), largest, proposal(messageBytesMax - overhead + 1)]);
    await until("the messages", () => b.recorder.items.length === 2);
    assert.deepEqual(b.recorder.items[1], largest);
    assert.equal(a.transport.counters().droppedOversized, 1);
    await until("the report", () => a.recorder.unsent.length === 1);
    assert.deepEqual(a.recorder.unreachableNodes, []);
  }));

test("a message above the receiver's advertised limit is not sent", () =>
  withTransports(async (start) => {
    const [a, b] = [await start(1), await start(2, { messageBytesMax: 2000 })];
    a.transport.addNode(2, b.transport.address());
    a.transport.send(2, [heartbeat(1)]);
    await until("the connection", () => b.recorder.items.length === 1);
    a.transport.send(2, [proposal(3000), ...heartbeats(500)]);
    await until("the others", () => b.recorder.items.length === 501);
    assert.equal(a.transport.counters().droppedOversized, 1);
    assert.equal(
      a.transport.counters().connectionsLost,
      0,
      "batched frames must also respect the receiver's size limit",
    );
    assert.equal(b.transport.counters().rejectedOversized, 0);
  }));

test("an oversized message queued before the handshake does not break the stream", () =>
  withTransports(async (start) => {
    const [a, b] = [await start(1), await start(2, { messageBytesMax: 2000 })];
    a.transport.addNode(2, b.transport.address());
    a.transport.send(2, [proposal(30_000), heartbeat(1)]);
    await until("the other message", () => b.recorder.items.length === 1);
    await until("the report", () => a.recorder.unsent.length === 1);
    assert.equal(a.transport.counters().droppedOversized, 1);
    assert.equal(a.transport.counters().connectionsLost, 0);
  }));

test("an inbound connection from a peer skips the reconnection backoff", () =>
  withTransports(async (start) => {
    const slow = { backoffMs: 1_000_000, backoffMsMax: 1_000_000 };
    const a = await start(1, slow);
    const gone = await start(2);
    const address = gone.transport.address();
    await gone.transport.close();
    a.transport.addNode(2, address);
    a.transport.send(2, [heartbeat(1)]);
    await until("the failure", () => a.recorder.unreachableNodes.length === 1);
    const b = await start(2, { listen: address });
    b.transport.addNode(1, a.transport.address());
    b.transport.send(1, [heartbeat(5)]);
    await until("the reverse connection", () => a.transport.counters().connectionsOpened === 1);
    a.transport.send(2, [heartbeat(2)]);
    await until("the message", () => b.recorder.items.length === 1);
  }));

/** Runs a test against a TCP server that counts connections and never responds. */
async function withSilentServer(
  run: (address: string, connections: () => number) => Promise<void>,
): Promise<void> {
  const sockets: Socket[] = [];
  const server = createServer((socket) => void sockets.push(socket.on("error", () => {})));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  try {
    await run(`127.0.0.1:${(server.address() as AddressInfo).port}`, () => sockets.length);
  } finally {
    // Close any connections that the client has left open.
    for (const socket of sockets) socket.destroy();
    server.close();
  }
}

test("an inbound connection from a peer restarts a stale connection attempt", () =>
  withSilentServer((address, connections) =>
    withTransports(async (start) => {
      let nowMs = 0;
      const a = await start(1, { nowMs: () => nowMs, connectTimeoutMs: 1_000_000 });
      a.transport.addNode(2, address);
      a.transport.send(2, [heartbeat(1)]);
      await until("the first attempt", () => connections() === 1);
      nowMs = 1_000;
      const b = await start(2);
      b.transport.addNode(1, a.transport.address());
      b.transport.send(1, [heartbeat(2)]);
      await until("the second attempt", () => connections() === 2);
    })
  ));

test("a request that never connects reports that it has not arrived", () =>
  withSilentServer((address) =>
    withTransports(async (start) => {
      const { transport } = await start(1);
      transport.addNode(2, address);
      const sendRequest = (timeoutMs: number) => transport.request(2, Uint8Array.of(1), timeoutMs);
      await assert.rejects(sendRequest(50), {
        mayHaveArrived: false,
        message: /timed out connecting/,
      });
      const pending = sendRequest(1_000_000);
      await transport.close();
      await assert.rejects(pending, { mayHaveArrived: false });
    })
  ));

test("a bootstrapped node connects to all peers eagerly", () =>
  withTransports(async (start) => {
    const [known, added] = [await start(2), await start(3)];
    const transport = new GrpcTransport({
      cluster: "test",
      id: 1,
      listen: "127.0.0.1:0",
      insecure: true,
    });
    try {
      for (const node of [transport, known.transport, added.transport]) node.identify("identity");
      transport.addNode(2, known.transport.address());
      await transport.start({ receive() {}, unreachable() {} });
      transport.addNode(3, added.transport.address());
      await until("both", () => transport.counters().connectionsOpened === 2);
    } finally {
      await transport.close();
    }
  }));

test("a node that is reachable again is logged", () =>
  withTransports(async (start) => {
    const logger = new Lines();
    const a = await start(1, { logger });
    const gone = await start(2);
    const address = gone.transport.address();
    await gone.transport.close();
    a.transport.addNode(2, address);
    a.transport.send(2, [heartbeat(1)]);
    await until("the failure", () => logger.warnings.length === 1);
    await start(2, { listen: address });
    await until("the log line", () => logger.infos.length === 1);
    assert.match(logger.infos[0]!, /node 2 .* is reachable again/);
    assert.equal(logger.warnings.length, 1);
  }));

test("a node that stops cleanly causes no warning, unless it stays down", () =>
  withTransports(async (start) => {
    let now = 0;
    const logger = new Lines();
    const a = await start(1, { logger, nowMs: () => now });
    // A drain that times out would close the connection before the announcement is sent.
    const b = await start(2, { drainMs: 60_000 });
    a.transport.addNode(2, b.transport.address());
    b.transport.addNode(1, a.transport.address());
    a.transport.send(2, [heartbeat(1)]);
    b.transport.send(1, [heartbeat(1)]);
    await until(
      "the connections",
      () => a.transport.connectedMs(2) !== undefined && b.transport.connectedMs(1) !== undefined,
    );
    await b.transport.close();
    await until("a redial", () => a.transport.counters().connectionsFailed > 0);
    assert.deepEqual([logger.infos, logger.warnings], [["node 2 is shutting down"], []]);
    now += 60_000;
    await until("the warning", () => logger.warnings.length === 1);
  }));

test("messages go to a node's new address after an update", () =>
  withTransports(async (start) => {
    const a = await start(1);
    const first = await start(2);
    a.transport.addNode(2, first.transport.address());
    a.transport.send(2, [heartbeat(1)]);
    await until("the first message", () => first.recorder.items.length === 1);
    const second = await start(2);
    a.transport.addNode(2, second.transport.address());
    a.transport.send(2, [heartbeat(2)]);
    await until("the second message", () => second.recorder.items.length === 1);
    assert.deepEqual([first.recorder.commits, second.recorder.commits], [[1], [2]]);
    assert.deepEqual(a.recorder.unreachableNodes, []);
  }));

test("close() delivers queued messages", () =>
  withTransports(async (start) => {
    const [a, b] = [await start(1, { drainMs: 5000 }), await start(2)];
    a.transport.addNode(2, b.transport.address());
    a.transport.send(2, [heartbeat(0)]);
    await until("the connection", () => b.recorder.items.length === 1);
    a.transport.send(2, [...heartbeats(100), proposal(500_000)]);
    await a.transport.close();
    await until("all data", () => b.recorder.items.length === 102);
  }));

test("close() does not wait for a receiver that does not read", () =>
  withTransports(async (start) => {
    const server = new RawServer(welcome());
    try {
      const { transport } = await start(1, { drainMs: 20 });
      transport.addNode(2, await server.start());
      transport.send(2, [heartbeat(1)]);
      await until("the connection", () => server.frames.length === 1);
      server.pause();
      transport.send(2, [proposal(20_000_000), ...heartbeats(5)]);
      await transport.close();
    } finally {
      server.close();
    }
  }));

test("start() fails with LISTEN_FAILED on an address in use, and close() still works", () =>
  withTransports(async (start) => {
    const a = await start(1);
    const other = new GrpcTransport({
      cluster: "test",
      id: 2,
      listen: a.transport.address(),
      insecure: true,
    });
    const handler = { receive() {}, unreachable() {} };
    await assert.rejects(other.start(handler), { code: "LISTEN_FAILED" });
    assert.throws(() => other.address(), { code: "TRANSPORT_STATE" });
    await other.close();
  }));

test("closing a transport during start() releases its port", () =>
  withTransports(async (start) => {
    const first = await start(1);
    const listen = first.transport.address();
    await first.transport.close();
    const transport = new GrpcTransport({ cluster: "test", id: 1, listen, insecure: true });
    const handler = { receive() {}, unreachable() {} };
    const starting = transport.start(handler).catch((error) => error);
    await transport.close();
    await starting;
    await start(1, { listen });
  }));

test("two regions share one stream", () =>
  withTransports(async (start) => {
    const [a, b] = [await start(1), await start(2)];
    a.transport.addNode(2, b.transport.address());
    const propose = createMessage({ type: "timeout-now", to: 4, from: 3, term: 2 });
    a.transport.send(2, [heartbeat(1, 1), { regionId: 2, message: propose }]);
    await until("both", () => b.recorder.items.length === 2);
    assert.deepEqual(b.recorder.items.map(({ regionId }) => regionId), [1, 2]);
    assert.equal(b.transport.counters().connectionsAccepted, 1);
  }));
