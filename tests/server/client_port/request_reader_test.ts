/** Request admission, the request and backlog budgets, and receive windows. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { type Call, type HttpRequest, textResponse } from "../../../src/server/client_port/mod.ts";
import { WIDE_WINDOW_BYTES } from "../../../src/server/client_port/receive_window.ts";
import { until } from "../../harness/wait.ts";
import { echo, framed, outcomeOf, streaming, unary, withMethods } from "./support.ts";

const KIB = 1024;
const EMPTY = framed(new Uint8Array());

/** Methods whose `/test/Hold` calls keep their requests until `release` is called. */
function holding() {
  const { promise, resolve: release } = Promise.withResolvers<void>();
  const requests: Uint8Array[] = [];
  const hold = unary((request, _call, respond) => {
    requests.push(request);
    void promise.then(() => respond(null, new Uint8Array()));
  });
  return { methods: { "/test/Hold": hold, "/test/Echo": echo }, requests, release };
}

for (const encoding of ["gzip", "identity"]) {
  test(`a message in ${encoding} encoding is charged at its plain size`, () => {
    const { methods, requests, release } = holding();
    return withMethods(methods, async ({ client }) => {
      const plain = new Uint8Array(8 * KIB);
      const body = encoding === "gzip" ? framed(gzipSync(plain), true) : framed(plain);
      const headers = { "grpc-encoding": encoding };
      const calls = [1, 2, 3, 4, 5].map(() => client.call("/test/Hold", body, headers));
      await until("two requests", () => requests.length >= 2);
      assert.equal((await client.call("/test/Echo", framed(Buffer.from("small")))).status, "0");
      assert.equal(requests.length, 2);
      release();
      for (const call of calls) assert.equal((await call).status, "0");
    }, { requestsBytesPerConnectionMax: 16 * KIB });
  });
}

for (const kind of ["unary", "streaming", "HTTP"] as const) {
  test(`the request of a cancelled ${kind} call stays charged until its handler ends`, () => {
    const { promise: released, resolve: release } = Promise.withResolvers<void>();
    const calls: Call[] = [];
    const hold = (call: Call) => (calls.push(call), released);
    const methods = {
      "/test/unary": unary((request, call, respond) => {
        void hold(call).then(() => respond(null, request));
      }),
      "/test/streaming": streaming(async (call) => {
        for await (const _ of call.requests) await hold(call);
      }),
    };
    const http = async (request: HttpRequest) => {
      await request.readBody();
      if (request.url.pathname === "/test/HTTP") await hold(request);
      return textResponse(200, "");
    };
    const limits = { requestsBytesPerConnectionMax: 9 * KIB, receiveTimeoutMs: 3_600_000 };
    return withMethods(
      methods,
      async ({ client }) => {
        const plain = { "content-type": "text/plain" };
        const post = async (bytes: number) =>
          Number((await client.call("/", new Uint8Array(bytes), plain)).headers[":status"]);
        const stream = client.open(`/test/${kind}`, kind === "HTTP" ? plain : {});
        stream.end(framed(new Uint8Array(8 * KIB)));
        await until("the handler", () => calls.length === 1);
        stream.close(8);
        await until("the cancellation", () => calls[0].isOver);
        assert.deepEqual([await post(2 * KIB), await post(8 * KIB)], [200, 503]);
        release();
        await until("the release", async () => await post(8 * KIB) === 200);
      },
      limits,
      { http },
    );
  });
}

test("a cancelled request is released eventually if its handler never responds", () => {
  const { methods, requests } = holding();
  return withMethods(methods, async ({ client }) => {
    const body = framed(new Uint8Array(8 * KIB));
    const stream = client.open("/test/Hold");
    stream.end(body);
    await until("the handler", () => requests.length === 1);
    stream.close(8);
    assert.equal((await client.call("/test/Echo", body)).status, "0");
  }, { requestsBytesPerConnectionMax: 9 * KIB, receiveTimeoutMs: 500 });
});

test("a stream's messages are decoded after admission, as the handler asks for them", () => {
  const admission = Promise.withResolvers<number>();
  let decoded = 0;
  const method = {
    ...streaming(async (call) => {
      for await (const [byte] of call.requests) await call.send(Uint8Array.of(byte, decoded));
    }),
    admit: () => admission.promise,
    decode: (bytes: Uint8Array) => (decoded++, bytes),
  };
  return withMethods({ "/test/Count": method, "/test/Echo": echo }, async ({ client }) => {
    const frames = (...messages: number[][]) =>
      Buffer.concat(messages.map((bytes) => framed(Uint8Array.from(bytes))));
    const call = client.call("/test/Count", frames([7], [8], [9]));
    await client.call("/test/Echo", EMPTY);
    assert.equal(decoded, 0);
    admission.resolve(Infinity);
    assert.deepEqual((await call).body, frames([7, 1], [8, 2], [9, 3]));
  });
});

test("data that waits for admission is bounded, and released when its call ends", () => {
  const method = { ...echo, admit: () => new Promise<number>(() => {}) };
  return withMethods({ "/test/Wait": method, "/test/Echo": echo }, async ({ client, warnings }) => {
    for (let round = 0; round < 3; round++) {
      const { status, message } = await client.call("/test/Wait", framed(new Uint8Array(99 * KIB)));
      assert.equal(status, "8");
      assert.match(message!, /too much request data is waiting/);
    }
    assert.match(warnings[0], /request bytes are waiting$/);
    const stream = client.open("/test/Wait");
    const outcome = outcomeOf(stream);
    stream.end(framed(new Uint8Array(8 * KIB)));
    await client.call("/test/Echo", EMPTY);
    await client.call("/test/Echo", EMPTY);
    stream.close(8);
    assert.equal((await outcome).status, undefined);
  }, { requestsBytesMax: 64 * KIB });
});

test("receive windows are wide except under backpressure, which loses no request", () => {
  const { methods, requests, release } = holding();
  return withMethods(methods, async ({ client }) => {
    const windowIs = (bytes: number) =>
      until(`a window of ${bytes}`, async () => {
        // Deno sends new settings only together with other frames.
        await client.call("/test/Echo", EMPTY);
        return client.session.remoteSettings.initialWindowSize === bytes;
      });
    await windowIs(WIDE_WINDOW_BYTES);
    // The requests exceed both budgets together, so most of their data must stay with the client.
    const message = Buffer.alloc(1024 * KIB, "request");
    const body = framed(message);
    const calls = Array.from({ length: 24 }, () => client.call("/test/Hold", body));
    await windowIs(65_535);
    await until("the first request", () => requests.length === 1);
    release();
    for (const call of calls) assert.equal((await call).status, "0");
    assert.ok(requests.every((request) => message.equals(request)));
    await windowIs(WIDE_WINDOW_BYTES);
  }, { requestsBytesMax: 16 * 1024 * KIB, requestsBytesPerConnectionMax: 1024 * KIB });
});
