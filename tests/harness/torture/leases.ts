/**
 * Lease clients for the torture run. Each renews a lease through random members, sometimes late,
 * then abandons it and polls until it expires. A lease must outlive every confirmed renewal by its
 * TTL, and must not be renewed once it has ended. All processes share one clock.
 *
 * @module
 */

import { setTimeout as sleep } from "node:timers/promises";
import { EtcdClient, EtcdError } from "../../../src/server/etcd/mod.ts";
import { RandomStream } from "../../../src/sim/mod.ts";

const CLIENTS = 6;
const TTL = 2;
const POLL_MS = 100;

/** First random stream number, above those of the key clients. */
const FIRST_STREAM = 100_000;

/** Cumulative lease statistics. */
export interface LeaseCounts {
  leaseRenewals: number;
  leaseExpiries: number;
}

/** Runs the lease clients from construction until `stop`. */
export class LeaseWorkload {
  readonly #endpoints: readonly string[];
  readonly #client: EtcdClient;
  readonly #counts: LeaseCounts;
  readonly #loops: Promise<PromiseSettledResult<void>[]>;
  #isOver = false;

  constructor(seed: number, endpoints: readonly string[], counts: LeaseCounts) {
    this.#endpoints = endpoints;
    this.#client = new EtcdClient({ endpoints, timeoutMs: 1_000 });
    this.#counts = counts;
    this.#loops = Promise.allSettled(Array.from({ length: CLIENTS }, async (_, client) => {
      const random = new RandomStream(seed, FIRST_STREAM + client);
      while (!this.#isOver) await this.#holdLease(random);
    }));
  }

  /** Stops the clients, and throws if one of them saw a violation. */
  async stop(): Promise<void> {
    this.#isOver = true;
    const results = await this.#loops;
    this.#client.close();
    for (const result of results) if (result.status === "rejected") throw result.reason;
  }

  async #holdLease(random: RandomStream): Promise<void> {
    const client = this.#client;
    const anywhere = () => ({ endpoint: random.pick(this.#endpoints) });
    let renewedAt = performance.now();
    const lease = await unlessFailed(client.leaseGrant(TTL, anywhere()));
    if (lease === undefined) return await sleep(POLL_MS);
    const { id, ttl } = lease;
    let [renewalsLeft, renewAt] = [random.below(12), 0];
    for (;; await sleep(POLL_MS)) {
      if (this.#isOver) return;
      const now = performance.now();
      if (renewalsLeft > 0 && now >= renewAt) {
        const renewed = await unlessFailed(client.leaseKeepAlive(id, anywhere()));
        if (renewed === 0) break;
        if (renewed === undefined) continue;
        this.#counts.leaseRenewals++;
        renewalsLeft--;
        renewedAt = now;
        // A late renewal races with the expiry.
        renewAt = now + ttl * (random.hits(200) ? random.between(900, 1_300) : random.below(400));
      } else if ((await unlessFailed(client.leaseTimeToLive(id, anywhere())))?.ttl === -1) break;
    }
    this.#counts.leaseExpiries++;
    const livedMs = performance.now() - renewedAt;
    if (livedMs < ttl * 1_000) {
      throw new Error(`lease ${id} of ${ttl} s expired ${livedMs.toFixed()} ms after a renewal`);
    }
    for (const endpoint of this.#endpoints) {
      if (await unlessFailed(client.leaseKeepAlive(id, { endpoint }))) {
        throw new Error(`${endpoint} renewed lease ${id} after it had expired`);
      }
    }
  }
}

/** Returns whether all leases have expired, or false if the call fails. */
export async function haveAllExpired(endpoints: readonly string[]): Promise<boolean> {
  const client = new EtcdClient({ endpoints });
  try {
    return (await unlessFailed(client.leases()))?.length === 0;
  } finally {
    client.close();
  }
}

async function unlessFailed<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (error instanceof EtcdError) return undefined;
    throw error;
  }
}
