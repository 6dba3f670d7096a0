/** The Watch service, compared with etcd 3.7.4. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { test } from "node:test";
import { setImmediate } from "node:timers";
import type { Authenticator } from "../../../../src/server/etcd/auth/authenticator.ts";
import { duplexMethod } from "../../../../src/server/etcd/rpc/grpc_methods.ts";
import type { StreamCall } from "../../../../src/server/client_port/mod.ts";
import { encodeCommand, putRequest } from "../../../../src/server/kv/mod.ts";
import type { Plain, ReferenceClient, Stream } from "../reference_client.ts";
import { pairOf, relative, watchLine, withReference } from "../oracle.ts";

const put = (client: ReferenceClient, key: string, value = "1", more: Plain = {}): Promise<Plain> =>
  client.call("KV/Put", { key, value, ...more });

async function lines(stream: Stream, count: number): Promise<string[]> {
  const found: string[] = [];
  while (found.length < count) found.push(watchLine(await stream.next()));
  return found;
}

/** Sends a marker request and returns the responses that arrive before its response. */
async function linesBefore(stream: Stream): Promise<string[]> {
  stream.send({ createRequest: { key: "end", watchId: 99 } });
  const found: string[] = [];
  for (;;) {
    const response = await stream.next();
    if (response.watchId === "99") break;
    found.push(watchLine(response));
  }
  stream.send({ cancelRequest: { watchId: 99 } });
  await stream.next();
  return found;
}

function watch(client: ReferenceClient, ...requests: Plain[]): Stream {
  const stream = client.stream("Watch/Watch");
  for (const createRequest of requests) stream.send({ createRequest });
  return stream;
}

test("watch IDs are assigned from 0 and skip those in use", () =>
  withReference(async (client) => {
    const stream = watch(client, { key: "a", watchId: 1 }, { key: "b" }, { key: "c" });
    assert.deepEqual(await lines(stream, 3), [
      "1 | B | created",
      "0 | B | created",
      "2 | B | created",
    ]);
    stream.send({ cancelRequest: { watchId: 0 } });
    stream.send({ createRequest: { key: "a" } });
    assert.deepEqual(await lines(stream, 2), ["0 | B | canceled", "3 | B | created"]);
    stream.cancel();
  }));

test("a duplicate watch ID is rejected without affecting its watch, and -1 is a valid ID", () =>
  withReference(async (client) => {
    const stream = watch(client, { key: "a", watchId: 5 }, { key: "b", watchId: 5 });
    assert.deepEqual(await lines(stream, 2), [
      "5 | B | created",
      "-1 | B | created | canceled | mvcc: duplicate watch ID provided on the WatchStream",
    ]);
    stream.send({ createRequest: { key: "a", watchId: -1 } });
    await stream.next();
    await put(client, "a");
    await put(client, "b");
    assert.deepEqual((await lines(stream, 2)).sort(), [
      "-1 | B+1 | PUT a=1 c1 m1 v1",
      "5 | B+1 | PUT a=1 c1 m1 v1",
    ]);
    stream.cancel();
  }));

test("a cancel response carries the current revision", () =>
  withReference(async (client) => {
    const stream = watch(client, { key: "a" });
    await stream.next();
    await put(client, "x");
    stream.send({ cancelRequest: { watchId: 7 } });
    stream.send({ cancelRequest: { watchId: 0 } });
    assert.deepEqual(await lines(stream, 1), ["0 | B+1 | canceled"]);
    stream.cancel();
  }));

test("past events arrive in one response with the revision that the watch has reached", () =>
  withReference(async (client) => {
    for (const value of ["1", "2", "3"]) await put(client, "a", value);
    await put(client, "x");
    const stream = watch(client, { key: "a", startRevision: 2 });
    assert.deepEqual(await lines(stream, 2), [
      "0 | B | created",
      "0 | B+4 | PUT a=1 c1 m1 v1 | PUT a=2 c1 m2 v2 | PUT a=3 c1 m3 v3",
    ]);
    stream.cancel();
  }));

test("a compacted watch fails and blocks progress responses until it is cancelled", () =>
  withReference(async (client) => {
    for (let i = 0; i < 5; i++) await put(client, "a");
    await client.call("KV/Compact", { revision: 5 });
    const stream = watch(client, { key: "a", watchId: 1, startRevision: 3 }, { key: "b" });
    assert.deepEqual(await lines(stream, 3), [
      "1 | B+1 | created",
      "0 | B+5 | created",
      "1 | 0 | canceled | compacted B+4",
    ]);
    stream.send({ progressRequest: {} });
    assert.deepEqual(await linesBefore(stream), []);
    stream.send({ cancelRequest: { watchId: 1 } });
    stream.send({ progressRequest: {} });
    assert.deepEqual(await lines(stream, 2), ["1 | B+5 | canceled", "-1 | B+5"]);
    stream.send({ createRequest: { key: "a", startRevision: -5 } });
    assert.deepEqual(await lines(stream, 1), [
      "-1 | B+5 | created | canceled | etcdserver: mvcc: required revision has been compacted",
    ]);
    stream.cancel();
  }));

test("a deletion at the compaction revision is still delivered", () =>
  withReference(async (client) => {
    await put(client, "a");
    await client.call("KV/DeleteRange", { key: "a" });
    await put(client, "x");
    await client.call("KV/Compact", { revision: 3, physical: true });
    const stream = watch(client, { key: "a", startRevision: 3, prevKv: true });
    assert.equal((await lines(stream, 2))[1], "0 | B+3 | DELETE a= c0 m2 v0");
    assert.equal((await client.call("KV/Range", { key: "a", revision: 3 })).count, undefined);
    stream.cancel();
  }));

test("a progress request gets one response per stream, and none unless all watches have started", () =>
  withReference(async (client) => {
    const stream = watch(client);
    stream.send({ progressRequest: {} });
    assert.deepEqual(await linesBefore(stream), []);
    for (const key of ["a", "b", "c"]) stream.send({ createRequest: { key } });
    await lines(stream, 3);
    await put(client, "x");
    stream.send({ progressRequest: {} });
    assert.deepEqual(await lines(stream, 1), ["-1 | B+1"]);
    stream.send({ createRequest: { key: "a", startRevision: 3 } });
    await stream.next();
    stream.send({ progressRequest: {} });
    assert.deepEqual(await linesBefore(stream), []);
    await put(client, "x");
    stream.send({ progressRequest: {} });
    assert.deepEqual(await lines(stream, 1), ["-1 | B+2"]);
    stream.cancel();
  }));

test("a progress response follows all earlier events of an unsynced watch", () =>
  withReference(async (client, { node }) => {
    const command = encodeCommand("put", putRequest({ key: Buffer.from("a") }));
    for (let i = 0; i < 1500; i++) await node.propose(command);
    const stream = watch(client, { key: "a", startRevision: 2 });
    stream.send({ progressRequest: {} });
    await stream.next();
    const responses = [await stream.next(), await stream.next(), await stream.next()];
    assert.deepEqual(responses.map(({ events }) => events?.length), [1000, 500, undefined]);
    // Resuming after any header revision loses no event. etcd reports B+1500 in all three.
    assert.deepEqual(
      responses.map(({ header }) => relative(header.revision)),
      ["B+1000", "B+1500", "B+1500"],
    );
    stream.cancel();
  }));

test("a pending progress response is sent once the unsynced watch is cancelled", () =>
  withReference(async (client, { node }) => {
    const command = encodeCommand("put", putRequest({ key: Buffer.from("a") }));
    for (let i = 0; i < 1500; i++) await node.propose(command);
    const stream = watch(client, { key: "b" }, { key: "a", startRevision: 2 });
    stream.send({ progressRequest: {} });
    stream.send({ cancelRequest: { watchId: 1 } });
    const received = await linesBefore(stream);
    assert.equal(received.filter((line) => line === "-1 | B+1500").length, 1, received.join("\n"));
    stream.cancel();
  }));

test("a bidirectional stream stops reading requests under backpressure", async () => {
  let drain = (): void => {};
  const drained = new Promise<void>((resolve) => drain = resolve);
  const handled: number[] = [];
  const method = duplexMethod((call) => ({
    message: ([request]) => {
      handled.push(request!);
      call.send(Uint8Array.of(request!));
    },
    drained() {},
    halfClosed: () => call.end(),
    closed() {},
  }), {} as Authenticator);
  async function* requests() {
    for (const request of [1, 2, 3]) yield Uint8Array.of(request);
  }
  const served = method.handle({
    requests: requests(),
    signal: new AbortController().signal,
    send: ([response]: Uint8Array) => response === 1 ? drained : undefined,
  } as unknown as StreamCall<Uint8Array, Uint8Array>);
  await new Promise((resolve) => setImmediate(resolve));
  assert.deepEqual(handled, [1]);
  drain();
  await served;
  assert.deepEqual(handled, [1, 2, 3]);
});

test("buffered messages of many streams do not hold the event loop", async () => {
  let handled = 0;
  const method = duplexMethod((call) => ({
    message() {
      handled++;
      for (const end = performance.now() + 1; performance.now() < end;);
    },
    drained() {},
    halfClosed: () => call.end(),
    closed() {},
  }), {} as Authenticator);
  async function* requests() {
    for (let i = 0; i < 4; i++) yield new Uint8Array();
  }
  const served = Array.from({ length: 10 }, () =>
    method.handle({
      requests: requests(),
      signal: new AbortController().signal,
    } as unknown as StreamCall<Uint8Array, Uint8Array>));
  const handledInOneTurn = await new Promise<number>((resolve) => {
    setImmediate(() => resolve(handled));
  });
  await Promise.all(served);
  assert.ok(handledInOneTurn < 40, `${handledInOneTurn} messages were handled without yielding`);
  assert.equal(handled, 40);
});

test("periodic progress notifications go only to idle watches that requested them", () =>
  withReference(async (client) => {
    const stream = watch(client, { key: "a", progressNotify: true }, { key: "a" });
    assert.deepEqual(await lines(stream, 3), ["0 | B | created", "1 | B | created", "0 | B"]);
    stream.cancel();
  }, { watchProgressMs: 50 }));

test("filtered events produce no response", () =>
  withReference(async (client) => {
    const stream = watch(
      client,
      { key: "a", filters: ["NOPUT"] },
      { key: "a", filters: ["NODELETE"] },
      { key: "a", filters: ["NOPUT", "NODELETE"] },
    );
    await lines(stream, 3);
    await put(client, "a", "1");
    await client.call("KV/DeleteRange", { key: "a" });
    assert.deepEqual(await lines(stream, 2), [
      "1 | B+1 | PUT a=1 c1 m1 v1",
      "0 | B+2 | DELETE a= c0 m2 v0",
    ]);
    stream.cancel();
  }));

test("a transaction is one response, in the order of its operations", () =>
  withReference(async (client) => {
    await put(client, "m", "0");
    const stream = watch(client, { key: "a", rangeEnd: "zz" });
    await stream.next();
    const puts = ["z", "a", "k"].map((key) => ({ requestPut: { key } }));
    puts.splice(2, 0, { requestDeleteRange: { key: "m" } } as never);
    await client.call("KV/Txn", { success: puts });
    const { events } = await stream.next();
    assert.deepEqual(events.map(({ kv }: Plain) => pairOf(kv)), [
      "z= c2 m2 v1",
      "a= c2 m2 v1",
      "m= c0 m2 v0",
      "k= c2 m2 v1",
    ]);
    stream.cancel();
  }));

test("an empty key means the smallest key, and an empty range is rejected", () =>
  withReference(async (client) => {
    const stream = watch(
      client,
      { key: "" },
      { key: "", rangeEnd: "\0" },
      { key: "b", rangeEnd: "b" },
      { key: "b", rangeEnd: "a" },
    );
    const rejected = "-1 | B | created | canceled | mvcc: watcher range is empty";
    assert.deepEqual(await lines(stream, 4), [
      "0 | B | created",
      "1 | B | created",
      rejected,
      rejected,
    ]);
    await put(client, "a");
    assert.deepEqual(await lines(stream, 1), ["1 | B+1 | PUT a=1 c1 m1 v1"]);
    stream.cancel();
  }));

test("a half-closed stream still receives events", () =>
  withReference(async (client) => {
    const stream = watch(client, { key: "a" });
    await stream.next();
    stream.end();
    await put(client, "a");
    assert.deepEqual(await lines(stream, 1), ["0 | B+1 | PUT a=1 c1 m1 v1"]);
    stream.cancel();
  }));

test("a large response is fragmented only if the client allows it", () =>
  withReference(async (client) => {
    const value = "x".repeat(300_000);
    for (const key of ["a1", "a2", "a3"]) await put(client, key, value);
    const request = { key: "a", rangeEnd: "b", prevKv: true };
    const stream = watch(client, { ...request, fragment: true }, request);
    await lines(stream, 2);
    await client.call("KV/DeleteRange", { key: "a", rangeEnd: "b" });
    const responses = [await stream.next(), await stream.next(), await stream.next()];
    assert.deepEqual(
      responses.map(({ watchId = "0", fragment = false, events }) => [
        watchId,
        fragment,
        events.length,
      ]),
      [["0", true, 2], ["0", false, 1], ["1", false, 3]],
    );
    stream.cancel();
    // The fragment size is the request limit plus 512 KiB.
  }, { requestBytesMax: 350_000 }));

test("only streams that require a leader fail without one", () =>
  withReference(async (client, { node }) => {
    node.leaderNodeId = 0;
    const requiringLeader = client.stream("Watch/Watch", { hasleader: "true" });
    await assert.rejects(requiringLeader.next(), { code: 14, text: "etcdserver: no leader" });
    const stream = watch(client, { key: "a" });
    assert.deepEqual(await lines(stream, 1), ["0 | B | created"]);
    stream.cancel();
    node.leaderNodeId = 2;
    const served = client.stream("Watch/Watch", { hasleader: "true" });
    served.send({ createRequest: { key: "a" } });
    await served.next();
    node.leaderNodeId = 0;
    await assert.rejects(served.next(), { code: 14, text: "etcdserver: no leader" });
  }));

test("a watch on a partitioned member starts at the local revision and misses no later event", () =>
  withReference(async (client, { node, store }) => {
    node.leaderNodeId = 0;
    node.failure = new Error("cut off");
    const { count, header } = await client.call("KV/Range", { key: "a", serializable: true });
    assert.deepEqual([count, relative(header.revision)], [undefined, "B"]);
    const stream = watch(client, { key: "a" });
    assert.deepEqual(await lines(stream, 1), ["0 | B | created"]);
    stream.send({ progressRequest: {} });
    assert.deepEqual(await lines(stream, 1), ["-1 | B"]);
    // Simulate the partition healing: the member applies the writes that it missed.
    const commands = [1, 2, 3].map((index) => ({
      index: store.lastApplied() + index,
      term: 3,
      timeMs: 0,
      version: 0,
      bytes: encodeCommand(
        "put",
        putRequest({ key: Buffer.from("a"), value: Buffer.from(`${index}`) }),
      ),
    }));
    await store.apply({ commands, lastApplied: commands.at(-1)!.index });
    assert.deepEqual(await lines(stream, 1), [
      "0 | B+3 | PUT a=1 c1 m1 v1 | PUT a=2 c1 m2 v2 | PUT a=3 c1 m3 v3",
    ]);
    stream.cancel();
  }));

test("watches beyond watchesBytesMax are rejected until others end", () =>
  withReference(async (client) => {
    const [one, other] = [watch(client, { key: "a" }, { key: "b" }), watch(client)];
    await lines(one, 2);
    other.send({ createRequest: { key: "a" } });
    assert.deepEqual(await lines(other, 1), [
      "-1 | B | created | canceled | etcdserver: too many requests",
    ]);
    one.send({ cancelRequest: { watchId: 0 } });
    await one.next();
    other.send({ createRequest: { key: "a" } });
    assert.deepEqual(await lines(other, 1), ["0 | B | created"]);
    one.cancel();
    other.cancel();
  }, { limits: { watchesBytesMax: 2_500 } }));

test("progress notifications do not crash the server after its node has stopped", () =>
  withReference(async (client, { node }) => {
    const stream = watch(client, { key: "a", progressNotify: true });
    await stream.next();
    node.status = () => {
      throw new Error("the node has stopped");
    };
    // The interval is longer than the time for which the term is cached.
    assert.deepEqual(await lines(stream, 3), ["0 | B", "0 | B", "0 | B"]);
    stream.cancel();
  }, { watchProgressMs: 120 }));
