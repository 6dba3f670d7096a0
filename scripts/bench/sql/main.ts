/**
 * `deno task bench sql`: measures `openDatabase()` on each runtime. A cluster is three processes on
 * loopback, and every write is synced. Run it on an idle machine.
 *
 * @module
 */

import { fileURLToPath } from "node:url";
import { subset } from "../../options.ts";
import { findBuilds, temporaryDirectory } from "../cluster/systems.ts";
import {
  compare,
  comparisonTask,
  type Figures,
  measureLoad,
  report,
  type Round,
} from "../comparison.ts";
import type { JsonProcess } from "../json_process.ts";
import { leaderOf, memberCommand, withMembers } from "../library/members.ts";

const MEMBER = fileURLToPath(new URL("member.ts", import.meta.url));

const onLeader = (title: string, operation: string, inFlight: number) => {
  return { title: `${title}, ${inFlight}`, operation, inFlight, bytes: 200, isOnAll: false };
};
const onAll = (title: string, operation: string) => {
  return { title: `${title}, 3 × 64`, operation, inFlight: 64, bytes: 0, isOnAll: true };
};

/** Loads by name. A title ends with the number of calls in flight. */
const LOADS = {
  insert1: onLeader("one row", "insert", 1),
  insert256: onLeader("one row", "insert", 256),
  select: onLeader("linearizable read", "select", 64),
  drizzle: onLeader("Drizzle, one row", "drizzleInsert", 256),
  batch: onLeader("Drizzle, batch of two", "drizzleBatch", 64),
  separate: onAll("transactions on separate rows", "separate"),
  ids: onAll("transactions with generated IDs", "ids"),
  hot: onAll("transactions on one row", "hot"),
  waiting: onAll("transactions on one row that wait 5 ms", "waiting"),
  rows1000: onLeader("transaction of 1,000 inserts", "insert1000", 1),
  rows10000: onLeader("transaction of 10,000 inserts", "insert10000", 1),
};
type LoadName = keyof typeof LOADS;
const LOAD_NAMES = Object.keys(LOADS) as LoadName[];

const options = comparisonTask("bench sql", 3)
  .option("--only <list>", "loads to run", subset(LOAD_NAMES), LOAD_NAMES)
  .option("--backup", "compare with a continuous backup to a directory; use one runtime")
  .parse().opts();
const parent = temporaryDirectory(options.directory);

async function measure(members: readonly JsonProcess[]): Promise<Round> {
  const pids = members.map(({ pid }) => pid);
  for (const load of [LOADS.drizzle, LOADS.hot]) {
    await Promise.all(members.map((it) => it.call({ ...load, ms: options.warmupSeconds * 1000 })));
  }
  const round: Record<string, Figures> = {};
  for (const name of options.only as LoadName[]) {
    const load = LOADS[name];
    const generators = load.isOnAll ? members : [await leaderOf(members)];
    round[load.title] = await measureLoad(generators, pids, load, options.seconds);
    if (!load.isOnAll) continue;
    const attempts = await Promise.all(members.map((member) => member.call<number>("attempts")));
    console.error(`  ${load.title}: at most ${Math.max(...attempts)} attempts`);
  }
  return round;
}

const contenders = findBuilds(options.runtime, options.baseline).flatMap((build) => {
  const command = memberCommand(build, options.runtimeFlags, MEMBER);
  return (options.backup ? ["plain", "backup"] : ["plain"]).map((mode) => ({
    name: build.runtime.title + (mode === "backup" ? " with a backup" : ""),
    isReference: options.backup === true && mode === "plain",
    measure: () => withMembers([...command, mode], parent, measure),
  }));
});
const results = await compare(contenders, options.rounds);
console.log(report(results, options.directory));
