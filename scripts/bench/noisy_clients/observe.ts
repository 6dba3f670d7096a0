/**
 * Well-behaved clients, one per member. They hold locks, and alternate small puts and linearizable
 * gets at a constant rate.
 *
 * @module
 */

import { setTimeout } from "node:timers/promises";
import type { EtcdClient } from "../../../src/server/etcd/mod.ts";
import { percentile } from "../cluster/measurements.ts";

const REQUESTS_PER_SECOND = 30;
const REPORT_SECONDS = 10;
const LOCK_TTL_SECONDS = 3;

/** Request statistics for one interval. Latencies are in milliseconds and include failures. */
export interface Latencies {
  readonly requests: number;
  /** Error message of each failed request. */
  readonly errors: readonly string[];
  readonly p50: number;
  readonly p99: number;
  readonly longest: number;
}

interface Sample {
  readonly ms: number;
  readonly error: string | undefined;
}

function summarize(samples: readonly Sample[]): Latencies {
  const sorted = Float64Array.from(samples, ({ ms }) => ms).sort();
  return {
    requests: samples.length,
    errors: samples.flatMap(({ error }) => error ?? []),
    p50: percentile(sorted, 0.5),
    p99: percentile(sorted, 0.99),
    longest: sorted.at(-1) ?? NaN,
  };
}

/** Sends requests for `seconds` and calls `report` periodically. Slow responses delay no request. */
export async function observe(
  clients: readonly EtcdClient[],
  seconds: number,
  report: (second: number, recent: Latencies) => void = () => {},
): Promise<Latencies> {
  const samples: Sample[] = [];
  const send = async (number: number): Promise<void> => {
    const client = clients[number % clients.length];
    const key = `other-${number % 25}`;
    const sentAt = performance.now();
    const response = number % 2 === 0 ? client.put(key, "value") : client.get(key);
    const error = await response.then(() => undefined, String);
    samples.push({ ms: performance.now() - sentAt, error });
  };
  const requests: Promise<void>[] = [];
  const start = performance.now();
  let reported = 0;
  for (let number = 1; number <= seconds * REQUESTS_PER_SECOND; number++) {
    requests.push(send(number));
    const second = number / REQUESTS_PER_SECOND;
    await setTimeout(Math.max(0, start + second * 1_000 - performance.now()));
    if (second % REPORT_SECONDS !== 0) continue;
    report(second, summarize(samples.slice(reported)));
    reported = samples.length;
  }
  await Promise.all(requests);
  return summarize(samples);
}

/** Acquires a lock. The returned function releases it and resolves with whether it had been lost. */
export async function holdLock(client: EtcdClient, name: string): Promise<() => Promise<boolean>> {
  const lock = await client.lock(name, { ttl: LOCK_TTL_SECONDS });
  return async () => {
    const { kvs } = await client.get(lock.key, { timeoutMs: 60_000 });
    await lock.release();
    return lock.lost.aborted || kvs.length === 0;
  };
}
