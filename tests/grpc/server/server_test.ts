/** What gRPC adds to HTTP/2, as a client sees it that knows nothing but HTTP/2. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { test } from "node:test";
import { setImmediate, setTimeout } from "node:timers";
import { gzipSync } from "node:zlib";
import { CallRejection, GrpcStatus } from "../../../src/grpc/mod.ts";
import { encodeStatusMessage, readTimeoutMs } from "../../../src/grpc/metadata.ts";
import { until } from "../../process/support.ts";
import { LoopbackProxy } from "../../transport/loopback_proxy.ts";
import { BareClient, echo, framed, outcomeOf, streaming, unary, withMethods } from "../support.ts";

const ECHO = { "/test/Echo": echo };
const HELLO = Buffer.from("hello");

test("a call is answered with its message and status OK, however its bytes are cut", () =>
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

test("requests may be compressed with gzip; other ways are refused with what is supported", () =>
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
    const refused = await client.call("/test/Echo", bomb, gzip);
    assert.equal(refused.message, "grpc: a message unpacks to more than 10000 bytes");
  }, { messageBytesMax: 10_000 }));

test("requests that are none get gRPC's own statuses", () =>
  withMethods(ECHO, async ({ client }) => {
    const { UNIMPLEMENTED, INTERNAL } = GrpcStatus;
    const cases: [string, Uint8Array, Record<string, string>, number, string][] = [
      ["/test/Other", framed(HELLO), {}, UNIMPLEMENTED!, "grpc: unknown method /test/Other"],
      ["/test/Echo", Buffer.alloc(0), {}, INTERNAL!, "grpc: the request ended before its message"],
      [
        "/test/Echo",
        framed(HELLO).subarray(0, 7),
        {},
        INTERNAL!,
        "grpc: the request ended before its message",
      ],
      [
        "/test/Echo",
        Buffer.concat([framed(HELLO), framed(HELLO)]),
        {},
        INTERNAL!,
        "grpc: this method takes one message: found more",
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

test("a handler knows the deadline, the metadata and the client", () => {
  const tell = unary((_request, { deadline, metadata, peer }, respond) => {
    const facts = [deadline - Date.now(), metadata["token"], peer];
    respond(null, Buffer.from(JSON.stringify(facts)));
  });
  return withMethods({ "/test/Tell": tell }, async ({ client }) => {
    const ask = async (headers: Record<string, string>) => {
      const { body } = await client.call("/test/Tell", framed(HELLO), headers);
      return JSON.parse(body.subarray(5).toString());
    };
    const [remainingMs, token, peer] = await ask({ "grpc-timeout": "5S", token: "abc" });
    assert.ok(remainingMs > 0 && remainingMs <= 5_000, `${remainingMs}`);
    assert.equal(token, "abc");
    assert.match(peer, /^127\.0\.0\.1:\d+$/);
    assert.equal((await ask({}))[0], null, "no deadline is Infinity, which JSON has not");
  });
});

test("both sides of a stream send when they like, and either may end it", () => {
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
    await until("the first answer", () => received === 6);
    stream.end(Buffer.concat([framed(Buffer.of(2)), framed(Buffer.of(3))]));
    const { status, body } = await outcome;
    assert.equal(status, "0");
    assert.deepEqual(body, Buffer.concat([1, 3, 6].map((total) => framed(Buffer.of(total)))));
    const refused = client.open("/test/Sum");
    const end = outcomeOf(refused);
    refused.write(framed(Buffer.of(101)));
    const { status: code, message, body: last } = await end;
    assert.deepEqual([code, message, last], ["11", "gr%C3%B6%C3%9Fer", framed(Buffer.of(101))]);
  });
});

test("a stream ends at its deadline, and when its client gives it up", () => {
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

test("who sends to a client that takes nothing is told to wait, and goes on when it takes again", () => {
  let sentBytes = 0;
  let isWaiting = false;
  const pour = streaming(async (call) => {
    for (let count = 0; count < 100; count++) {
      const room = call.send(new Uint8Array(100_000));
      sentBytes += 100_000;
      isWaiting = room !== undefined;
      await room;
    }
  });
  return withMethods({ "/test/Pour": pour }, async ({ address }) => {
    const proxy = await LoopbackProxy.start(address);
    const client = new BareClient(proxy.address);
    try {
      // As where the client was stopped: nothing reaches it any more, and it says nothing.
      proxy.backward.onBytes = () => {
        if (proxy.backward.bytes > 50_000) proxy.backward.hold();
      };
      const outcome = client.call("/test/Pour", framed(HELLO));
      await until("the server to wait", () => proxy.backward.isHeld && isWaiting);
      assert.ok(sentBytes <= 2_000_000, `${sentBytes} bytes`);
      proxy.backward.onBytes = () => {};
      proxy.backward.release();
      const { status, body } = await outcome;
      assert.deepEqual([status, body.length], ["0", 100 * 100_005]);
    } finally {
      client.session.destroy();
      await proxy.close();
    }
  });
});

test("who sends to a stream that nobody reads waits, though the connection has room for others", () => {
  let sentBytes = 0;
  const pour = streaming(async (call) => {
    for (let count = 0; count < 100; count++) {
      sentBytes += 100_000;
      await call.send(new Uint8Array(100_000));
      await new Promise((resolve) => setImmediate(resolve));
    }
  });
  return withMethods({ "/test/Pour": pour, "/test/Echo": echo }, async ({ address }) => {
    const client = new BareClient(address, "127.0.0.1", { initialWindowSize: 10_000 });
    const unread = client.open("/test/Pour");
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
    client.session.destroy();
  });
});

test("a message may be made as its client takes it, and is broken off where that fails", () => {
  let madeBytes = 0;
  function* parts(count: number): Generator<Uint8Array> {
    for (let i = 0; i < count; i++) {
      madeBytes += 100_000;
      yield new Uint8Array(100_000).fill(i);
    }
    if (count < 100) throw new Error("it is gone");
  }
  const answerWith = (count: number) =>
    unary((_request, call, respond) => {
      call.sendParts!(10_000_000, parts(count));
      respond(null, HELLO);
    });
  const methods = { "/test/Long": answerWith(100), "/test/Broken": answerWith(3) };
  return withMethods(methods, async ({ address }) => {
    const client = new BareClient(address, "127.0.0.1", { initialWindowSize: 10_000 });
    const unread = client.open("/test/Long");
    unread.pause();
    unread.end(framed(HELLO));
    await until("the first part", () => madeBytes > 0);
    const broken = await client.call("/test/Broken", framed(HELLO));
    assert.deepEqual([broken.status, broken.body.length <= 300_005], [undefined, true]);
    assert.ok(madeBytes <= 1_000_000, `${madeBytes} bytes`);
    const outcome = outcomeOf(unread);
    unread.resume();
    const { status, body } = await outcome;
    assert.deepEqual([status, body.length, body.readUInt32BE(1)], ["0", 10_000_005, 10_000_000]);
    assert.equal(body.at(-1), 99);
    client.session.destroy();
  });
});

test("the status arrives though a client sends on and is slow to take what comes before it", () => {
  const pour = streaming(async (call) => {
    await call.send(new Uint8Array(200_000));
  });
  return withMethods({ "/test/Pour": pour }, async ({ client }) => {
    const stream = client.open("/test/Pour");
    stream.write(framed(HELLO));
    // It takes nothing for longer than a request may go on that is answered.
    await new Promise((resolve) => setTimeout(resolve, 300));
    const { status, body } = await outcomeOf(stream);
    assert.deepEqual([status, body.length], ["0", 200_005]);
  }, { arrivalTimeoutMs: 50 });
});

test("calls that a closing server does not wait for end with a status after which clients try again", () => {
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

test("a handler that fails tells its client nothing of why", () => {
  const fail = streaming(() => Promise.reject(new Error("/secret/path")));
  return withMethods({ "/test/Fail": fail }, async ({ client }) => {
    const { status, message } = await client.call("/test/Fail", framed(HELLO));
    assert.deepEqual([status, message], ["13", "grpc: the call failed"]);
  });
});

test("times and texts of gRPC's headers are read and written as it defines them", () => {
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
