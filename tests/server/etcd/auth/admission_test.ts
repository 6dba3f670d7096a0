/** Admission order: a rejected request is not decoded, charged to the quota or proposed. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { test } from "node:test";
import { METHODS } from "../../../../src/server/etcd/protocol/methods.ts";
import { PASSWORD_BYTES_MAX } from "../../../../src/server/etcd/auth/passwords.ts";
import { USER_NAME_BYTES_MAX } from "../../../../src/server/etcd/services/auth.ts";
import { SMALL_REQUEST_BYTES, textResponse } from "../../../../src/server/client_port/mod.ts";
import { SILENT_LOGGER } from "../../../../src/raft/mod.ts";
import { BareClient, framed } from "../../client_port/support.ts";
import { permit, withUsers } from "../users.ts";

/** Sends one HTTP/2 request. Returns the gRPC message, or the HTTP status and body. */
async function send(address: string, path: string, body: string | Buffer, headers = {}) {
  const client = new BareClient(address);
  const type = typeof body === "string" ? { "content-type": "application/json" } : {};
  const outcome = await client.call(path, Buffer.from(body), { ...type, ...headers });
  await client.destroy();
  return outcome.message ?? `${outcome.headers[":status"]} ${outcome.body}`;
}

test("a caller is authenticated before the request is decompressed or decoded", () =>
  withUsers({}, async ({ address, logIn }) => {
    const malformed = Uint8Array.of(0xff);
    const callers = [
      ["", /user name is empty/],
      ["unknown", /invalid auth token/],
      [logIn("root"), /cannot decode|cannot decompress|json: /],
    ] as const;
    for (const [token, expected] of callers) {
      for (const { path } of [METHODS.txn, METHODS.range, METHODS.lock, METHODS.leaseKeepAlive]) {
        for (const body of [framed(malformed), framed(malformed, true)]) {
          assert.match(
            await send(address, path, body, { token, "grpc-encoding": "gzip" }),
            expected,
          );
        }
      }
      for (const path of ["/v3/kv/txn", "/v3/lease/keepalive"]) {
        assert.match(await send(address, path, "{", { token }), expected);
      }
    }
  }));

test("methods that need no user accept only small requests", () =>
  withUsers({}, async ({ address }) => {
    const body = framed(new Uint8Array(SMALL_REQUEST_BYTES + 1));
    for (const { path } of [METHODS.authenticate, METHODS.authStatus, METHODS.watch]) {
      assert.match(await send(address, path, body), /larger than max \(4097 vs. 4096\)/);
    }
    const json = " ".repeat(2 * SMALL_REQUEST_BYTES + 1);
    assert.match(await send(address, "/v3/auth/authenticate", json), /^429 .*larger than max/);
  }));

test("a denied write does not enter the log", () =>
  withUsers({ u: [permit("readWrite", "p")] }, async ({ address, as, logIn, store }) => {
    const [root, anonymous, u, token] = [as("root"), as(""), as("u"), logIn("u")];
    await root.call("Lease/LeaseGrant", { ID: "1", TTL: 600 });
    await root.call("KV/Put", { key: "q", lease: "1" });
    const index = store.lastApplied();
    const name = Buffer.from("q");
    const writes = [
      ["KV/Put", { key: "q" }],
      ["KV/Put", { key: "p", lease: "1" }],
      ["KV/DeleteRange", { key: "p", rangeEnd: "r" }],
      ["KV/Txn", { failure: [{ requestDeleteRange: { key: "q" } }] }],
      ["KV/Compact", { revision: 1 }],
      ["Lease/LeaseRevoke", { ID: "1" }],
      ["Lock/Lock", { name }],
      ["Lock/Unlock", { key: name }],
      ["Election/Campaign", { name }],
      ["Maintenance/Alarm", { action: 1, alarm: 1 }],
      ["Auth/UserAdd", { name: "v", password: "v" }],
      ["Auth/AuthDisable", {}],
    ] as const;
    for (const [method, request] of writes) {
      assert.match((await u.rejection(method, request)).text, /permission denied/, method);
      assert.match((await anonymous.rejection(method, request)).text, /name is empty/, method);
      assert.equal(store.lastApplied(), index, method);
    }
    assert.match(await send(address, "/v3/kv/put", '{"key":"cQ=="}', { token }), /^403 /);
    assert.equal(store.lastApplied(), index);
  }));

test("a lagging member catches up before it denies a write", () =>
  withUsers({ u: [] }, async ({ as, change, node }) => {
    const request = { name: "u", permission: permit("write", "p") };
    node.read = () => change({ method: "RoleGrantPermission", request });
    await as("u").call("KV/Put", { key: "p" });
  }));

test("a denied or oversized write does not raise the NOSPACE alarm", () =>
  withUsers({ u: [] }, async ({ as, store }) => {
    const cases = [["", 1, /is empty/], ["u", 1, /denied/], ["root", 2000, /too large/]] as const;
    for (const [user, bytes, expected] of cases) {
      const requestPut = { key: "p", value: "v".repeat(bytes) };
      const client = as(user);
      assert.match((await client.rejection("KV/Put", requestPut)).text, expected);
      assert.match(
        (await client.rejection("KV/Txn", { success: [{ requestPut }] })).text,
        expected,
      );
    }
    assert.equal(store.alarms.length, 0);
    assert.match((await as("root").rejection("KV/Put", { key: "p" })).text, /space exceeded/);
    assert.equal(store.alarms.length, 1);
  }, { quotaBackendBytes: 1, requestBytesMax: 1024 }));

test("a missing or oversized password is rejected, and the old one stays valid", () =>
  withUsers({}, async ({ as }) => {
    const root = as("root");
    const [name, password] = ["n".repeat(USER_NAME_BYTES_MAX), "p".repeat(PASSWORD_BYTES_MAX)];
    await root.call("Auth/UserAdd", { name, password });
    const changes = [
      ["UserChangePassword", { name, hashedPassword: "hash" }, /hashedPassword is not supported/],
      ["UserAdd", { name: "v", hashedPassword: "hash" }, /hashedPassword is not supported/],
      ["UserChangePassword", { name }, /password is empty/],
      ["UserChangePassword", { name, password: `${password}p` }, /has 73 bytes/],
      ["UserAdd", { name: `${name}n`, password }, /has 1025 bytes/],
    ] as const;
    for (const [method, request, expected] of changes) {
      assert.match((await root.rejection(`Auth/${method}`, request)).text, expected);
    }
    await root.call("Auth/Authenticate", { name, password });
    assert.match((await root.rejection("Auth/Authenticate", { name })).text, /failed/);
  }));

test("failed logins are logged at a bounded rate", () => {
  const lines: string[] = [];
  return withUsers({}, async ({ as }) => {
    const client = as("");
    await Promise.all([1, 2, 3].map(() => client.rejection("Auth/Authenticate", { name: "a\nb" })));
    assert.equal(lines.length, 1);
    assert.match(lines[0], /^authentication failed for user "a\\nb" from 127\.0\.0\.1:\d+$/);
  }, { logger: { ...SILENT_LOGGER, warn: (line) => void lines.push(line) } });
});

test("additional HTTP paths other than / require a user", () => {
  const page = () => textResponse(200, "page");
  return withUsers({ u: [] }, async ({ address, logIn }) => {
    assert.equal(await send(address, "/", ""), "200 page");
    assert.match(await send(address, "/state", ""), /^401 .*user name is empty/);
    assert.equal(await send(address, "/state", "", { authorization: logIn("u") }), "200 page");
  }, { paths: { "/": page, "/state": page } });
});

test("paths named like object properties are not found", () =>
  withUsers({}, async ({ address }) => {
    for (const path of ["/constructor", "/__proto__", "/v3/constructor", "/v3/__proto__"]) {
      assert.match(await send(address, path, ""), /^404 /, path);
    }
  }));

test("a browser must post JSON", () =>
  withUsers({}, async ({ address }) => {
    const post = (type: string) =>
      send(address, "/v3/auth/status", "{}", { origin: `http://${address}`, "content-type": type });
    assert.match(await post("text/plain"), /^415 /);
    assert.match(await post("application/json; charset=utf-8"), /^200 /);
  }));
