import { test } from "node:test";
import assert from "node:assert/strict";
import { checkOptions, type GrpcTransportOptions } from "../../../src/transport/grpc/options.ts";

test("an invalid transport option is rejected with its name", () => {
  const good: GrpcTransportOptions = {
    cluster: "c",
    id: 1,
    listen: "127.0.0.1:0",
    insecure: true,
  };
  assert.equal(checkOptions(good).messageBytesMax, 64 * 1024 * 1024);
  const bad: [string, Partial<GrpcTransportOptions>][] = [
    ["cluster", { cluster: "" }],
    ["cluster", { cluster: "é".repeat(65) }],
    ["id", { id: 0 }],
    ["id", { id: 2 ** 53 }],
    ["listen", { listen: "127.0.0.1" }],
    ["listen", { listen: "127.0.0.1:65536" }],
    ["messageBytesMax", { messageBytesMax: 1023 }],
    ["messageBytesMax", { messageBytesMax: 2 ** 30 + 1 }],
    ["frameBytesMax", { frameBytesMax: 1000.5 }],
    ["queueBytesMax", { queueBytesMax: 0 }],
    ["queueMessagesMax", { queueMessagesMax: -1 }],
    ["windowBytes", { windowBytes: NaN }],
    ["backoffMs", { backoffMs: 0 }],
    ["backoffMsMax", { backoffMs: 100, backoffMsMax: 99 }],
    ["connectTimeoutMs", { connectTimeoutMs: 2 ** 31 }],
    ["keepaliveMs", { keepaliveMs: 999 }],
    ["keepaliveTimeoutMs", { keepaliveTimeoutMs: 0 }],
    ["drainMs", { drainMs: -1 }],
    ["tls", { insecure: false }],
    ["insecure", { tls: { certificates: { certificate: "", privateKey: "" } } }],
  ];
  for (const [name, change] of bad) {
    assert.throws(() => checkOptions({ ...good, ...change }), {
      code: "INVALID_CONFIG",
      message: new RegExp(`^${name} `),
    });
  }
});
