/**
 * Client-side lease keep-alive, with detection of possible expiry.
 *
 * @module
 */

import { clearTimeout, setTimeout } from "node:timers";
import { GrpcStatus, LONGEST_TIMER_MS } from "../../../api/internal_client.ts";
import type { CallOptions } from "./options.ts";
import { EtcdError } from "../protocol/errors.ts";
import { EtcdStatus } from "../protocol/statuses.ts";
import { isTransient } from "./exactly_once.ts";
import type { LeaseGrantResponse } from "../protocol/messages.ts";

/** Delay before a failed lease renewal is retried. */
const RETRY_WAIT_MS = 200;

/** The `EtcdClient` methods that lease keep-alive uses. */
export interface LeaseCalls {
  /** Grants a lease of `ttl` seconds. */
  leaseGrant(ttl: number, options?: CallOptions): Promise<LeaseGrantResponse>;
  /** Renews a lease and returns its TTL in seconds, or 0 if it no longer exists. */
  leaseKeepAlive(id: bigint, options?: CallOptions): Promise<number>;
  /** Revokes a lease and deletes its keys. */
  leaseRevoke(id: bigint): Promise<void>;
}

/** Keeps a lease alive until it is revoked. */
export class HeldLease {
  /** The lease ID. */
  readonly id: bigint;
  readonly #client: LeaseCalls;
  readonly #lost = new AbortController();
  /** Earliest time, on the local monotonic clock, at which the lease can expire. */
  #validUntil: number;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #isRevoked = false;

  /** Error of the last renewal, if it failed. */
  #failure: unknown;
  readonly #monotonicMs: () => number;

  private constructor(
    client: LeaseCalls,
    id: bigint,
    validUntil: number,
    monotonicMs: () => number,
  ) {
    this.#client = client;
    this.id = id;
    this.#validUntil = validUntil;
    this.#monotonicMs = monotonicMs;
  }

  /**
   * Grants a lease and starts renewing it.
   *
   * @param ttl time to live in seconds.
   * @param monotonicMs a monotonic clock in milliseconds.
   * @throws EtcdError if the grant fails.
   */
  static async grant(
    client: LeaseCalls,
    ttl: number,
    monotonicMs: () => number = () => performance.now(),
    signal?: AbortSignal,
  ): Promise<HeldLease> {
    const requestedAt = monotonicMs();
    const granted = await client.leaseGrant(ttl, { signal });
    const lease = new HeldLease(client, granted.id, requestedAt + granted.ttl * 1000, monotonicMs);
    lease.#renewIn(granted.ttl * 1000 / 3);
    return lease;
  }

  /** Aborts with an `EtcdError` when the lease may have expired. `revoke()` does not abort it. */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /**
   * Revokes the lease and deletes its keys.
   *
   * @throws EtcdError if the call fails. The lease then expires after its TTL.
   */
  async revoke(): Promise<void> {
    this.#isRevoked = true;
    clearTimeout(this.#timer);
    try {
      await this.#client.leaseRevoke(this.id);
    } catch (error) {
      if (!(error instanceof EtcdError) || error.status !== GrpcStatus.NOT_FOUND) throw error;
    }
  }

  #renewIn(ms: number): void {
    if (this.#isRevoked) return;
    this.#timer = setTimeout(() => void this.#renew(), Math.min(ms, LONGEST_TIMER_MS));
  }

  async #renew(): Promise<void> {
    const requestedAt = this.#monotonicMs();
    const timeoutMs = Math.ceil(this.#validUntil - requestedAt);
    if (timeoutMs <= 0) {
      return this.#lose(this.#failure ?? lostError("the lease was not renewed in time"));
    }
    try {
      const ttl = await this.#client.leaseKeepAlive(this.id, { timeoutMs });
      if (ttl === 0) return this.#lose(lostError(EtcdStatus.leaseNotFound.details));
      this.#validUntil = requestedAt + ttl * 1000;
      this.#failure = undefined;
      this.#renewIn(ttl * 1000 / 3);
    } catch (error) {
      if (!(error instanceof EtcdError && isTransient(error))) return this.#lose(error);
      this.#failure = error;
      // Never wait past the expiry: another client may acquire the lock immediately afterwards.
      const leftMs = this.#validUntil - this.#monotonicMs();
      if (leftMs <= 0) this.#lose(error);
      else this.#renewIn(Math.min(RETRY_WAIT_MS, leftMs));
    }
  }

  #lose(reason: unknown): void {
    if (!this.#isRevoked) this.#lost.abort(reason);
  }
}

/** Creates the error for a lost lease, lock or election leadership. */
export function lostError(reason: string): EtcdError {
  const init = { endpoint: "the cluster", mayHaveTakenEffect: false, retryable: false };
  return new EtcdError({ status: GrpcStatus.NOT_FOUND, reason, ...init });
}
