/**
 * Measures divergence detection on three processes that replicate a `SqliteMachine`, while 64
 * clients on the leader update random rows.
 *
 * 1. Throughput and CPU time per write, in pairs of intervals with and without detection. The table
 *    is still small, so that writes are cheap and the overhead is at its largest.
 * 2. A check of a large database, until all members have checkpointed the WAL that it left.
 *
 * @module
 */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { reservePorts } from "../../../tests/harness/reserved_ports.ts";
import { until } from "../../../tests/harness/wait.ts";
import type { MemberApi } from "./member.ts";

const SCRIPT = fileURLToPath(new URL("./member.ts", import.meta.url));
const OVERHEAD_PERCENT_MAX = 3;
/** Three default election timeouts, which is the time between rounds of comparison. */
const INTERVAL_MS = 3_000;
const PAIRS_PER_SECOND = 4 / 3;
const WARM_UP_MS = 5_000;

type Print = (line: string) => void;
type Member = ReturnType<typeof startMember>;

function startMember([program, ...args]: readonly string[]) {
  const child = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] });
  const exited = once(child, "exit");
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return {
    async call<Method extends keyof MemberApi>(
      method: Method,
      ...args: Parameters<MemberApi[Method]>
    ): Promise<Awaited<ReturnType<MemberApi[Method]>>> {
      child.stdin.write(`${JSON.stringify([method, ...args])}\n`);
      const { done, value } = await lines.next();
      if (done) throw new Error(`a member exited during ${method}`);
      return JSON.parse(value);
    },
    kill(): Promise<unknown> {
      child.kill("SIGKILL");
      return exited;
    },
  };
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

function mean(values: readonly number[]): number {
  return sum(values) / values.length;
}

/** Returns the geometric mean of ratios as a change in percent, with its 95% confidence interval. */
function change(ratios: readonly number[]) {
  const logs = ratios.map(Math.log);
  const center = mean(logs);
  const degrees = logs.length - 1;
  const variance = sum(logs.map((value) => (value - center) ** 2)) / degrees;
  // Approximates the quantile of Student's t-distribution.
  const margin = (1.96 + 2.4 / degrees + 3.8 / degrees ** 2) * Math.sqrt(variance / logs.length);
  const [low, percent, high] = [-margin, 0, margin].map((it) => 100 * Math.expm1(center + it));
  const text = `${percent.toFixed(1)}% (95% CI ${low.toFixed(1)}% to ${high.toFixed(1)}%)`;
  return { low, high, text };
}

async function measureInterval(members: readonly Member[], detects: boolean) {
  const sample = () => Promise.all(members.map((member) => member.call("sample", detects)));
  const before = await sample();
  await sleep(INTERVAL_MS);
  const after = await sample();
  const delta = (name: keyof typeof after[0]) => after.map((it, at) => it[name] - before[at][name]);
  const writes = sum(delta("writes"));
  const rate = 1000 * writes / mean(delta("timeMs"));
  return { rate, cpuUs: sum(delta("cpuUs")) / writes, rounds: sum(delta("rounds")) };
}

async function measureOverhead(members: readonly Member[], pairs: number, print: Print) {
  const [on, off]: Awaited<ReturnType<typeof measureInterval>>[][] = [[], []];
  for (let pair = 0; pair < pairs; pair++) {
    for (const detects of pair % 2 === 0 ? [true, false] : [false, true]) {
      (detects ? on : off).push(await measureInterval(members, detects));
    }
  }
  for (const [name, intervals] of [["with", on], ["without", off]] as const) {
    print(
      `${name} detection: ${mean(intervals.map(({ rate }) => rate)).toFixed(0)} writes/s, ` +
        `${mean(intervals.map(({ cpuUs }) => cpuUs)).toFixed(1)} µs of CPU per write on all ` +
        `members, ${sum(intervals.map(({ rounds }) => rounds))} rounds of comparison`,
    );
  }
  const [rate, cpu] = (["rate", "cpuUs"] as const)
    .map((name) => change(on.map((interval, at) => interval[name] / off[at][name])));
  const isAbove = rate.high < -OVERHEAD_PERCENT_MAX;
  const verdict = isAbove ? "ABOVE" : rate.low >= -OVERHEAD_PERCENT_MAX ? "within" : "inconclusive";
  print(
    `detection changes throughput by ${rate.text} and CPU per write by ${cpu.text} in ${pairs} ` +
      `pairs; target of ${OVERHEAD_PERCENT_MAX}%: ${verdict}`,
  );
  return !isAbove;
}

async function measureCheck(members: readonly Member[], writer: Member, print: Print) {
  const statuses = () => Promise.all(members.map((member) => member.call("status")));
  const delays = () => Promise.all(members.map((member) => member.call("delay")));
  const before = await statuses();
  await delays();
  await writer.call("write", true);
  const idle = await writer.call("sample", true);
  await sleep(WARM_UP_MS);
  const usual = await delays();
  const start = await writer.call("sample", true);
  const { index, divergences, unchecked, walMib } = await writer.call("check");
  const checked = await writer.call("sample", true);
  for (const member of members) {
    await until("the checkpoint", () => member.call("isDurable", index + 1), 600_000, 100);
  }
  // The WAL shrinks with the writes that follow.
  await sleep(WARM_UP_MS);
  const end = await writer.call("sample", true);
  const during = await delays();
  await writer.call("write", false);
  const after = await statuses();

  const seconds = (from: typeof start, to: typeof start) => (to.timeMs - from.timeMs) / 1000;
  const rate = (from: typeof start, to: typeof start) =>
    ((to.writes - from.writes) / seconds(from, to)).toFixed(0);
  print(
    `check of ${before[0].mib} MiB: ${seconds(start, checked).toFixed(1)} s, leaves a WAL of ` +
      `${walMib} MiB; diverged: [${divergences.map(({ peerId }) => peerId)}], ` +
      `unchecked: [${unchecked}]`,
  );
  print(
    `writes/s: ${rate(idle, start)} before, ${rate(start, checked)} during, ` +
      `${rate(checked, end)} in the ${seconds(checked, end).toFixed(1)} s after; max latency ` +
      `${end.latencyMsMax.toFixed(0)} ms, ${end.failures - idle.failures} failed`,
  );
  for (const [at, { text }] of during.entries()) {
    print(
      `member ${at + 1}: term ${before[at].term} before, ${after[at].term} after; event loop ` +
        `delay ${text} (max ${usual[at].msMax.toFixed(0)} ms before the check)`,
    );
  }
  const hasElection = after.some(({ term }, at) => term !== before[at].term);
  print(hasElection ? "THE CHECK CAUSED AN ELECTION" : "no election");
  return !hasElection && divergences.length + unchecked.length === 0;
}

/** Runs both measurements with members on `runtime`, and returns whether no target was missed. */
export async function measureDivergence(
  runtime: readonly string[],
  mib: number,
  seconds: number,
  print: Print,
): Promise<boolean> {
  const parent = mkdtempSync(join(tmpdir(), "flaredb-loop-"));
  const ports = (await reservePorts(3)).map(String);
  const members = ["1", "2", "3"]
    .map((id) => startMember([...runtime, SCRIPT, id, join(parent, id), ...ports]));
  try {
    const statuses = await Promise.all(members.map((member) => member.call("status")));
    const leader = members[statuses.findIndex(({ role }) => role === "leader")];
    await leader.call("fill", 0);
    await leader.call("write", true);
    await sleep(WARM_UP_MS);
    const isCheap = await measureOverhead(members, Math.ceil(PAIRS_PER_SECOND * seconds), print);
    await leader.call("write", false);
    await Promise.all(members.map((member) => member.call("sample", true)));
    await leader.call("fill", mib);
    return await measureCheck(members, leader, print) && isCheap;
  } finally {
    await Promise.all(members.map((member) => member.kill()));
    rmSync(parent, { recursive: true, force: true });
  }
}
