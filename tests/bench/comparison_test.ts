/** Tests the statistics, tables and cleanup of `deno task bench library` and `cluster`. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { percentile } from "../../scripts/bench/cluster/measurements.ts";
import { findPrograms } from "../../scripts/bench/cluster/systems.ts";
import {
  compare,
  type Contender,
  describeRun,
  rangeTable,
  tables,
} from "../../scripts/bench/comparison.ts";
import { runArguments } from "../../scripts/npm/runtimes.ts";
import { PROJECT_ROOT } from "../../scripts/project_files.ts";
import { TestProcess } from "../harness/process.ts";
import { fullTest, integrationTest } from "../harness/tiers.ts";
import { until } from "../harness/wait.ts";
import { withDirectory } from "../harness/temporary_directory.ts";

/** A system whose rate and p99 latency are both the next of `values` in each round. */
function contender(
  name: string,
  isReference: boolean,
  loads: string[],
  values: number[],
): Contender {
  const measure = () => {
    const value = values.shift()!;
    const rest = { cpuUs: 1, writtenKib: 1, residentMib: 1, otherCores: 0, failures: 0 };
    const figures = { rate: value, p99Ms: value, ...rest };
    return Promise.resolve(Object.fromEntries(loads.map((load) => [load, figures])));
  };
  return { name, isReference, measure };
}

// compare() installs signal handlers, which would keep a shared module from ending on a signal.
integrationTest(
  "tables() compares each median with the best reference that ran the load",
  async () => {
    const results = await compare([
      contender("own", false, ["write", "read"], [900, 200, 100]),
      contender("first", true, ["write"], [400, 400, 400]),
      contender("second", true, ["write", "read"], [100, 100, 100]),
    ], 3);
    const rows = (metric: "rate" | "p99Ms") =>
      tables(results, [metric]).replaceAll(/ +/g, " ").split("\n").slice(2);
    const read = "| read | 200 (2.00) | – | 100 |";
    assert.deepEqual(rows("rate"), ["| write | 200 (0.50) | 400 | 100 |", read]);
    assert.deepEqual(rows("p99Ms"), ["| write | 200 (2.00) | 400 | 100 |", read]);
    assert.deepEqual(rangeTable(results, "rate").replaceAll(/ +/g, " ").split("\n").slice(2), [
      "| write | 100–900 | 400–400 | 100–100 |",
      "| read | 100–900 | – | 100–100 |",
    ]);
  },
);

integrationTest("describeRun() reports failed calls that the median hides", async () => {
  const [own] = await compare([contender("own", false, ["write"], [100, 110, 100])], 3);
  assert.match(describeRun([own], tmpdir()), /Medians of 3 rounds, .* up to 10%\.$/);
  const rounds = own.rounds.with(0, { write: { ...own.loads.write, failures: 7 } });
  assert.match(describeRun([{ ...own, rounds }], tmpdir()), / Failed calls on own: 7\.$/);
});

test("percentile() returns the requested quantile, or NaN without values", () => {
  const ascending = Float64Array.from({ length: 100 }, (_, at) => at + 1);
  assert.equal(percentile(ascending, 0.5), 51);
  assert.equal(percentile(ascending, 0.99), 100);
  assert.ok(Number.isNaN(percentile(new Float64Array(), 0.5)));
});

fullTest(
  "an interrupted benchmark deletes its data",
  { timeout: 300_000 },
  () =>
    withDirectory(async (directory) => {
      const [{ name, path }] = findPrograms(["deno", "node", "bun"]);
      const bench = new TestProcess(path, [
        ...runArguments(name, join(PROJECT_ROOT, "scripts/bench/library/main.ts")),
        ...["--runtime", name, "--no-go", "--warmup-seconds", "1", "--directory", directory],
      ]);
      const files = () => readdirSync(directory, { recursive: true, encoding: "utf8" });
      try {
        await until(
          () => bench.transcript(),
          () => files().filter((file) => file.endsWith("raft.db-wal")).length === 3,
        );
      } finally {
        await bench.stop("SIGTERM");
      }
      assert.deepEqual(files(), []);
    }),
);
