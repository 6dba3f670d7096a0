/** Parsing of address and member list arguments. */
import assert from "node:assert/strict";
import { createServer } from "node:net";
import { test } from "node:test";
import {
  formatAddress,
  freePorts,
  isPortFree,
  parseAddress,
  parseEndpoints,
} from "../../../../src/server/cli/common/addresses.ts";
import { UsageError } from "../../../../src/server/cli/common/errors.ts";

test("parseAddress() accepts an optional scheme and IPv6 hosts", () => {
  assert.deepEqual(parseAddress("x", "127.0.0.1:2379"), { host: "127.0.0.1", port: 2379 });
  assert.deepEqual(parseAddress("x", "http://a.example:1/"), { host: "a.example", port: 1 });
  assert.deepEqual(parseAddress("x", "https://a.example:1"), { host: "a.example", port: 1 });
  assert.deepEqual(parseAddress("x", "[::1]:80"), { host: "::1", port: 80 });
  assert.equal(formatAddress({ host: "::1", port: 80 }), "[::1]:80");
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

test("freePorts() returns distinct ports, and isPortFree() detects a bound port", async () => {
  const ports = await freePorts("127.0.0.1", 6);
  assert.equal(new Set(ports).size, 6);
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as { port: number };
  assert.equal(await isPortFree("127.0.0.1", port), false);
  await new Promise((resolve) => server.close(resolve));
  assert.equal(await isPortFree("127.0.0.1", port), true);
});
