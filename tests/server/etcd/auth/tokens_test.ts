/** Credentials: passwords, simple tokens, JWTs and client certificates. */
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { test } from "node:test";
import { setImmediate } from "node:timers";
import { type Credentials, EtcdClient, type EtcdError } from "../../../../src/server/etcd/mod.ts";
import { memoryBudget } from "../../../../src/server/base/memory.ts";
import { JwtTokens } from "../../../../src/server/etcd/auth/jwt.ts";
import {
  CONCURRENT_HASHES_MAX,
  hashPassword,
  PASSWORDS_WAITING_MAX,
  verifyPassword,
} from "../../../../src/server/etcd/auth/passwords.ts";
import { SIMPLE_TOKENS_MAX, SimpleTokens } from "../../../../src/server/etcd/auth/tokens.ts";
import { createTestCa, issue, trusting } from "../../../transport/tls/support.ts";
import { ReferenceClient } from "../reference_client.ts";
import { permit, withUsers } from "../users.ts";

/** A call that is never cancelled and has no deadline. */
const CALL = { isOver: false, deadline: Infinity };

test("a simple token expires after five idle minutes", async () => {
  let now = 0;
  const tokens = new SimpleTokens(300_000, () => "", () => now);
  const issued = await Promise.all(
    ["ann", "bob"].map((user) =>
      tokens.issue(user, 1, (login) => Promise.resolve(tokens.learn(login, 0)))
    ),
  );
  const usersOf = () => issued.map((token) => tokens.find(token)?.user);
  assert.deepEqual(usersOf(), ["ann", "bob"]);
  now += 299_000;
  assert.equal(tokens.find(issued[1]!)?.user, "bob");
  now += 2_000;
  assert.deepEqual(usersOf(), [undefined, "bob"]);
});

test("at the token limit, the user with the most loses the least recently used", async () => {
  const tokens = new SimpleTokens(300_000, () => "", () => 0);
  const logIn = (user: string) =>
    tokens.issue(user, 1, (login) => Promise.resolve(tokens.learn(login, 0)));
  const issued = [await logIn("ann"), await logIn("bob"), await logIn("bob")];
  tokens.find(issued[1]);
  for (let count = issued.length; count < memoryBudget(SIMPLE_TOKENS_MAX); count++) {
    tokens.learn({ user: "bob", revision: 1, tokenHash: `${count}` }, 0);
  }
  issued.push(await logIn("eve"));
  assert.deepEqual(issued.map((token) => tokens.find(token)?.user), [
    "ann",
    "bob",
    undefined,
    "eve",
  ]);
});

test("a flood of logins from one address does not displace another address", async () => {
  const call = { ...CALL };
  let hashed = 0;
  const flood = (name: string, count: number) =>
    Array.from({ length: count }, (_, at) => {
      const from = {
        ...CALL,
        peer: `10.0.0.1:${at}`,
        get isOver() {
          return call.isOver;
        },
      };
      return verifyPassword({ name, password: `${at}` }, undefined, from).then(
        () => hashed++,
        () => {},
      );
    });
  const before = flood("a", 2 * CONCURRENT_HASHES_MAX);
  const other = { ...CALL, peer: "10.0.0.2:1" };
  const login = verifyPassword({ name: "ann", password: "" }, undefined, other);
  const after = flood("b", PASSWORDS_WAITING_MAX + 1);
  await login.finally(() => call.isOver = true);
  assert.ok(hashed < 16, `${hashed} guesses went first`);
  await Promise.all([...before, ...after]);
});

test("password hashes are salted and verify only the correct password", async () => {
  const [one, other] = await Promise.all(
    ["secret", "secret"].map((password) => hashPassword(password, CALL)),
  );
  assert.notEqual(one, other);
  assert.deepEqual(
    await Promise.all([
      verifyPassword({ name: "ann", password: "secret" }, one!, CALL),
      verifyPassword({ name: "ann", password: "Secret" }, one!, CALL),
      verifyPassword({ name: "bob", password: "" }, undefined, CALL),
    ]),
    [true, false, false],
  );
});

test("queued passwords are hashed in LIFO order", async () => {
  const ended: number[] = [];
  const check = async (number: number): Promise<void> => {
    await verifyPassword({ name: "ann", password: `${number}` }, undefined, CALL);
    ended.push(number);
  };
  const busy = Array.from({ length: CONCURRENT_HASHES_MAX }, (_, at) => check(-at));
  const [first, ...others] = [1, 2, 3, 4, 5].map((number) => check(number));
  await Promise.all([...busy, first, ...others]);
  // In LIFO order the first queued hash starts last; only concurrent hashes can finish after it.
  const before = ended.slice(0, ended.indexOf(1)).filter((number) => number > 1).length;
  assert.ok(before > others.length - CONCURRENT_HASHES_MAX, `completion order: ${ended}`);
});

test("a full hash queue rejects its oldest job, and abandoned jobs are not hashed", async () => {
  const check = (password: string, call = CALL) =>
    verifyPassword({ name: "ann", password }, undefined, call);
  const busy = Array.from({ length: CONCURRENT_HASHES_MAX }, (_, at) => check(`busy ${at}`));
  const call = { ...CALL };
  const waiting = Array.from(
    { length: PASSWORDS_WAITING_MAX + 1 },
    (_, at) => check(`${at}`, call),
  );
  await assert.rejects(waiting.shift()!, /too many requests/);
  call.isOver = true;
  // If any job were hashed, the rejections would span several event loop turns.
  let isLater = false;
  await Promise.all(waiting.map(async (one) => {
    await assert.rejects(one, /request timed out/);
    assert.ok(!isLater);
    setImmediate(() => isLater = true);
  }));
  await Promise.all(busy);
});

test("hashing runs off the event loop", async () => {
  await hashPassword("starts the thread", CALL);
  let isDone = false;
  const hashing = hashPassword("secret", CALL).finally(() => isDone = true);
  let turns = 0;
  for (; !isDone; turns++) await new Promise((resolve) => setImmediate(resolve));
  assert.match(await hashing, /^\$2a\$10\$.{53}$/);
  assert.ok(turns > 2, `${turns} event loop turns`);
});

test("a malformed hash matches no password", async () => {
  for (const hash of ["", "hash", `$2a$99$${".".repeat(53)}`]) {
    assert.equal(await verifyPassword({ name: "ann", password: "" }, hash, CALL), false);
  }
});

test("identical concurrent logins share one hash computation", async () => {
  const hash = await hashPassword("secret", CALL);
  const logins = Array.from(
    { length: 2 * PASSWORDS_WAITING_MAX },
    () => verifyPassword({ name: "ann", password: "secret" }, hash, CALL),
  );
  assert.deepEqual(new Set(await Promise.all(logins)), new Set([true]));
});

test("a JWT stays valid until its own user changes", () => {
  const pair = generateKeyPairSync("ed25519");
  const privateKey = pair.privateKey.export({ type: "pkcs8", format: "pem" }) as string;
  const authToken = { signMethod: "EdDSA", privateKey };
  return withUsers({}, async ({ address, change, store, node }) => {
    const makeToken = (ahead: number) =>
      new JwtTokens(authToken, () => "test").issue("root", store.authState.revision + ahead);
    const root = new ReferenceClient(address, await makeToken(0));
    // A token with a newer auth revision makes the member catch up first.
    const ahead = new ReferenceClient(address, await makeToken(1));
    const read = node.read;
    let waits = 0;
    node.read = async () => {
      waits++;
      await change({ method: "RoleAdd", request: { name: "later" } });
    };
    for (const client of [root, ahead]) {
      await client.call("KV/Range", { key: "a", serializable: true });
    }
    assert.equal(waits, 1);
    node.read = read;
    ahead.close();
    await root.call("KV/Put", { key: "a" });
    await root.call("Auth/RoleAdd", { name: "unrelated" });
    await root.call("KV/Put", { key: "a" });
    const request = { name: "root", password: "", hashedPassword: "other" };
    await change({ method: "UserChangePassword", request });
    const invalid = { code: 16, text: "etcdserver: invalid auth token" };
    assert.deepEqual(await root.rejection("KV/Put", { key: "a" }), invalid);
    root.close();
  }, { authToken });
});

test("a certificate's common name identifies the user, unless the call has a token", async () => {
  const authority = await createTestCa();
  const server = await issue(authority, ["localhost"], { ipAddresses: ["127.0.0.1"] });
  const certificateOf = (commonName: string) =>
    issue(authority, ["client-any.test.flaredb"], { clientOnly: true, commonName });
  const [ann, eve] = await Promise.all(["ann", "eve"].map(certificateOf));
  await withUsers({ ann: [permit("readWrite", "a")] }, async ({ address, change }) => {
    const ca = authority.keyPair.certificate;
    const open = (pair: typeof ann, credentials?: Credentials) => {
      const options = {
        endpoints: [address],
        timeoutMs: 30_000,
        ...(credentials && { credentials }),
      };
      return new EtcdClient({ ...options, tls: { ca, ...pair } });
    };
    const [asAnn, asEve] = [open(ann!), open(eve!)];
    const denied = ({ reason }: EtcdError) => reason === "etcdserver: permission denied";
    await asAnn.put("a", "1");
    await assert.rejects(asAnn.put("b", "1"), denied);
    await assert.rejects(asEve.put("a", "1"), denied);
    assert.deepEqual(await asAnn.auth.rolesOf("ann"), ["ann"]);
    const password = await hashPassword("secret", CALL);
    await change({
      method: "UserChangePassword",
      request: { name: "root", password: "", hashedPassword: password },
    });
    const asRoot = open(eve!, { user: "root", password: "secret" });
    assert.deepEqual(await asRoot.auth.users(), ["ann", "root"]);
    asRoot.close();
    asAnn.close();
    asEve.close();
  }, { tls: { certificates: trusting(authority, server) } });
});

test("a replayed login is as old as its entry, and valid only in its own cluster", async () => {
  let now = 0;
  const member = (identity: string) => new SimpleTokens(300_000, () => identity, () => now);
  const members = ["a", "a", "a", "restored"].map(member);
  const [issuer, late, tooLate, restored] = members;
  late.learn({ user: "bob", revision: 1, tokenHash: "newer" }, 0);
  const token = await issuer.issue("ann", 1, (login) => {
    issuer.learn(login, 900_000);
    late.learn(login, 299_000);
    tooLate.learn(login, 300_000);
    return Promise.resolve(restored.learn(login, 0));
  });
  now += 1_000;
  assert.deepEqual(members.map((tokens) => tokens.find(token)?.user), [
    "ann",
    undefined,
    undefined,
    undefined,
  ]);
});

test("a member that applies an old login rejects its token", () => {
  let timeMs = 0;
  return withUsers({}, async ({ address, logIn }) => {
    const read = async () => {
      const request = {
        method: "POST",
        body: '{"key":"YQ=="}',
        headers: { authorization: logIn("root") },
      };
      const response = await fetch(`http://${address}/v3/kv/range`, request);
      await response.text();
      return response.status;
    };
    assert.equal(await read(), 200);
    timeMs = 300_000;
    assert.equal(await read(), 401);
  }, { clusterTimeMs: () => timeMs });
});
