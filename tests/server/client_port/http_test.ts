/** Tests of request bodies and streamed responses over HTTP/1 and HTTP/2. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { request as httpRequest } from "node:http";
import { connect } from "node:net";
import { test } from "node:test";
import {
  type HttpRequest,
  type HttpResponse,
  textResponse,
} from "../../../src/server/client_port/mod.ts";
import { outcomeOf, type ServedMethods, withMethods } from "./support.ts";
import { until } from "../../harness/wait.ts";

/** Posts over both HTTP versions, asserts that the responses match, and returns status and body. */
async function post(
  { address, client }: ServedMethods,
  path: string,
  body: string,
): Promise<[status: number, body: string]> {
  const [host, port] = address.split(":");
  const sent = httpRequest({ host, port, path, method: "POST", agent: false });
  const first = new Promise<[number, string]>((resolve, reject) => {
    sent.on("error", reject);
    sent.on("response", (response) => {
      let text = "";
      response.on("data", (chunk) => text += chunk);
      response.on("end", () => resolve([response.statusCode!, text]));
    });
  });
  sent.end(body);
  const stream = client.session.request({ ":method": "POST", ":path": path });
  const second = outcomeOf(stream);
  stream.end(body);
  const outcome = await second;
  const result = await first;
  assert.deepEqual([Number(outcome.headers[":status"]), outcome.body.toString()], result);
  return result;
}

test("a handler receives the whole body, and an oversized body is rejected", () => {
  const http = async ({ method, url, readBody }: HttpRequest) =>
    textResponse(200, `${method} ${url.searchParams.get("a")} ${Buffer.from(await readBody())}`);
  return withMethods(
    {},
    async (served) => {
      assert.deepEqual(await post(served, "/x?a=1", "hello"), [200, "POST 1 hello"]);
      assert.deepEqual(await post(served, "/", "x".repeat(1_000)), [
        200,
        "POST null " + "x".repeat(1_000),
      ]);
      assert.deepEqual(await post(served, "/", "x".repeat(1_334)), [413, "Payload Too Large\n"]);
    },
    { messageBytesMax: 1_000 },
    { http },
  );
});

test("an HTTP/1 request target may be an absolute URL", () => {
  const http = ({ url }: HttpRequest): HttpResponse => textResponse(200, url.pathname);
  return withMethods(
    {},
    async ({ address }) => {
      const socket = connect(Number(address.split(":")[1]), "127.0.0.1");
      let result = "";
      socket.on("data", (chunk) => result += chunk);
      const closed = new Promise((resolve) => socket.once("close", resolve));
      socket.write(
        "GET http://localhost/a?b HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n",
      );
      await closed;
      assert.match(result, /^HTTP\/1.1 200 .*\r\n\/a$/s);
    },
    {},
    { http },
  );
});

test("a streamed response closes its source when the client disconnects", () => {
  let isClosed = false;
  async function* chunks(signal: AbortSignal) {
    try {
      for (let part = 1; part <= 3; part++) yield `${part},`;
      if (signal.aborted) return;
      await new Promise<void>((resolve) => signal.addEventListener("abort", () => resolve()));
    } finally {
      isClosed = true;
    }
  }
  async function* few() {
    yield "a";
    yield Buffer.from("b");
  }
  const http = ({ url, signal }: HttpRequest): HttpResponse => ({
    status: 200,
    body: url.pathname === "/few" ? few() : chunks(signal),
  });
  return withMethods(
    {},
    async (served) => {
      assert.deepEqual(await post(served, "/few", ""), [200, "ab"]);
      const stream = served.client.session.request({ ":path": "/watch" });
      stream.on("error", () => {});
      let text = "";
      stream.on("data", (chunk) => text += chunk);
      await until("three parts", () => text === "1,2,3,");
      stream.close(8);
      await until("the response source to close", () => isClosed);
    },
    {},
    { http },
  );
});

test("a request with a truncated body is not served", () => {
  const paths: string[] = [];
  const http = async ({ url, readBody }: HttpRequest) => {
    await readBody();
    paths.push(url.pathname);
    return textResponse(200, "");
  };
  return withMethods(
    {},
    async (served) => {
      const socket = connect(Number(served.address.split(":")[1]), "127.0.0.1");
      socket.write("POST /broken HTTP/1.1\r\nhost: localhost\r\ncontent-length: 10\r\n\r\nabc");
      await new Promise((resolve) => served.client.session.ping(resolve));
      await new Promise<void>((resolve) => socket.end(resolve));
      await post(served, "/whole", "abc");
      assert.deepEqual(paths, ["/whole", "/whole"]);
      socket.destroy();
    },
    {},
    { http },
  );
});

test("held bytes count against the response budget until the response ends", () => {
  async function* unended(signal: AbortSignal) {
    yield "a";
    await new Promise<void>((resolve) => signal.addEventListener("abort", () => resolve()));
  }
  let isRequested = false;
  const http = (request: HttpRequest): HttpResponse | Promise<HttpResponse> => {
    if (request.url.pathname === "/hold") {
      request.hold(1_000);
      return { status: 200, body: unended(request.signal) };
    }
    isRequested = true;
    return new Promise((resolve) => request.whenCapacity(() => resolve(textResponse(200, "read"))));
  };
  return withMethods(
    {},
    async ({ client: { session } }) => {
      const holding = session.request({ ":path": "/hold" });
      holding.on("error", () => {});
      await new Promise((resolve) => holding.once("data", resolve));
      let hasResponded = false;
      const reading = outcomeOf(session.request({ ":path": "/read" })).then(({ body }) => {
        hasResponded = true;
        return body.toString();
      });
      await until("the second request", () => isRequested);
      await new Promise((resolve) => session.ping(resolve));
      assert.equal(hasResponded, false);
      holding.close(8);
      assert.equal(await reading, "read");
    },
    { responsesBytesMax: 1_000 },
    { http },
  );
});
