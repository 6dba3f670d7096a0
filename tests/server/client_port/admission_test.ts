/** Tests of the admission limits that apply to requests of every protocol. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, Socket } from "node:net";
import { Writable } from "node:stream";
import { test } from "node:test";
import { type HttpRequest, textResponse } from "../../../src/server/client_port/mod.ts";
import {
  HEADER_BYTES_MAX,
  PIPELINED_REQUESTS_MAX,
  REFUSED_CALLS_MAX,
  SLOT_BYTES,
} from "../../../src/server/client_port/admission.ts";
import { Budget } from "../../../src/transport/net/budget.ts";
import { Connection, newShares } from "../../../src/server/client_port/connection.ts";
import { checkLimits } from "../../../src/server/client_port/limits.ts";
import { ResponseBudget } from "../../../src/server/client_port/response_budget.ts";
import { fullTest } from "../../harness/tiers.ts";
import { http2Bytes } from "./raw_requests.ts";
import { until } from "../../harness/wait.ts";
import { echo, framed, type ServedMethods, withMethods } from "./support.ts";

const METHODS = { "/test/Echo": echo };
const MESSAGE = framed(new Uint8Array(1));

function used({ server }: ServedMethods, name: string): number {
  return server.counts().memory.find(({ budget }) => budget === name)!.used;
}

function get(path: string, headers = ""): string {
  return `GET ${path} HTTP/1.1\r\nhost: localhost\r\n${headers}\r\n`;
}

/** Sends text on a new connection and collects the response. */
function send({ address }: ServedMethods, text: string): { socket: Socket; received: string } {
  const socket = connect(Number(address.split(":")[1]), "127.0.0.1").on("error", () => {});
  const sent = { socket, received: "" };
  socket.on("data", (chunk) => sent.received += chunk).write(text);
  return sent;
}

/** Returns a handler that responds only when its request has ended. */
function hanging(requests: HttpRequest[] = []) {
  return async (request: HttpRequest) => {
    requests.push(request);
    await once(request.signal, "abort");
    return textResponse(200, "");
  };
}

test("pipelined requests are served one at a time, in order", () => {
  let running = 0;
  const http = async ({ url, readBody }: HttpRequest) => {
    const isAlone = ++running === 1;
    const { length } = await readBody();
    running--;
    return textResponse(200, `<${url.pathname} ${length} ${isAlone}>`);
  };
  return withMethods(
    {},
    async (served) => {
      const post = "POST /b HTTP/1.1\r\nhost: localhost\r\ncontent-length: 3\r\n\r\nabc";
      const sent = send(served, get("/a") + post + get("/c"));
      await until("three responses", () => sent.received.includes("</c"));
      assert.deepEqual(sent.received.match(/<.*?>/g), [
        "</a 0 true>",
        "</b 3 true>",
        "</c 0 true>",
      ]);
      sent.socket.destroy();
    },
    {},
    { http },
  );
});

for (const headers of ["", "expect: nothing\r\n"]) {
  test(`a long pipeline closes its connection${headers && ", also with expectations"}`, () => {
    const requests: HttpRequest[] = [];
    return withMethods(
      {},
      async (served) => {
        const { socket } = send(served, get("/") + get("/", headers).repeat(1_000));
        await until("the disconnect", () => socket.destroyed && used(served, "calls") === 0);
        assert.equal(requests.length, 1);
        assert.match(served.warnings[0], RegExp(`pipelined more than ${PIPELINED_REQUESTS_MAX}`));
      },
      {},
      { http: hanging(requests) },
    );
  });
}

test("HTTP/1 requests and gRPC calls share the call slots", () =>
  withMethods(
    METHODS,
    async (served) => {
      const holder = send(served, get("/").repeat(3));
      await until("three slots", () => used(served, "calls") === 3 * SLOT_BYTES);
      const refused = send(served, get("/"));
      await until("the refusal", () => refused.socket.destroyed);
      assert.match(refused.received, /^HTTP\/1.1 429 .*--max-calls/s);
      assert.equal((await served.client.call("/test/Echo", MESSAGE)).status, "8");
      holder.socket.destroy();
      await until("the release", () => used(served, "calls") + used(served, "refused") === 0);
      assert.equal((await served.client.call("/test/Echo", MESSAGE)).status, "0");
    },
    { streamsMax: 4 },
    { http: hanging() },
  ));

test("large headers take more slots, and oversized ones are rejected", () =>
  withMethods(METHODS, async (served) => {
    served.client.open("/test/Echo", { token: "x".repeat(9_000) });
    await until("three slots", () => used(served, "calls") === 3 * SLOT_BYTES);
    const token = "x".repeat(HEADER_BYTES_MAX);
    assert.notEqual((await served.connect().call("/test/Echo", MESSAGE, { token })).status, "0");
    const sent = send(served, get("/", "a: b\r\n".repeat(HEADER_BYTES_MAX / 32)));
    await until("the refusal", () => sent.socket.destroyed);
    assert.match(sent.received, /^HTTP\/1.1 431 /);
  }));

test("a cancelled call keeps its slot until its admission ends, also after a disconnect", () => {
  const admission = Promise.withResolvers<number>();
  return withMethods(
    { "/test/Slow": { ...echo, admit: () => admission.promise } },
    async (served) => {
      served.client.open("/test/Slow");
      await until("the slot", () => used(served, "calls") === SLOT_BYTES);
      await served.client.destroy();
      await until("the disconnect", () => used(served, "connections") === 0);
      assert.equal(used(served, "calls"), SLOT_BYTES);
      admission.resolve(Infinity);
      await until("the release", () => used(served, "calls") === 0);
    },
    { receiveTimeoutMs: 3_600_000 },
  );
});

test("a body is charged to the request budget only once its handler asks for it", () => {
  const admission = Promise.withResolvers<void>();
  const http = async ({ readBody }: HttpRequest) => {
    await admission.promise;
    return textResponse(200, `${(await readBody()).length}`);
  };
  return withMethods(
    {},
    async (served) => {
      const head = "POST / HTTP/1.1\r\nhost: localhost\r\ncontent-length: 10001\r\n\r\n";
      const sent = send(served, head + "x".repeat(10_000));
      await until("the backlog", () => used(served, "backlog") > 0);
      assert.equal(used(served, "requests"), 0);
      admission.resolve();
      await until("the charge", () => used(served, "requests") === 10_000);
      assert.equal(used(served, "backlog"), 0);
      sent.socket.write("x");
      await until("the response", () => sent.received.endsWith("10001"));
      sent.socket.destroy();
    },
    {},
    { http },
  );
});

test("a closed connection releases what its handlers never do", () => {
  const http = (request: HttpRequest) => (request.retain(100), hanging()(request));
  return withMethods(
    {},
    async (served) => {
      const { socket } = send(served, get("/"));
      await until("the charge", () => used(served, "watches") === 100);
      socket.destroy();
      await until("the release", () => used(served, "watches") === 0);
    },
    {},
    { http },
  );
});

/** Sends HTTP/2 requests with wide windows on a connection that is never read. */
function sendUnread({ address }: ServedMethods, paths: string[], contentType: string): Socket {
  const headers = { "content-type": contentType };
  const requests = paths.map((path) => ({
    method: "POST",
    path,
    headers,
    pieces: [],
    isFinished: true,
  }));
  const socket = new Socket().on("error", () => {}).pause();
  socket.connect(Number(address.split(":")[1]), "127.0.0.1").write(
    http2Bytes(requests, false, 2 ** 30),
  );
  return socket;
}

test("a response that flow control allows still waits for the socket", () => {
  let chunks = 0;
  async function* body() {
    for (; chunks < 256; chunks++) yield new Uint8Array(256 * 1024);
  }
  return withMethods(
    METHODS,
    async (served) => {
      const socket = sendUnread(served, ["/"], "text/plain");
      await until("the response to stop", async () => {
        const before = chunks;
        for (let i = 0; i < 3; i++) await served.client.call("/test/Echo", MESSAGE);
        return chunks > 0 && chunks === before;
      });
      socket.destroy();
      assert.ok(chunks < 256, `${chunks} chunks were built`);
    },
    {},
    { http: () => ({ status: 200, body: body() }) },
  );
});

fullTest("unread responses without a body stay charged", () => {
  let count = 0;
  const http = () => ({
    status: 204,
    headers: { padding: `${count++}`.padEnd(32 * 1024, "~") },
    body: "",
  });
  return withMethods(
    {},
    async (served) => {
      const socket = sendUnread(served, Array(512).fill("/"), "text/plain");
      try {
        await until("the responses", () => count === 512);
        const charged = () => used(served, "calls") + used(served, "responses");
        await until("the charge", () => charged() > 2 ** 21);
      } finally {
        socket.destroy();
      }
    },
    {},
    { http },
  );
});

test("a small message does not retain the socket read that it arrived in", () => {
  const retained: number[] = [];
  const decode = (bytes: Uint8Array) => (retained.push(bytes.buffer.byteLength), bytes);
  const handle = async ({ requests }: { requests: AsyncIterable<unknown> }) => {
    await Array.fromAsync(requests);
  };
  const methods = {
    "/test/Echo": { ...echo, decode },
    "/test/Stream": { kind: "stream", decode, encode: decode, handle } as const,
  };
  return withMethods(methods, async ({ address }) => {
    const headers = { "content-type": "application/grpc" };
    const request = (path: string, ...pieces: Uint8Array[]) => (
      { method: "POST", path, headers, pieces, isFinished: true }
    );
    const socket = connect(Number(address.split(":")[1]), "127.0.0.1").on("error", () => {});
    socket.write(http2Bytes([
      request("/test/Echo", MESSAGE),
      request("/test/Stream", Uint8Array.of(...MESSAGE, ...MESSAGE)),
      request("/unknown", ...Array(3).fill(new Uint8Array(16_000))),
    ], false));
    await until("the messages", () => retained.length === 3).finally(() => socket.destroy());
    assert.ok(Math.max(...retained) < SLOT_BYTES, `buffers of ${retained} bytes`);
  });
});

test("a connection is closed once too many of its refused requests are open", () => {
  const limits = checkLimits({});
  const budget = () => new Budget(REFUSED_CALLS_MAX);
  const budgets = {
    ...{ connections: budget(), streams: budget(), refused: budget(), requests: budget() },
    overdrafts: budget(),
    ...{ backlog: budget(), watches: budget(), responses: new ResponseBudget(limits, () => {}) },
  };
  const socket = new Socket();
  const connection = new Connection(socket, newShares(), {
    limits,
    budgets,
    traffic: { receivedBytes: 0, sentBytes: 0 },
    onLimitExceeded: () => {},
    statusOf: () => assert.fail(),
  });
  while (connection.trackRefusal(new Writable())) {
    assert.ok(budgets.refused.used < REFUSED_CALLS_MAX);
  }
  assert.ok(socket.destroyed);
  connection.release();
  assert.equal(budgets.refused.used, 0);
});
