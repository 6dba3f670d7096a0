/**
 * What comes of several rounds: medians and their spread, and how they stand to etcd's.
 *
 * @module
 */

import { count, fixed, markdownTable } from "../../markdown_table.ts";
import type { Measurement, SystemResult } from "./benchmark.ts";
import { batching, median, sum } from "./measurements.ts";

/** What the system itself takes for disks and connections; more is somebody else. */
const OTHER_CORES_MAX = 0.3;

/** One load, as the median of its rounds. */
export interface Figure extends Measurement {
  /** How far the rates of the rounds lie apart, as a part of their median. */
  readonly spread: number;
}

/** One system over all rounds. */
export interface SystemFigures extends SystemResult {
  readonly measurements: readonly Figure[];
}

/** Makes one of all rounds, system by system, in the order in which they came first. */
export function figuresOf(results: readonly SystemResult[]): SystemFigures[] {
  const systems = new Set(results.map(({ system }) => system));
  return [...systems].map((system) => {
    const rounds = results.filter((one) => one.system === system);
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
  const middle = (of: (one: Measurement) => number): number => median(rounds.map(of));
  const rates = rounds.map(({ callsPerSecond }) => callsPerSecond);
  const counted = sum(rounds.map((one) => one.counted));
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

/** Whether this is the system that others are compared with. */
export function isEtcd({ system }: SystemResult): boolean {
  return system.startsWith("etcd");
}

/** The rates and the 99th percentiles as multiples of etcd's, and etcd's own, in one table. */
export function ratioTable(systems: readonly SystemFigures[]): string {
  const etcd = systems.find(isEtcd);
  if (etcd === undefined) return "There is no etcd to compare with.";
  const rows = [["", ...etcd.measurements.map(title)]];
  const add = (what: string, digits: number, of: (one: Measurement) => number): void => {
    for (const { system, measurements } of systems.filter((one) => !isEtcd(one))) {
      const cells = measurements.map((one, at) => fixed(of(one) / of(etcd.measurements[at]), 2));
      rows.push([`${system}: ${what}, × etcd's`, ...cells]);
    }
    const own = etcd.measurements.map((one) =>
      digits === 0 ? count(of(one)) : fixed(of(one), digits)
    );
    rows.push([`${etcd.system}: ${what}`, ...own]);
  };
  add("calls a second", 0, ({ callsPerSecond }) => callsPerSecond);
  add("99 % ms", 1, ({ percentile99Ms }) => percentile99Ms);
  const idle = systems.map(({ system, idleMib }) => `${count(idleMib)} MiB of ${system}`);
  const others = Math.max(...systems.flatMap((one) => one.measurements.map((it) => it.otherCores)));
  const warning = others > OTHER_CORES_MAX
    ? ` Other processes kept up to ${fixed(others, 1)} cores busy: measure again when they do not.`
    : "";
  return `${markdownTable(rows)}\n\nA member without load takes ${idle.join(", ")}.${warning}`;
}

function title({ operation, clients, loader }: Measurement): string {
  const calls = operation === "mix" ? "9 gets to a put" : `${operation}s`;
  return `${calls}, ${clients}${loader === "own" ? "" : " clientv3"}`;
}

const BEGIN = "<!-- figures of deno task bench:cluster --docs -->\n";
const END = "\n<!-- end of figures -->";

/** The page with other figures in their place. @throws Error when it has none. */
export function withFigures(page: string, figures: string): string {
  const [begin, end] = [page.indexOf(BEGIN), page.indexOf(END)];
  if (begin < 0 || end < begin) throw new Error("the page has no place for figures");
  return `${page.slice(0, begin)}${BEGIN}\n${figures}\n${page.slice(end)}`;
}
