/**
 * Measures how long a cluster accepts no writes after its leader fails.
 *
 * @module
 */

import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";

/** Timeout of one write. */
export const WRITE_TIMEOUT_MS = 500;
const WRITE_INTERVAL_MS = 10;
const WRITES_MAX = 3000;

/** Minimum time between a recovery and the next fault. Up to a second is added at random. */
const SETTLE_MS = 2500;

/** Time for SIGSTOP to take effect. */
const FREEZE_MS = 5;

/** A running cluster of members 1 to 3. */
export interface FailoverCluster {
  /** Waits for a leader and returns its ID. */
  leader(): Promise<number>;
  /** Runs `firstWrite` on a member. */
  write(id: number): Promise<unknown>;
  pid(id: number): number;
  /** Kills a member, and resolves once it has exited with a function that restarts it. */
  kill(id: number): Promise<() => void>;
  stop(): Promise<void>;
}

/** Starts a write every 10 ms, without waiting for earlier ones, until one is acknowledged. */
export async function firstWrite(write: () => Promise<unknown>): Promise<void> {
  const acknowledged = Promise.withResolvers<true>();
  for (let sent = 0; sent < WRITES_MAX; sent++) {
    write().then(() => acknowledged.resolve(true), () => {});
    if (await Promise.race([acknowledged.promise, sleep(WRITE_INTERVAL_MS)])) return;
  }
  throw new Error(`None of ${WRITES_MAX} writes was acknowledged`);
}

/**
 * Kills or freezes the leader, and returns the milliseconds from the signal until a follower
 * acknowledges a write that was sent after the leader had gone. Then restarts the old leader.
 */
export async function outageMs(
  cluster: FailoverCluster,
  fault: "killed" | "frozen",
): Promise<number> {
  await Promise.all([1, 2, 3].map((id) => cluster.write(id)));
  await sleep(SETTLE_MS + 1000 * Math.random());
  const leader = await cluster.leader();
  const startMs = performance.now();
  if (fault === "frozen") process.kill(cluster.pid(leader), "SIGSTOP");
  let restart: (() => void) | undefined;
  try {
    if (fault === "frozen") await sleep(FREEZE_MS);
    else restart = await cluster.kill(leader);
    await cluster.write(leader % 3 + 1);
    return performance.now() - startMs;
  } finally {
    (restart ?? await cluster.kill(leader))();
  }
}
