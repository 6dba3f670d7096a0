/** Tests of the codec for peer requests and responses. */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  ASK_BYTES_MAX,
  decodeAskRequest,
  decodeAskResponse,
  encodeAskRequest,
  encodeAskResponse,
  WireError,
} from "../../../src/transport/wire/mod.ts";
import { encodeBySchema } from "./support.ts";

const hello = {
  protocolVersion: 1,
  clusterId: "shop",
  fromNode: 4,
  toNode: 2 ** 53 - 1,
  features: ["a", "b"],
  identity: "0af1",
  process: "77c0",
};
const [probe, process] = [true, "9e1d"];

test("requests and responses round-trip and match the schema", () => {
  for (const length of [0, 1, 200, ASK_BYTES_MAX]) {
    const body = new Uint8Array(length).fill(length % 251);
    const request = encodeAskRequest({ hello, body, probe });
    assert.deepEqual(decodeAskRequest(request), { hello, body, probe });
    assert.deepEqual(request, encodeBySchema("flaredb.raft.v1.AskRequest", { hello, body, probe }));
    assert.deepEqual(decodeAskResponse(encodeAskResponse({ body, process })), { body, process });
    assert.deepEqual(
      encodeAskResponse({ body, process }),
      encodeBySchema("flaredb.raft.v1.AskResponse", { body, process }),
    );
  }
});

test("unknown fields in requests and responses are skipped", () => {
  const later = Uint8Array.of(0x7a, 2, 9, 9);
  const request = encodeAskRequest({ hello, body: Uint8Array.of(5), probe });
  assert.deepEqual(decodeAskRequest(Uint8Array.of(...request, ...later)).body, Uint8Array.of(5));
  assert.deepEqual(decodeAskResponse(Uint8Array.of(...later, 0x0a, 1, 6)).body, Uint8Array.of(6));
});

test("malformed or oversized requests and responses are rejected", () => {
  const tooLarge = new Uint8Array(ASK_BYTES_MAX + 1);
  const request = encodeAskRequest({ hello, body: Uint8Array.of(5), probe });
  const large = encodeBySchema("flaredb.raft.v1.AskRequest", { hello, body: tooLarge });
  const cases: [() => unknown, string][] = [
    [() => encodeAskRequest({ hello, body: tooLarge, probe }), "WIRE_LIMIT"],
    [() => encodeAskResponse({ body: tooLarge, process }), "WIRE_LIMIT"],
    [
      () => decodeAskResponse(encodeAskResponse({ body: request, process: "x".repeat(129) })),
      "WIRE_LIMIT",
    ],
    [() => decodeAskRequest(large), "WIRE_LIMIT"],
    [() => decodeAskRequest(Uint8Array.of(0x12, 1, 5)), "WIRE_MALFORMED"],
    [() => decodeAskRequest(request.subarray(0, request.length - 1)), "WIRE_TRUNCATED"],
    [() => decodeAskRequest(Uint8Array.of(0x08, 1)), "WIRE_MALFORMED"],
    [() => decodeAskResponse(Uint8Array.of(0x0a, 9, 1)), "WIRE_TRUNCATED"],
  ];
  for (const [call, code] of cases) {
    assert.throws(call, (error) => error instanceof WireError && error.code === code, `${call}`);
  }
});
