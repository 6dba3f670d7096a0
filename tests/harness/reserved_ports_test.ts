/** Tests for port reservation. */
import assert from "node:assert/strict";
import { createServer, type Server } from "node:net";
import { test } from "node:test";
import { reservePorts, systemFirstPort } from "./reserved_ports.ts";
import { freePorts } from "../../src/server/cli/common/addresses.ts";

async function listenAnywhere(): Promise<Server> {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return server;
}

test("reserved ports are free, distinct and outside the ephemeral range", async () => {
  const reserved = await Promise.all([6, 31, 1].map((count) => reservePorts(count)));
  const ports = reserved.flat();
  assert.equal(new Set(ports).size, 38);
  assert.deepEqual(await freePorts("127.0.0.1", ports), ports);
  const others = await Promise.all(Array.from({ length: 50 }, listenAnywhere));
  try {
    const given = others.map((server) => (server.address() as { port: number }).port);
    assert.deepEqual(given.filter((port) => ports.includes(port)), []);
    assert.ok(Math.max(...ports) < systemFirstPort(), `${ports}`);
  } finally {
    await Promise.all(others.map((server) => new Promise((resolve) => server.close(resolve))));
  }
});

test("a reservation locks its block and cannot exceed the block size", async () => {
  const [first] = await reservePorts(1);
  assert.deepEqual(await freePorts("127.0.0.1", [first - 1]), []);
  await assert.rejects(reservePorts(32), RangeError);
});
