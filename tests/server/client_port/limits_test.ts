/** Tests that the gRPC server enforces per-client limits while serving other clients. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { connect, type Socket } from "node:net";
import { test } from "node:test";
import { clearInterval, setInterval, setTimeout } from "node:timers";
import { GrpcServer, textResponse } from "../../../src/server/client_port/mod.ts";
import { BARE_SERVER, echo, framed, outcomeOf, streaming, unary, withMethods } from "./support.ts";
import { until } from "../../harness/wait.ts";

const ECHO = { "/test/Echo": echo };

function open(address: string): Promise<Socket> {
  const socket = connect(Number(address.split(":")[1]), "127.0.0.1");
  socket.on("error", () => {});
  return new Promise((resolve) => socket.once("connect", () => resolve(socket)));
}

function closed(socket: Socket): Promise<void> {
  socket.resume();
  return new Promise((resolve) => socket.once("close", () => resolve()));
}

test("a connection that sends no complete preface is closed without affecting others", () =>
  withMethods(ECHO, async ({ address, client }) => {
    await client.call("/test/Echo", framed(Buffer.from("a")));
    const silent = await open(address);
    await closed(silent);
    const begun = await open(address);
    begun.write("PRI * HT");
    await closed(begun);
    const { status } = await client.call("/test/Echo", framed(Buffer.from("a")));
    assert.equal(status, "0");
  }, { firstByteTimeoutMs: 500 }));

test("incomplete HTTP/1 requests and idle HTTP/1 connections time out", () => {
  const http = async () => {
    await new Promise((resolve) => setTimeout(resolve, 600));
    return textResponse(200, "late");
  };
  return withMethods(
    {},
    async ({ address }) => {
      const slow = await open(address);
      slow.write("GET / HTTP/1.1\r\nhost: localhost\r\n");
      const dripping = setInterval(() => slow.write("x: y\r\n"), 10);
      await closed(slow);
      clearInterval(dripping);
      const idle = await open(address);
      let text = "";
      idle.on("data", (chunk) => text += chunk);
      idle.write("GET / HTTP/1.1\r\nhost: localhost\r\n\r\n");
      await closed(idle);
      assert.match(
        text,
        /^HTTP\/1.1 200 OK[^]*late$/,
        "handler time does not count toward the timeout",
      );
    },
    { receiveTimeoutMs: 400 },
    { http },
  );
});

test("a client that ignores keepalive pings is disconnected", () =>
  withMethods(ECHO, async ({ address, client }) => {
    await client.call("/test/Echo", framed(Buffer.from("a")));
    const vanished = await open(address);
    // Send the HTTP/2 preface and settings, but never acknowledge a ping.
    vanished.write(Buffer.concat([
      Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
      Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]),
    ]));
    await closed(vanished);
    assert.equal((await client.call("/test/Echo", framed(Buffer.from("a")))).status, "0");
  }, { keepaliveMs: 100, keepaliveTimeoutMs: 100 }));

test("repeated rejections at the connection limit are logged once", () =>
  withMethods(ECHO, async ({ address, client, warnings }) => {
    await client.call("/test/Echo", framed(Buffer.from("a")));
    await open(address);
    for (let count = 0; count < 3; count++) await closed(await open(address));
    assert.deepEqual(warnings, [
      "rejected a connection from 127.0.0.1: this address uses 2 of 2 connections, " +
      "and the remaining 0 are reserved for others; the option is --max-connections " +
      "(connectionsMax)",
    ]);
  }, { connectionsMax: 2 }));

test("calls above the server-wide limit are rejected until other calls finish", () => {
  const waiting: (() => void)[] = [];
  const wait = unary((request, _call, respond) => {
    waiting.push(() => respond(null, request));
  });
  return withMethods({ "/test/Wait": wait }, async ({ client, connect }) => {
    const body = framed(Buffer.from("a"));
    const first = [client.call("/test/Wait", body), connect().call("/test/Wait", body)];
    await until("both calls", () => waiting.length === 2);
    const rejected = await client.call("/test/Wait", body);
    assert.deepEqual([rejected.status, rejected.message], [
      "8",
      "grpc: too many concurrent calls: retry, or raise --max-calls (streamsMax)",
    ]);
    for (const respond of waiting.splice(0)) respond();
    for (const call of first) assert.equal((await call).status, "0");
    const last = client.call("/test/Wait", body);
    (await until("the last call", () => waiting[0]))();
    assert.equal((await last).status, "0");
  }, { streamsMax: 2 });
});

test("an oversized message is rejected by its length prefix", () =>
  withMethods(ECHO, async ({ client }) => {
    const whole = await client.call("/test/Echo", framed(new Uint8Array(100_000)));
    assert.equal(whole.body.length, 100_005);
    const stream = client.open("/test/Echo");
    const outcome = outcomeOf(stream);
    stream.write(framed(new Uint8Array(100_001)).subarray(0, 50));
    const { status, message } = await outcome;
    assert.equal(status, "8");
    assert.equal(message, "grpc: received message larger than max (100001 vs. 100000)");
  }, { messageBytesMax: 100_000 }));

test("an incomplete request times out", () =>
  withMethods(ECHO, async ({ client }) => {
    const stream = client.open("/test/Echo");
    const outcome = outcomeOf(stream);
    stream.write(framed(new Uint8Array(100)).subarray(0, 50));
    const { status, message } = await outcome;
    assert.equal(status, "4");
    assert.equal(message, "grpc: the request did not arrive within 100 ms");
  }, { receiveTimeoutMs: 100 }));

test("a request waits for memory until a stalled request times out", () =>
  withMethods(ECHO, async ({ client }) => {
    const message = framed(new Uint8Array(100_000));
    const ended: string[] = [];
    // This request reserves the connection's entire request budget.
    const claiming = client.open("/test/Echo");
    const first = outcomeOf(claiming).then(({ status }) => ended.push(`first ${status}`));
    claiming.write(message.subarray(0, 50));
    const small = await client.call("/test/Echo", framed(new Uint8Array(0)));
    assert.equal(small.status, "0");
    const { status } = await client.call("/test/Echo", message);
    ended.push(`second ${status}`);
    await first;
    assert.deepEqual(ended, ["first 4", "second 0"]);
  }, { requestsBytesPerConnectionMax: 100_000, receiveTimeoutMs: 1500 }));

test("a client that does not read is throttled and timed out while others are served", () => {
  let reads = 0;
  const read = unary((_request, call, respond) => {
    call.whenCapacity(() => {
      reads++;
      respond(null, new Uint8Array(1_000_000));
    });
  });
  return withMethods({ "/test/Read": read }, async ({ client, connect }) => {
    const stalled = [0, 1, 2].map(() => {
      const stream = client.open("/test/Read");
      stream.pause();
      stream.end(framed(new Uint8Array(0)));
      return stream;
    });
    await until("the first read", () => reads === 1);
    const other = await connect().call("/test/Read", framed(new Uint8Array(0)));
    assert.equal(other.status, "0");
    assert.equal(reads, 2, "the stalled client's other two reads wait");
    await until("the next read after the first times out", () => reads >= 3);
    for (const stream of stalled) stream.close();
  }, { responsesBytesPerConnectionMax: 1_000_000, sendTimeoutMs: 2000 });
});

test("the server keeps serving after a client disconnects with deferred reads", () => {
  const read = unary((_request, call, respond) => {
    call.whenCapacity(() => respond(null, new Uint8Array(1_000_000)));
  });
  return withMethods({ "/test/Read": read, ...ECHO }, async ({ connect }) => {
    for (let round = 0; round < 5; round++) {
      const gone = connect();
      const first = gone.open("/test/Read");
      const begun = new Promise((resolve) => first.once("response", resolve));
      first.pause();
      first.end(framed(new Uint8Array(0)));
      await begun;
      for (let count = 0; count < 5; count++) {
        gone.open("/test/Read").end(framed(new Uint8Array(0)));
      }
      await gone.call("/test/Echo", framed(new Uint8Array(0)));
      await gone.destroy();
      const { status } = await connect().call("/test/Read", framed(new Uint8Array(0)));
      assert.equal(status, "0");
    }
  }, { responsesBytesPerConnectionMax: 1_000_000 });
});

test("backpressure accounts for the per-write overhead of small messages", () => {
  let sent = 0;
  const flood = streaming((call) => {
    while (call.send(new Uint8Array(1)) === undefined) sent++;
    return Promise.resolve();
  });
  return withMethods({ "/test/Send": flood }, async ({ client }) => {
    assert.equal((await client.call("/test/Send", framed(new Uint8Array(0)))).status, "0");
    assert.ok(sent > 1_000 && sent < 5_000, `${sent} messages waited`);
  });
});

test("a burst of cancellations is allowed, but exceeding resetsMax closes the connection", () => {
  const never = unary(() => {});
  return withMethods({ "/test/Never": never, ...ECHO }, async ({ client, connect, warnings }) => {
    const cancelCalls = async (count: number): Promise<void> => {
      const { session } = client;
      for (let done = 0; done < count && !session.closed && !session.destroyed; done++) {
        const stream = client.open("/test/Never");
        stream.end(framed(new Uint8Array(0)));
        await new Promise((resolve) => setImmediate(resolve));
        stream.close(8);
      }
    };
    await cancelCalls(100);
    assert.equal((await client.call("/test/Echo", framed(new Uint8Array(1)))).status, "0");
    await cancelCalls(200);
    await client.closed;
    assert.match(warnings[0]!, /the client cancelled more than 200 calls in a burst$/);
    assert.equal((await connect().call("/test/Echo", framed(new Uint8Array(1)))).status, "0");
  }, { resetsMax: 200, resetsPerSecondMax: 1 });
});

test("a greedy client cannot starve a client at another address", () => {
  const never = unary(() => {});
  const read = unary((_request, call, respond) => {
    call.whenCapacity(() => respond(null, new Uint8Array(100_000)));
  });
  const methods = { "/test/Never": never, "/test/Read": read, ...ECHO };
  return withMethods(methods, async ({ connect, warnings }) => {
    const nothing = framed(new Uint8Array(0));
    const greedy = Array.from({ length: 8 }, () => connect());
    for (const client of greedy) {
      for (let count = 0; count < 4; count++) {
        const stream = client.open("/test/Read");
        stream.pause();
        stream.end(nothing);
      }
      client.open("/test/Echo").write(framed(new Uint8Array(100_000)).subarray(0, 50));
      for (let count = 0; count < 8; count++) client.open("/test/Never").end(nothing);
    }
    await until("both limits", () => warnings.length === 2);
    const other = connect("127.0.0.2");
    const large = framed(new Uint8Array(50_000));
    assert.deepEqual((await other.call("/test/Echo", large)).body, large);
    assert.equal((await other.call("/test/Read", nothing)).body.length, 100_005);
  }, {
    connectionsMax: 8,
    streamsMax: 64,
    requestsBytesMax: 800_000,
    responsesBytesMax: 800_000,
  });
});

test("limits must be positive integers", () => {
  for (const value of [0, -1, 1.5, Number.NaN, 2 ** 53]) {
    const options = { ...BARE_SERVER, limits: { streamsMax: value } };
    assert.throws(() => new GrpcServer(options), { code: "INVALID_CONFIG" });
  }
});
