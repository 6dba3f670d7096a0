/** Tests of address validation and classification. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { checkReachable, isLoopback, isWildcard } from "../../src/base/address.ts";

/** Alternative spellings of loopback hosts. */
const LOOPBACK = [
  ...["127.0.0.1", "127.1.2.3", "127.1", "::1", "0:0:0:0:0:0:0:1", "0000::0001"],
  ...["::ffff:127.0.0.1", "::FFFF:7f00:1", "localhost", "LocalHost", "localhost."],
];
const WILDCARDS = [
  ...["0.0.0.0", "0", "::", "0:0:0:0:0:0:0:0", "::0", "::ffff:0.0.0.0", "::0.0.0.0"],
];
const OTHERS = [
  ...["10.0.0.1", "128.0.0.1", "127.evil.example", "a.localhost", "localhost.example", "::2"],
  ...["::ffff:10.0.0.1", "fe80::1%lo", "127.0.0.1@evil", "127.0.0.1#x", "", "1.2.3.4.5", "::1::"],
];

test("isLoopback() recognizes alternative spellings of loopback addresses", () => {
  for (const host of LOOPBACK) assert.ok(isLoopback(host), host);
  for (const host of [...WILDCARDS, ...OTHERS]) assert.ok(!isLoopback(host), host);
});

test("checkReachable() rejects wildcard and malformed addresses", () => {
  for (const host of WILDCARDS) {
    assert.ok(isWildcard(host), host);
    const address = host.includes(":") ? `[${host}]:1` : `${host}:1`;
    assert.throws(() => checkReachable("address", address), {
      code: "INVALID_CONFIG",
      message: `address must be an address that others can connect to: ${address} ` +
        "is a wildcard address",
    });
  }
  for (const host of [...LOOPBACK, ...OTHERS]) assert.ok(!isWildcard(host), host);
  checkReachable("address", "a.example:2380");
  checkReachable("address", "[::1]:2380");
  for (const address of ["a.example", "a:0", "a:65536", ":1"]) {
    assert.throws(() => checkReachable("address", address), /must be host:port with a port from 1/);
  }
});
