/** Users, roles and permissions: responses match etcd 3.7.4, and checks cannot be bypassed. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { API_METHODS } from "../../../../src/server/etcd/protocol/services.ts";
import { EtcdClient, type EtcdError, memberIdOf } from "../../../../src/server/etcd/mod.ts";
import { encodeCommand, MEMBER, putRequest, withCaller } from "../../../../src/server/kv/mod.ts";
import { LeaseIndex } from "../../../../src/server/kv/index/attached_keys.ts";
import { type Plain, ReferenceClient } from "../reference_client.ts";
import { withServer } from "../support.ts";
import { permit, withUsers } from "../users.ts";
import { until } from "../../../harness/wait.ts";

const DENIED = { code: 7, text: "etcdserver: permission denied" };
const EMPTY_USER = { code: 3, text: "etcdserver: user name is empty" };
const INVALID_TOKEN = { code: 16, text: "etcdserver: invalid auth token" };
const DENIED_WATCH = "rpc error: code = PermissionDenied desc = etcdserver: permission denied";

test("enabling authentication requires a root user with the built-in root role", () =>
  withServer(async ({ address }) => {
    const anonymous = new ReferenceClient(address);
    const enable = () => anonymous.rejection("Auth/AuthEnable");
    assert.deepEqual(await enable(), { code: 9, text: "etcdserver: root user does not exist" });
    await anonymous.call("Auth/UserAdd", { name: "root", password: "" });
    const text = "etcdserver: root user does not have root role";
    assert.deepEqual(await enable(), { code: 9, text });
    await anonymous.call("Auth/UserGrantRole", { user: "root", role: "root" });
    await anonymous.call("Auth/AuthEnable");
    // An empty password is valid.
    const logIn = (name: string, password: string) => ({ name, password });
    const { token } = await anonymous.call("Auth/Authenticate", logIn("root", ""));
    const root = new ReferenceClient(address, token);
    await root.call("Auth/AuthEnable");
    await root.call("Auth/UserAdd", { name: "cn", options: { noPassword: true } });
    const failed = "etcdserver: authentication failed, invalid user ID or password";
    for (
      const [name, password, code, details] of [
        ["root", "wrong", 3, failed],
        ["unknown", "", 3, failed],
        ["cn", "x", 3, failed],
        ["cn", "", 3, failed],
      ] as const
    ) {
      const rejection = await anonymous.rejection("Auth/Authenticate", logIn(name, password));
      assert.deepEqual(rejection, { code, text: details });
    }
    anonymous.close();
    root.close();
  }));

test("anonymous calls are rejected, and administrative methods require root", () =>
  withUsers({ u: [permit("readWrite", "a")] }, async ({ as, address }) => {
    const [anonymous, u] = [as(""), as("u")];
    const isOpen = new Set(["Auth/AuthStatus", "Auth/Authenticate"]);
    const ofRoot = /^(Cluster\/Member(?!List)|Maintenance\/(?!Status|Alarm)|Auth\/|KV\/Compact)/;
    for (const method of [...API_METHODS.keys()].map((path) => path.replace(/^\/\w+\./, ""))) {
      if (isOpen.has(method) || /^(Lock|Election|Watch)/.test(method)) continue;
      assert.deepEqual(await rejectionOf(anonymous, method), EMPTY_USER, method);
      if (ofRoot.test(method)) assert.deepEqual(await rejectionOf(u, method), DENIED, method);
    }
    const client = new EtcdClient({ endpoints: [address] });
    const emptyName = (error: EtcdError) => error.reason === EMPTY_USER.text;
    await assert.rejects(client.counters(), emptyName);
    client.close();
  }));

test("an idle simple token expires after authTokenTtlMs", () =>
  withUsers({}, async ({ as }) => {
    const root = as("root");
    await until(
      "token expiry",
      () =>
        root.call("KV/Range", { key: "a" }).then(() => false, (rejection) => {
          assert.deepEqual([rejection.code, rejection.text], [
            INVALID_TOKEN.code,
            INVALID_TOKEN.text,
          ]);
          return true;
        }),
    );
  }, { authTokenTtlMs: 20 }));

/** Sends a generic request to a unary or streaming method and returns the error status. */
async function rejectionOf(client: ReferenceClient, method: string): Promise<Plain> {
  const request = method === "Maintenance/Alarm" ? { action: 0 } : { key: "a", revision: 1 };
  if (!/KeepAlive|Snapshot|RangeStream/.test(method)) {
    return await client.rejection(method, request);
  }
  const stream = client.stream(method);
  stream.send(request);
  return await stream.next().then((response) => ({ response }), (rejection) => rejection);
}

test("permissions on adjacent ranges are merged", () => {
  const permissions = [permit("read", "a", "b"), permit("read", "b", "c")];
  return withUsers({ u: permissions }, async ({ as }) => {
    const u = as("u");
    await u.call("KV/Range", { key: "a", rangeEnd: "c" });
    for (const rangeEnd of ["d", "\0"]) {
      assert.deepEqual(await u.rejection("KV/Range", { key: "a", rangeEnd }), DENIED);
      assert.deepEqual(
        await u.rejection("KV/Range", { key: "a", rangeEnd, serializable: true }),
        DENIED,
      );
    }
  });
});

test("a transaction needs the permissions of its comparisons and of both branches, nested ones too", () => {
  const permissions = [permit("readWrite", "p"), permit("write", "w")];
  return withUsers({ u: permissions }, async ({ as }) => {
    const u = as("u");
    const range = { requestRange: { key: "p" } };
    await u.call("KV/Txn", { success: [range, { requestPut: { key: "w" } }] });
    for (
      const request of [
        { success: [range], failure: [{ requestPut: { key: "q" } }] },
        { success: [range], failure: [{ requestRange: { key: "w" } }] },
        {
          success: [range],
          failure: [{ requestTxn: { failure: [{ requestRange: { key: "q" } }] } }],
        },
        { success: [{ requestTxn: { compare: [{ key: "q", target: 0 }] } }] },
        { compare: [{ key: "w", target: 0 }], success: [range] },
        { compare: [{ key: "p", rangeEnd: "r", target: 0 }], success: [range] },
        { success: [{ requestPut: { key: "w", prevKv: true } }] },
        { success: [{ requestDeleteRange: { key: "w", prevKv: true } }] },
      ]
    ) {
      assert.deepEqual(await u.rejection("KV/Txn", request), DENIED, JSON.stringify(request));
    }
    assert.deepEqual(await u.rejection("KV/Put", { key: "w", prevKv: true }), DENIED);
    await u.call("KV/Put", { key: "w", ignoreValue: true });
    assert.equal((await u.call("KV/DeleteRange", { key: "w" })).deleted, "1");
  });
});

test("a watch requires read permission and is cancelled when that is revoked", () =>
  withUsers({ u: [permit("read", "p"), permit("read", "r")] }, async ({ as, change }) => {
    const [root, u] = [as("root"), as("u")];
    await root.call("KV/Put", { key: "q", value: "secret" });
    const stream = u.stream("Watch/Watch");
    const create = async (key: string, startRevision = 0) => {
      stream.send({ createRequest: { key, startRevision } });
      return await stream.next();
    };
    const rejected = await create("q", 2);
    assert.deepEqual([rejected.watchId, rejected.created, rejected.canceled], ["-1", true, true]);
    assert.equal(rejected.cancelReason, DENIED_WATCH);
    assert.equal((await create("p")).watchId, undefined);
    assert.equal((await create("r")).watchId, "1");
    const request = { role: "u", ...permit("read", "p") };
    await change({ method: "RoleRevokePermission", request });
    for (const key of ["p", "r"]) await root.call("KV/Put", { key });
    const [ended, event] = [await stream.next(), await stream.next()];
    assert.deepEqual([ended.watchId, ended.canceled], [undefined, true]);
    assert.equal(ended.cancelReason, DENIED_WATCH);
    assert.deepEqual([event.watchId, event.events[0].kv.key], ["1", "r"]);
    // The denied watch must not block progress responses, although the client never cancels it.
    stream.send({ progressRequest: {} });
    assert.equal((await stream.next()).watchId, "-1");
    stream.cancel();
  }));

test("enabling authentication ends anonymous watch streams with a retryable status", () =>
  withServer(async ({ address, client }) => {
    const anonymous = new ReferenceClient(address);
    const stream = anonymous.stream("Watch/Watch");
    stream.send({ createRequest: { key: "a" } });
    await stream.next();
    await client.auth.addUser("root", undefined);
    await client.auth.grantRole("root", "root");
    await client.auth.enable();
    await assert.rejects(stream.next(), { code: 14 });
    const retry = anonymous.stream("Watch/Watch");
    retry.send({ createRequest: { key: "a" } });
    const { canceled, cancelReason } = await retry.next();
    assert.equal(canceled, true);
    assert.match(cancelReason, /^rpc error: code = InvalidArgument desc = .* user name is empty$/);
    retry.cancel();
    anonymous.close();
  }));

test("a watch outlives its token, but not its user", () =>
  withUsers({ u: [permit("read", "p")] }, async ({ as, change }) => {
    const stream = as("u").stream("Watch/Watch");
    stream.send({ createRequest: { key: "p" } });
    await stream.next();
    const request = { name: "u", password: "", hashedPassword: "other" };
    await change({ method: "UserChangePassword", request });
    await change({ method: "AuthDisable", request: {} });
    await change({ method: "AuthEnable", request: {} });
    await as("root").call("KV/Put", { key: "p" });
    assert.equal((await stream.next()).events?.[0].kv.key, "p");
    stream.send({ createRequest: { key: "p" } });
    assert.match((await stream.next()).cancelReason, /invalid auth token$/);
    await change({ method: "UserDelete", request: { name: "u" } });
    assert.equal((await stream.next()).cancelReason, DENIED_WATCH);
    stream.cancel();
  }));

test("a client with credentials keeps its watches and leases when authentication is enabled", () =>
  withServer(async ({ address, client: admin }) => {
    await admin.auth.addUser("root", "secret");
    await admin.auth.grantRole("root", "root");
    const credentials = { user: "root", password: "secret" };
    const client = new EtcdClient({ endpoints: [address], credentials, timeoutMs: 30_000 });
    try {
      const watch = client.watch("a");
      await watch.created;
      const { id } = await client.leaseGrant(600);
      assert.equal(await client.leaseKeepAlive(id), 600);
      await admin.auth.enable();
      assert.equal(await client.leaseKeepAlive(id), 600);
      await client.put("a", "1");
      assert.equal((await watch[Symbol.asyncIterator]().next()).value.kv.modRevision, 2);
    } finally {
      client.close();
    }
  }));

test("using a lease requires permission on all of its keys", () =>
  withUsers({ u: [permit("readWrite", "p")] }, async ({ as }) => {
    const [root, u] = [as("root"), as("u")];
    for (const ID of ["1", "2"]) await u.call("Lease/LeaseGrant", { ID, TTL: 600 });
    await root.call("KV/Put", { key: "q", lease: "1" });
    await u.call("KV/Put", { key: "p", lease: "2" });
    // A key written by root is attached to lease 1, and would be deleted with it.
    assert.deepEqual(await u.rejection("KV/Put", { key: "p", lease: "1" }), DENIED);
    assert.deepEqual(await u.rejection("Lease/LeaseRevoke", { ID: "1" }), DENIED);
    assert.deepEqual(await u.rejection("Lease/LeaseTimeToLive", { ID: "1", keys: true }), DENIED);
    assert.equal((await u.call("Lease/LeaseTimeToLive", { ID: "1" })).grantedTTL, "600");
    assert.deepEqual(await u.rejection("Lease/LeaseLeases"), DENIED);
    assert.equal((await root.call("KV/Range", { key: "q" })).count, "1");
    const stream = u.stream("Lease/LeaseKeepAlive");
    const keepAlive = async (ID: string) => {
      stream.send({ ID });
      const { TTL } = await stream.next();
      return TTL;
    };
    // Denying one lease does not affect the stream's other lease.
    assert.deepEqual([await keepAlive("1"), await keepAlive("2")], [undefined, "600"]);
    stream.cancel();
    await u.call("Lease/LeaseRevoke", { ID: "2" });
    assert.equal((await root.call("KV/Range", { key: "p" })).count, undefined);
  }));

test("listing many leases or a lease's keys reads in chunks", () =>
  withUsers({ u: [permit("readWrite", "p", "q")] }, async ({ as, node }) => {
    const propose = (command: Uint8Array) => node.propose(withCaller(command, MEMBER));
    const leases = Array.from({ length: 5_000 }, (_, at) => `${at + 1}`);
    for (const id of leases) {
      await propose(encodeCommand("lease-grant", { id: BigInt(id), ttl: 600 }));
    }
    const keys = Array.from({ length: 2_500 }, (_, at) => `p${at + 1_000}`);
    const success = keys.map((key) => ({
      kind: "put" as const,
      request: putRequest({ key: new TextEncoder().encode(key), lease: 1n }),
    }));
    await propose(encodeCommand("txn", { compare: [], success, failure: [] }));
    const { prototype } = LeaseIndex;
    const { ofLease, all } = prototype;
    let most = 0;
    const counted = <Keys extends readonly unknown[]>(found: Keys): Keys => {
      most = Math.max(most, found.length);
      return found;
    };
    prototype.ofLease = function (...args) {
      return counted(ofLease.apply(this, args));
    };
    prototype.all = function (...args) {
      return counted(all.apply(this, args));
    };
    const u = as("u");
    try {
      const listed = await u.call("Lease/LeaseLeases");
      assert.deepEqual(listed.leases.map(({ ID }: Plain) => ID), leases);
      const { keys: found } = await u.call("Lease/LeaseTimeToLive", { ID: "1", keys: true });
      assert.deepEqual(found.map((key: string) => String(key)), keys);
    } finally {
      Object.assign(prototype, { ofLease, all });
    }
    assert.ok(most > 0 && most < keys.length, `${most} keys in one chunk`);
    const foreign = putRequest({ key: new TextEncoder().encode("q"), lease: 5_000n });
    await propose(encodeCommand("put", foreign));
    assert.deepEqual(await u.rejection("Lease/LeaseLeases"), DENIED);
  }));

test("a lagging member rejects a membership change by a user who lost the root role", () => {
  const removed: number[] = [];
  const membership = {
    add: () => Promise.resolve(3),
    promote: () => Promise.resolve(),
    update: () => Promise.resolve(),
    remove: (nodeId: number) => Promise.resolve(void removed.push(nodeId)),
    rejectPeer: () => undefined,
  };
  return withUsers({ u: [] }, async ({ as, change, node }) => {
    await change({ method: "UserGrantRole", request: { user: "u", role: "root" } });
    const u = as("u");
    const ID = String(memberIdOf("test", 1));
    let isBehind = true;
    node.read = async () => {
      if (!isBehind) return;
      isBehind = false;
      await change({ method: "UserRevokeRole", request: { name: "u", role: "root" } });
    };
    assert.deepEqual(await u.rejection("Cluster/MemberRemove", { ID }), DENIED);
    assert.deepEqual(removed, []);
    await as("root").call("Cluster/MemberRemove", { ID });
    assert.deepEqual(removed, [1]);
  }, { membership });
});

test("a token works on a member that has not yet applied AuthEnable", () =>
  withUsers({ u: [permit("readWrite", "p")] }, async ({ address, change, logIn, node }) => {
    await change({ method: "AuthDisable", request: {} });
    let isBehind = true;
    const catchUp = async () => {
      if (!isBehind) return;
      isBehind = false;
      await change({ method: "AuthEnable", request: {} });
      assert.equal(logIn("u"), "u-1");
    };
    const propose = node.propose.bind(node);
    node.propose = (...call) => catchUp().then(() => propose(...call));
    node.read = catchUp;
    const u = new ReferenceClient(address, "u-1");
    try {
      const stream = u.stream("Watch/Watch");
      stream.send({ createRequest: { key: "p" } });
      await stream.next();
      await u.call("KV/Put", { key: "p" });
      assert.equal((await stream.next()).events?.[0].kv.key, "p");
      stream.cancel();
    } finally {
      u.close();
    }
  }));

test("an anonymous call succeeds on a member that has not yet applied AuthDisable", () =>
  withUsers({}, async ({ as, change, node }) => {
    let isBehind = true;
    node.read = async () => {
      if (!isBehind) return;
      isBehind = false;
      await change({ method: "AuthDisable", request: {} });
    };
    const { users } = await as("").call("Auth/UserList");
    assert.deepEqual(users, ["root"]);
  }));

test("locks and elections need the permissions of their keys", () =>
  withUsers({ u: [permit("readWrite", "mine/", "mine0")] }, async ({ as }) => {
    const [anonymous, u] = [as(""), as("u")];
    const denied = { code: 2, text: DENIED.text };
    const name = (text: string) => ({ name: Buffer.from(text) });
    const { key } = await u.call("Lock/Lock", name("mine"));
    await u.call("Lock/Unlock", { key });
    assert.deepEqual(await u.rejection("Lock/Lock", name("other")), denied);
    assert.deepEqual(await u.rejection("Election/Leader", name("other")), denied);
    assert.deepEqual(await anonymous.rejection("Lock/Lock", name("mine")), {
      ...denied,
      text: EMPTY_USER.text,
    });
  }));

test("a password change or user deletion invalidates tokens, but unrelated changes do not", () =>
  withUsers({ u: [permit("readWrite", "p")], v: [] }, async ({ as, change }) => {
    const [u, v] = [as("u"), as("v")];
    const request = { name: "u", password: "", hashedPassword: "other" };
    await change({ method: "RoleAdd", request: { name: "unrelated" } });
    await u.call("KV/Put", { key: "p" });
    await change({ method: "UserChangePassword", request });
    assert.deepEqual(await u.rejection("KV/Put", { key: "p" }), INVALID_TOKEN);
    await as("u").call("KV/Put", { key: "p" });
    await change({ method: "UserDelete", request: { name: "v" } });
    await change({
      method: "UserAdd",
      request: { name: "v", password: "", options: undefined, hashedPassword: "new" },
    });
    assert.deepEqual(await v.rejection("Auth/UserGet", { name: "v" }), INVALID_TOKEN);
    // Disabling authentication invalidates all tokens.
    const again = as("u");
    await change({ method: "AuthDisable", request: {} });
    await again.call("KV/Put", { key: "anything" });
    await change({ method: "AuthEnable", request: {} });
    assert.deepEqual(await again.rejection("KV/Put", { key: "p" }), INVALID_TOKEN);
  }));

test("the client logs in automatically, and again when its token becomes invalid", () =>
  withUsers({}, async ({ as, address, change }) => {
    const root = as("root");
    await root.call("Auth/UserAdd", { name: "ann", password: "secret" });
    await root.call("Auth/UserGrantRole", { user: "ann", role: "root" });
    const credentials = { user: "ann", password: "secret" };
    const client = new EtcdClient({ endpoints: [address], credentials, timeoutMs: 30_000 });
    await Promise.all([client.put("a", "1"), client.put("b", "1"), client.status()]);
    const watched = client.watch("a");
    await watched.created;
    const watch = watched[Symbol.asyncIterator]();
    await client.put("a", "2");
    assert.equal((await watch.next()).value.kv.modRevision, 4);
    await change({ method: "AuthDisable", request: {} });
    await change({ method: "AuthEnable", request: {} });
    await client.put("a", "3");
    assert.equal((await watch.next()).value.kv.modRevision, 5);
    await watch.return?.();
    for await (const _ of client.snapshot()) { /* Drain the stream. */ }
    client.close();
    const wrong = new EtcdClient({
      endpoints: [address],
      credentials: { ...credentials, password: "" },
    });
    await assert.rejects(wrong.get("a"), /invalid user ID or password/);
    wrong.close();
  }));

test("users can read only their own user and roles, and root can read all", () =>
  withUsers({ u: [permit("read", "p")], v: [] }, async ({ as }) => {
    const [root, u] = [as("root"), as("u")];
    assert.deepEqual((await u.call("Auth/UserGet", { name: "u" })).roles, ["u"]);
    assert.deepEqual((await u.call("Auth/RoleGet", { role: "u" })).perm, [{ key: "p" }]);
    assert.deepEqual(await u.rejection("Auth/UserGet", { name: "v" }), DENIED);
    assert.deepEqual(await u.rejection("Auth/RoleGet", { role: "v" }), DENIED);
    assert.deepEqual((await root.call("Auth/UserList")).users, ["root", "u", "v"]);
    const everything = [{ permType: "READWRITE", rangeEnd: "\0" }];
    assert.deepEqual((await root.call("Auth/RoleGet", { role: "root" })).perm, everything);
  }));

test("the JSON gateway authorizes each request by its own token", () =>
  withUsers({ u: [permit("readWrite", "p")] }, async ({ address, logIn }) => {
    const put = async (key: string, authorization?: string) => {
      const response = await fetch(`http://${address}/v3/kv/put`, {
        method: "POST",
        body: JSON.stringify({ key: Buffer.from(key).toString("base64") }),
        headers: { "content-type": "application/json", ...(authorization && { authorization }) },
      });
      return [response.status, (await response.json()).message];
    };
    const token = logIn("u");
    assert.deepEqual(await put("p", token), [200, undefined]);
    assert.deepEqual(await put("p", `Bearer ${token}`), [200, undefined]);
    assert.deepEqual(await put("q", token), [403, DENIED.text]);
    assert.deepEqual(await put("p"), [400, EMPTY_USER.text]);
    assert.deepEqual(await put("p", "wrong"), [401, INVALID_TOKEN.text]);
  }));
