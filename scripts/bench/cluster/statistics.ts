/**
 * Aggregates benchmark rounds into medians, spreads and ratios to etcd.
 *
 * @module
 */

import { count, fixed, markdownTable } from "../../markdown_table.ts";
import type { Measurement, SystemResult } from "./benchmark.ts";
import { batching, median, sum } from "./measurements.ts";

/** Expected kernel CPU usage for I/O, in cores. More indicates interference by other processes. */
const OTHER_CORES_MAX = 0.3;

/** The median of a measurement across rounds. */
export interface Figure extends Measurement {
  /** Throughput range across rounds, as a fraction of the median. */
  readonly spread: number;
}

/** Aggregated results of one system. */
export interface SystemFigures extends SystemResult {
  readonly measurements: readonly Figure[];
}

/** Aggregates rounds by system, in order of first appearance. */
export function figuresOf(results: readonly SystemResult[]): SystemFigures[] {
  const systems = new Set(results.map(({ system }) => system));
  return [...systems].map((system) => {
    const rounds = results.filter((result) => result.system === system);
    return {
      system,
      idleMib: median(rounds.map(({ idleMib }) => idleMib)),
      pairsVerified: rounds.reduce((total, { pairsVerified }) => total + pairsVerified, 0),
      measurements: rounds[0].measurements.map((_, at) =>
        figureOf(rounds.map(({ measurements }) => measurements[at]))
      ),
    };
  });
}

function figureOf(rounds: readonly Measurement[]): Figure {
  const middle = (of: (result: Measurement) => number): number => median(rounds.map(of));
  const rates = rounds.map(({ callsPerSecond }) => callsPerSecond);
  const counted = sum(rounds.map((result) => result.counted));
  const { operation, loader, clients } = rounds[0];
  return {
    ...{ operation, loader, clients, counted },
    calls: rounds.reduce((total, { calls }) => total + calls, 0),
    callsPerSecond: median(rates),
    spread: (Math.max(...rates) - Math.min(...rates)) / median(rates),
    medianMs: middle(({ medianMs }) => medianMs),
    percentile99Ms: middle(({ percentile99Ms }) => percentile99Ms),
    serverSecondsPer1000: middle(({ serverSecondsPer1000 }) => serverSecondsPer1000),
    serverCores: middle(({ serverCores }) => serverCores),
    loadCores: middle(({ loadCores }) => loadCores),
    otherCores: middle(({ otherCores }) => otherCores),
    batching: rounds[0].batching === undefined ? undefined : batching(counted),
    failed: rounds.reduce((total, { failed }) => total + failed, 0),
    firstFailure: rounds.find(({ firstFailure }) => firstFailure !== "")?.firstFailure ?? "",
  };
}

/** Keeps only the measurements made with etcd's Go client, which the documentation reports. */
export function goClientFigures(systems: readonly SystemFigures[]): SystemFigures[] {
  return systems.map((system) => ({
    ...system,
    measurements: system.measurements.filter(({ loader }) => loader === "clientv3"),
  }));
}

/** Returns whether the result belongs to etcd, the baseline. */
export function isEtcd({ system }: SystemResult): boolean {
  return system.startsWith("etcd");
}

/** Formats throughput and p99 latency relative to etcd, along with etcd's absolute values. */
export function ratioTable(systems: readonly SystemFigures[]): string {
  const etcd = systems.find(isEtcd);
  if (etcd === undefined) return "There is no etcd to compare with.";
  const rows = [["", ...etcd.measurements.map(title)]];
  const add = (metric: string, digits: number, of: (result: Measurement) => number): void => {
    for (const { system, measurements } of systems.filter((result) => !isEtcd(result))) {
      const cells = measurements.map((result, at) =>
        fixed(of(result) / of(etcd.measurements[at]), 2)
      );
      rows.push([`${system}: ${metric}, ratio to etcd`, ...cells]);
    }
    const own = etcd.measurements.map((result) =>
      digits === 0 ? count(of(result)) : fixed(of(result), digits)
    );
    rows.push([`${etcd.system}: ${metric}`, ...own]);
  };
  add("requests/s", 0, ({ callsPerSecond }) => callsPerSecond);
  add("p99 ms", 1, ({ percentile99Ms }) => percentile99Ms);
  const idle = systems.map(({ system, idleMib }) => `${count(idleMib)} MiB for ${system}`);
  const others = Math.max(
    ...systems.flatMap((result) => result.measurements.map((it) => it.otherCores)),
  );
  const warning = others > OTHER_CORES_MAX
    ? ` Other processes kept up to ${fixed(others, 1)} cores busy: rerun on an idle machine.`
    : "";
  return `${markdownTable(rows)}\n\nIdle memory per member: ${idle.join(", ")}.${warning}`;
}

function title({ operation, clients, loader }: Measurement): string {
  const calls = operation === "mix" ? "90% gets" : `${operation}s`;
  return `${calls}, ${clients}${loader === "own" ? "" : " clientv3"}`;
}

const BEGIN = "<!-- figures of deno task bench cluster --docs -->\n";
const END = "\n<!-- end of figures -->";

/** Replaces the results between the markers of a Markdown page. Throws if a marker is missing. */
export function withFigures(page: string, figures: string): string {
  const [begin, end] = [page.indexOf(BEGIN), page.indexOf(END)];
  if (begin < 0 || end < begin) {
    throw new Error("Cannot update the performance page: the figure markers are missing");
  }
  return `${page.slice(0, begin)}${BEGIN}\n${figures}\n${page.slice(end)}`;
}
