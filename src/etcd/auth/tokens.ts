/**
 * What clients show instead of a password once they have logged in: a random token, of which the log
 * tells every member, or a signed one (see `jwt.ts`).
 *
 * @module
 */

import { createHash, randomBytes } from "node:crypto";
import { ALWAYS, type Caller, type Login } from "../../kv/mod.ts";

/** Makes tokens, and knows whose they are. */
export interface Tokens {
  /**
   * Makes a token for a user who has logged in.
   *
   * @param revision the revision of users and roles as of which the password was checked.
   * @param tell tells every member of it, and resolves once this one knows.
   */
  issue(
    user: string,
    revision: number,
    tell: (login: Login) => Promise<unknown>,
  ): Promise<string>;
  /** Whose a token is; undefined when it is nobody's, or too old. */
  find(token: string): Caller | undefined;
  /** Verifies and caches a signed token that `find` missed; undefined if it is invalid. */
  verify?(token: string): Promise<Caller | undefined>;
  /** Whether another member may have made a token that this one does not know yet. */
  readonly mayLearn: boolean;
}

/** Bytes of a token, of which nobody guesses one. */
const TOKEN_BYTES = 16;

/** Random tokens. Only their hashes are kept, and only in memory. */
export class SimpleTokens implements Tokens {
  readonly mayLearn = true;
  /** By hash, the one that was not used for longest first. */
  readonly #known = new Map<string, { readonly caller: Caller; readonly usedAt: number }>();
  readonly #ttlMs: number;
  readonly #now: () => number;

  /**
   * @param ttlMs for how long a token is known that is not used, in milliseconds.
   * @param now a clock in milliseconds.
   */
  constructor(ttlMs: number, now: () => number = () => performance.now()) {
    this.#ttlMs = ttlMs;
    this.#now = now;
  }

  async issue(
    user: string,
    revision: number,
    tell: (login: Login) => Promise<unknown>,
  ): Promise<string> {
    const token = randomBytes(TOKEN_BYTES).toString("base64url");
    await tell({ user, revision, tokenHash: hashOf(token) });
    return token;
  }

  /** A user has logged in, at this member or another. */
  learn({ user, revision, tokenHash }: Login): void {
    this.#forgetUnused();
    this.#known.set(tokenHash, { caller: { user, revision }, usedAt: this.#now() });
  }

  find(token: string): Caller | undefined {
    this.#forgetUnused();
    const hash = hashOf(token);
    const found = this.#known.get(hash);
    if (found === undefined) return undefined;
    // To the end of the line.
    this.#known.delete(hash);
    this.#known.set(hash, { ...found, usedAt: this.#now() });
    return found.caller;
  }

  #forgetUnused(): void {
    const last = this.#now() - this.#ttlMs;
    for (const [hash, { usedAt }] of this.#known) {
      if (usedAt > last) return;
      this.#known.delete(hash);
    }
  }
}

function hashOf(token: string): string {
  return createHash("sha256").update(token).digest("base64");
}

/** The user whom a certificate names: it shows who it is with every call. */
export function certifiedCaller(user: string): Caller {
  return { user, revision: ALWAYS };
}
