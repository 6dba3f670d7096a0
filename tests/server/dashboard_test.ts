/** The page at `/`, for browsers and for those who only look with `curl`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { livePage } from "../../src/server/dashboard/routes.ts";
import type { HttpRequest } from "../../src/etcd/mod.ts";

test("the page is packed for those alone who ask for that", async () => {
  const { "/": page } = livePage({}, "c", undefined as never, undefined as never);
  const get = (metadata: HttpRequest["metadata"]) =>
    page({ method: "GET", metadata } as HttpRequest);
  const packed = await get({ "accept-encoding": "br, gzip" });
  assert.equal(packed.headers?.["content-encoding"], "gzip");
  const plain = await get({});
  assert.equal(plain.headers?.["content-encoding"], undefined);
  assert.deepEqual(plain.body, gunzipSync(packed.body as Uint8Array));
  assert.match(String(plain.body), /^<!doctype html>/i);
});
