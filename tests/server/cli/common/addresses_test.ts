/** Parsing of address and member list arguments. */
import assert from "node:assert/strict";
import { createServer } from "node:net";
import { test } from "node:test";
import {
  freePorts,
  parseAddress,
  parseEndpoints,
} from "../../../../src/server/cli/common/addresses.ts";
import { UsageError } from "../../../../src/server/cli/common/errors.ts";

test("parseAddress() accepts an optional scheme and IPv6 hosts", () => {
  const texts = ["127.0.0.1:2379", "http://a.example:1/", "https://a.example:1", "[::1]:80"];
  assert.deepEqual(
    texts.map((text) => parseAddress("x", text).address),
    ["127.0.0.1:2379", "a.example:1", "a.example:1", "[::1]:80"],
  );
});

test("parseAddress() rejects invalid addresses and names the option", () => {
  for (
    const text of [
      "",
      "a",
      "a:",
      ":1",
      "a:b",
      "a:65536",
      "::1:80",
      "a b:1",
      "a\x1b:1",
      "é:1",
      `${"a".repeat(254)}:1`,
    ]
  ) {
    assert.throws(() => parseAddress("--endpoints", text), (error: Error) => {
      assert.ok(error instanceof UsageError, text);
      assert.match(error.message, /--endpoints/);
      return true;
    });
  }
});

test("parseEndpoints() preserves order and drops duplicates", () => {
  assert.deepEqual(parseEndpoints("x", "b:1, a:2,b:1"), ["b:1", "a:2"]);
  assert.deepEqual(parseEndpoints("x", "https://b:1/, http://a:2"), ["https://b:1", "http://a:2"]);
  assert.throws(() => parseEndpoints("x", " , "), UsageError);
});

test("freePorts() returns distinct ports, and omits a bound port", async () => {
  const ports = await freePorts("127.0.0.1", [0, 0, 0, 0, 0, 0]);
  assert.equal(new Set(ports).size, 6);
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as { port: number };
  assert.deepEqual(await freePorts("127.0.0.1", [port]), []);
  await new Promise((resolve) => server.close(resolve));
  assert.deepEqual(await freePorts("127.0.0.1", [port]), [port]);
});
