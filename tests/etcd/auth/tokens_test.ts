/** What users show once they have logged in: random tokens, signed ones, and certificates. */
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { test } from "node:test";
import { setImmediate } from "node:timers";
import { type Credentials, EtcdClient, type EtcdError } from "../../../src/etcd/mod.ts";
import { JwtTokens } from "../../../src/etcd/auth/jwt.ts";
import {
  hashPassword,
  isPassword,
  PASSWORDS_AT_ONCE_MAX,
  PASSWORDS_WAITING_MAX,
} from "../../../src/etcd/auth/passwords.ts";
import { SimpleTokens } from "../../../src/etcd/auth/tokens.ts";
import { issue, newAuthority, trusting } from "../../tls/support.ts";
import { ReferenceClient } from "../reference_client.ts";
import { permit, withUsers } from "../users.ts";

/** A call whose client waits. */
const CALL = { isOver: false, deadline: Infinity };

test("a random token is forgotten when nobody has used it for five minutes", async () => {
  let now = 0;
  const tokens = new SimpleTokens(300_000, () => now);
  const issued = await Promise.all(
    ["ann", "bob"].map((user) =>
      tokens.issue(user, 1, (login) => Promise.resolve(tokens.learn(login)))
    ),
  );
  const usersOf = () => issued.map((token) => tokens.find(token)?.user);
  assert.deepEqual(usersOf(), ["ann", "bob"]);
  now += 299_000;
  assert.equal(tokens.find(issued[1]!)?.user, "bob");
  now += 2_000;
  assert.deepEqual(usersOf(), [undefined, "bob"]);
});

test("a password is known again by its hash, which no two of them share", async () => {
  const [one, other] = await Promise.all(
    ["secret", "secret"].map((password) => hashPassword(password, CALL)),
  );
  assert.notEqual(one, other);
  assert.deepEqual(
    await Promise.all([
      isPassword({ name: "ann", password: "secret" }, one!, CALL),
      isPassword({ name: "ann", password: "Secret" }, one!, CALL),
      isPassword({ name: "bob", password: "" }, undefined, CALL),
    ]),
    [true, false, false],
  );
});

test("who came last logs in first", async () => {
  const ended: number[] = [];
  const check = async (number: number): Promise<void> => {
    await isPassword({ name: "ann", password: `${number}` }, undefined, CALL);
    ended.push(number);
  };
  const busy = Array.from({ length: PASSWORDS_AT_ONCE_MAX }, (_, at) => check(-at));
  const [first, ...others] = [1, 2, 3, 4, 5].map((number) => check(number));
  await Promise.all([...busy, first, ...others]);
  // When it began, all others but one for each place had ended.
  const before = ended.slice(0, ended.indexOf(1)).filter((number) => number > 1).length;
  assert.ok(before > others.length - PASSWORDS_AT_ONCE_MAX, `they ended as ${ended}`);
});

test("with one more than may wait the oldest is refused, and nothing is hashed for who gives up", async () => {
  const check = (password: string, call = CALL) =>
    isPassword({ name: "ann", password }, undefined, call);
  const busy = Array.from({ length: PASSWORDS_AT_ONCE_MAX }, (_, at) => check(`busy ${at}`));
  const call = { ...CALL };
  const waiting = Array.from(
    { length: PASSWORDS_WAITING_MAX + 1 },
    (_, at) => check(`${at}`, call),
  );
  await assert.rejects(waiting.shift()!, /too many requests/);
  call.isOver = true;
  // Whoever hashes one of them answers the others in a later turn.
  let isLater = false;
  await Promise.all(waiting.map(async (one) => {
    await assert.rejects(one, /request timed out/);
    assert.ok(!isLater);
    setImmediate(() => isLater = true);
  }));
  await Promise.all(busy);
});

test("equal logins of a moment share a hash, however many there are", async () => {
  const hash = await hashPassword("secret", CALL);
  const logins = Array.from(
    { length: 2 * PASSWORDS_WAITING_MAX },
    () => isPassword({ name: "ann", password: "secret" }, hash, CALL),
  );
  assert.deepEqual(new Set(await Promise.all(logins)), new Set([true]));
});

test("with signed tokens a login outlives all changes but those of its own user", () => {
  const pair = generateKeyPairSync("ed25519");
  const privateKey = pair.privateKey.export({ type: "pkcs8", format: "pem" }) as string;
  const authToken = { signMethod: "EdDSA", privateKey };
  return withUsers({}, async ({ address, change, store, node }) => {
    const makeToken = (ahead: number) =>
      new JwtTokens(authToken).issue("root", store.authState.revision + ahead);
    const root = new ReferenceClient(address, await makeToken(0));
    // Who knows newer users than this member has it wait for them.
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
    assert.deepEqual(await root.refusal("KV/Put", { key: "a" }), invalid);
    root.close();
  }, { authToken });
});

test("a certificate's common name is its user, unless the call shows a token", async () => {
  const authority = await newAuthority();
  const server = await issue(authority, ["localhost"], { ipAddresses: ["127.0.0.1"] });
  const certificateOf = (commonName: string) =>
    issue(authority, ["client-any.test.flaredb"], { clientOnly: true, commonName });
  const [ann, eve] = await Promise.all(["ann", "eve"].map(certificateOf));
  await withUsers({ ann: [permit("readWrite", "a")] }, async ({ address, change }) => {
    const ca = authority.keyPair.certificate;
    const open = (pair: typeof ann, credentials?: Credentials) => {
      const options = {
        endpoints: [address],
        deadlineMs: 30_000,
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
