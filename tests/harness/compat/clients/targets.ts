/**
 * The three members that the clients use: of FlareDB under all faults of `deno task torture`, or of a real
 * etcd, of which one after the other is killed, to tell whether a difference is ours.
 *
 * @module
 */

import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { Credentials } from "../../../../src/etcd/mod.ts";
import { Program } from "../kubernetes/program.ts";
import { reservePorts } from "../../reserved_ports.ts";
import { TortureCluster } from "../../torture/cluster.ts";
import { untilAllServe, type Wait } from "../../torture/convergence.ts";
import { settleMembers } from "../../torture/membership.ts";
import { Nemesis } from "../../torture/nemesis.ts";

const MEMBERS = 3;
const DEADLINE_MS = 120_000;
const AWAY_MS = 2_000;
const BETWEEN_MS = 3_000;

/** Members that can be struck with faults. */
export interface Target {
  /** Where clients reach the members, the same at all times. */
  readonly endpoints: readonly string[];
  /** Strikes for at least so long. All members serve when it resolves. */
  strike(seed: number, durationMs: number): Promise<void>;
  /** @throws Error when something happened that should not have. */
  check(): void;
  /** Ends them. */
  close(): Promise<void>;
}

/**
 * Starts members of FlareDB, with their data and logs in `folder`, and the faults in `faults.log` there.
 *
 * @param credentials of who looks after them, where users count.
 */
export async function startFlaredb(folder: string, credentials?: Credentials): Promise<Target> {
  const cluster = await TortureCluster.start(folder, MEMBERS, false);
  cluster.credentials = credentials;
  const { endpoints } = cluster;
  const check = (): void => cluster.check();
  const wait: Wait = { endpoints, deadlineMs: DEADLINE_MS, check, credentials };
  const log = (text: string): void =>
    appendFileSync(join(folder, "faults.log"), `${new Date().toISOString()} ${text}\n`);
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

/** As `startFlaredb`, of the etcd at `path`. */
export async function startEtcd(
  path: string,
  folder: string,
  credentials?: Credentials,
): Promise<Target> {
  const ports = await reservePorts(2 * MEMBERS);
  const [clients, peers] = [0, 1].map((odd) => ports.filter((_, at) => at % 2 === odd));
  const urls = peers.map((port) => `http://127.0.0.1:${port}`);
  const programs = clients.map((port, at) => {
    const client = `http://127.0.0.1:${port}`;
    const command = [path, "--name", `node-${at + 1}`, "--data-dir", join(folder, `${at}`)].concat(
      [
        "--listen-client-urls",
        client,
        "--advertise-client-urls",
        client,
        "--log-level",
        "error",
        "--bcrypt-cost=4",
      ],
      ["--listen-peer-urls", urls[at], "--initial-advertise-peer-urls", urls[at]],
      ["--initial-cluster", urls.map((url, at) => `node-${at + 1}=${url}`).join()],
    );
    return new Program(`member ${at}`, command, join(folder, `${at}.log`));
  });
  const endpoints = clients.map((port) => `127.0.0.1:${port}`);
  const check = (): void => programs.forEach((program) => program.checkRunning());
  const wait: Wait = { endpoints, deadlineMs: DEADLINE_MS, check, credentials };
  for (const program of programs) program.start();
  await untilAllServe(wait);
  return {
    endpoints,
    strike: async (seed, durationMs) => {
      const end = performance.now() + durationMs;
      for (let number = seed; performance.now() < end; number++) {
        const program = programs[number % MEMBERS];
        await program.kill();
        await pause(AWAY_MS);
        program.start();
        await untilAllServe(wait);
        await pause(BETWEEN_MS);
      }
    },
    check,
    close: async () => void await Promise.all(programs.map((program) => program.kill())),
  };
}
