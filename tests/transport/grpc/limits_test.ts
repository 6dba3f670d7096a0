import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { once } from "node:events";
import http2 from "node:http2";
import { connect, type Socket } from "node:net";
import { test } from "node:test";
import { PIECE_BYTES } from "../../../src/transport/net/budget.ts";
import { setTimeout } from "node:timers";
import { setImmediate } from "node:timers/promises";
import { ConnectionSlots } from "../../../src/transport/grpc/connections.ts";
import {
  FIRST_MESSAGE_BYTES_MAX,
  HANDSHAKE_BYTES_MAX,
  HandshakeBudget,
  HANDSHAKES_BYTES_MAX,
  MessageMeter,
  PEER_HEADER_BYTES_MAX,
} from "../../../src/transport/grpc/call_limits.ts";
import { frameOf } from "../../../src/server/client_port/frame.ts";
import { encodeFrame, encodeHello } from "../../../src/transport/wire/mod.ts";
import { HELLO, RawClient, rejections, withTransports } from "./support.ts";
import { LoopbackProxy } from "../loopback_proxy.ts";
import { proposal } from "../support.ts";
import { until } from "../../harness/wait.ts";

/** A pool of connections that send nothing and reconnect when closed. */
class SilentConnections {
  readonly #port: number;
  readonly #open = new Set<Socket>();
  #ended = false;

  constructor(address: string, count: number) {
    this.#port = Number(address.split(":")[1]);
    for (let at = 0; at < count; at++) this.#connect();
  }

  /** Number of established connections. */
  get count(): number {
    return [...this.#open].filter(({ connecting }) => !connecting).length;
  }

  close(): void {
    this.#ended = true;
    for (const socket of this.#open) socket.destroy();
  }

  #connect(): void {
    const socket = connect(this.#port, "127.0.0.1").resume();
    this.#open.add(socket);
    socket.on("error", () => {});
    socket.on("close", () => {
      this.#open.delete(socket);
      if (!this.#ended) setTimeout(() => this.#connect(), 50);
    });
  }
}

/** Starts a call with raw bytes and leaves it open. */
function startCall(
  session: http2.ClientHttp2Session,
  method: string,
  bytes: Uint8Array,
  headers: Record<string, string> = {},
): http2.ClientHttp2Stream {
  const stream = session.request({
    ":method": "POST",
    ":path": `/flaredb.raft.v1.RaftService/${method}`,
    "content-type": "application/grpc",
    te: "trailers",
    ...headers,
  });
  stream.on("error", () => {}).resume().write(bytes);
  return stream;
}

async function statusOf(stream: http2.ClientHttp2Stream): Promise<string> {
  let status = "";
  const note = (headers: Record<string, unknown>): void => {
    status = String(headers["grpc-status"] ?? status);
  };
  stream.on("response", note).on("trailers", note);
  await until("the status", () => status !== "");
  stream.destroy();
  return status;
}

test("silent connections neither block a new peer nor evict a connected peer", () =>
  withTransports(async (start) => {
    const { transport } = await start(1, { connectionsMax: 20 });
    const clients = [new RawClient(transport.address())];
    await clients[0]!.open({ fromNode: 7 });
    const silent = new SilentConnections(transport.address(), 22);
    try {
      await until("the connections are open", () => silent.count >= 18);
      clients.push(new RawClient(transport.address()));
      await clients[1]!.open({ fromNode: 8 });
      assert.equal(clients[0]!.status, undefined);
      assert.equal(transport.counters().connectionsAccepted, 2);
    } finally {
      silent.close();
      for (const client of clients) client.close();
    }
  }));

test("a connection without a handshake times out", () =>
  withTransports(async (start) => {
    const { transport } = await start(1, { connectTimeoutMs: 20 });
    const socket = connect(Number(transport.address().split(":")[1]), "127.0.0.1").resume();
    let closed = false;
    socket.on("error", () => {}).on("close", () => closed = true);
    await until("its end", () => closed);
  }));

test("at the connection limit, an unidentified connection is evicted before a member's", () => {
  const ended: string[] = [];
  const slots = new ConnectionSlots({
    connectionsMax: 3,
    identifyMs: 60_000,
    isKnown: (nodeId) => nodeId === 2,
  });
  const add = (remoteAddress: string, remotePort: number, nodeId?: number): void => {
    let close = (): void => {};
    slots.add({
      remoteAddress,
      remotePort,
      destroy: () => {
        ended.push(`${remoteAddress}:${remotePort}`);
        close();
      },
      once: (_event, listener) => close = listener,
    });
    if (nodeId !== undefined) slots.identify(`${remoteAddress}:${remotePort}`, nodeId);
  };
  add("a", 1, 2);
  add("a", 2, 9);
  add("b", 3, 2);
  add("c", 4);
  assert.deepEqual(
    ended,
    ["c:4"],
    "a silent connection is evicted first, even if it is the newest",
  );
  slots.identify("a:2", 2);
  slots.close();
  assert.equal(ended.length, 4);
});

test("a peer request is subject to a size limit and a timeout", () =>
  withTransports(async (start) => {
    // Both calls must finish before the unidentified connection closes, at twice this timeout.
    const { transport } = await start(1, { connectTimeoutMs: 1500 });
    const session = http2.connect(`http://${transport.address()}`);
    const sendPrefix = (head: number[]) =>
      statusOf(startCall(session, "Ask", Uint8Array.from(head)));
    try {
      // Send only length prefixes: first for 1 MiB, then for 16 bytes.
      assert.equal(await sendPrefix([0, 0, 16, 0, 0]), "8", "RESOURCE_EXHAUSTED");
      assert.equal(await sendPrefix([0, 0, 0, 0, 16]), "4", "DEADLINE_EXCEEDED");
    } finally {
      await setImmediate();
      session.destroy();
    }
  }));

test("connectionsMax must be at least 2", async () => {
  await withTransports(async (start) => {
    await assert.rejects(start(1, { connectionsMax: 1 }), { code: "INVALID_CONFIG" });
    await start(1, { connectionsMax: 2 });
  });
});

/** A hello whose handshake is deferred, because the receiving node has not bootstrapped. */
const PENDING_HELLO = frameOf(encodeHello({ ...HELLO, identity: "one" }));
const LARGE_PREFIX = frameOf(new Uint8Array(), FIRST_MESSAGE_BYTES_MAX + 1);

for (
  const [title, method, parts, status, counter] of [
    ["a large first message", "Deliver", [LARGE_PREFIX], "8", "rejectedOversized"],
    ["a large first message", "SendSnapshot", [LARGE_PREFIX], "8", "rejectedOversized"],
    ["a compressed message", "Deliver", [Uint8Array.of(1, 0, 0, 0, 9)], "12", "rejectedMalformed"],
    [
      "too many bytes",
      "Deliver",
      [PENDING_HELLO, frameOf(new Uint8Array(HANDSHAKE_BYTES_MAX), 1)],
      "8",
      "rejectedOversized",
    ],
  ] as const
) {
  test(`${method} rejects ${title} before the handshake`, () =>
    withTransports(async (start) => {
      const { transport } = await start(1, { connectTimeoutMs: 30_000 });
      const session = http2.connect(`http://${transport.address()}`);
      try {
        assert.equal(await statusOf(startCall(session, method, Buffer.concat(parts))), status);
        assert.deepEqual(rejections(transport), { [counter]: 1 });
      } finally {
        await setImmediate();
        session.destroy();
      }
    }));
}

test("the flow-control window widens only after the handshake", () =>
  withTransports(async (start) => {
    const windowBytes = 3_000_000;
    const { transport } = await start(1, { windowBytes, connectTimeoutMs: 30_000 });
    const proxy = await LoopbackProxy.start(transport.address());
    const session = http2.connect(`http://${proxy.address}`).on("error", () => {});
    try {
      const settings: http2.Settings[] = [];
      session.on("remoteSettings", (received) => settings.push(received));
      const stream = startCall(session, "Deliver", PENDING_HELLO);
      await until("the settings", () => settings.length === 1);
      assert.equal(settings[0]!.initialWindowSize, 65_535);
      assert.equal(settings[0]!.maxConcurrentStreams, 16);

      transport.identify("one");
      await once(stream, "data");
      await new Promise((resolve) => session.ping(resolve));
      assert.equal(settings[1]!.initialWindowSize, 2 * windowBytes);
      // No further window update reaches the sender.
      proxy.backward.hold();
      stream.write(frameOf(encodeFrame([proposal(windowBytes - 1000)])));
      await until("the frame", () => transport.counters().messagesReceived === 1);
    } finally {
      await setImmediate();
      session.destroy();
      await proxy.close();
    }
  }));

test("MessageMeter finds an oversized message at every chunk size", () => {
  const messages = [3, 0, 20].map((length) => frameOf(new Uint8Array(length).fill(255)));
  const bytes = Buffer.concat([...messages, frameOf(new Uint8Array(), 21)]);
  for (let size = 1; size <= bytes.length; size++) {
    const meter = new MessageMeter(20);
    let at = 0;
    for (; at + size < bytes.length; at += size) {
      assert.equal(meter.check(bytes.subarray(at, at + size)), undefined);
    }
    assert.match(meter.check(bytes.subarray(at))!.details, /21 of 20 bytes/);
  }
});

test("ConnectionSlots closes a connection through its replacement socket", () => {
  const closed: string[] = [];
  const socket = (name: string) => ({
    remoteAddress: "a",
    remotePort: 1,
    destroy: () => closed.push(name),
    once() {},
  });
  const slots = new ConnectionSlots({ connectionsMax: 2, identifyMs: 60_000, isKnown: () => true });
  slots.add(socket("original"));
  slots.replaceSocket(socket("replacement"));
  slots.identify("a:1", 2);
  slots.close();
  assert.deepEqual(closed, ["replacement"]);
});

test("the handshake budget charges each chunk, and leaves room for another address", () => {
  const budget = new HandshakeBudget();
  const chunk = new Uint8Array(1);
  const flood = budget.open("10.0.0.1:1");
  let chunks = 0;
  while (flood.add(chunk)) chunks++;
  assert.ok(chunks < HANDSHAKES_BYTES_MAX / PIECE_BYTES);
  assert.equal(budget.open("10.0.0.1:2").add(chunk), false);
  assert.equal(budget.open("10.0.0.2:1").add(chunk), true);
  flood.release();
  assert.equal(budget.open("10.0.0.1:2").add(chunk), true);
});

test("unfinished handshakes share one budget, and a short hello still passes", () =>
  withTransports(async (start) => {
    const { transport } = await start(1, { connectTimeoutMs: 60_000 });
    const unfinished = frameOf(new Uint8Array(60_000), 1);
    const sessions = Array.from(
      { length: Math.ceil(HANDSHAKES_BYTES_MAX / unfinished.length / 16) },
      () => http2.connect(`http://${transport.address()}`).on("error", () => {}),
    );
    const client = new RawClient(transport.address());
    try {
      for (const session of sessions) {
        for (let at = 0; at < 16; at++) startCall(session, "Deliver", unfinished);
      }
      await until("a rejection", () => transport.counters().rejectedOversized > 0);
      await client.open();
    } finally {
      client.close();
      await setImmediate();
      for (const session of sessions) session.destroy();
    }
  }));

test("a call with large headers is rejected", () =>
  withTransports(async (start) => {
    const { transport } = await start(1);
    const session = http2.connect(`http://${transport.address()}`);
    try {
      const headers = { padding: "x".repeat(PEER_HEADER_BYTES_MAX) };
      assert.equal(await statusOf(startCall(session, "Deliver", Uint8Array.of(0), headers)), "8");
    } finally {
      await setImmediate();
      session.destroy();
    }
  }));

test("a node can send large frames only while it is a member or registered", () =>
  withTransports(async (start) => {
    const { transport, recorder } = await start(1);
    let isMember = false;
    Object.assign(recorder, { isMember: () => isMember });
    const client = new RawClient(transport.address());
    const large = encodeFrame([proposal(FIRST_MESSAGE_BYTES_MAX)]);
    const delivers = async (frame: Uint8Array): Promise<void> => {
      const before = recorder.items.length;
      client.send(frame);
      await until("the message", () => recorder.items.length > before);
    };
    try {
      await client.open();
      await delivers(encodeFrame([proposal(60_000)]));
      isMember = true;
      await delivers(large);
      isMember = false;
      transport.addNode(HELLO.fromNode, "127.0.0.1:1");
      await delivers(large);
      transport.removeNode(HELLO.fromNode);
      client.send(large);
      assert.match((await client.ended()).details, /not a known member/);
    } finally {
      client.close();
    }
  }));
