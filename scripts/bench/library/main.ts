/**
 * `deno task bench library`: compares `open()`, on each runtime, with hashicorp/raft and
 * dragonboat. A cluster is three processes on loopback with an empty state machine. Every write is
 * synced, and the callers run inside the leader. Run it on an idle machine.
 *
 * @module
 */

import { join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { buildGo } from "../../../tests/harness/compat/clients/programs.ts";
import { subset } from "../../options.ts";
import { findBuilds, temporaryDirectory } from "../cluster/systems.ts";
import {
  compare,
  comparisonTask,
  type Contender,
  type Figures,
  measureLoad,
  report,
  type Round,
} from "../comparison.ts";
import { leaderOf, memberCommand, withMembers } from "./members.ts";

const GO_MODULE = fileURLToPath(new URL("go", import.meta.url));

/** Loads by name. The last number of a title is the number of calls in flight. */
const LOADS = {
  write1: { title: "write 256 B, 1", operation: "write", inFlight: 1, bytes: 256 },
  write16: { title: "write 256 B, 16", operation: "write", inFlight: 16, bytes: 256 },
  write256: { title: "write 256 B, 256", operation: "write", inFlight: 256, bytes: 256 },
  large: { title: "write 16 KiB, 64", operation: "write", inFlight: 64, bytes: 16_384 },
  read1: { title: "linearizable read, 1", operation: "read", inFlight: 1, bytes: 0 },
  read256: { title: "linearizable read, 256", operation: "read", inFlight: 256, bytes: 0 },
};
type LoadName = keyof typeof LOADS;
const LOAD_NAMES = Object.keys(LOADS) as LoadName[];
const WARMUP: readonly LoadName[] = ["write256", "write16", "read1"];

const options = comparisonTask("bench library", 3)
  .option("--only <list>", "loads to run", subset(LOAD_NAMES), LOAD_NAMES)
  .option("--no-go", "do not measure the Go libraries")
  .parse().opts();
const parent = temporaryDirectory(options.directory);

/** Measures a new cluster. `command` starts a member, given its ID, directory and the addresses. */
function measure(command: readonly string[], hasReads = true): Promise<Round> {
  const supported = (names: readonly LoadName[]) =>
    names.map((name) => LOADS[name]).filter(({ operation }) => hasReads || operation === "write");
  return withMembers(command, parent, async (members) => {
    const pids = members.map(({ pid }) => pid);
    for (const load of supported(WARMUP)) {
      await (await leaderOf(members)).call({ ...load, ms: options.warmupSeconds * 1000 });
    }
    const round: Record<string, Figures> = {};
    for (const load of supported(options.only)) {
      round[load.title] = await measureLoad([await leaderOf(members)], pids, load, options.seconds);
    }
    return round;
  });
}

/** Builds the member of the Go libraries and returns its path. Exits if the build fails. */
function buildPeers(): string {
  try {
    return join(buildGo("bench-library", GO_MODULE), "library");
  } catch (error) {
    const { message } = error as Error;
    console.error(`Cannot build the Go libraries (${message}): install Go, or pass --no-go`);
    process.exit(1);
  }
}

const builds = findBuilds(options.runtime, options.baseline);
const contenders: Contender[] = builds.map((build) => ({
  name: build.runtime.title,
  isReference: false,
  measure: () => measure(memberCommand(build, options.runtimeFlags)),
}));
if (options.go) {
  const program = buildPeers();
  contenders.push(
    {
      name: "hashicorp/raft",
      isReference: true,
      measure: () => measure([program, "hashicorp"], false),
    },
    { name: "dragonboat", isReference: true, measure: () => measure([program, "dragonboat"]) },
  );
}
const results = await compare(contenders, options.rounds);
console.log(report(results, options.directory));
