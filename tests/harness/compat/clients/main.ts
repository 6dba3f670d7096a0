/**
 * `deno task compat clients`: runs unmodified third-party etcd clients against three members, first
 * without and then with fault injection. See `README.md`.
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
import { runRound } from "./round.ts";
import { startEtcd, startFlaredb } from "./targets.ts";
import { churnUsers, ROOT, withUsers } from "./users.ts";

const FAULT_FREE_MS = 30_000;

function readOptions() {
  const names = Object.keys(PROGRAMS);
  return task("compat clients")
    .option(
      "--seconds <n>",
      `fault duration, after ${FAULT_FREE_MS / 1000} s without`,
      integer(0),
      60,
    )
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

/** Installs the clients. A client that fails to install is reported and skipped. */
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
  const directory = mkdtempSync(join(tmpdir(), "flaredb-clients-"));
  console.log(`seed ${seed}, data and logs in ${directory}`);
  const operator = users ? ROOT : undefined;
  const target = etcd
    ? await startEtcd(join(installGo(), "server"), directory, operator)
    : await startFlaredb(directory, operator);
  let hasPassed = false;
  const checkRound = async (name: string, meanwhile: () => Promise<unknown>): Promise<void> => {
    const round = { programs, target, directory, name, isFaultFree: name === "fault-free" };
    const { problems, lines } = users
      ? await withUsers(target, [...programs.keys()], (program) => `${name}/${program}/`, () => {
        return runRound({
          ...round,
          reader: ROOT,
          meanwhile: () => churnUsers(target, meanwhile()),
        });
      })
      : await runRound({ ...round, meanwhile });
    console.log([`${name}:`, ...lines].join("\n  "));
    if (problems.length > 0) throw new Error(problems.join("\n"));
  };
  try {
    await checkRound("fault-free", () => pause(FAULT_FREE_MS));
    for (let round = 0; round * roundSeconds < seconds; round++) {
      const left = Math.min(roundSeconds, seconds - round * roundSeconds);
      await checkRound(`faults-${round + 1}`, () => target.strike(seed + round, left * 1000));
    }
    hasPassed = true;
    console.log("passed: every client's results match the store's history");
  } finally {
    await target.close();
    if (hasPassed && !keep) rmSync(directory, { recursive: true, force: true });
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
