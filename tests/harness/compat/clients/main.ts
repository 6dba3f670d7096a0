/**
 * `deno task clients`: the clients that others wrote for etcd, unmodified, on three members in calm and
 * under faults. See `tests/harness/compat/clients/README.md`.
 *
 * @module
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { setTimeout as pause } from "node:timers/promises";
import { integer, subset, task } from "../../../../scripts/options.ts";
import { installGo, type Program, type ProgramName, PROGRAMS } from "./programs.ts";
import { playRound } from "./round.ts";
import { startEtcd, startFlaredb } from "./targets.ts";
import { disturb, ROOT, withUsers } from "./users.ts";

const CALM_MS = 30_000;

function readOptions() {
  const names = Object.keys(PROGRAMS);
  return task("clients")
    .option("--seconds <n>", `fault duration, after ${CALM_MS / 1000} s without`, integer(0), 60)
    .option("--round-seconds <n>", "interval between consistency checks", integer(1), 60)
    .option("--only <list>", "clients to run", subset(names), names)
    .option(
      "--seed <n>",
      "seed, random by default",
      integer(0),
      Math.floor(Math.random() * 2 ** 32),
    )
    .option("--users", "restrict each client to its own keys while other users change", false)
    .option("--etcd", "run against etcd for comparison", false)
    .option("--keep", "keep data, logs and client output", false)
    .parse().opts();
}

/** Installs the clients; one that cannot be is skipped, and says so. */
function install(names: readonly ProgramName[]): Map<string, Program> {
  const programs = new Map<string, Program>();
  for (const name of names) {
    try {
      programs.set(name, PROGRAMS[name]());
    } catch (error) {
      console.log(`SKIPPED ${name}: ${error instanceof Error ? error.message : error}`);
    }
  }
  if (programs.size === 0) throw new Error("none of the clients can be installed");
  return programs;
}

async function main(): Promise<void> {
  const { only: names, seconds, roundSeconds, seed, users, etcd, keep } = readOptions();
  const programs = install(names);
  const folder = mkdtempSync(join(tmpdir(), "flaredb-clients-"));
  console.log(`seed ${seed}, data and logs in ${folder}`);
  const operator = users ? ROOT : undefined;
  const target = etcd
    ? await startEtcd(join(installGo(), "server"), folder, operator)
    : await startFlaredb(folder, operator);
  let isSound = false;
  const play = async (name: string, meanwhile: () => Promise<unknown>): Promise<void> => {
    const round = { programs, target, folder, name, isCalm: name === "calm" };
    const { problems, lines } = users
      ? await withUsers(target, [...programs.keys()], (program) => `${name}/${program}/`, () => {
        return playRound({
          ...round,
          reader: ROOT,
          meanwhile: () => disturb(target, meanwhile()),
        });
      })
      : await playRound({ ...round, meanwhile });
    console.log([`${name}:`, ...lines].join("\n  "));
    if (problems.length > 0) throw new Error(problems.join("\n"));
  };
  try {
    await play("calm", () => pause(CALM_MS));
    for (let round = 0; round * roundSeconds < seconds; round++) {
      const left = Math.min(roundSeconds, seconds - round * roundSeconds);
      await play(`faults-${round + 1}`, () => target.strike(seed + round, left * 1000));
    }
    isSound = true;
    console.log("sound: the clients saw what the store did, and no more");
  } finally {
    await target.close();
    if (isSound && !keep) rmSync(folder, { recursive: true, force: true });
  }
}

process.once("SIGINT", () => process.exit(130));
process.once("SIGTERM", () => process.exit(143));
try {
  await main();
  process.exit(0);
} catch (error) {
  console.error(`failed: ${error instanceof Error ? error.stack : error}`);
  process.exit(1);
}
