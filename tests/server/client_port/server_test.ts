/** Tests of the gRPC protocol layer, using a raw HTTP/2 client. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { test } from "node:test";
import { setImmediate, setTimeout } from "node:timers";
import { gzipSync } from "node:zlib";
import { CallRejection, GrpcStatus } from "../../../src/server/client_port/mod.ts";
import { encodeStatusMessage, readTimeoutMs } from "../../../src/server/client_port/metadata.ts";
import { LoopbackProxy } from "../../transport/loopback_proxy.ts";
import { BareClient, echo, framed, outcomeOf, streaming, unary, withMethods } from "./support.ts";
import { until } from "../../harness/wait.ts";

const ECHO = { "/test/Echo": echo };
const HELLO = Buffer.from("hello");

test("a unary call succeeds regardless of how its request is fragmented", () =>
  withMethods(ECHO, async ({ client }) => {
    const whole = await client.call("/test/Echo", framed(HELLO));
    assert.equal(whole.headers[":status"], 200);
    assert.match(whole.headers["content-type"]!, /^application\/grpc/);
    assert.deepEqual([whole.status, whole.body], ["0", framed(HELLO)]);
    const stream = client.open("/test/Echo");
    const outcome = outcomeOf(stream);
    for (const byte of framed(HELLO)) {
      stream.write(Buffer.of(byte));
      await new Promise((resolve) => setImmediate(resolve));
    }
    stream.end();
    assert.deepEqual((await outcome).body, framed(HELLO));
  }));

test("gzip requests are accepted, and other encodings are rejected with the supported list", () =>
  withMethods(ECHO, async ({ client }) => {
    const packed = framed(gzipSync(HELLO), true);
    const gzip = { "grpc-encoding": "gzip" };
    assert.deepEqual((await client.call("/test/Echo", packed, gzip)).body, framed(HELLO));
    assert.deepEqual((await client.call("/test/Echo", framed(HELLO), gzip)).body, framed(HELLO));
    const other = await client.call("/test/Echo", packed, { "grpc-encoding": "snappy" });
    assert.equal(other.status, String(GrpcStatus.UNIMPLEMENTED));
    assert.equal(other.headers["grpc-accept-encoding"], "identity,gzip");
    assert.equal((await client.call("/test/Echo", packed)).status, String(GrpcStatus.INTERNAL));
    const bomb = framed(gzipSync(new Uint8Array(10_001)), true);
    const rejected = await client.call("/test/Echo", bomb, gzip);
    assert.equal(rejected.message, "grpc: decompressed message exceeds 10000 bytes");
  }, { messageBytesMax: 10_000 }));

test("malformed requests fail with the standard gRPC statuses", () =>
  withMethods(ECHO, async ({ client }) => {
    const { UNIMPLEMENTED, INTERNAL } = GrpcStatus;
    const cases: [string, Uint8Array, Record<string, string>, number, string][] = [
      ["/test/Other", framed(HELLO), {}, UNIMPLEMENTED!, "grpc: unknown method /test/Other"],
      [
        "/test/Echo",
        Buffer.alloc(0),
        {},
        INTERNAL!,
        "grpc: the request ended without a complete message",
      ],
      [
        "/test/Echo",
        framed(HELLO).subarray(0, 7),
        {},
        INTERNAL!,
        "grpc: the request ended without a complete message",
      ],
      [
        "/test/Echo",
        Buffer.concat([framed(HELLO), framed(HELLO)]),
        {},
        INTERNAL!,
        "grpc: a unary method received more than one request message",
      ],
      [
        "/test/Echo",
        framed(HELLO),
        { "grpc-timeout": "soon" },
        INTERNAL!,
        "grpc: grpc-timeout is malformed",
      ],
    ];
    for (const [path, body, headers, status, message] of cases) {
      const outcome = await client.call(path, body, headers);
      assert.deepEqual([outcome.status, outcome.message], [String(status), message]);
    }
  }));

test("a handler receives the deadline, metadata and client address", () => {
  const describeCall = unary((_request, { deadline, metadata, peer }, respond) => {
    const facts = [deadline - Date.now(), metadata["token"], peer];
    respond(null, Buffer.from(JSON.stringify(facts)));
  });
  return withMethods({ "/test/Send": describeCall }, async ({ client }) => {
    const callWith = async (headers: Record<string, string>) => {
      const { body } = await client.call("/test/Send", framed(HELLO), headers);
      return JSON.parse(body.subarray(5).toString());
    };
    const [remainingMs, token, peer] = await callWith({ "grpc-timeout": "5S", token: "abc" });
    assert.ok(remainingMs > 0 && remainingMs <= 5_000, `${remainingMs}`);
    assert.equal(token, "abc");
    assert.match(peer, /^127\.0\.0\.1:\d+$/);
    assert.equal(
      (await callWith({}))[0],
      null,
      "a missing deadline is Infinity, which JSON encodes as null",
    );
  });
});

test("a bidirectional stream interleaves messages and can be ended by either side", () => {
  const sum = streaming(async (call) => {
    let total = 0;
    for await (const request of call.requests) {
      total += request[0]!;
      await call.send(Buffer.of(total));
      if (total > 100) {
        throw new CallRejection({ code: GrpcStatus.OUT_OF_RANGE!, details: "größer" });
      }
    }
  });
  return withMethods({ "/test/Sum": sum }, async ({ client }) => {
    const stream = client.open("/test/Sum");
    const outcome = outcomeOf(stream);
    let received = 0;
    stream.on("data", (chunk: Buffer) => received += chunk.length);
    stream.write(framed(Buffer.of(1)));
    await until("the first response", () => received === 6);
    stream.end(Buffer.concat([framed(Buffer.of(2)), framed(Buffer.of(3))]));
    const { status, body } = await outcome;
    assert.equal(status, "0");
    assert.deepEqual(body, Buffer.concat([1, 3, 6].map((total) => framed(Buffer.of(total)))));
    const rejected = client.open("/test/Sum");
    const end = outcomeOf(rejected);
    rejected.write(framed(Buffer.of(101)));
    const { status: code, message, body: last } = await end;
    assert.deepEqual([code, message, last], ["11", "gr%C3%B6%C3%9Fer", framed(Buffer.of(101))]);
  });
});

test("a stream ends on its deadline or on client cancellation", () => {
  const ended: string[] = [];
  const wait = streaming(async (call) => {
    await new Promise<void>((resolve) => call.signal.addEventListener("abort", () => resolve()));
    ended.push(String(call.metadata["name"]));
    for await (const _ of call.requests) assert.fail("nothing comes after the end");
  });
  return withMethods({ "/test/Wait": wait }, async ({ client }) => {
    const late = await client.call("/test/Wait", framed(HELLO), {
      name: "a",
      "grpc-timeout": "50m",
    });
    assert.equal(late.status, String(GrpcStatus.DEADLINE_EXCEEDED));
    const stream = client.open("/test/Wait", { name: "b" });
    stream.write(framed(HELLO));
    await new Promise((resolve) => client.session.ping(resolve));
    stream.close(8);
    await until("both ends", () => ended.length === 2);
    assert.deepEqual(ended, ["a", "b"]);
  });
});

test("send() signals backpressure while the client is stalled and resumes afterwards", () => {
  let sentBytes = 0;
  let isWaiting = false;
  const flood = streaming(async (call) => {
    for (let count = 0; count < 100; count++) {
      const drained = call.send(new Uint8Array(100_000));
      sentBytes += 100_000;
      isWaiting = drained !== undefined;
      await drained;
    }
  });
  return withMethods({ "/test/Flood": flood }, async ({ address }) => {
    const proxy = await LoopbackProxy.start(address);
    const client = new BareClient(proxy.address);
    try {
      // Simulate a paused client by blocking traffic from the server.
      proxy.backward.onBytes = () => {
        if (proxy.backward.bytes > 50_000) proxy.backward.hold();
      };
      const outcome = client.call("/test/Flood", framed(HELLO));
      await until("the server to wait", () => proxy.backward.isHeld && isWaiting);
      assert.ok(sentBytes <= 2_000_000, `${sentBytes} bytes`);
      proxy.backward.onBytes = () => {};
      proxy.backward.release();
      const { status, body } = await outcome;
      assert.deepEqual([status, body.length], ["0", 100 * 100_005]);
    } finally {
      await client.destroy();
      await proxy.close();
    }
  });
});

test("an unread stream applies backpressure without blocking its connection", () => {
  let sentBytes = 0;
  const flood = streaming(async (call) => {
    for (let count = 0; count < 100; count++) {
      sentBytes += 100_000;
      await call.send(new Uint8Array(100_000));
      await new Promise((resolve) => setImmediate(resolve));
    }
  });
  return withMethods({ "/test/Flood": flood, "/test/Echo": echo }, async ({ address }) => {
    const client = new BareClient(address, "127.0.0.1", { initialWindowSize: 10_000 });
    const unread = client.open("/test/Flood");
    unread.pause();
    unread.end(framed(HELLO));
    await until("the first message", () => sentBytes > 0);
    for (let count = 0; count < 200; count++) {
      const { status, body } = await client.call("/test/Echo", framed(new Uint8Array(1_000)));
      assert.deepEqual([status, body.length], ["0", 1_005]);
    }
    assert.ok(sentBytes <= 2_000_000, `${sentBytes} bytes`);
    const outcome = outcomeOf(unread);
    unread.resume();
    const { status, body } = await outcome;
    assert.deepEqual([status, body.length], ["0", 100 * 100_005]);
    await client.destroy();
  });
});

test("sendChunks() generates a message lazily and aborts the call if the source throws", () => {
  let generatedBytes = 0;
  async function* chunks(count: number): AsyncGenerator<Uint8Array> {
    for (let i = 0; i < count; i++) {
      generatedBytes += 100_000;
      yield new Uint8Array(100_000).fill(i);
    }
    if (count < 100) throw new Error("it is gone");
  }
  const respondWith = (count: number) =>
    unary((_request, call, respond) => {
      call.sendChunks!(10_000_000, chunks(count));
      respond(null, HELLO);
    });
  const methods = { "/test/Long": respondWith(100), "/test/Broken": respondWith(3) };
  return withMethods(methods, async ({ address }) => {
    const client = new BareClient(address, "127.0.0.1", { initialWindowSize: 10_000 });
    const unread = client.open("/test/Long");
    unread.pause();
    unread.end(framed(HELLO));
    await until("the first part", () => generatedBytes > 0);
    const broken = await client.call("/test/Broken", framed(HELLO));
    assert.deepEqual([broken.status, broken.body.length <= 300_005], [undefined, true]);
    assert.ok(generatedBytes <= 1_000_000, `${generatedBytes} bytes`);
    const outcome = outcomeOf(unread);
    unread.resume();
    const { status, body } = await outcome;
    assert.deepEqual([status, body.length, body.readUInt32BE(1)], ["0", 10_000_005, 10_000_000]);
    assert.equal(body.at(-1), 99);
    await client.destroy();
  });
});

test("the status reaches a slow reader that has not finished sending", () => {
  const flood = streaming(async (call) => {
    await call.send(new Uint8Array(200_000));
  });
  return withMethods({ "/test/Flood": flood }, async ({ client }) => {
    const stream = client.open("/test/Flood");
    stream.write(framed(HELLO));
    // Delay reading for longer than the server drains the request of a finished call.
    await new Promise((resolve) => setTimeout(resolve, 300));
    const { status, body } = await outcomeOf(stream);
    assert.deepEqual([status, body.length], ["0", 200_005]);
  }, { receiveTimeoutMs: 50 });
});

test("calls that outlast the shutdown grace period fail with UNAVAILABLE", () => {
  let begun = 0;
  const methods = {
    "/test/Wait": unary(() => void begun++),
    "/test/Listen": streaming(({ signal }) => {
      begun++;
      return new Promise((resolve) => signal.addEventListener("abort", () => resolve()));
    }),
  };
  return withMethods(methods, async ({ client, close }) => {
    const calls = Object.keys(methods).map((path) => client.call(path, framed(HELLO)));
    await until("both calls", () => begun === 2);
    await close();
    assert.deepEqual((await Promise.all(calls)).map(({ status }) => status), ["14", "14"]);
  });
});

test("a handler's error details are not leaked to the client", () => {
  const fail = streaming(() => Promise.reject(new Error("/secret/path")));
  return withMethods({ "/test/Fail": fail }, async ({ client }) => {
    const { status, message } = await client.call("/test/Fail", framed(HELLO));
    assert.deepEqual([status, message], ["13", "grpc: the call failed"]);
  });
});

test("grpc-timeout and grpc-message follow the gRPC specification", () => {
  const times: [string | undefined, number | undefined][] = [
    [undefined, Infinity],
    ["5S", 5_000],
    ["200m", 200],
    ["2M", 120_000],
    ["1H", 3_600_000],
    ["1500u", 1.5],
    ["99999999n", 99.999999],
    ["", undefined],
    ["S", undefined],
    ["5s", undefined],
    ["-5S", undefined],
    ["5.5S", undefined],
    ["123456789S", undefined],
  ];
  for (const [text, expected] of times) assert.equal(readTimeoutMs(text), expected, text);
  assert.equal(encodeStatusMessage("plain text: ~"), "plain text: ~");
  assert.equal(encodeStatusMessage("100%\n€"), "100%25%0A%E2%82%AC");
  assert.equal(decodeURIComponent(encodeStatusMessage("100%\n€")), "100%\n€");
});
