/**
 * A lease that a client keeps alive, and knows when it may have ended.
 *
 * @module
 */

import { clearTimeout, setTimeout } from "node:timers";
import type { CallOptions } from "./options.ts";
import { EtcdError } from "../api/errors.ts";
import { EtcdStatus } from "../api/statuses.ts";
import { mayPass } from "./exactly_once.ts";
import { GrpcStatus } from "../../grpc/status.ts";
import type { LeaseGrantResponse } from "../api/messages.ts";

/** How long to wait after a renewal that failed, in milliseconds. */
const AGAIN_MS = 200;

/** What is asked of a client. */
export interface LeaseCalls {
  /** See `EtcdClient`. */
  leaseGrant(ttl: number): Promise<LeaseGrantResponse>;
  /** See `EtcdClient`. */
  leaseKeepAlive(id: bigint, options?: CallOptions): Promise<number>;
  /** See `EtcdClient`. */
  leaseRevoke(id: bigint): Promise<void>;
}

/** Keeps a lease alive until it is revoked. */
export class HeldLease {
  /** The lease. */
  readonly id: bigint;
  readonly #client: LeaseCalls;
  readonly #lost = new AbortController();
  /** Until when the servers keep it for certain, by the clock of this process. */
  #goodUntil: number;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #isRevoked = false;

  /** Why the last renewal failed, if it did. */
  #failure: unknown;
  readonly #monotonicMs: () => number;

  private constructor(
    client: LeaseCalls,
    id: bigint,
    goodUntil: number,
    monotonicMs: () => number,
  ) {
    this.#client = client;
    this.id = id;
    this.#goodUntil = goodUntil;
    this.#monotonicMs = monotonicMs;
  }

  /**
   * Grants a lease.
   *
   * @param ttl its time to live in seconds.
   * @param monotonicMs a clock that never goes back, in milliseconds.
   * @throws EtcdError by rejection
   */
  static async grant(
    client: LeaseCalls,
    ttl: number,
    monotonicMs: () => number = () => performance.now(),
  ): Promise<HeldLease> {
    const askedAt = monotonicMs();
    const granted = await client.leaseGrant(ttl);
    const lease = new HeldLease(client, granted.id, askedAt + granted.ttl * 1000, monotonicMs);
    lease.#renewIn(granted.ttl * 1000 / 3);
    return lease;
  }

  /** Aborted when the lease may have ended though nobody revoked it; its reason is an `EtcdError`. */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** Ends the lease, and deletes its keys. @throws EtcdError by rejection; it then ends by itself */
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
    this.#timer = setTimeout(() => void this.#renew(), ms);
  }

  async #renew(): Promise<void> {
    const askedAt = this.#monotonicMs();
    const deadlineMs = Math.ceil(this.#goodUntil - askedAt);
    if (deadlineMs <= 0) {
      return this.#lose(this.#failure ?? lostError("nobody has renewed the lease in time"));
    }
    try {
      const ttl = await this.#client.leaseKeepAlive(this.id, { deadlineMs });
      if (ttl === 0) return this.#lose(lostError(EtcdStatus.leaseNotFound.details));
      this.#goodUntil = askedAt + ttl * 1000;
      this.#failure = undefined;
      this.#renewIn(ttl * 1000 / 3);
    } catch (error) {
      if (!(error instanceof EtcdError && mayPass(error))) return this.#lose(error);
      this.#failure = error;
      // Another one may hold what this lease stands for right after its end.
      const leftMs = this.#goodUntil - this.#monotonicMs();
      if (leftMs <= 0) this.#lose(error);
      else this.#renewIn(Math.min(AGAIN_MS, leftMs));
    }
  }

  #lose(reason: unknown): void {
    if (!this.#isRevoked) this.#lost.abort(reason);
  }
}

/** The error of who held something by a lease that has ended. */
export function lostError(reason: string): EtcdError {
  const facts = { endpoint: "the cluster", mayHaveTakenEffect: false, retryable: false };
  return new EtcdError({ status: GrpcStatus.NOT_FOUND, reason, ...facts });
}
