/** The JSON gateway. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import * as fc from "fast-check";
import protobuf from "protobufjs";
import { API_METHODS } from "../../../../src/server/etcd/protocol/services.ts";
import {
  fromJson,
  JSON_DEPTH_MAX,
  JSON_VALUES_MAX,
  toJson,
} from "../../../../src/server/etcd/http/json_codec.ts";
import { ROUTES } from "../../../../src/server/etcd/http/json_gateway.ts";
import * as pb from "../../../../src/server/proto/generated/etcd.ts";
import { Codec } from "../../../../src/proto/mod.ts";
import { withServer } from "../support.ts";
import { withUsers } from "../users.ts";
import { until } from "../../../harness/wait.ts";

function post(address: string, path: string, body: unknown, init: RequestInit = {}) {
  const text = typeof body === "string" ? body : JSON.stringify(body);
  return fetch(`http://${address}/v3/${path}`, { method: "POST", body: text, ...init });
}

const base64 = (text: string): string => Buffer.from(text).toString("base64");

test("every method except RangeStream has an HTTP route, as in etcd", () => {
  const routed = new Set(Object.values(ROUTES));
  const others = [...API_METHODS.keys()].filter((path) => !routed.has(path.slice(1)));
  assert.deepEqual(others, ["/etcdserverpb.KV/RangeStream"]);
});

test("responses match those recorded from etcd", () =>
  withServer(async ({ address }) => {
    const file = readFileSync(new URL("json_responses.txt", import.meta.url), "utf8");
    const cases = file.split("\n\n").filter((part) => part.startsWith("> "));
    assert.ok(cases.length > 30);
    for (const item of cases) {
      const [, path, body, expected] = /^> (\S+) ?(.*)\n([^]*)$/.exec(item.trim())!;
      const response = await post(address, path!, body);
      const text = (await response.text()).trim()
        .replaceAll(/"cluster_id":"\d+","member_id":"\d+",?/g, "")
        .replaceAll(/,?"raft_term":"\d+"/g, "");
      assert.equal(`${response.status} ${text}`, expected, `${path} ${body}`);
    }
  }));

test("a transaction may nest as deeply as in etcd", () =>
  withServer(async ({ address, client }) => {
    const nest = (levels: number): object =>
      levels === 1
        ? { success: [{ request_delete_range: { key: base64("a"), prev_kv: true } }] }
        : { success: [{ request_txn: nest(levels - 1) }] };
    await client.put("a", "deepest");
    const deepest = await post(address, "kv/txn", nest(128));
    assert.ok((await deepest.text()).includes(base64("deepest")));
    const deeper = await post(address, "kv/txn", nest(129));
    assert.equal(deeper.status, 400);
    await deeper.body?.cancel();
  }));

test("malformed and mistyped JSON requests are rejected", () =>
  withServer(async ({ address }) => {
    const bodies = [
      '{"key":',
      "x",
      "[]",
      '{"key":5}',
      '{"key":"a b="}',
      '{"limit":1.5}',
      '{"limit":"9223372036854775808"}',
      '{"serializable":"true"}',
      '{"range_end":"YQ==","rangeEnd":"YQ=="}',
      '{"sort_order":{}}',
      `{"nosuch":${"[".repeat(100_000)}`,
    ];
    for (const body of bodies) {
      const response = await post(address, "kv/range", body);
      assert.deepEqual([response.status, (await response.json()).code], [400, 3], body);
    }
    for (const depth of [130, 50_000]) {
      const nested = `${'{"success":[{"request_txn":'.repeat(depth)}{}${"}]}".repeat(depth)}`;
      assert.equal((await post(address, "kv/txn", nested)).status, 400);
    }
    assert.equal((await post(address, "lease/keepalive", "{}".repeat(1_001))).status, 400);
    const twice = { compare: [{ key: "YQ==", version: "1", mod_revision: "1" }] };
    assert.equal((await post(address, "kv/txn", twice)).status, 400);
  }));

test("a watch streams one line per response until the client disconnects", () =>
  withServer(async ({ address, client, store }) => {
    const leaving = new AbortController();
    const request = { create_request: { key: base64("a") } };
    const { body } = await post(address, "watch", request, { signal: leaving.signal });
    const reader = body!.pipeThrough(new TextDecoderStream()).getReader();
    let text = "";
    const line = async () => {
      while (!text.includes("\n")) text += (await reader.read()).value;
      const end = text.indexOf("\n");
      const { result } = JSON.parse(text.slice(0, end));
      text = text.slice(end + 1);
      return result;
    };
    assert.equal((await line()).created, true);
    for (const value of ["1", "2"]) {
      await client.put("a", value);
      const [{ kv }] = (await line()).events;
      assert.deepEqual([kv.value, kv.mod_revision], [base64(value), String(store.revision)]);
    }
    leaving.abort();
  }, { limits: { watchesBytesMax: 1_500 } }));

test("a failed stream returns an error object instead of a result", () =>
  withUsers({}, async ({ address }) => {
    for (const path of ["lease/keepalive", "maintenance/snapshot"]) {
      const response = await post(address, path, { ID: "5" });
      const error = { code: 3, message: "etcdserver: user name is empty" };
      assert.deepEqual([response.status, await response.json()], [400, { error }], path);
    }
  }));

test("a lock waiter leaves the queue when it disconnects or times out", () =>
  withServer(async ({ address, client }) => {
    await client.leaseGrant(600, { id: 1n });
    await client.leaseGrant(600, { id: 2n });
    const lock = (lease: string, init?: RequestInit) =>
      post(address, "lock/lock", { name: base64("m"), lease }, init);
    const queueLength = async () => (await client.get("m/", { prefix: true })).count;
    assert.equal((await lock("1")).status, 200);
    const leaving = new AbortController();
    const left = lock("2", { signal: leaving.signal });
    await until("the waiter to join the queue", async () => await queueLength() === 2);
    leaving.abort();
    await assert.rejects(left);
    await until("the waiter to leave the queue", async () => await queueLength() === 1);
    const late = await lock("2", { headers: { "grpc-timeout": "300m" } });
    const message = "context deadline exceeded";
    assert.deepEqual([late.status, await late.json()], [504, { code: 4, message }]);
    await until("the waiter to leave the queue", async () => await queueLength() === 1);
  }));

test("large requests and responses are not truncated", () =>
  withServer(async ({ address, client }) => {
    const value = "x".repeat(1_000_000);
    for (const key of ["a", "b", "c"]) await client.put(key, value);
    const response = await post(address, "kv/range", { key: "YQ==", range_end: "AA==" });
    const { kvs } = await response.json();
    assert.deepEqual(kvs.map((kv: { value: string }) => kv.value === base64(value)), [
      true,
      true,
      true,
    ]);
    // The request limit applies to the protobuf size, not to the larger JSON size.
    const put = { key: "YQ==", value: base64("x".repeat(1_500_000)) };
    assert.equal((await post(address, "kv/put", put)).status, 200);
  }));

const root = new protobuf.Root();
for (const name of ["rpc", "lock", "election"]) {
  const path = fileURLToPath(new URL(`../../../../proto/etcd/${name}.proto`, import.meta.url));
  root.loadSync(path, { keepCase: true });
}
root.resolveAll();

/** Generators of non-default JSON values for each scalar type. */
const SCALARS: Readonly<Record<string, fc.Arbitrary<unknown>>> = {
  bytes: fc.uint8Array({ minLength: 1, maxLength: 9 }).map((it) =>
    Buffer.from(it).toString("base64")
  ),
  string: fc.string({ unit: "grapheme", minLength: 1 }),
  bool: fc.constant(true),
  int64: fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }).filter((it) => it !== 0n).map(
    String,
  ),
  uint64: fc.bigInt({ min: 1n, max: 2n ** 64n - 1n }).map(String),
  uint32: fc.integer({ min: 1, max: 2 ** 32 - 1 }),
};

/** Generates JSON messages of a type, nested up to `depth` levels. */
function jsonOf(type: protobuf.Type, depth: number): fc.Arbitrary<Record<string, unknown>> {
  const own = type.fieldsArray.filter((field) => field.id < 1000);
  const fields = own.filter(({ resolvedType }) =>
    depth > 0 || !(resolvedType instanceof protobuf.Type)
  );
  const values = fields.map((field) => {
    const { resolvedType } = field;
    const value = resolvedType instanceof protobuf.Type
      ? jsonOf(resolvedType, depth - 1)
      : resolvedType instanceof protobuf.Enum
      ? fc.constantFrom(...Object.keys(resolvedType.values).slice(field.repeated ? 0 : 1))
      : SCALARS[field.type]!;
    return field.repeated ? fc.array(value, { minLength: 1, maxLength: 3 }) : value;
  });
  return fc.tuple(...values.map((value) => fc.option(value))).map((chosen) => {
    const groups = new Set<unknown>();
    const entries = fields.map((field, at) => [field, chosen[at]] as const).filter(
      ([field, value]) => {
        if (value === null || field.partOf !== null && groups.has(field.partOf)) return false;
        if (field.partOf !== null) groups.add(field.partOf);
        return true;
      },
    );
    return Object.fromEntries(entries.map(([field, value]) => [field.name, value]));
  });
}

test("JSON converts to the matching protobuf, and responses round-trip", async () => {
  const methods = [...API_METHODS.values()];
  const types = new Set(methods.flatMap(({ request, response }) => [request.type, response.type]));
  for (const { fieldsArray } of types) {
    for (const { resolvedType } of fieldsArray) {
      if (resolvedType instanceof protobuf.Type) types.add(resolvedType);
    }
  }
  const codecs = [...types].map((type) => new Codec<object>(() => type));
  assert.ok(codecs.length > 100);
  for (const codec of codecs) {
    const type = root.lookupType(codec.type.fullName);
    await fc.assert(
      fc.property(jsonOf(type, 2), async (json) => {
        const [bytes] = fromJson(codec, JSON.stringify(json), false);
        const options = { longs: String, enums: String, bytes: String };
        assert.deepEqual(type.toObject(type.decode(bytes), options), json);
        if (type.name.endsWith("Request")) return;
        assert.deepEqual(JSON.parse(await toJson(codec, bytes)), json);
      }),
      { numRuns: 20 },
    );
  }
});

test("integers are exact, quoted or not, and have at most 20 digits", () => {
  const codec = pb.ClusterService.MemberRemove.request;
  const read = (id: string) => codec.decode(fromJson(codec, `{"ID":${id}}`, false)[0]).id;
  const largest = 2n ** 64n - 1n;
  assert.deepEqual([`${largest}`, `"${largest}"`, '"1.5e3"'].map(read), [largest, largest, 1500n]);
  for (const id of [`${largest + 1n}`, "-1", "1".repeat(21), `"${"1".padStart(21, "0")}"`]) {
    assert.throws(() => read(id), /invalid value for uint64 field ID/, id);
  }
});

test("values and nesting are limited, in unknown fields too", () => {
  for (const isStream of [false, true]) {
    const read = (value: string) => fromJson(pb.RangeRequest, `{"unknown":${value}}`, isStream);
    const list = (length: number) => JSON.stringify(new Array(length).fill(0));
    const nested = (depth: number) => "[".repeat(depth) + "]".repeat(depth);
    assert.equal(read(list(JSON_VALUES_MAX - 1)).length, 1);
    assert.throws(() => read(list(JSON_VALUES_MAX)), /more than 250000 values/);
    assert.equal(read(nested(JSON_DEPTH_MAX - 1)).length, 1);
    assert.throws(() => read(nested(JSON_DEPTH_MAX)), /more than 400 levels/);
    assert.equal(read(JSON.stringify(`"${nested(JSON_DEPTH_MAX)}\\`)).length, 1);
  }
});
