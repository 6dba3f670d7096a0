import { test } from "node:test";
import assert from "node:assert/strict";
import * as fc from "fast-check";
import { createEntry, createMessage, type Message } from "../../../src/raft/mod.ts";
import {
  decodeFrame,
  decodeHello,
  decodeMessage,
  decodeReply,
  encodeFrame,
  encodeHello,
  encodeMessage,
  encodeReply,
  frameItemSize,
  messageWireSize,
  NO_WAITERS,
  NODE_REGION_ID,
  nodeHeartbeat,
} from "../../../src/transport/wire/mod.ts";
import {
  asText,
  decodeBySchema,
  encodeBySchema,
  message,
  messageFields,
  record,
} from "./support.ts";

test("every message field round-trips", async () => {
  await fc.assert(fc.property(message, (value) => {
    const bytes = encodeMessage(value);
    assert.equal(bytes.length, messageWireSize(value));
    assert.deepEqual(decodeMessage(bytes), value);
  }));
});

test("encodeMessage() produces the same bytes as protobufjs", async () => {
  await fc.assert(fc.property(message, (value) => {
    const fields = messageFields(value);
    assert.deepEqual(encodeMessage(value), encodeBySchema("eraftpb.Message", fields));
    assert.deepEqual(
      asText(decodeBySchema("eraftpb.Message", encodeMessage(value))),
      asText(fields),
    );
  }));
});

test("decodeMessage() reads messages encoded by protobufjs", async () => {
  await fc.assert(fc.property(message, (value) => {
    assert.deepEqual(decodeMessage(encodeBySchema("eraftpb.Message", messageFields(value))), value);
  }));
});

/** Clears the field that would be a signal in a message of this type. */
function withoutSignal(value: Message): Message {
  if (value.type === "append-response") return { ...value, context: undefined };
  if (value.type === "heartbeat-response") {
    return { ...value, reject: false, index: 0, priority: 0, logTerm: 0, rejectHint: 0 };
  }
  if (value.type === "timeout-now") return { ...value, reject: false };
  return value.type === "heartbeat" ? { ...value, index: 0 } : value;
}

test("signals travel in named fields, and are never read from the Raft message", () => {
  const encode = (item: object) => encodeBySchema("flaredb.raft.v1.Frame", { messages: [item] });
  const signals = [
    [{ type: "append-response", context: NO_WAITERS }, { noWaiters: true }],
    [{ type: "heartbeat-response", reject: true }, { wakeUp: true }],
    [{ type: "heartbeat-response", index: 13 }, { writeTicks: 13 }],
    [{ type: "heartbeat-response", priority: 3, rejectHint: 900 }, {
      leaderPriority: 3,
      healthyMs: 900,
    }],
    [{ type: "heartbeat-response", logTerm: 2, rejectHint: 7 }, { probeHop: 2, probeMember: 7 }],
    [{ type: "timeout-now", reject: true }, { isRequested: true }],
    [{ type: "heartbeat", index: 77 }, { quiesceIncarnation: 77 }],
  ] as const;
  for (const [fields, named] of signals) {
    const message = createMessage({ from: 1, to: 2, ...fields });
    const plain = withoutSignal(message);
    const bytes = encodeFrame([{ regionId: 5, message }]);
    assert.deepEqual(bytes, encode({ regionId: 5, message: messageFields(plain), ...named }));
    assert.deepEqual(decodeFrame(bytes).messages, [{ regionId: 5, message }]);
    assert.ok(bytes.length <= frameItemSize(5, messageWireSize(message)));
    const unnamed = encode({ regionId: 5, message: messageFields(message) });
    assert.deepEqual(decodeFrame(unnamed).messages, [{ regionId: 5, message: plain }]);
  }
  const fields = { incarnation: 77, outages: 2 };
  const heartbeat = nodeHeartbeat(fields);
  assert.deepEqual(encodeFrame([heartbeat]), encode({ nodeHeartbeat: fields }));
  assert.deepEqual(decodeFrame(encodeFrame([heartbeat])).messages, [heartbeat]);
  const reserved = encode({ regionId: NODE_REGION_ID, message: messageFields(heartbeat.message) });
  assert.equal(decodeFrame(reserved).rejected[0]?.code, "WIRE_INTEGER_RANGE");
});

test("the sender's clock travels with any message, unless it is not a finite number", () => {
  const item = { regionId: 5, message: createMessage({ type: "vote-response", from: 1, to: 2 }) };
  for (const plain of [item, nodeHeartbeat({ incarnation: 77, outages: 2 })]) {
    const timed = { ...plain, wallMs: 1_700_000_000_000 };
    assert.deepEqual(decodeFrame(encodeFrame([timed])).messages, [timed]);
    assert.deepEqual(decodeFrame(encodeFrame([{ ...plain, wallMs: Infinity }])).messages, [plain]);
  }
  const size = frameItemSize(5, messageWireSize(item.message), 1);
  assert.equal(encodeFrame([{ ...item, wallMs: 1 }]).length, size);
});

test("a multi-region frame preserves message order and matches the schema", async () => {
  const regionId = fc.integer({ min: 1, max: NODE_REGION_ID - 1 });
  const items = fc.array(record({ regionId, message: message.map(withoutSignal) }), {
    maxLength: 6,
  });
  await fc.assert(fc.property(items, (value) => {
    const bytes = encodeFrame(value);
    assert.deepEqual(decodeFrame(bytes), { messages: value, rejected: [] });
    const messages = value.map((item) => ({
      regionId: item.regionId,
      message: messageFields(item.message),
    }));
    assert.deepEqual(bytes, encodeBySchema("flaredb.raft.v1.Frame", { messages }));
  }));
});

test("handshake messages round-trip and match the schema", async () => {
  const name = fc.string({ minLength: 1, maxLength: 20, unit: "grapheme" })
    .filter((text) => text.isWellFormed() && new TextEncoder().encode(text).length <= 128);
  const positive = fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER });
  const version = fc.integer({ min: 1, max: 2 ** 31 });
  const features = fc.array(name, { maxLength: 4 });
  await fc.assert(
    fc.property(version, name, positive, positive, features, (v, id, from, to, list) => {
      const hello = {
        protocolVersion: v,
        clusterId: id,
        fromNode: from,
        toNode: to,
        features: list,
        identity: list[0] ?? "",
        process: id,
      };
      assert.deepEqual(decodeHello(encodeHello(hello)), hello);
      assert.deepEqual(encodeHello(hello), encodeBySchema("flaredb.raft.v1.Frame", { hello }));
      const welcome = {
        protocolVersion: v,
        node: from,
        features: list,
        messageBytesMax: to,
        windowBytes: from,
        process: id,
      };
      const reply = { welcome, receivedBytes: to, probe: v % 2 === 0, stopping: v % 3 === 0 };
      assert.deepEqual(decodeReply(encodeReply(reply)), reply);
      assert.deepEqual(encodeReply(reply), encodeBySchema("flaredb.raft.v1.Reply", reply));
    }),
  );
});

test("an empty context decodes as undefined", () => {
  const empty = new Uint8Array(0);
  const value = createMessage({
    type: "append",
    term: 4,
    context: empty,
    entries: [createEntry({ index: 1, term: 4, context: empty })],
  });
  const decoded = decodeMessage(encodeMessage(value));
  assert.equal(decoded.context, undefined);
  assert.equal(decoded.entries[0]!.context, undefined);
  assert.equal(decoded.entries[0]!.index, 1);
});

test("priority falls back to the deprecated field", () => {
  const read = (fields: Record<string, unknown>) =>
    decodeMessage(encodeBySchema("eraftpb.Message", { msgType: 5, ...fields })).priority;
  assert.equal(read({ deprecatedPriority: 7 }), 7);
  assert.equal(read({ deprecatedPriority: 7, priority: 9 }), 9);
  assert.equal(read({ deprecatedPriority: 7, priority: -9 }), -9);
});

test("a decoded command is a view of its frame unless the frame is much larger", () => {
  const small = createMessage({
    type: "append",
    entries: [createEntry({ index: 1, term: 1, command: new Uint8Array(200).fill(7) })],
  });
  const large = createMessage({
    type: "append",
    entries: [createEntry({ index: 1, term: 1, command: new Uint8Array(2000) })],
  });
  const alone = encodeFrame([{ regionId: 1, message: small }]);
  const together = encodeFrame([{ regionId: 1, message: small }, { regionId: 2, message: large }]);
  const command = (frame: Uint8Array, at: number) =>
    decodeFrame(frame).messages[at]!.message.entries[0]!.command;
  assert.equal(command(alone, 0).buffer, alone.buffer);
  assert.notEqual(command(together, 0).buffer, together.buffer);
  assert.equal(command(together, 1).buffer, together.buffer);
  assert.deepEqual(command(together, 0), new Uint8Array(200).fill(7));
});
