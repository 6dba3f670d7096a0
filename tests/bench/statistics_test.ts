/** Tests the cluster benchmark's medians, ratios, tables and chart. */

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Measurement, SystemResult } from "../../scripts/bench/cluster/benchmark.ts";
import { chart } from "../../scripts/bench/cluster/chart.ts";
import { figuresOf, ratioTable, withFigures } from "../../scripts/bench/cluster/statistics.ts";
import { headingLine, measurementLine, systemTable } from "../../scripts/bench/cluster/report.ts";

function measured(operation: "put" | "get", rate: number, more: Partial<Measurement> = {}) {
  return {
    operation,
    loader: "own",
    clients: 64,
    calls: 1000,
    callsPerSecond: rate,
    medianMs: 1.25,
    percentile99Ms: 9,
    serverSecondsPer1000: 0.125,
    serverCores: 1.5,
    loadCores: 0.25,
    otherCores: 0.1,
    batching: undefined,
    counted: {},
    failed: 0,
    firstFailure: "",
    ...more,
  } satisfies Measurement;
}

function round(system: string, puts: number, gets: number, more?: Partial<Measurement>) {
  const measurements = [measured("put", puts, more), measured("get", gets, more)];
  return { system, idleMib: puts / 10, measurements, pairsVerified: 3000 } satisfies SystemResult;
}

const ROUNDS = [
  round("FlareDB on Bun", 900, 4000, { percentile99Ms: 18 }),
  round("etcd 3", 1000, 2000),
  round("FlareDB on Bun", 500, 1000),
  round("etcd 3", 3000, 2000),
  round("FlareDB on Bun", 1000, 3000, { percentile99Ms: 12 }),
  round("etcd 3", 2000, 2000),
];

test("figures are medians across rounds, and ratios compare the medians", () => {
  const figures = figuresOf(ROUNDS);
  assert.deepEqual(figures.map(({ system }) => system), ["FlareDB on Bun", "etcd 3"]);
  const [puts, gets] = figures[0].measurements;
  assert.deepEqual([puts.callsPerSecond, gets.callsPerSecond], [900, 3000]);
  assert.deepEqual([puts.calls, puts.spread, figures[0].pairsVerified], [3000, 500 / 900, 9000]);
  const cells = ratioTable(figures).split("\n").filter((line) => line.startsWith("|"))
    .map((line) => line.split("|").slice(1, -1).map((cell) => cell.trim()));
  assert.deepEqual(cells.filter((_, at) => at !== 1), [
    ["", "puts, 64", "gets, 64"],
    ["FlareDB on Bun: requests/s, ratio to etcd", "0.45", "1.50"],
    ["etcd 3: requests/s", "2,000", "2,000"],
    ["FlareDB on Bun: p99 ms, ratio to etcd", "1.33", "1.33"],
    ["etcd 3: p99 ms", "9.0", "9.0"],
  ]);
  assert.match(ratioTable(figures), /member: 90 MiB for FlareDB on Bun, 200 MiB for etcd 3\.$/);
  const disturbed = figuresOf([...ROUNDS, round("FlareDB on Node", 1, 1, { otherCores: 0.8 })]);
  assert.match(ratioTable(disturbed), /Other processes kept up to 0\.8 cores busy/);
  assert.match(ratioTable(figures.slice(0, 1)), /no etcd/);
});

test("batching ratios are computed across all rounds", () => {
  const batched = (entries: number, transactions: number): SystemResult =>
    round("FlareDB", 1, 1, {
      batching: {
        entriesPerProposal: 1,
        entriesPerTransaction: 1,
        messagesPerFrame: 1,
        readsPerRound: 1,
      },
      counted: { "storage.entries": entries, "storage.transactions": transactions },
    });
  const [{ measurements }] = figuresOf([batched(10, 10), batched(90, 10)]);
  assert.equal(measurements[0].batching?.entriesPerTransaction, 5);
});

test("a report line fills every column and includes failures", () => {
  const measurement = measured("put", 12345.6);
  assert.equal(headingLine().length, measurementLine(measurement).length);
  const failed = { ...measurement, failed: 2, firstFailure: "no leader" };
  assert.match(measurementLine(failed), /12,346 .* 0\.125 .*–.*\(2 calls failed.*no leader\)/);
  const rows = systemTable(figuresOf(ROUNDS)[0]).split("\n").filter((row) => row.startsWith("|"));
  assert.deepEqual(rows.map((row) => row.split("|").length - 2), [14, 14, 14, 14]);
});

test("chart bars are proportional to Go-client throughput and ignore the built-in load generator", () => {
  const picture = chart(figuresOf(ROUNDS.map((result) => ({
    ...result,
    measurements: [
      measured("put", 7),
      measured("get", 7),
      ...result.measurements.map((item) => ({ ...item, loader: "clientv3" as const })),
    ],
  }))));
  const bars = [...picture.matchAll(/<rect class="(\w+)".*? width="(\d+)"/g)];
  assert.deepEqual(bars.map(([, style, width]) => `${style} ${width}`), [
    "own 95", // 900 of 2000 puts
    "etcd 210",
    "own 210",
    "etcd 140", // 2000 of 3000 gets
  ]);
  for (const rate of ["900", "2,000", "3,000"]) {
    assert.ok(picture.includes(`>${rate}</text>`), rate);
  }
});

test("withFigures() replaces only the generated section", () => {
  const page = withFigures(
    "before\n<!-- figures of deno task bench cluster --docs -->\n\nold\n\n<!-- end of figures -->\nafter\n",
    "new",
  );
  assert.match(page, /^before\n<!--.*-->\n\nnew\n\n<!-- end of figures -->\nafter\n$/);
  assert.equal(withFigures(page, "new"), page);
  assert.throws(() => withFigures("nothing", "new"), /markers are missing/);
});
