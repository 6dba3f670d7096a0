/**
 * Client-side lease keep-alive, with detection of possible expiry.
 *
 * @module
 */

import { LONGEST_TIMER_MS } from "../../../api/internal_client.ts";
import type { CallOptions } from "./options.ts";
import { EtcdError } from "../protocol/errors.ts";
import { EtcdStatus } from "../protocol/statuses.ts";
import { pause } from "./deadline.ts";
import { isTransient } from "./endpoint.ts";
import type { LeaseGrantResponse } from "../protocol/messages.ts";
import { GrpcStatus } from "../../base/grpc_status.ts";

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
  readonly #revoked = new AbortController();

  private constructor(client: LeaseCalls, id: bigint) {
    this.#client = client;
    this.id = id;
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
    const lease = new HeldLease(client, granted.id);
    lease.#keepAlive(granted.ttl, requestedAt, monotonicMs).catch((error) => {
      if (!lease.#revoked.signal.aborted) lease.#lost.abort(error);
    });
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
    this.#revoked.abort();
    try {
      await this.#client.leaseRevoke(this.id);
    } catch (error) {
      if (!(error instanceof EtcdError) || error.status !== GrpcStatus.NOT_FOUND) throw error;
    }
  }

  /** Renews the lease until it is revoked. Rejects as soon as it may have expired. */
  async #keepAlive(ttl: number, grantedAt: number, monotonicMs: () => number): Promise<void> {
    /** Earliest time, on the local monotonic clock, at which the lease can expire. */
    let validUntil = grantedAt + ttl * 1000;
    /** Error of the last renewal, if it failed. */
    let failure: EtcdError | undefined;
    for (;;) {
      // Never wait past the expiry: another client may acquire the lock immediately afterwards.
      const waitMs = failure ? Math.min(RETRY_WAIT_MS, validUntil - monotonicMs()) : ttl * 1000 / 3;
      if (waitMs > 0) await pause(Math.min(waitMs, LONGEST_TIMER_MS), this.#revoked.signal);
      if (this.#revoked.signal.aborted) return;
      const requestedAt = monotonicMs();
      const timeoutMs = Math.ceil(validUntil - requestedAt);
      if (timeoutMs <= 0) throw failure ?? lostError("the lease was not renewed in time");
      try {
        ttl = await this.#client.leaseKeepAlive(this.id, { timeoutMs });
        if (ttl === 0) throw lostError(EtcdStatus.leaseNotFound.details);
        validUntil = requestedAt + ttl * 1000;
        failure = undefined;
      } catch (error) {
        if (!(error instanceof EtcdError && isTransient(error))) throw error;
        failure = error;
      }
    }
  }
}

/** Creates the error for a lost lease, lock or election leadership. */
export function lostError(reason: string): EtcdError {
  return new EtcdError({ status: GrpcStatus.NOT_FOUND, reason });
}
