/** Peer connections while DNS fails, hangs or changes its answer. */

import assert from "node:assert/strict";
import dns from "node:dns";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { LookupCache, SYSTEM_RESOLVER } from "../../../src/transport/grpc/resolver.ts";
import { until } from "../../harness/wait.ts";
import { heartbeat } from "../support.ts";
import { type Started, withTransports } from "./support.ts";

const TIMEOUT_MS = 60_000;
const BODY = Uint8Array.of(7);

/** A fake name server. It answers every name with `answer()`. */
interface Zone {
  answer: () => Promise<string[]>;
  lookups: number;
}

const loopback = (): Promise<string[]> => Promise.resolve(["127.0.0.1"]);
const servfail = (): Promise<string[]> => Promise.reject(new Error("SERVFAIL"));

/** Runs a test with node 1, which has the address `db.test:port` for node 2, and with node 2. */
function withNamedPeer(
  run: (a: Started, b: Started, zone: Zone, address: string) => Promise<void>,
): Promise<void> {
  return withTransports(async (start) => {
    const zone: Zone = { answer: loopback, lookups: 0 };
    const [a, b] = [await start(1, { connectTimeoutMs: TIMEOUT_MS }), await start(2)];
    const echo = (body: Uint8Array) => Promise.resolve(body);
    Object.assign(b.recorder, { respond: () => echo(BODY), describe: echo });
    const { addresses } = SYSTEM_RESOLVER;
    SYSTEM_RESOLVER.addresses = new LookupCache(() => (zone.lookups++, zone.answer()));
    try {
      const address = b.transport.address().replace("127.0.0.1", "db.test");
      a.transport.addNode(2, address);
      await run(a, b, zone, address);
    } finally {
      SYSTEM_RESOLVER.addresses = addresses;
    }
  });
}

for (
  const [fault, answer] of [["fail", servfail], [
    "hang",
    () => new Promise<never>(() => {}),
  ]] as const
) {
  test(`requests and streams dial the last good address while lookups ${fault}`, () =>
    withNamedPeer(async (a, b, zone) => {
      await a.transport.request(2, BODY, TIMEOUT_MS);
      zone.answer = answer;
      await a.transport.request(2, BODY, TIMEOUT_MS);
      a.transport.send(2, [heartbeat(1)]);
      await until("the heartbeat", () => b.recorder.items.length === 1);
      assert.deepEqual(a.recorder.unreachableNodes, []);
    }));
}

test("a lookup is shared, and its answer is kept although its callers have timed out", () =>
  withNamedPeer(async (a, _b, zone) => {
    const slow = Promise.withResolvers<string[]>();
    zone.answer = () => slow.promise;
    await until("a lookup", () => a.transport.request(2, BODY, 1).catch(() => zone.lookups > 0));
    for (let count = 0; count < 3; count++) {
      await assert.rejects(a.transport.request(2, BODY, 5), /timed out connecting/);
    }
    assert.equal(zone.lookups, 1);
    slow.resolve(["127.0.0.1"]);
    await slow.promise;
    zone.answer = servfail;
    await a.transport.request(2, BODY, TIMEOUT_MS);
  }));

test("a late answer redirects an attempt that hangs at the last good address", async (t) => {
  const sockets: Socket[] = [];
  const frozen = createServer((socket) => sockets.push(socket.on("error", () => {})));
  await withNamedPeer(async (a, b, zone, address) => {
    frozen.listen(Number(address.split(":")[1]), "127.0.0.2");
    const isBound = await once(frozen, "listening").then(() => true, () => false);
    if (!isBound) return t.skip("127.0.0.2 is not available");
    zone.answer = () => Promise.resolve([(frozen.address() as AddressInfo).address]);
    await SYSTEM_RESOLVER.addresses.answers("db.test").next();
    zone.answer = () => once(frozen, "connection").then(loopback);
    a.transport.send(2, [heartbeat(1)]);
    await until("the heartbeat", () => b.recorder.items.length === 1);
    assert.equal(sockets.length, 1);
    assert.deepEqual(a.recorder.unreachableNodes, []);
  }).finally(() => {
    for (const socket of sockets) socket.destroy();
    frozen.close();
  });
});

test("discovery does not dial the last good address after a lookup has failed", () =>
  withNamedPeer(async (a, _b, zone, address) => {
    await a.transport.discover(address, BODY, TIMEOUT_MS);
    zone.answer = servfail;
    await assert.rejects(
      a.transport.discover(address, BODY, TIMEOUT_MS),
      /Name resolution failed: SERVFAIL/,
    );
  }));

test("names that timed out take turns, unless their host is known to be up", async () => {
  let nowMs = 0;
  const inFlight = new Map<string, (error: Error) => void>();
  const cache = new LookupCache(
    (name) => new Promise((_, reject) => inFlight.set(name, reject)),
    () => nowMs,
  );
  const lookUp = (name: string) => void cache.answers(name).next().catch(() => {});
  const started = async (): Promise<string> => {
    await setImmediate();
    return [...inFlight.keys()].join("");
  };
  const timeOut = (name: string): void => {
    nowMs += 10_000;
    inFlight.get(name)!(new Error("timeout"));
    inFlight.delete(name);
  };
  [..."abc"].forEach(lookUp);
  assert.equal(await started(), "abc");
  [..."abc"].forEach(timeOut);
  assert.equal(await started(), "");

  [..."abcd"].forEach(lookUp);
  assert.equal([...await started()].sort().join(""), "ad");
  timeOut("d");
  cache.expedite("c");
  assert.equal(await started(), "ac");
  timeOut("a");
  assert.equal(await started(), "cb");
  [..."cb"].forEach(timeOut);
  assert.equal(await started(), "");
});

test("a reverse lookup includes the first name in the hosts file", async () => {
  const { hostname } = await dns.promises.lookupService("127.0.0.1", 0);
  const { value } = await SYSTEM_RESOLVER.names.answers("127.0.0.1").next();
  assert.ok(value.includes(hostname));
});
