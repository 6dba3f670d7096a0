/**
 * Client-side sessions for exactly-once writes. Each write keeps its sequence number across
 * retries, so that servers can deduplicate it. See `proto/sessions.proto`.
 *
 * @module
 */

import { SequenceNumbers } from "../../../api/internal_client.ts";
import type { SessionPosition } from "../../../api/node.ts";

/**
 * A session that applies each write exactly once. Clients of the same cluster and user may share
 * it. The session opens on the first write and reopens after it expires.
 *
 * etcd has no sessions: it receives plain writes, which are not retried if their outcome is
 * unknown.
 */
export class EtcdSession {
  readonly #lifetimes = new Lifetimes();

  /**
   * Starts a write, which the caller must `end()`. Waits if 4,096 writes are in flight.
   * @internal
   */
  async begin(): Promise<SessionWrite> {
    const lifetimes = this.#lifetimes;
    // Recheck after each wakeup: another waiter may have taken the free sequence number.
    while (!lifetimes.current.numbers.hasNext) await lifetimes.change();
    return new SessionWrite(lifetimes);
  }

  /**
   * Ends the session. Later writes open a new one.
   *
   * @param close closes the session on a server, which frees its slot. Its errors propagate.
   */
  async end(close: (id: string) => Promise<unknown>): Promise<void> {
    const { current } = this.#lifetimes;
    this.#lifetimes.expire(current);
    const id = await current.id?.catch(() => undefined);
    if (id !== undefined) await close(id);
  }
}

/** One server-side session, from opening to expiry. */
interface Lifetime {
  readonly numbers: SequenceNumbers;
  /** The session ID, once requested. Resolves with undefined if sessions are unsupported. */
  id: Promise<string | undefined> | undefined;
}

/** Tracks the current server-side session and replaces it on expiry. */
class Lifetimes {
  current: Lifetime = { numbers: new SequenceNumbers(), id: undefined };
  #waiting: (() => void)[] = [];

  /** Resolves the next time a write or a session ends. */
  change(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  leave(lifetime: Lifetime, sequence: number): void {
    lifetime.numbers.end(sequence);
    this.#wake();
  }

  /** Replaces an expired session, unless it has already been replaced. */
  expire(lifetime: Lifetime): void {
    if (this.current !== lifetime) return;
    this.current = { numbers: new SequenceNumbers(), id: undefined };
    this.#wake();
  }

  #wake(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }
}

/** One logical write of a session, shared by all of its attempts. */
export class SessionWrite {
  /** Whether an attempt may have taken effect; set by the client that attempts it. */
  isInDoubt = false;
  readonly #lifetimes: Lifetimes;
  #lifetime: Lifetime;
  #sequence: number;
  #ended = false;

  constructor(lifetimes: Lifetimes) {
    this.#lifetimes = lifetimes;
    this.#lifetime = lifetimes.current;
    this.#sequence = this.#lifetime.numbers.begin();
  }

  /**
   * Returns the write's session ID and sequence number, opening the session if necessary. Resolves
   * with undefined if the servers do not support sessions.
   *
   * @param open opens a session and returns its ID, or undefined if sessions are unsupported. If it
   * fails, the error propagates and the next call tries again.
   */
  async position(open: () => Promise<string | undefined>): Promise<SessionPosition | undefined> {
    const lifetime = this.#lifetime;
    const opening = lifetime.id ??= open();
    let id: string | undefined;
    try {
      id = await opening;
    } catch (error) {
      if (lifetime.id === opening) lifetime.id = undefined;
      throw error;
    }
    const { acknowledged } = lifetime.numbers;
    return id === undefined ? undefined : { id, sequence: this.#sequence, acknowledged };
  }

  /**
   * Marks the write's session as expired. Moves the write to a new session and returns true, unless
   * an attempt may have been applied.
   */
  leaveSession(): boolean {
    this.#lifetimes.expire(this.#lifetime);
    if (this.isInDoubt) return false;
    this.#lifetimes.leave(this.#lifetime, this.#sequence);
    this.#lifetime = this.#lifetimes.current;
    this.#sequence = this.#lifetime.numbers.begin();
    return true;
  }

  /** Marks the write as completed or abandoned. It must not be attempted again. Idempotent. */
  end(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#lifetimes.leave(this.#lifetime, this.#sequence);
  }
}
