/**
 * Auth tokens. Simple tokens are random and reach all members through the Raft log. For signed
 * tokens, see `jwt.ts`.
 *
 * @module
 */

import { createHash, randomBytes } from "node:crypto";
import { memoryBudget } from "../../base/memory.ts";
import type { Caller, Login } from "../../kv/mod.ts";

/** Issues auth tokens and resolves them to users. */
export interface Tokens {
  /**
   * Issues a token for an authenticated user.
   *
   * @param revision the auth revision at which the password was verified.
   * @param replicate proposes the login, and resolves once this member has applied it.
   */
  issue(
    user: string,
    revision: number,
    replicate: (login: Login) => Promise<unknown>,
  ): Promise<string>;
  /** Returns the token's user, or undefined if the token is unknown or expired. */
  find(token: string): Caller | undefined;
  /** Verifies and caches a signed token that `find` missed; undefined if it is invalid. */
  verify?(token: string): Promise<Caller | undefined>;
  /** Whether another member may have issued a token that this member does not know yet. */
  readonly mayBeStale: boolean;
}

/** Length of a simple token: 128 random bits. */
const TOKEN_BYTES = 16;

/** Maximum number of simple tokens, of about 600 bytes each. Less with under 2 GiB of memory. */
export const SIMPLE_TOKENS_MAX = 131_072;

/** The token hashes of one user, least recently used first. */
interface Holder {
  readonly user: string;
  readonly hashes: Set<string>;
}

/** Random tokens. Only their hashes are kept, and only in memory. */
export class SimpleTokens implements Tokens {
  readonly mayBeStale = true;
  /** Tokens by hash, least recently used first. */
  readonly #known = new Map<string, { readonly caller: Caller; readonly usedAt: number }>();
  readonly #holders = new Map<string, Holder>();
  readonly #tokensMax = memoryBudget(SIMPLE_TOKENS_MAX);
  readonly #ttlMs: number;
  readonly #identity: () => string;
  /** Hashes of the tokens that this member is issuing. */
  readonly #issuing = new Set<string>();
  readonly #now: () => number;

  /**
   * @param ttlMs idle time after which a token expires, in milliseconds.
   * @param identity returns the cluster's identity, which a restore changes.
   * @param now a clock in milliseconds.
   */
  constructor(ttlMs: number, identity: () => string, now: () => number = () => performance.now()) {
    this.#ttlMs = ttlMs;
    this.#identity = identity;
    this.#now = now;
  }

  async issue(
    user: string,
    revision: number,
    replicate: (login: Login) => Promise<unknown>,
  ): Promise<string> {
    const token = randomBytes(TOKEN_BYTES).toString("base64url");
    const tokenHash = this.#hashOf(token);
    this.#issuing.add(tokenHash);
    try {
      await replicate({ user, revision, tokenHash });
    } finally {
      this.#issuing.delete(tokenHash);
    }
    return token;
  }

  /**
   * Registers the token of a login on any member. At the limit, the user with the most tokens loses
   * the least recently used one, so that one user cannot log out the others.
   *
   * @param ageMs time since the login. It counts as idle time, or a member that replays its log or
   * catches up would revive expired tokens.
   */
  learn({ user, revision, tokenHash }: Login, ageMs: number): void {
    // A login in progress is new whatever the clocks say, so a wrong clock locks no user out.
    const idleMs = this.#issuing.has(tokenHash) ? 0 : Math.max(0, ageMs);
    if (idleMs >= this.#ttlMs) return;
    const usedAt = this.#now() - idleMs;
    this.#evictExpired();
    const holder = this.#holders.get(user) ?? { user, hashes: new Set() };
    this.#holders.set(user, holder);
    holder.hashes.add(tokenHash);
    // All tokens of a user share one copy of the name.
    this.#known.set(tokenHash, { caller: { user: holder.user, revision }, usedAt });
    if (this.#known.size <= this.#tokensMax) return;
    let largest = holder;
    for (const other of this.#holders.values()) {
      if (other.hashes.size > largest.hashes.size) largest = other;
    }
    const [oldest] = largest.hashes;
    this.#evict(oldest, largest.user);
  }

  find(token: string): Caller | undefined {
    this.#evictExpired();
    const hash = this.#hashOf(token);
    const found = this.#known.get(hash);
    // A login that was applied late can expire before the tokens ahead of it are evicted.
    if (found === undefined || found.usedAt <= this.#now() - this.#ttlMs) return undefined;
    // Reinsert the token to mark it as most recently used.
    this.#known.delete(hash);
    this.#known.set(hash, { ...found, usedAt: this.#now() });
    const { hashes } = this.#holders.get(found.caller.user)!;
    hashes.delete(hash);
    hashes.add(hash);
    return found.caller;
  }

  #evictExpired(): void {
    const last = this.#now() - this.#ttlMs;
    for (const [hash, { caller, usedAt }] of this.#known) {
      if (usedAt > last) return;
      this.#evict(hash, caller.user);
    }
  }

  #evict(hash: string, user: string): void {
    this.#known.delete(hash);
    const { hashes } = this.#holders.get(user)!;
    hashes.delete(hash);
    if (hashes.size === 0) this.#holders.delete(user);
  }

  /** Includes the identity, so that a login that a restore replays matches no token. */
  #hashOf(token: string): string {
    return createHash("sha256").update(`${this.#identity()}\n${token}`).digest("base64");
  }
}
