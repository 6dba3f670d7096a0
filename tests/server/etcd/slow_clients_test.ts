/** Clients that do not read, and responses that are too large to buffer. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { once } from "node:events";
import type { ClientHttp2Stream } from "node:http2";
import { test } from "node:test";
import {
  readWatchResponse,
  type WatchResponse,
} from "../../../src/server/etcd/protocol/watch_codec.ts";
import type { EtcdServerOptions } from "../../../src/server/etcd/mod.ts";
import {
  deleteRangeRequest,
  encodeCommand,
  putRequest,
  SortTarget,
} from "../../../src/server/kv/mod.ts";
import * as pb from "../../../src/server/proto/generated/etcd.ts";
import { SILENT_LOGGER } from "../../../src/raft/mod.ts";
import { BareClient, framed, outcomeOf } from "../client_port/support.ts";
import { until } from "../../harness/wait.ts";
import { type Served, withServer } from "./support.ts";

const KEYS = { key: Buffer.from("k"), rangeEnd: Buffer.from("l") };
const MIB = 2 ** 20;
const NEVER_MS = 3_600_000;

/** A server and raw clients, each of which reads only on demand. */
class Fixture {
  readonly served: Served;
  readonly clients: BareClient[] = [];

  constructor(served: Served) {
    this.served = served;
  }

  /** Applies `count` puts in one batch, each as its own revision. */
  async fill(count: number, bytes: number): Promise<void> {
    const { store } = this.served;
    const commands = Array.from({ length: count }, (_, i) => {
      const request = putRequest({ key: Buffer.from(`k${1e4 + i}`), value: Buffer.alloc(bytes) });
      return {
        index: store.lastApplied() + 1 + i,
        term: 3,
        timeMs: 0,
        version: 0,
        bytes: encodeCommand("put", request),
      };
    });
    await store.apply({ commands, lastApplied: commands.at(-1)!.index });
  }

  async deleteAll(): Promise<void> {
    await this.served.node.propose(encodeCommand("delete-range", deleteRangeRequest(KEYS)));
  }

  /** Starts a call on a new connection without reading the response. */
  open(method: string, request: Uint8Array, api = "etcdserverpb"): ClientHttp2Stream {
    const client = new BareClient(this.served.address, "127.0.0.1", { initialWindowSize: 16_384 });
    this.clients.push(client);
    const stream = client.open(`/${api}.${method}`).pause();
    stream.write(framed(request));
    return stream;
  }

  async watch(options: Partial<pb.WatchCreateRequest> = {}): Promise<ClientHttp2Stream> {
    const stream = this.open("Watch/Watch", createRequest(options));
    await new Promise((resolve) => stream.once("response", resolve));
    return stream;
  }

  /** Starts eight calls of an Election method for the election `e`. */
  election(method: string): ClientHttp2Stream[] {
    const request = pb.ElectionService.Leader.request.encode({ name: Buffer.from("e") });
    return Array.from(
      { length: 8 },
      () => this.open(`Election/${method}`, request, "v3electionpb"),
    );
  }

  async http(path: string): Promise<string> {
    return await (await fetch(`http://${this.served.address}/${path}`)).text();
  }

  async metric(name: string): Promise<number> {
    const lines = (await this.http("metrics")).split("\n");
    return Number(lines.find((line) => line.startsWith(`flaredb_client_${name} `))!.split(" ")[1]);
  }

  unreadBytes(): Promise<number> {
    return this.metric('memory_bytes{budget="responses"}');
  }
}

function withFixture(action: (f: Fixture) => Promise<void>, options?: Partial<EtcdServerOptions>) {
  return withServer(async (served) => {
    const fixture = new Fixture(served);
    await action(fixture).finally(() =>
      Promise.all(fixture.clients.map((client) => client.destroy()))
    );
    await until("the release of all memory", async () =>
      await fixture.unreadBytes() === 0 &&
      await fixture.metric('memory_bytes{budget="watches"}') === 0);
  }, options);
}

function createRequest(options: Partial<pb.WatchCreateRequest>): Uint8Array {
  return pb.WatchRequest.encode({ createRequest: { ...KEYS, ...options } });
}

/** Starts reading a watch stream and returns the growing list of its responses. */
function read(stream: ClientHttp2Stream): (WatchResponse & { bytes: number })[] {
  const responses: ReturnType<typeof read> = [];
  let rest = Buffer.alloc(0);
  stream.on("data", (chunk: Buffer) => {
    rest = Buffer.concat([rest, chunk]);
    while (rest.length >= 5 && rest.length >= 5 + rest.readUInt32BE(1)) {
      const bytes = rest.readUInt32BE(1);
      responses.push({ ...readWatchResponse(rest.subarray(5, 5 + bytes)), bytes });
      rest = rest.subarray(5 + bytes);
    }
  }).resume();
  return responses;
}

async function eventsOf(responses: readonly WatchResponse[], count: number) {
  const all = () => responses.flatMap(({ events }) => events);
  await until(`${count} events`, () => all().length >= count);
  assert.equal(all().length, count);
  return all();
}

test("merged revisions stay within 1 MiB, including previous values", () =>
  withFixture(async (f) => {
    await f.fill(8, 300_000);
    const responses = read(await f.watch({ prevKv: true }));
    await f.fill(8, 1);
    const events = await eventsOf(responses, 8);
    assert.deepEqual(events.map(({ kv }) => kv.modRevision), [10, 11, 12, 13, 14, 15, 16, 17]);
    assert.ok(responses.every(({ bytes }) => bytes <= MIB));
  }));

for (const [count, bytes] of [[60, 50_000], [4_500, 600]]) {
  test(`an unread deletion of ${count} keys holds little memory and later arrives whole`, () =>
    withFixture(async (f) => {
      await f.fill(count, bytes);
      const unread = await f.watch({ prevKv: true });
      const fragments = read(await f.watch({ prevKv: true, fragment: true }));
      await f.deleteAll();
      await f.fill(1, 1);
      const events = await eventsOf(fragments, count + 1);
      assert.ok(events.slice(0, count).every(({ prevKv }) => prevKv?.value.length === bytes));
      assert.deepEqual(fragments.map(({ fragment }) => fragment), [false, true, false, false]);
      await until("a small backlog", async () => await f.unreadBytes() < MIB / 2);
      unread.write(framed(createRequest({})));
      const responses = read(unread);
      assert.deepEqual(await eventsOf(responses, count + 1), events);
      assert.equal(responses[1].events.length, count);
      await until("the second watch", () => responses.some(({ watchId }) => watchId === 1n));
    }));
}

test("a compaction during a large revision aborts the stream instead of dropping events", () =>
  withFixture(async (f) => {
    await f.fill(60, 50_000);
    const stream = await f.watch({ prevKv: true });
    await f.deleteAll();
    await until("the first chunk", async () => await f.unreadBytes() > 100_000);
    await f.fill(1, 1);
    await f.served.node.propose(encodeCommand("compact", { revision: f.served.store.revision }));
    const responses = read(stream);
    await until("the reset", () => stream.destroyed);
    assert.deepEqual(responses.flatMap(({ events }) => events), []);
  }));

test("the JSON gateway streams large ranges and large revisions", () =>
  withFixture(async (f) => {
    await f.fill(30, 50_000);
    const keys = { key: btoa("k"), range_end: btoa("l") };
    const post = (path: string, body: object) =>
      fetch(`http://${f.served.address}/v3/${path}`, {
        method: "POST",
        body: JSON.stringify(body),
      });
    const { kvs, count } = await (await post("kv/range", keys)).json();
    assert.deepEqual([kvs.length, count], [30, "30"]);
    const sorted = await (await post("kv/range", { ...keys, sort_target: "MOD" })).json();
    assert.match(sorted.message, /--max-response-bytes/);
    const watch = await post("watch", { create_request: { ...keys, prev_kv: true } });
    await f.deleteAll();
    let text = "";
    for await (const chunk of watch.body!) {
      text += Buffer.from(chunk).toString();
      if (text.split("\n").length === 3) break;
    }
    const events: { prev_kv: unknown }[] = JSON.parse(text.split("\n")[1]).result.events;
    assert.deepEqual(events.map((event) => event.prev_kv), kvs);
  }, { responseBytesMax: 500_000 }));

test("unread watchers stay within the budget, block no short response, and catch up", () =>
  withFixture(async (f) => {
    const unread = await Promise.all(Array.from({ length: 8 }, () => f.watch()));
    await f.fill(1, 400_000);
    await until("exhaustion", async () => await f.metric("response_waits_total") > 0);
    const other = read(await f.watch({ key: Buffer.from("x"), rangeEnd: Buffer.from("y") }));
    await f.served.client.put("x", "1");
    assert.equal((await f.served.client.get("x")).count, 1);
    await eventsOf(other, 1);
    assert.equal(await f.http("readyz"), "ok\n");
    assert.ok(await f.unreadBytes() < MIB);
    await f.fill(2, 1);
    for (const responses of unread.map(read)) await eventsOf(responses, 3);
  }, { limits: { responsesBytesMax: MIB, stallTimeoutMs: NEVER_MS } }));

for (const target of ["key", "mod"] as const) {
  test(`a range stream by ${target} waits until an unread one is consumed`, () =>
    withFixture(async (f) => {
      await f.fill(10, 50_000);
      const request = pb.RangeRequest.encode({ ...KEYS, sortTarget: SortTarget[target] });
      const first = f.open("KV/RangeStream", request);
      await until("the first stream", async () => await f.unreadBytes() > 400_000);
      const second = f.open("KV/RangeStream", request);
      let isStarted = false;
      second.on("response", () => isStarted = true);
      await until("a wait", async () => await f.metric("response_waits_total") > 0);
      assert.equal(isStarted, false);
      const outcomes = await Promise.all([first, second].map((call) => outcomeOf(call.resume())));
      for (const { status, body } of outcomes) assert.ok(status === "0" && body.length > 500_000);
    }, { limits: { responsesBytesMax: 64 * 1024, stallTimeoutMs: NEVER_MS } }));
}

/** Reads streams until each has delivered `bytes`. */
async function receive(streams: readonly ClientHttp2Stream[], bytes: number): Promise<void> {
  const left = streams.map(() => bytes);
  streams.forEach((stream, at) => stream.on("data", ({ length }) => left[at] -= length).resume());
  await until("all responses", () => left.every((bytes) => bytes <= 0));
}

for (const method of ["Leader", "Observe"]) {
  test(`unread responses of Election.${method} stay within the budget and later arrive`, () =>
    withFixture(async (f) => {
      await f.served.client.put("e/1", Buffer.alloc(300_000));
      const streams = f.election(method);
      await until("a wait", async () => await f.metric("response_waits_total") > 0);
      assert.ok(await f.unreadBytes() < 1.5 * MIB);
      await receive(streams, 300_000);
    }, { limits: { responsesBytesMax: MIB, stallTimeoutMs: NEVER_MS } }));
}

test("unread proclamations stay within the budget and later arrive", () =>
  withFixture(async (f) => {
    await f.served.client.put("e/1", "first");
    const streams = f.election("Observe");
    await Promise.all(streams.map((stream) => once(stream, "response")));
    for (let i = 0; i < 2; i++) await f.served.client.put("e/1", Buffer.alloc(300_000));
    await until("a wait", async () => await f.metric("response_waits_total") > 0);
    assert.ok(await f.unreadBytes() < 2 * MIB);
    await receive(streams, 600_000);
  }, { limits: { responsesBytesMax: MIB, stallTimeoutMs: NEVER_MS } }));

test("the pairs that observers keep count against the watch budget", () =>
  withFixture(async (f) => {
    await f.served.client.put("e/1", Buffer.alloc(20_000));
    const { message } = await Promise.race(f.election("Observe").map((s) => outcomeOf(s.resume())));
    assert.equal(message, "etcdserver: too many requests");
  }, { limits: { watchesBytesMax: 64 * 1024 } }));

test("a stalled client is disconnected when another needs its memory", () => {
  const warnings: string[] = [];
  const logger = { ...SILENT_LOGGER, warn: (text: string) => void warnings.push(text) };
  return withFixture(async (f) => {
    await f.fill(10, 50_000);
    const request = pb.RangeRequest.encode(KEYS);
    f.open("KV/RangeStream", request);
    await until("the first stream", async () => await f.unreadBytes() > 400_000);
    assert.equal((await outcomeOf(f.open("KV/RangeStream", request).resume())).status, "0");
    assert.equal(await f.metric("evictions_total"), 1);
    assert.match(
      warnings.join(),
      /^response memory is exhausted.*the client left \d+ bytes unread/,
    );
  }, { logger, limits: { responsesBytesMax: 64 * 1024, stallTimeoutMs: 100 } });
});

test("a member with an exhausted response budget is live but not ready", () =>
  withFixture(async (f) => {
    await f.fill(1, 500_000);
    const request = pb.RangeRequest.encode({ key: Buffer.from("k10000") });
    for (let i = 0; i < 3; i++) f.open("KV/Range", request).end();
    await until("a wait", async () => await f.metric("response_waits_total") > 0);
    assert.match(await f.http("readyz"), /failed: response memory is exhausted/);
    assert.match(await f.http("health"), /"health":"false"/);
    assert.equal(await f.http("livez"), "ok\n");
  }, { limits: { responsesBytesMax: 64 * 1024, stallTimeoutMs: NEVER_MS } }));

test("the keys of a watch count against the watch budget", () =>
  withFixture(async (f) => {
    for (const [bytes, reason] of [[40_000, "etcdserver: too many requests"], [10, ""]] as const) {
      const responses = read(await f.watch({ key: Buffer.alloc(bytes, "k") }));
      assert.equal((await until("a response", () => responses[0])).cancelReason, reason);
    }
  }, { limits: { watchesBytesMax: 64 * 1024 } }));
