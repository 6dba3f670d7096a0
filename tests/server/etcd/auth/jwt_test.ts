/** JWTs, checked against a second implementation of RFC 7518 on `node:crypto`. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import {
  constants,
  createHmac,
  generateKeyPairSync,
  type KeyObject,
  sign,
  verify,
} from "node:crypto";
import { test } from "node:test";
import {
  JwtTokens,
  KNOWN_TOKENS_MAX,
  TOKEN_LENGTH_MAX,
} from "../../../../src/server/etcd/auth/jwt.ts";
import { fullTest } from "../../../harness/tiers.ts";

function pemOf({ publicKey, privateKey }: { publicKey: KeyObject; privateKey: KeyObject }) {
  return {
    publicKey: publicKey.export({ type: "spki", format: "pem" }) as string,
    privateKey: privateKey.export({ type: "pkcs8", format: "pem" }) as string,
  };
}

const ec = (namedCurve: string) => pemOf(generateKeyPairSync("ec", { namedCurve }));
const rsa = (modulusLength: number) => pemOf(generateKeyPairSync("rsa", { modulusLength }));
const secret = (bytes: number) => ({ privateKey: "s".repeat(bytes) });

const RSA = rsa(2048);
const KEYS: Record<string, { privateKey: string; publicKey?: string }> = {
  ...{ HS256: secret(32), HS384: secret(48), HS512: secret(64) },
  ...{ RS256: RSA, RS384: RSA, RS512: RSA, PS256: RSA, PS384: RSA, PS512: RSA },
  ...{ ES256: ec("P-256"), ES384: ec("P-384"), ES512: ec("P-521") },
  EdDSA: pemOf(generateKeyPairSync("ed25519")),
};
const HS256 = { signMethod: "HS256", ...KEYS.HS256 };
const CLAIMS = { username: "ann", revision: 7, exp: 9_999_999_999 };
const ANN = { user: "ann", revision: 7 };

const part = (value: unknown) => Buffer.from(JSON.stringify(value)).toString("base64url");

function parameters(alg: string) {
  const bits = Number(alg.slice(2));
  const options = alg.startsWith("PS")
    ? { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: bits / 8 }
    : { dsaEncoding: "ieee-p1363" as const };
  return { hash: alg === "EdDSA" ? null : `sha${bits}`, options };
}

function referenceToken(alg: string, claims: unknown, key = KEYS[alg].privateKey, header = alg) {
  const { hash, options } = parameters(alg);
  const content = `${part({ alg: header, typ: "JWT" })}.${part(claims)}`;
  const signature = alg.startsWith("HS")
    ? createHmac(hash!, key).update(content).digest()
    : sign(hash, Buffer.from(content), { key, ...options });
  return `${content}.${signature.toString("base64url")}`;
}

for (const [signMethod, { privateKey, publicKey }] of Object.entries(KEYS)) {
  test(`${signMethod} tokens interoperate, resist tampering and expire`, async () => {
    let now = 1_000_000;
    const issuer = new JwtTokens(
      { signMethod, privateKey, ttlMs: 60_000 },
      () => "test",
      () => now,
    );
    const verifier = publicKey
      ? new JwtTokens({ signMethod, publicKey }, () => "test", () => now)
      : issuer;
    const token = await issuer.issue("ann", 7);
    const reference = referenceToken(signMethod, { ...CLAIMS, exp: 1060, cluster: "test" });
    const [header, claims, signature] = token.split(".");
    assert.deepEqual([header, claims], reference.split(".", 2));
    if (publicKey === undefined) assert.equal(token, reference);
    else {
      const { hash, options } = parameters(signMethod);
      const [content, key] = [Buffer.from(`${header}.${claims}`), { key: publicKey, ...options }];
      assert.ok(verify(hash, content, key, Buffer.from(signature, "base64url")));
      await assert.rejects(verifier.issue("ann", 7), /has no signing key/);
    }
    assert.equal(verifier.find(token), undefined);
    assert.deepEqual(await issuer.verify(token), ANN);
    assert.deepEqual(await verifier.verify(token), ANN);
    assert.deepEqual(await verifier.verify(reference), ANN);
    assert.deepEqual(verifier.find(token), ANN);
    const tampered = `${header}.${part({ ...CLAIMS, username: "root" })}.${signature}`;
    for (const forged of [tampered, `${header}.${claims}.`, `${token}.x`, ""]) {
      assert.equal(await verifier.verify(forged), undefined);
    }
    now += 60_000;
    assert.equal(verifier.find(token), undefined);
    assert.equal(await verifier.verify(token), undefined);
  });
}

test("only the configured algorithm is accepted", async () => {
  const tokens = new JwtTokens({ signMethod: "PS256", publicKey: RSA.publicKey }, () => "test");
  const others = [
    `${part({ alg: "none" })}.${part(CLAIMS)}.`,
    referenceToken("RS256", CLAIMS),
    referenceToken("HS256", CLAIMS, RSA.publicKey),
    referenceToken("HS256", CLAIMS, RSA.publicKey, "PS256"),
  ];
  for (const token of others) assert.equal(await tokens.verify(token), undefined);
});

test("a token with invalid claims or excessive length is rejected", async () => {
  const tokens = new JwtTokens(HS256, () => "test");
  const long = "u".repeat(TOKEN_LENGTH_MAX);
  const changes = [{ username: "" }, { username: long }, { revision: "7" }, { exp: undefined }];
  for (const change of changes) {
    assert.equal(await tokens.verify(referenceToken("HS256", { ...CLAIMS, ...change })), undefined);
  }
  await assert.rejects(tokens.issue(long, 1), /Use a shorter user name/);
});

test("a token has exactly one accepted encoding", async () => {
  const tokens = new JwtTokens(HS256, () => "test");
  const token = await tokens.issue("ann", 7);
  for (let code = 0; code < 128; code++) {
    for (const prefix of [token, token.slice(0, -1)]) {
      const variant = prefix + String.fromCharCode(code);
      assert.deepEqual(await tokens.verify(variant), variant === token ? ANN : undefined);
    }
  }
});

fullTest("a token that was evicted from the cache is verified again", async () => {
  const tokens = new JwtTokens(HS256, () => "test");
  const tokenAt = (revision: number) => referenceToken("HS256", { ...CLAIMS, revision });
  await tokens.verify(tokenAt(0));
  await Promise.all(Array.from({ length: KNOWN_TOKENS_MAX }, async (_, at) => {
    assert.equal((await tokens.verify(tokenAt(at + 1)))?.revision, at + 1);
  }));
  assert.equal(tokens.find(tokenAt(0)), undefined);
  assert.equal((await tokens.verify(tokenAt(0)))?.revision, 0);
});

test("missing, weak and mismatched keys are rejected", () => {
  const cases = [
    ["none", {}, /must be HS, RS, PS or ES/],
    ["HS256", {}, /a private key is required/],
    ["HS256", secret(31), /at least 32 random bytes/],
    ["HS384", secret(47), /at least 48 random bytes/],
    ["HS512", secret(63), /at least 64 random bytes/],
    ["RS256", rsa(1024), /only 1024 bits/],
    ["ES256", {}, /a key is required/],
    ["ES384", KEYS.ES256, /key of type secp384r1/],
    ["ES256", RSA, /the key type is rsa/],
    ["ES256", { privateKey: "no key" }, /cannot be parsed/],
    ["ES256", { ...KEYS.ES256, publicKey: ec("P-256").publicKey }, /does not match/],
  ] as const;
  for (const [signMethod, keys, message] of cases) {
    assert.throws(() => new JwtTokens({ signMethod, ...keys }, () => "test"), message);
  }
});

test("a token is rejected by another cluster with the same key", async () => {
  const token = await new JwtTokens(HS256, () => "test").issue("ann", 7);
  assert.deepEqual(await new JwtTokens(HS256, () => "test").verify(token), ANN);
  assert.equal(await new JwtTokens(HS256, () => "restored").verify(token), undefined);
});
