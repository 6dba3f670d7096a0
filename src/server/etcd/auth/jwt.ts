/**
 * JSON Web Tokens (RFC 7519) with etcd's claims: `username`, `revision` and `exp`. Any member that
 * has the key verifies them without the log. `jose` is loaded on first use.
 *
 * An additional `cluster` claim keeps a token from working in another cluster with the same key,
 * such as one restored from a backup. External issuers written for etcd may omit it.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import {
  createHash,
  createPrivateKey,
  createPublicKey,
  createSecretKey,
  type KeyObject,
} from "node:crypto";
import { LRUCache } from "lru-cache";
import type { Caller } from "../../kv/mod.ts";
import { ConfigError } from "../../../api/raft.ts";
import type { Tokens } from "./tokens.ts";

/** JWT settings, as in etcd's `--auth-token jwt,…`. */
export interface JwtOptions {
  /** The only accepted algorithm: HS, RS, PS or ES with 256, 384 or 512, or EdDSA. */
  readonly signMethod: string;
  /**
   * The private key in PEM; an RSA key needs at least 2048 bits. For HS, a secret at least as long
   * as the hash: 32, 48 or 64 bytes (RFC 7518, section 3). A member that has only a public key
   * verifies tokens but cannot issue them.
   */
  readonly privateKey?: string | Uint8Array;
  /**
   * The public key in PEM.
   *
   * @default derived from `privateKey`
   */
  readonly publicKey?: string | Uint8Array;
  /**
   * Token lifetime in milliseconds.
   *
   * @default 300_000
   */
  readonly ttlMs?: number;
}

const TTL_MS_DEFAULT = 300_000;
const RSA_BITS_MIN = 2048;

/** Maximum number of verified tokens in the cache. */
export const KNOWN_TOKENS_MAX = 10_000;

/** Maximum length of a token in characters. */
export const TOKEN_LENGTH_MAX = 8192;

/** The key type or curve that each algorithm requires. */
const KEY_KINDS: ReadonlyMap<string, string> = new Map(Object.entries({
  HS256: "secret",
  HS384: "secret",
  HS512: "secret",
  RS256: "rsa",
  RS384: "rsa",
  RS512: "rsa",
  PS256: "rsa",
  PS384: "rsa",
  PS512: "rsa",
  ES256: "prime256v1",
  ES384: "secp384r1",
  ES512: "secp521r1",
  EdDSA: "ed25519",
}));

interface Keys {
  readonly signing: KeyObject | undefined;
  readonly verifying: KeyObject;
}

/** Returns the `cluster` claim. The identity is hashed, because it is part of the peer handshake. */
export function clusterClaim(clusterId: string, identity: string): string {
  if (identity === "") return clusterId;
  return `${clusterId}/${createHash("sha256").update(identity).digest("hex").slice(0, 16)}`;
}

/** Issues and verifies JWTs. */
export class JwtTokens implements Tokens {
  readonly mayBeStale = false;
  readonly #algorithm: string;
  readonly #cluster: () => string;
  readonly #keys: Keys;
  readonly #ttlMs: number;
  readonly #now: () => number;
  readonly #verified = new LRUCache<string, { caller: Caller; expiresAt: number }>({
    max: KNOWN_TOKENS_MAX,
  });

  /**
   * @param cluster returns the `cluster` claim.
   * @param now returns the time, like `Date.now`.
   * @throws ConfigError if the algorithm is unknown or a key does not suit it.
   */
  constructor(options: JwtOptions, cluster: () => string, now: () => number = () => Date.now()) {
    this.#algorithm = options.signMethod;
    this.#cluster = cluster;
    this.#keys = parseKeys(options);
    this.#ttlMs = options.ttlMs ?? TTL_MS_DEFAULT;
    this.#now = now;
  }

  async issue(user: string, revision: number): Promise<string> {
    if (this.#keys.signing === undefined) {
      throw new ConfigError(
        "cannot issue a token: this member has no signing key. Log in at a member with the private key",
      );
    }
    const { SignJWT } = await import("jose/jwt/sign");
    const exp = Math.floor((this.#now() + this.#ttlMs) / 1000);
    const token = await new SignJWT({ username: user, revision, exp, cluster: this.#cluster() })
      .setProtectedHeader({ alg: this.#algorithm, typ: "JWT" })
      .sign(this.#keys.signing);
    if (token.length > TOKEN_LENGTH_MAX) {
      throw new ConfigError(
        `cannot issue a token of more than ${TOKEN_LENGTH_MAX} characters: this one has ` +
          `${token.length}. Use a shorter user name`,
      );
    }
    return token;
  }

  find(token: string): Caller | undefined {
    const cached = this.#verified.get(token);
    return cached !== undefined && cached.expiresAt > this.#now() ? cached.caller : undefined;
  }

  async verify(token: string): Promise<Caller | undefined> {
    if (token.length > TOKEN_LENGTH_MAX || !isCanonical(token)) return undefined;
    const { username, revision, exp, cluster } = await this.#verifiedClaims(token) ?? {};
    if (cluster !== undefined && cluster !== this.#cluster()) return undefined;
    if (typeof username !== "string" || username === "") return undefined;
    if (!Number.isSafeInteger(revision) || typeof exp !== "number") return undefined;
    const caller = { user: username, revision: revision as number };
    this.#verified.set(token, { caller, expiresAt: exp * 1000 });
    return this.find(token);
  }

  async #verifiedClaims(token: string): Promise<Record<string, unknown> | undefined> {
    const { jwtVerify } = await import("jose/jwt/verify");
    const options = { algorithms: [this.#algorithm], currentDate: new Date(this.#now()) };
    // The constructor has validated the key, so any failure means that the token is invalid.
    const verified = await jwtVerify(token, this.#keys.verifying, options).catch(() => undefined);
    return verified?.payload;
  }
}

/** Requires three parts in canonical base64url, so that re-encoded tokens cannot fill the cache. */
function isCanonical(token: string): boolean {
  const parts = token.split(".", 4);
  return parts.length === 3 &&
    parts.every((part) =>
      /^[\w-]+$/.test(part) && Buffer.from(part, "base64url").toString("base64url") === part
    );
}

function parseKeys({ signMethod, privateKey, publicKey }: JwtOptions): Keys {
  const reject = (reason: string): never => {
    throw new ConfigError(`cannot sign tokens with ${signMethod}: ${reason}`);
  };
  const kind = KEY_KINDS.get(signMethod) ??
    reject("the algorithm must be HS, RS, PS or ES with 256, 384 or 512, or EdDSA");
  if (kind === "secret") {
    const secret = Buffer.from((privateKey ?? reject("a private key is required")) as Uint8Array);
    const bytesMin = Number(signMethod.slice(2)) / 8;
    if (secret.length < bytesMin) {
      reject(`the secret has only ${secret.length} bytes. Use at least ${bytesMin} random bytes`);
    }
    const key = createSecretKey(secret);
    return { signing: key, verifying: key };
  }
  const parse = (create: (pem: Buffer) => KeyObject, pem: string | Uint8Array | undefined) => {
    try {
      return pem === undefined ? undefined : create(Buffer.from(pem as Uint8Array));
    } catch (error) {
      return reject(`a key cannot be parsed: ${(error as Error).message}`);
    }
  };
  const signing = parse(createPrivateKey, privateKey);
  const derived = signing && createPublicKey(signing);
  const verifying = parse(createPublicKey, publicKey) ?? derived ?? reject("a key is required");
  const pem = (key: KeyObject) => key.export({ type: "spki", format: "pem" });
  if (derived !== undefined && pem(derived) !== pem(verifying)) {
    reject("the public key does not match the private key");
  }
  const { namedCurve, modulusLength = 0 } = verifying.asymmetricKeyDetails ?? {};
  const found = verifying.asymmetricKeyType === "ec" ? namedCurve : verifying.asymmetricKeyType;
  if (found !== kind) reject(`the key type is ${found}. Use a key of type ${kind}`);
  if (kind === "rsa" && modulusLength < RSA_BITS_MIN) {
    reject(`the key has only ${modulusLength} bits. Use at least ${RSA_BITS_MIN}`);
  }
  return { signing, verifying };
}
