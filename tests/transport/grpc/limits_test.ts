import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { once } from "node:events";
import http2 from "node:http2";
import { connect, type Socket } from "node:net";
import { test } from "node:test";
import { setTimeout } from "node:timers";
import { ConnectionPlaces } from "../../../src/transport/grpc/connections.ts";
import {
  FIRST_MESSAGE_BYTES_MAX,
  HANDSHAKE_BYTES_MAX,
  MessageMeter,
} from "../../../src/transport/grpc/call_limits.ts";
import { frameOf } from "../../../src/grpc/server/frame.ts";
import { encodeFrame, encodeHello } from "../../../src/wire/mod.ts";
import { HELLO, RawClient, refusals, withTransports } from "./support.ts";
import { LoopbackProxy } from "../loopback_proxy.ts";
import { proposal, until } from "../support.ts";

/** Connections that say nothing, and are opened again when they are closed. */
class SilentConnections {
  readonly #port: number;
  readonly #open = new Set<Socket>();
  #ended = false;

  constructor(address: string, count: number) {
    this.#port = Number(address.split(":")[1]);
    for (let at = 0; at < count; at++) this.#connect();
  }

  /** Those that are open now. */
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
): http2.ClientHttp2Stream {
  const stream = session.request({
    ":method": "POST",
    ":path": `/flaredb.raft.v1.RaftService/${method}`,
    "content-type": "application/grpc",
    te: "trailers",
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

test("silent connections cannot keep a node out, nor drive out one that is in", () =>
  withTransports(async (start) => {
    const { transport } = await start(1, { connectionsMax: 20 });
    const clients = [new RawClient(transport.address())];
    await clients[0]!.open({ fromNode: 7 });
    const silent = new SilentConnections(transport.address(), 22);
    try {
      await until("they are open", () => silent.count >= 18);
      clients.push(new RawClient(transport.address()));
      await clients[1]!.open({ fromNode: 8 });
      assert.equal(clients[0]!.status, undefined);
      assert.equal(transport.counters().connectionsAccepted, 2);
    } finally {
      silent.close();
      for (const client of clients) client.close();
    }
  }));

test("a connection that says nothing is closed", () =>
  withTransports(async (start) => {
    const { transport } = await start(1, { connectTimeoutMs: 20 });
    const socket = connect(Number(transport.address().split(":")[1]), "127.0.0.1").resume();
    let closed = false;
    socket.on("error", () => {}).on("close", () => closed = true);
    await until("its end", () => closed);
  }));

test("where all places are taken a stranger loses its own before a member does", () => {
  const ended: string[] = [];
  const places = new ConnectionPlaces({
    connectionsMax: 3,
    identifyMs: 60_000,
    isKnown: (nodeId) => nodeId === 2,
  });
  const take = (remoteAddress: string, remotePort: number, nodeId?: number): void => {
    let close = (): void => {};
    places.take({
      remoteAddress,
      remotePort,
      destroy: () => {
        ended.push(`${remoteAddress}:${remotePort}`);
        close();
      },
      once: (_event, listener) => close = listener,
    });
    if (nodeId !== undefined) places.identify(`${remoteAddress}:${remotePort}`, nodeId);
  };
  take("a", 1, 2);
  take("a", 2, 9);
  take("b", 3, 2);
  take("c", 4);
  assert.deepEqual(ended, ["c:4"], "whoever says nothing is the first, even when it is the newest");
  places.identify("a:2", 2);
  places.close();
  assert.equal(ended.length, 4);
});

test("a first message is small, whatever its length claims, and one for a question comes in time", () =>
  withTransports(async (start) => {
    // The connection, which never shows a node, has twice the time for both.
    const { transport } = await start(1, { connectTimeoutMs: 1500 });
    const session = http2.connect(`http://${transport.address()}`);
    const ask = (head: number[]) => statusOf(startCall(session, "Ask", Uint8Array.from(head)));
    try {
      // Five bytes say that 1 MiB follows; then that 16 bytes do, of which none comes.
      assert.equal(await ask([0, 0, 16, 0, 0]), "8", "RESOURCE_EXHAUSTED");
      assert.equal(await ask([0, 0, 0, 0, 16]), "4", "DEADLINE_EXCEEDED");
    } finally {
      session.destroy();
    }
  }));

test("a transport needs room for two connections at least", async () => {
  await withTransports(async (start) => {
    await assert.rejects(start(1, { connectionsMax: 1 }), { code: "INVALID_CONFIG" });
    await start(1, { connectionsMax: 2 });
  });
});

/** A hello that waits, because the node has not been bootstrapped. */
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
        assert.deepEqual(refusals(transport), { [counter]: 1 });
      } finally {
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
      // No further window update reaches the sender.
      proxy.backward.hold();
      stream.write(frameOf(encodeFrame([proposal(windowBytes - 1000)])));
      await until("the frame", () => transport.counters().messagesReceived === 1);
    } finally {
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
