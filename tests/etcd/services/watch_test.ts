/** Watches, as etcd 3.7.4 answers them. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { test } from "node:test";
import { setImmediate } from "node:timers";
import type { Callers } from "../../../src/etcd/auth/authenticator.ts";
import { duplexMethod } from "../../../src/etcd/member/grpc_methods.ts";
import type { StreamCall } from "../../../src/grpc/mod.ts";
import { encodeCommand, putRequest } from "../../../src/kv/mod.ts";
import type { Plain, ReferenceClient, Stream } from "../reference_client.ts";
import { pairOf, relative, watchLine, withReference } from "../oracle.ts";

const put = (client: ReferenceClient, key: string, value = "1", more: Plain = {}): Promise<Plain> =>
  client.call("KV/Put", { key, value, ...more });

async function lines(stream: Stream, count: number): Promise<string[]> {
  const found: string[] = [];
  while (found.length < count) found.push(watchLine(await stream.next()));
  return found;
}

/** What arrives before the answer to another request of the stream, which is passed over. */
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

test("ids are given from 0 on and step over those in use", () =>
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

test("an id in use is refused, and its watch goes on; -1 is an id like others", () =>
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

test("a cancellation is answered with the revision", () =>
  withReference(async (client) => {
    const stream = watch(client, { key: "a" });
    await stream.next();
    await put(client, "x");
    stream.send({ cancelRequest: { watchId: 7 } });
    stream.send({ cancelRequest: { watchId: 0 } });
    assert.deepEqual(await lines(stream, 1), ["0 | B+1 | canceled"]);
    stream.cancel();
  }));

test("the history comes at once, with the revision up to which the watch was told", () =>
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

test("a watch of compacted revisions ends, and holds back the progress until it is cancelled", () =>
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

test("the deletion at the compacted revision itself is still told of", () =>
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

test("progress on request is one answer for the stream, and none without a watch that has begun", () =>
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

test("progress is told only after everything up to it, also to a watch that was behind", () =>
  withReference(async (client, { node }) => {
    const command = encodeCommand("put", putRequest({ key: Buffer.from("a") }));
    for (let i = 0; i < 1500; i++) await node.propose(command);
    const stream = watch(client, { key: "a", startRevision: 2 });
    stream.send({ progressRequest: {} });
    await stream.next();
    const responses = [await stream.next(), await stream.next(), await stream.next()];
    assert.deepEqual(responses.map(({ events }) => events?.length), [1000, 500, undefined]);
    // Clients that go on after this revision miss nothing; with etcd they do, as it is B+1500 in all.
    assert.deepEqual(
      responses.map(({ header }) => relative(header.revision)),
      ["B+1000", "B+1500", "B+1500"],
    );
    stream.cancel();
  }));

test("progress that was asked for is told once the watch that was behind is cancelled", () =>
  withReference(async (client, { node }) => {
    const command = encodeCommand("put", putRequest({ key: Buffer.from("a") }));
    for (let i = 0; i < 1500; i++) await node.propose(command);
    const stream = watch(client, { key: "b" }, { key: "a", startRevision: 2 });
    stream.send({ progressRequest: {} });
    stream.send({ cancelRequest: { watchId: 1 } });
    const told = await linesBefore(stream);
    assert.equal(told.filter((line) => line === "-1 | B+1500").length, 1, told.join("\n"));
    stream.cancel();
  }));

test("who takes no responses is not asked for further requests", async () => {
  let makeRoom = (): void => {};
  const room = new Promise<void>((resolve) => makeRoom = resolve);
  const handled: number[] = [];
  const method = duplexMethod((call) => ({
    message: ([request]) => {
      handled.push(request!);
      call.send(Uint8Array.of(request!));
    },
    drained() {},
    halfClosed: () => call.end(),
    closed() {},
  }), {} as Callers);
  async function* requests() {
    for (const request of [1, 2, 3]) yield Uint8Array.of(request);
  }
  const served = method.handle({
    requests: requests(),
    signal: new AbortController().signal,
    send: ([response]: Uint8Array) => response === 1 ? room : undefined,
  } as unknown as StreamCall<Uint8Array, Uint8Array>);
  await new Promise((resolve) => setImmediate(resolve));
  assert.deepEqual(handled, [1]);
  makeRoom();
  await served;
  assert.deepEqual(handled, [1, 2, 3]);
});

test("progress by interval goes to watches that asked for it and were told nothing since", () =>
  withReference(async (client) => {
    const stream = watch(client, { key: "a", progressNotify: true }, { key: "a" });
    assert.deepEqual(await lines(stream, 3), ["0 | B | created", "1 | B | created", "0 | B"]);
    stream.cancel();
  }, { watchProgressMs: 50 }));

test("filters leave events out without a word", () =>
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

test("an empty key is the smallest one, and a range without keys is refused", () =>
  withReference(async (client) => {
    const stream = watch(
      client,
      { key: "" },
      { key: "", rangeEnd: "\0" },
      { key: "b", rangeEnd: "b" },
      { key: "b", rangeEnd: "a" },
    );
    const refused = "-1 | B | created | canceled | mvcc: watcher range is empty";
    assert.deepEqual(await lines(stream, 4), [
      "0 | B | created",
      "1 | B | created",
      refused,
      refused,
    ]);
    await put(client, "a");
    assert.deepEqual(await lines(stream, 1), ["1 | B+1 | PUT a=1 c1 m1 v1"]);
    stream.cancel();
  }));

test("a client that sends no more still listens", () =>
  withReference(async (client) => {
    const stream = watch(client, { key: "a" });
    await stream.next();
    stream.end();
    await put(client, "a");
    assert.deepEqual(await lines(stream, 1), ["0 | B+1 | PUT a=1 c1 m1 v1"]);
    stream.cancel();
  }));

test("a long response comes in fragments where the client allows it, and else whole", () =>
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
    // Half a megabyte more may be in a response than in a request.
  }, { requestBytesMax: 350_000 }));

test("a stream that needs a leader is refused without one, and others are not", () =>
  withReference(async (client, { node }) => {
    node.leaderNodeId = 0;
    const needy = client.stream("Watch/Watch", { hasleader: "true" });
    await assert.rejects(needy.next(), { code: 14, text: "etcdserver: no leader" });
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

test("on a member that is cut off a watch begins where that member is, and misses nothing later", () =>
  withReference(async (client, { node, store }) => {
    node.leaderNodeId = 0;
    node.failure = new Error("cut off");
    const { count, header } = await client.call("KV/Range", { key: "a", serializable: true });
    assert.deepEqual([count, relative(header.revision)], [undefined, "B"]);
    const stream = watch(client, { key: "a" });
    assert.deepEqual(await lines(stream, 1), ["0 | B | created"]);
    stream.send({ progressRequest: {} });
    assert.deepEqual(await lines(stream, 1), ["-1 | B"]);
    // What the others have written meanwhile comes once it is connected again.
    const commands = [1, 2, 3].map((index) => ({
      index: store.lastApplied() + index,
      term: 3,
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

test("more watches than allowed are refused, until others have ended", () =>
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
  }, { watchesMax: 2 }));
