/**
 * Clusters for the client compatibility tests: FlareDB under all torture faults, or etcd under
 * rolling kills, as a reference.
 *
 * @module
 */

import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { Credentials } from "../../../../src/server/etcd/mod.ts";
import { TortureCluster } from "../../torture/cluster.ts";
import { untilAllServe, type Wait } from "../../torture/convergence.ts";
import { settleMembers } from "../../torture/membership.ts";
import { Nemesis } from "../../torture/nemesis.ts";
import { allocateMembers, etcdArguments, ProcessCluster } from "../../process_cluster.ts";
import { TestProcess } from "../../process.ts";

const MEMBERS = 3;
const TIMEOUT_MS = 120_000;
const AWAY_MS = 2_000;
const BETWEEN_MS = 3_000;

/** A cluster that supports fault injection. */
export interface Target {
  /** Client addresses, which stay fixed across membership changes. */
  readonly endpoints: readonly string[];
  /** Injects faults for at least `durationMs`, then waits until all members serve requests. */
  strike(seed: number, durationMs: number): Promise<void>;
  /** Throws if a member has failed unexpectedly. */
  check(): void;
  /** Kills all members. */
  close(): Promise<void>;
}

/**
 * Starts FlareDB, with data, logs and `faults.log` in `directory`.
 *
 * @param credentials Administrator credentials, if authentication is enabled.
 */
export async function startFlaredb(directory: string, credentials?: Credentials): Promise<Target> {
  const cluster = await TortureCluster.start(directory, MEMBERS, false);
  cluster.credentials = credentials;
  const { endpoints } = cluster;
  const check = (): void => cluster.check();
  const wait: Wait = { endpoints, timeoutMs: TIMEOUT_MS, check, credentials };
  const log = (text: string): void =>
    appendFileSync(join(directory, "faults.log"), `${new Date().toISOString()} ${text}\n`);
  await untilAllServe(wait);
  return {
    endpoints,
    strike: async (seed, durationMs) => {
      await new Nemesis(cluster, seed, log).run(durationMs);
      await untilAllServe(wait);
      await settleMembers(cluster, wait);
    },
    check,
    close: () => cluster.close(),
  };
}

/** Starts the etcd binary at `path`, with data and logs in `directory`. */
export async function startEtcd(
  path: string,
  directory: string,
  credentials?: Credentials,
): Promise<Target> {
  const members = await allocateMembers(directory, MEMBERS);
  const cluster = new ProcessCluster(members, (member) => {
    const args = [...etcdArguments(member, members), "--log-level=error", "--bcrypt-cost=4"];
    return new TestProcess(path, args, { logFile: `${member.data}.log` });
  });
  const { endpoints } = cluster;
  const check = (): void => cluster.checkRunning();
  const wait: Wait = { endpoints, timeoutMs: TIMEOUT_MS, check, credentials };
  await untilAllServe(wait);
  return {
    endpoints,
    strike: async (seed, durationMs) => {
      const end = performance.now() + durationMs;
      for (let number = seed; performance.now() < end; number++) {
        const member = await cluster.kill(number % MEMBERS + 1);
        await pause(AWAY_MS);
        cluster.run(member);
        await untilAllServe(wait);
        await pause(BETWEEN_MS);
      }
    },
    check,
    close: () => cluster.killAll(),
  };
}
