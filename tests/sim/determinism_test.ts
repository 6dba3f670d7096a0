import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { runOfSeed } from "../harness/sim/arguments.ts";
import {
  type KvInput,
  type KvOperation,
  KvWorkload,
  type Operation,
  type RandomStream,
  simulate,
  type Workload,
} from "../../src/sim/mod.ts";
import { fullTest, integrationTest } from "../harness/tiers.ts";

const SCRIPT = fileURLToPath(new URL("./print_hashes.ts", import.meta.url));
const RUNTIMES: readonly (readonly [command: string, ...args: string[]])[] = [
  ["deno", "run", "-A", "--no-check"],
  ["node"],
  ["bun"],
];

/** Returns the trace hashes printed by a runtime, or undefined if it is missing or too old. */
function hashesOf([command, ...args]: readonly [string, ...string[]]): string | undefined {
  const env = { ...process.env, NO_COLOR: "1" };
  const ran = spawnSync(command, [...args, SCRIPT], { encoding: "utf8", env });
  if (ran.error !== undefined) return undefined;
  if (command === "node" && ran.stderr.includes("ERR_UNKNOWN_FILE_EXTENSION")) return undefined;
  assert.equal(ran.status, 0, ran.stderr);
  return ran.stdout;
}

fullTest("the same seed gives the same trace on every installed runtime", async (context) => {
  const here: string[] = [];
  for (let seed = 0; seed < 12; seed++) {
    const { traceHash, steps } = await simulate(runOfSeed(seed, {}));
    here.push(`${seed} ${steps} ${traceHash}\n`);
  }
  for (const runtime of RUNTIMES) {
    const there = hashesOf(runtime);
    if (there === undefined) context.diagnostic?.(`${runtime[0]} is not available`);
    else assert.equal(there, here.join(""), runtime[0]);
  }
});

integrationTest("a run does not depend on the runs before it", async () => {
  const first = await simulate(runOfSeed(3, {}));
  await simulate(runOfSeed(4, {}));
  const second = await simulate(runOfSeed(3, {}));
  assert.equal(second.traceHash, first.traceHash);
  assert.deepEqual(second.histories, first.histories);
  assert.deepEqual(second.coverage, first.coverage);
});

integrationTest("another seed gives another trace", async () => {
  const [one, other] = [await simulate(runOfSeed(3, {})), await simulate(runOfSeed(5, {}))];
  assert.notEqual(one.traceHash, other.traceHash);
});

/** The default workload with a constant added to every put value. */
class RaisedWorkload extends KvWorkload {
  override next(random: RandomStream, client: number): Operation<KvInput> {
    const { kind, input: { compare, then, else: otherwise } } = super.next(random, client);
    return { kind, input: { compare, then: then.map(raised), else: otherwise.map(raised) } };
  }
}

function raised(operation: KvOperation): KvOperation {
  return operation.type === "put" ? { ...operation, value: operation.value + 100_000 } : operation;
}

integrationTest("changing only the written values changes the trace hash", async () => {
  const workload = (): Workload => new RaisedWorkload() as unknown as Workload;
  for (const seed of [3, 7, 8]) {
    const plain = await simulate(runOfSeed(seed, {}));
    const other = await simulate({ ...runOfSeed(seed, {}), workload });
    assert.equal(other.violation, undefined);
    assert.notEqual(other.traceHash, plain.traceHash);
    if (seed !== 3) continue;
    assert.deepEqual([other.steps, other.timeUs], [plain.steps, plain.timeUs]);
    assert.deepEqual(other.coverage, plain.coverage);
  }
});

integrationTest("enabling the readable trace does not change the run", async () => {
  const lines: string[] = [];
  const silent = await simulate(runOfSeed(8, {}));
  const traced = await simulate({ ...runOfSeed(8, {}), trace: (line) => lines.push(line) });
  assert.equal(traced.traceHash, silent.traceHash);
  assert.ok(lines.length > 1000);
});
