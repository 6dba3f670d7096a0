/** Content encoding of the dashboard route. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { dashboardRoutes } from "../../../src/server/dashboard/routes.ts";
import type { HttpRequest } from "../../../src/server/etcd/mod.ts";

test("the dashboard is compressed only for clients that accept gzip", async () => {
  const { "/": page } = dashboardRoutes({}, "c", undefined as never, undefined as never);
  const get = (metadata: HttpRequest["metadata"]) =>
    page({ method: "GET", metadata, reserve: (_) => Promise.resolve() } as HttpRequest);
  const compressed = await get({ "accept-encoding": "br, gzip" });
  assert.equal(compressed.headers?.["content-encoding"], "gzip");
  const plain = await get({});
  assert.equal(plain.headers?.["content-encoding"], undefined);
  assert.deepEqual(plain.body, gunzipSync(compressed.body as Uint8Array));
  assert.match(String(plain.body), /^<!doctype html>/i);
});
