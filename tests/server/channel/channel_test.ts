import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { once } from "node:events";
import { constants, createServer, type ServerHttp2Stream } from "node:http2";
import { type AddressInfo, createServer as createTcpServer, type Socket } from "node:net";
import { test } from "node:test";
import { EtcdClient } from "../../../src/server/etcd/client/mod.ts";
import { type CallFailure, Channel, steadyNow } from "../../../src/server/channel/mod.ts";
import { frameOf } from "../../../src/server/client_port/frame.ts";
import { GrpcStatus } from "../../../src/server/base/grpc_status.ts";

type Handler = (stream: ServerHttp2Stream, socket: Socket) => unknown;

const EMPTY = frameOf(new Uint8Array());

/** Runs `body` against an HTTP/2 server that calls `handle` after each complete request. */
async function withServer<T>(handle: Handler, body: (address: string) => Promise<T>): Promise<T> {
  const sockets: Socket[] = [];
  const server = createServer().on("connection", (socket) => sockets.push(socket));
  server.on("stream", (stream: ServerHttp2Stream) => {
    stream.on("error", () => {}).on("end", () => handle(stream, sockets.at(-1)!)).resume();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  try {
    return await body(`127.0.0.1:${(server.address() as AddressInfo).port}`);
  } finally {
    for (const socket of sockets) socket.destroy();
    server.close();
  }
}

async function respond(stream: ServerHttp2Stream, chunks: Buffer[], status = 0): Promise<void> {
  stream.respond({ ":status": 200 }, { waitForTrailers: true });
  stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": String(status) }));
  for (const chunk of chunks) await new Promise((written) => stream.write(chunk, written));
  stream.end();
}

/** Returns the messages of a streaming call and its failure. */
function read(handle: Handler, limits = {}): Promise<[string[], CallFailure | undefined]> {
  return withServer(handle, async (address) => {
    const channel = new Channel(address);
    await channel.connect();
    const options = { deadline: Infinity, silenceMs: 30_000, ...limits };
    const messages = channel.stream("/a/b", new Uint8Array(), String, options);
    const texts: string[] = [];
    let next = await messages.next();
    for (; !next.done; next = await messages.next()) texts.push(next.value);
    channel.close();
    return [texts, next.value];
  });
}

function put(handle: Handler): Promise<unknown> {
  return withServer(handle, (address) => {
    const client = new EtcdClient({ endpoints: [address], timeoutMs: 30_000 });
    return client.put("key", "value").finally(() => client.close());
  });
}

test("a stream delivers whole messages, also above the default size limit of grpc-js", async () => {
  const texts = ["one", "", "x".repeat(5_000_000), "two"];
  const bytes = Buffer.concat(texts.map((text) => frameOf(Buffer.from(text))));
  const cuts = [0, 2, 7, 20, 60_000, bytes.length - 3, bytes.length];
  const chunks = cuts.slice(1).map((end, i) => bytes.subarray(cuts[i], end));
  assert.deepEqual(await read((stream) => respond(stream, chunks)), [texts, undefined]);
});

test("a stream fails at a compressed message without an encoding", async () => {
  const compressed = frameOf(Buffer.from("two"));
  compressed[0] = 1;
  const bytes = Buffer.concat([frameOf(Buffer.from("one")), compressed]);
  const [texts, failure] = await read((stream) => respond(stream, [bytes]));
  assert.deepEqual(texts, ["one"]);
  assert.equal(failure?.details, "malformed response: cannot decode it");
});

test("an idle stream stays open until a health check gets no response", async () => {
  let calls = 0;
  const [, failure] = await read((stream) => {
    if (++calls === 2) return respond(stream, [], GrpcStatus.UNIMPLEMENTED);
  }, { silenceMs: 500, mayIdle: true });
  assert.deepEqual([calls, failure?.status], [3, GrpcStatus.DEADLINE_EXCEEDED]);
});

const { UNAVAILABLE, UNKNOWN } = GrpcStatus;
const AMBIGUOUS: readonly (readonly [string, number, Handler])[] = [
  ["a lost connection", UNAVAILABLE, (_, socket) => socket.destroy()],
  ["an empty response", UNKNOWN, (stream) => respond(stream, [])],
  ["a truncated response", UNKNOWN, (stream) => respond(stream, [frameOf(Uint8Array.of(10, 5))])],
  ["HTTP status 403", UNKNOWN, (stream) => stream.respond({ ":status": 403 }, { endStream: true })],
  ...(["CANCEL", "INTERNAL_ERROR", "ENHANCE_YOUR_CALM", "INADEQUATE_SECURITY"] as const).map(
    (code) => {
      const reset: Handler = (stream) => stream.close(constants[`NGHTTP2_${code}`]);
      return [`RST_STREAM ${code}`, UNAVAILABLE, reset] as const;
    },
  ),
];

for (const [name, status, fail] of AMBIGUOUS) {
  test(`a write has an unknown outcome and is not retried after ${name}`, async () => {
    let calls = 0;
    const failed = put((stream, socket) => (calls++, fail(stream, socket)));
    await assert.rejects(failed, { status, mayHaveTakenEffect: true, retryable: false });
    assert.equal(calls, 1);
  });
}

test("a write that the server rejects has not taken effect", async () => {
  const status = GrpcStatus.RESOURCE_EXHAUSTED;
  const failed = put((stream) => respond(stream, [], status));
  await assert.rejects(failed, { status, mayHaveTakenEffect: false });
});

test("a write is retried after REFUSED_STREAM", async () => {
  let calls = 0;
  await put((stream) =>
    ++calls === 1 ? stream.close(constants.NGHTTP2_REFUSED_STREAM) : respond(stream, [EMPTY])
  );
  assert.equal(calls, 2);
});

test("a call is reported as not sent when the channel closes before it starts", () =>
  withServer(() => assert.fail("the call was sent"), async (address) => {
    const channel = new Channel(address);
    await channel.connect();
    const failure = await new Promise<CallFailure | undefined>((resolve) => {
      channel.unary("/a/b", new Uint8Array(), { deadline: Infinity }, resolve);
      channel.close();
    });
    assert.equal(failure?.notProcessed, true);
  }));

for (const [name, tls] of [["HTTP/2", undefined], ["TLS", {}]] as const) {
  test(`close() closes a socket during the ${name} handshake`, async () => {
    const server = createTcpServer();
    await once(server.listen(0, "127.0.0.1"), "listening");
    const channel = new Channel(`127.0.0.1:${(server.address() as AddressInfo).port}`, tls);
    const failed = assert.rejects(channel.connect());
    const [socket] = await once(server, "connection");
    await once(socket.on("error", () => {}), "data");
    assert.equal(channel.problem.kind, "silent");
    channel.close();
    await Promise.all([failed, new Promise((closed) => server.close(closed))]);
  });
}

test("a malformed address is rejected before grpc-js can reinterpret it", () => {
  for (const endpoint of ["::1:2379", "[x:2379", "127.0.0.1:99999"]) {
    assert.throws(() => new EtcdClient({ endpoints: [endpoint] }), /must be host:port/);
  }
});

test("the receive window lets a distant server send 16 MiB per round trip", async () => {
  const [texts] = await read((stream) => {
    const size = String(stream.session!.remoteSettings.initialWindowSize);
    return respond(stream, [frameOf(Buffer.from(size))]);
  });
  assert.deepEqual(texts, [String(16 * 2 ** 20)]);
});

function unary(channel: Channel, deadline: number): Promise<CallFailure | undefined> {
  return new Promise((resolve) => channel.unary("/a/b", new Uint8Array(), { deadline }, resolve));
}

test("close() fails the calls on a connection that has been replaced", async () => {
  const received = Promise.withResolvers<unknown>();
  await withServer(received.resolve, async (address) => {
    const channel = new Channel(address);
    await channel.connect();
    const pending = unary(channel, steadyNow() + 20_000);
    await received.promise;
    await unary(channel, steadyNow() + 50);
    assert.equal(channel.isReady, false);
    await channel.connect();
    channel.close();
    assert.equal((await pending)?.status, UNAVAILABLE);
  });
});

test("a call completes on a connection that has been replaced", async () => {
  const received = Promise.withResolvers<ServerHttp2Stream>();
  await withServer(received.resolve, async (address) => {
    const channel = new Channel(address);
    await channel.connect();
    const pending = unary(channel, Infinity);
    const stream = await received.promise;
    await unary(channel, steadyNow() + 50);
    await channel.connect();
    await respond(stream, [EMPTY]);
    assert.equal(await pending, undefined);
    channel.close();
  });
});

test("a closed channel does not reconnect", () =>
  withServer(() => {}, async (address) => {
    const channel = new Channel(address);
    channel.close();
    await assert.rejects(channel.connect(), /the channel is closed/);
  }));
