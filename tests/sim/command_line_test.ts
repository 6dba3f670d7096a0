import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { commandOf, parseSimArguments, runOfSeed } from "../harness/sim/arguments.ts";
import { main } from "../harness/sim/main.ts";
import { oneRun } from "../harness/sim/one_run.ts";
import { failureReasons } from "../harness/sim/report.ts";
import { emptySummary, type Summary } from "../harness/sim/seeds.ts";
import { writeSummary } from "../harness/sim/summary_files.ts";
import {
  type KvInput,
  type KvOutput,
  KvWorkload,
  RARE_EVENTS,
  type SimStateMachine,
  simulate,
  type Workload,
} from "../../src/sim/mod.ts";
import { fullTest, integrationTest } from "../harness/tiers.ts";

/** Runs the simulator command and captures its output. */
async function run(...args: string[]): Promise<{ code: number; out: string; errors: string }> {
  const lines: string[] = [];
  const errors: string[] = [];
  const output = {
    log: (line: string) => lines.push(line),
    error: (line: string) => errors.push(line),
  };
  const code = await main(args, output);
  return { code, out: lines.join("\n"), errors: errors.join("\n") };
}

integrationTest("a run's printed command reproduces it", async () => {
  for (const environment of [{ inOrder: true, limits: {} }, { lossPerMille: 0 }]) {
    const faults = "lossPerMille" in environment ? {} : { only: [1, 2], lossPerMille: 0 };
    const options = { ...runOfSeed(7, {}), steps: 900, faults, environment };
    const words = [...commandOf(options).matchAll(/"([^"]*)"|'([^']*)'|(\S+)/g)]
      .map((match) => match[1] ?? match[2] ?? match[3]).slice(3);
    const parsed = parseSimArguments(words);
    assert.equal(parsed.seed, 7);
    assert.equal(
      (await simulate(runOfSeed(7, parsed.options))).traceHash,
      (await simulate(options)).traceHash,
    );
  }
});

const REJECTED: readonly (readonly [args: readonly string[], reason: RegExp])[] = [
  [["--seed", "x"], /--seed .* must be an integer >= 0/],
  [["--seeds", "0"], /--seeds .* must be an integer >= 1/],
  [["--stop-after", "0"], /--stop-after .* must be an integer >= 1/],
  [["--jobs", "0"], /--jobs .* must be an integer from 1 to 256/],
  [["--seeds", ""], /--seeds .* must be an integer/],
  [["--nodes", "8"], /--nodes .* must be an integer from 1 to 7/],
  [["--steps", "0"], /--steps .* must be an integer >= 1/],
  [["--loss", "1001"], /--loss .* must be an integer from 0 to 1000/],
  [["--only", "x"], /--only .* must be an integer >= 0/],
  [["--only", "1,,2"], /--only .* must be an integer >= 0/],
  [["--world", "inOrder"], /--world must be NAME=VALUE/],
  [["--world", "nosuch=1"], /--world must name one of tickUs, .*: found nosuch/],
  [["--world", "inOrder=1"], /--world inOrder must be of type boolean/],
  [["--world", "inOrder=yes"], /--world inOrder must be JSON/],
  [["--world", "tickUs=-1"], /--world tickUs must be a number >= 0/],
  [["--world", "faultWeights=[1]"], /--world faultWeights must be an array of \d+/],
  [["--shrink"], /--shrink requires --seed/],
  [["--seed", "1", "--seeds", "2"], /--seed .* cannot be used with option '--seeds/],
  [["--merge", "a.json", "--seeds", "2"], /--merge .* cannot be used with option '--seeds/],
];

for (const [args, reason] of REJECTED) {
  integrationTest(`${args.join(" ")} is rejected`, async () => {
    const { code, out, errors } = await run(...args);
    assert.equal(code, 2);
    assert.equal(out, "");
    assert.match(errors, reason);
    assert.match(errors, /deno task sim \[options\]/);
  });
}

integrationTest("a sweep that runs to its end succeeds", async () => {
  const { code, out, errors } = await run("--seeds", "3", "--jobs", "2", "--steps", "300");
  assert.equal(errors, "");
  assert.equal(code, 0);
  assert.match(out, /\n3 seeds, /);
});

fullTest("a sweep that is interrupted fails, as not all of its seeds ran", async () => {
  const running = run("--seeds", "100000", "--jobs", "1", "--steps", "50");
  process.emit("SIGINT");
  const { code, errors } = await running;
  assert.equal(code, 1);
  assert.match(errors, /FAILED: \d+ of 100000 seeds ran/);
});

/** Returns the summary of a passing sweep over `seeds` seeds. */
function summaryOf(seeds: number, change: Partial<Summary> = {}): Summary {
  return { ...emptySummary(), seeds, coverage: RARE_EVENTS.map(() => 1), ...change };
}

integrationTest(
  "a sweep fails on violations, missing seeds, inconclusive checks and coverage gaps",
  () => {
    assert.deepEqual(failureReasons(summaryOf(5_000, { undecided: 10 }), 5_000), []);
    assert.deepEqual(failureReasons(summaryOf(10, { undecided: 1 }), 10), []);
    const failed = [{ seed: 3, message: "broken", command: "deno task sim --seed 3" }];
    const coverage = RARE_EVENTS.map((_, position) => position === 0 ? 0 : 1);
    assert.deepEqual(failureReasons(summaryOf(4_999, { coverage }), 4_999), []);
    for (
      const [change, reason] of [
        [{ failed }, /^1 seeds violated a property/],
        [{ undecided: 11 }, /^11 linearizability checks were undecided/],
        [{ seeds: 4_999 }, /^4999 of 5000 seeds ran/],
        [{ coverage }, /^never reached: elections$/],
      ] as const
    ) {
      const found = failureReasons(summaryOf(5_000, change), 5_000);
      assert.equal(found.length, 1);
      assert.match(found[0], reason);
    }
  },
);

/** Runs `--merge` on sweep summaries, each with its first seed. */
async function merge(
  ...sweeps: readonly (readonly [from: number, summary: Summary, steps?: number])[]
): Promise<{ code: number; out: string; errors: string }> {
  const directory = mkdtempSync(join(tmpdir(), "flaredb-summaries-"));
  try {
    const files = sweeps.map(([from, summary, steps], position) => {
      const file = join(directory, `${position}.json`);
      writeSummary(file, summary, { from, seeds: 100, options: { steps } }, 1);
      return file;
    });
    return await run("--merge", files.join());
  } finally {
    rmSync(directory, { recursive: true });
  }
}

integrationTest("sweeps with different seeds or environments are merged", async () => {
  const { code, out, errors } = await merge(
    [0, summaryOf(100)],
    [100, summaryOf(100)],
    [0, summaryOf(100), 500],
  );
  assert.equal(errors, "");
  assert.equal(code, 0);
  assert.match(out, /^300 seeds, /m);
});

integrationTest("a merge fails where a sweep of all the seeds would have failed", async () => {
  const failed = [{ seed: 3, message: "broken", command: "deno task sim --seed 3" }];
  for (
    const [sweeps, reason] of [
      [[[0, summaryOf(100, { failed })]], /FAILED: 1 seeds violated a property/],
      [[[0, summaryOf(99)], [100, summaryOf(100)]], /FAILED: 199 of 200 seeds ran/],
      [
        [[0, summaryOf(100)], [99, summaryOf(100)]],
        /0\.json and .*1\.json have overlapping seed ranges/,
      ],
    ] as const
  ) {
    const { code, errors } = await merge(...sweeps);
    assert.equal(code, 1);
    assert.match(errors, reason);
  }
});

/** Returns an impossible revision for reads, once the history is long enough to need a search. */
class LyingWorkload extends KvWorkload {
  override read(machine: SimStateMachine, input: KvInput): KvOutput {
    if (machine.lastApplied() < 20) return super.read(machine, input);
    return { revision: 1_000_000, succeeded: true, failure: undefined, results: [[]] };
  }
}

integrationTest("a run with an inconclusive linearizability check does not pass", async () => {
  const workload = (): Workload => new LyingWorkload() as unknown as Workload;
  const options = { ...runOfSeed(2, {}), faults: { intervalUs: Infinity }, workload };
  const args = parseSimArguments(["--seed", "1"]);
  const lines: string[] = [];
  const print = (line: string): number => lines.push(line);
  assert.equal(await oneRun({ ...options, linearizabilityStepsMax: 1 }, args, print), 1);
  assert.match(lines.at(-1)!, /^UNDECIDED no violation found, but the linearizability check/);
  assert.equal(await oneRun(options, args, print), 1);
  assert.match(lines.at(-1)!, /^FAILED linearizability: /);
});
