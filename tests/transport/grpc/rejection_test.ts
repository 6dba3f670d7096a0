import { test } from "node:test";
import assert from "node:assert/strict";
import * as grpc from "@grpc/grpc-js";
import protobuf from "protobufjs/minimal.js";
import { createMessage } from "../../../src/raft/mod.ts";
import { NO_ID } from "../../../src/transport/processes.ts";
import {
  decodeReply,
  encodeFrame,
  encodeHello,
  encodeMessage,
  type Hello,
} from "../../../src/transport/wire/mod.ts";
import { HELLO, RawClient, RawServer, rejections, welcome, withTransports } from "./support.ts";
import { heartbeat, Lines, proposal } from "../support.ts";
import { until } from "../../harness/wait.ts";

const { Writer } = protobuf;

/** Wraps raw message bytes in a frame for region 1. */
function rawMessage(message: Uint8Array): Uint8Array {
  const item = Writer.create().uint32(0x08).uint32(1).uint32(0x12).bytes(message).finish();
  return Writer.create().uint32(0x12).bytes(item).finish();
}

function join(...parts: Uint8Array[]): Uint8Array {
  return Uint8Array.from(parts.flatMap((part) => [...part]));
}

const UNKNOWN_TYPE = Uint8Array.of(0x08, 99);
const BEYOND = Writer.create().uint32(0x08).uint32(8).uint32(0x20).uint64(
  "9007199254740992" as never,
)
  .finish();

function rejectsHello(
  title: string,
  changes: Partial<Hello>,
  counter: string,
  reason: RegExp,
): void {
  test(`a stream is rejected if it ${title}`, () =>
    withTransports(async (start) => {
      const logger = new Lines();
      const { transport, recorder } = await start(1, { logger });
      for (let attempt = 1; attempt <= 3; attempt++) {
        const client = new RawClient(transport.address());
        client.send(encodeHello({ ...HELLO, ...changes }));
        const { code, details } = await client.ended();
        assert.equal(code, grpc.status.FAILED_PRECONDITION);
        assert.match(details, reason);
        assert.deepEqual(client.replies, []);
        assert.deepEqual(rejections(transport), { [counter]: attempt });
        client.close();
      }
      assert.equal(logger.warnings.length, 1, "logged once, not at every attempt");
      assert.match(logger.warnings[0]!, reason);
      const good = new RawClient(transport.address());
      await good.open();
      good.send(encodeFrame([heartbeat(1)]));
      await until("the message", () => recorder.items.length === 1);
      good.close();
    }));
}

test("a replica without a node ID says that it waits, and not its placeholder", () =>
  withTransports(async (start) => {
    const { transport } = await start(NO_ID);
    const client = new RawClient(transport.address());
    client.send(encodeHello(HELLO));
    assert.match((await client.ended()).details, /dialed replica has no data, and waits/);
    client.close();
  }));

rejectsHello(
  "comes from another cluster",
  { clusterId: "other" },
  "rejectedCluster",
  /cluster must be "test": found "other"/,
);
rejectsHello(
  "targets another node",
  { toNode: 3 },
  "rejectedTarget",
  /dialed node 3 but reached node 1/,
);
rejectsHello(
  "uses another protocol version",
  { protocolVersion: 2 },
  "rejectedHandshake",
  /no common protocol version: the listener supports 1 to 1, the dialer 2 to 2/,
);
test("a dialer that also supports newer protocol versions gets the highest common one", () =>
  withTransports(async (start) => {
    const { transport } = await start(1);
    const client = new RawClient(transport.address());
    client.send(encodeHello({ ...HELLO, protocolVersionMax: 9 }));
    const reply = await until("the welcome", () => client.replies[0]);
    assert.equal(decodeReply(reply).welcome?.protocolVersion, 1);
    client.close();
  }));

rejectsHello("comes from node 0", { fromNode: 0 }, "rejectedHandshake", /sender node ID 0/);
rejectsHello("claims the receiver's ID", { fromNode: 1 }, "rejectedHandshake", /sender node ID 1/);

test("a stream from another cluster with the same name is rejected", () =>
  withTransports(async (start) => {
    const { transport } = await start(1);
    transport.identify("one");
    for (const [identity, reason] of [["two", /its identity is two$/], ["", /not bootstrapped/]]) {
      const client = new RawClient(transport.address());
      client.send(encodeHello({ ...HELLO, identity: identity as string }));
      const { code, details } = await client.ended();
      assert.equal(code, grpc.status.FAILED_PRECONDITION);
      assert.match(details, reason as RegExp);
      client.close();
    }
    assert.deepEqual(rejections(transport), { rejectedCluster: 2 });
  }));

test("a handshake is deferred until the node bootstraps, or rejected on timeout", () =>
  withTransports(async (start) => {
    const { transport, recorder } = await start(1, { connectTimeoutMs: 2000 });
    const hello = encodeHello({ ...HELLO, identity: "one" });
    const early = new RawClient(transport.address());
    early.send(hello);
    const { details } = await early.ended();
    assert.match(details, /this node has not bootstrapped or joined a cluster yet/);
    early.close();

    const [deferred, foreign] = [1, 2].map(() => new RawClient(transport.address()));
    deferred.send(hello);
    await until("it waits", () => transport.counters().connectionsAccepted === 0);
    transport.identify("one");
    await until("the welcome", () => deferred.replies.length === 1);
    deferred.send(encodeFrame([heartbeat(1)]));
    await until("the message", () => recorder.items.length === 1);
    foreign.send(encodeHello({ ...HELLO, fromNode: 8, identity: "two" }));
    assert.match((await foreign.ended()).details, /belongs to another cluster/);
    for (const client of [deferred, foreign]) client.close();
  }));

test("a stream that does not start with a valid hello is rejected", () =>
  withTransports(async (start) => {
    const { transport, recorder } = await start(1);
    const openings = [encodeFrame([heartbeat(1)]), new Uint8Array(0), Uint8Array.of(0x0a, 9, 1)];
    for (const [i, opening] of openings.entries()) {
      const client = new RawClient(transport.address());
      client.send(opening);
      assert.equal((await client.ended()).code, grpc.status.FAILED_PRECONDITION);
      assert.deepEqual(rejections(transport), { rejectedHandshake: i + 1 });
      client.close();
    }
    assert.deepEqual(recorder.items, []);
  }));

test("a silent stream is rejected after connectTimeoutMs", () =>
  withTransports(async (start) => {
    // Use a generous timeout: on a busy machine the connection could expire before the stream.
    const { transport } = await start(1, { connectTimeoutMs: 2000 });
    const client = new RawClient(transport.address());
    const { code, details } = await client.ended();
    assert.equal(code, grpc.status.FAILED_PRECONDITION);
    assert.match(details, /no hello within 2000 ms/);
    client.close();
  }));

test("a message with an unknown type or out-of-range integer is skipped and logged once", () =>
  withTransports(async (start) => {
    const logger = new Lines();
    const { transport, recorder } = await start(1, { logger });
    const client = new RawClient(transport.address());
    await client.open();
    for (let i = 1; i <= 5; i++) {
      const good = encodeFrame([heartbeat(i)]);
      client.send(join(rawMessage(UNKNOWN_TYPE), good, rawMessage(BEYOND), rawMessage(BEYOND)));
    }
    await until("the valid messages", () => recorder.items.length === 5);
    assert.deepEqual(recorder.commits, [1, 2, 3, 4, 5]);
    assert.deepEqual(rejections(transport), { rejectedUnknownType: 5, rejectedIntegerRange: 10 });
    assert.equal(logger.warnings.length, 2);
    assert.match(logger.warnings[0]!, /node 9: .* type 99/);
    assert.match(logger.warnings[1]!, /node 9: .* Message.term .* found 9007199254740992/);
    assert.equal(client.status, undefined, "the stream stays open");
    client.close();
  }));

test("a local-only message is rejected", () =>
  withTransports(async (start) => {
    const { transport, recorder } = await start(1);
    const client = new RawClient(transport.address());
    await client.open();
    client.send(join(rawMessage(Uint8Array.of(0x08, 10)), encodeFrame([heartbeat(1)])));
    await until("the valid message", () => recorder.items.length === 1);
    assert.deepEqual(rejections(transport), { rejectedUnknownType: 1 });
    client.close();
  }));

test("a malformed frame ends only its own stream", () =>
  withTransports(async (start) => {
    const logger = new Lines();
    const { transport, recorder } = await start(1, { logger });
    for (let attempt = 1; attempt <= 3; attempt++) {
      const client = new RawClient(transport.address());
      await client.open();
      client.send(join(encodeFrame([heartbeat(1)]), Uint8Array.of(0x12, 200, 1, 0)));
      const { code, details } = await client.ended();
      assert.equal(code, grpc.status.INVALID_ARGUMENT);
      assert.match(details, /Frame.messages .* 19 \+ 200 > 20/);
      client.close();
    }
    assert.deepEqual(rejections(transport), { rejectedMalformed: 3 });
    assert.equal(logger.warnings.length, 1);
    const client = new RawClient(transport.address());
    await client.open();
    client.send(encodeFrame([heartbeat(7)]));
    await until("the valid message", () => recorder.commits.includes(7));
    assert.deepEqual(recorder.commits, [7], "no message of a rejected frame is delivered");
    client.close();
  }));

test("the receiver accepts messages up to its size limit and rejects larger messages", () =>
  withTransports(async (start) => {
    const messageBytesMax = 2000;
    const logger = new Lines();
    const { transport, recorder } = await start(1, { messageBytesMax, logger });
    const client = new RawClient(transport.address());
    await client.open();
    const context = (length: number) =>
      createMessage({ type: "propose", context: new Uint8Array(length) });
    const overhead = encodeMessage(context(1900)).length - 1900;
    const send = (length: number) =>
      client.send(encodeFrame([{ regionId: 1, message: context(length - overhead) }]));
    send(messageBytesMax);
    send(messageBytesMax + 1);
    send(messageBytesMax + 1);
    send(1500);
    await until("two messages", () => recorder.items.length === 2);
    assert.deepEqual(rejections(transport), { rejectedOversized: 2 });
    assert.equal(logger.warnings.length, 1, "logged once");
    assert.match(logger.warnings[0]!, /node 9: .*2001/);
    assert.equal(client.status, undefined, "the stream stays open");
    client.close();
  }));

test("an oversized frame ends its stream, is counted and is logged once", () =>
  withTransports(async (start) => {
    const logger = new Lines();
    const { transport, recorder } = await start(1, { messageBytesMax: 2000, logger });
    for (let attempt = 1; attempt <= 3; attempt++) {
      const client = new RawClient(transport.address());
      await client.open();
      client.send(new Uint8Array(100_000));
      assert.equal((await client.ended()).code, grpc.status.RESOURCE_EXHAUSTED);
      assert.deepEqual(rejections(transport), { rejectedOversized: attempt });
      client.close();
    }
    assert.equal(logger.warnings.length, 1);
    assert.match(logger.warnings[0]!, /node 9.*larger than max/);
    const client = new RawClient(transport.address());
    await client.open();
    client.send(encodeFrame([heartbeat(7)]));
    await until("the valid message", () => recorder.items.length === 1);
    client.close();
  }));

test("a node's new stream replaces its old stream", () =>
  withTransports(async (start) => {
    const { transport, recorder } = await start(1);
    const older = new RawClient(transport.address());
    await older.open();
    const newer = new RawClient(transport.address());
    await newer.open();
    assert.equal((await older.ended()).code, grpc.status.ABORTED);
    newer.send(encodeFrame([heartbeat(1)]));
    await until("the message", () => recorder.items.length === 1);
    assert.equal(transport.counters().connectionsAccepted, 2);
    older.close();
    newer.close();
  }));

test("a rejected dialer reports and logs the failure once and keeps retrying", () =>
  withTransports(async (start) => {
    const logger = new Lines();
    const a = await start(1, { logger });
    const b = await start(2, { cluster: "other" });
    a.transport.addNode(2, b.transport.address());
    a.transport.send(2, [heartbeat(1), proposal(1)]);
    await until("several attempts", () => a.transport.counters().connectionsFailed >= 3);
    assert.deepEqual(a.recorder.unreachableNodes, [2]);
    assert.equal(a.recorder.unsent.length, 1);
    assert.equal(logger.warnings.length, 1);
    assert.match(logger.warnings[0]!, /node 2 .* cannot be reached: cluster must be "other"/);
    assert.ok(b.transport.counters().rejectedCluster >= 3);
    assert.deepEqual(b.recorder.items, []);
  }));

for (
  const [title, reply, reason] of [
    ["has the wrong node ID", welcome({ node: 3 }), /from node 3 with protocol version 1/],
    ["has another protocol version", welcome({ protocolVersion: 9 }), /with protocol version 9/],
    ["sends a malformed welcome", Uint8Array.of(1, 2, 3), /cannot decode the peer's response/],
    ["does not respond", null, /no response within 200 ms/],
  ] as const
) {
  test(`a dialer sends no messages to a peer that ${title}`, () =>
    withTransports(async (start) => {
      const server = new RawServer(reply);
      try {
        const logger = new Lines();
        const connectTimeoutMs = reply === null ? 200 : undefined;
        const { transport, recorder } = await start(1, { logger, connectTimeoutMs });
        transport.addNode(2, await server.start());
        transport.send(2, [heartbeat(1)]);
        await until("two attempts", () => transport.counters().connectionsFailed >= 2);
        assert.deepEqual(recorder.unreachableNodes, [2]);
        assert.equal(logger.warnings.length, 1);
        assert.match(logger.warnings[0]!, reason);
        assert.deepEqual(server.frames, []);
      } finally {
        server.close();
      }
    }));
}
