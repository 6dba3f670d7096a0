/**
 * `deno task bench regions`: measures the cost of idle regions, with three processes on loopback.
 * Run it on an idle machine.
 *
 * @module
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { Option } from "commander";
import { reservePorts } from "../../../tests/harness/reserved_ports.ts";
import { count, fixed, markdownTable } from "../../markdown_table.ts";
import {
  findRuntime,
  runArguments,
  type Runtime,
  RUNTIME_NAMES,
  RUNTIMES,
} from "../../npm/runtimes.ts";
import { integer, list, task } from "../../options.ts";
import { PROJECT_ROOT } from "../../project_files.ts";
import { median } from "../cluster/measurements.ts";
import { JsonProcess } from "../json_process.ts";
import type { MemberOptions, Operations } from "./member.ts";

const MEMBER = fileURLToPath(new URL("member.ts", import.meta.url));
const ELECTIONS_MS_MAX = 120_000;

const options = task("bench regions")
  .option("--regions <list>", "regions per node", list(integer(1, 100_000)), [1, 1_000, 10_000])
  .option("--baseline <directory>", "source tree to compare with (skips failovers)")
  .option("--seconds <n>", "duration of each measurement", integer(1, 600), 10)
  .option(
    "--settle-seconds <n>",
    "delay before measuring, so that V8 can shrink its heap",
    integer(0, 600),
    30,
  )
  .option("--failovers <n>", "failovers to time; reports the median", integer(0, 99), 7)
  .addOption(
    new Option("--runtime <name>", "runtime of the nodes").choices(RUNTIME_NAMES).default("node"),
  )
  .parse().opts();
const runtimeName: Runtime["name"] = options.runtime;
const runtime = findRuntime(RUNTIMES[runtimeName === "node" ? "node24" : runtimeName]);
if ("missing" in runtime) throw new Error(`cannot find the runtime: ${runtime.missing}`);
const executable = runtime.path;

/** A node's process. It exits when this process does, because its standard input ends. */
class Member {
  readonly options: MemberOptions;
  readonly #process: JsonProcess;

  private constructor(options: MemberOptions) {
    this.options = options;
    const command = [executable, ...runArguments(runtimeName, MEMBER), JSON.stringify(options)];
    this.#process = new JsonProcess(command, options.checkout);
  }

  static async start(options: MemberOptions): Promise<Member> {
    const member = new Member(options);
    await member.#process.read();
    return member;
  }

  call<Name extends keyof Operations>(
    name: Name,
    argument = 1,
  ): Promise<Awaited<ReturnType<Operations[Name]>>> {
    return this.#process.call([name, argument]);
  }

  kill(): Promise<void> {
    return this.#process.kill();
  }
}

/** Waits until every node knows the leader of every region. Returns false on a timeout. */
async function awaitLeaders(members: readonly Member[]): Promise<boolean> {
  const { regions } = members[0].options;
  for (const end = performance.now() + ELECTIONS_MS_MAX; performance.now() < end;) {
    const found = await Promise.all(members.map((member) => member.call("leaders")));
    if (found.every(({ known }) => known === regions)) return true;
    await sleep(100 + regions / 10);
  }
  return false;
}

async function leaderOf(members: readonly Member[], regionId: number): Promise<Member> {
  return members[(await members[0].call("leaders", regionId)).leader - 1] ?? members[0];
}

/**
 * Samples the resource usage of all nodes. Returns a function that averages one metric over the
 * nodes.
 */
async function meanUsage(members: readonly Member[]) {
  const usages = await Promise.all(members.map((member) => member.call("usage")));
  return (name: keyof typeof usages[0]): number =>
    usages.reduce((sum, usage) => sum + usage[name], 0) / members.length;
}

/** Returns one client's commands per second, and the CPU time of a command on all nodes. */
async function measureCommands(members: readonly Member[]): Promise<string[]> {
  const leader = await leaderOf(members, 1);
  await leader.call("commands", options.seconds * 1000);
  const before = await meanUsage(members);
  const rate = await leader.call("commands", options.seconds * 1000);
  const cpuMs = ((await meanUsage(members))("cpuMs") - before("cpuMs")) * members.length;
  return [count(rate), count(cpuMs * 1000 / (rate * options.seconds))];
}

/** Returns the mean idle CPU share, RSS and message rate of a node. */
async function measureIdle(members: readonly Member[]): Promise<string[]> {
  await sleep(options.settleSeconds * 1000);
  const [before, start] = [await meanUsage(members), performance.now()];
  await sleep(options.seconds * 1000);
  const [after, elapsedMs] = [await meanUsage(members), performance.now() - start];
  return [
    fixed((after("cpuMs") - before("cpuMs")) * 100 / elapsedMs, 2),
    count(after("rss") / 2 ** 20),
    count(after("peakRss") / 2 ** 20),
    count((after("messagesSent") - before("messagesSent")) * 1000 / elapsedMs),
  ];
}

/** Kills an idle region's leader, and returns the seconds until a write on another node succeeds. */
async function measureFailover(members: Member[], regionId: number): Promise<number> {
  const victim = await leaderOf(members, regionId);
  const position = members.indexOf(victim);
  const start = performance.now();
  await victim.kill();
  await members[(position + 1) % members.length].call("propose", regionId);
  const seconds = (performance.now() - start) / 1000;
  members[position] = await Member.start(victim.options);
  await awaitLeaders(members);
  await sleep(2_000);
  return seconds;
}

async function measure(checkout: string, regions: number, failovers: number): Promise<string[]> {
  const directory = mkdtempSync(join(tmpdir(), "flaredb-regions-"));
  const ports = await reservePorts(3);
  const start = performance.now();
  const members = await Promise.all(
    [1, 2, 3].map((nodeId) =>
      Member.start({ checkout, nodeId, ports, regions, data: join(directory, String(nodeId)) })
    ),
  );
  try {
    const ledSeconds = await awaitLeaders(members) ? (performance.now() - start) / 1000 : NaN;
    if (Number.isNaN(ledSeconds)) console.error("not all regions have a leader yet");
    const idle = await measureIdle(members);
    const commands = await measureCommands(members);
    const times: number[] = [];
    for (let round = 1; round <= failovers; round++) {
      times.push(await measureFailover(members, 1 + round * 997 % regions));
    }
    return [
      ...idle,
      ...commands,
      fixed(ledSeconds, 1),
      fixed(failovers > 0 ? median(times) : NaN, 2),
    ];
  } finally {
    await Promise.all(members.map((member) => member.kill()));
    rmSync(directory, { recursive: true });
  }
}

const rows = [[
  "build",
  "regions",
  "idle CPU, %",
  "RSS, MiB",
  "peak RSS",
  "messages/s",
  "commands/s",
  "CPU µs each",
  "all led, s",
  "failover, s",
]];
const builds = [{ name: "this checkout", checkout: PROJECT_ROOT, failovers: options.failovers }];
if (options.baseline) {
  builds.push({ name: "baseline", checkout: resolve(options.baseline), failovers: 0 });
}
for (const { name, checkout, failovers } of builds) {
  for (const regions of options.regions) {
    rows.push([name, count(regions), ...await measure(checkout, regions, failovers)]);
    console.error(rows.at(-1)!.join(" | "));
  }
}
console.log(markdownTable(rows));
process.exit();
