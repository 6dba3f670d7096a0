/**
 * Formats benchmark results as terminal lines and Markdown tables.
 *
 * @module
 */

import { count, fixed, markdownTable } from "../../markdown_table.ts";
import type { Measurement } from "./benchmark.ts";
import type { SystemFigures } from "./statistics.ts";

interface Column {
  readonly title: string;
  readonly cell: (measurement: Measurement) => string;
}

const COLUMNS: readonly Column[] = [
  {
    title: "load",
    cell: ({ operation, loader }) => `${operation}${loader === "own" ? "" : " clientv3"}`,
  },
  { title: "clients", cell: ({ clients }) => String(clients) },
  { title: "calls/s", cell: ({ callsPerSecond }) => count(callsPerSecond) },
  { title: "p50 ms", cell: ({ medianMs }) => fixed(medianMs, 1) },
  { title: "p99 ms", cell: ({ percentile99Ms }) => fixed(percentile99Ms, 1) },
  { title: "CPU s per 1,000", cell: ({ serverSecondsPer1000 }) => fixed(serverSecondsPer1000, 3) },
  { title: "cores", cell: ({ serverCores }) => fixed(serverCores, 2) },
  { title: "client cores", cell: ({ loadCores }) => fixed(loadCores, 2) },
  { title: "other cores", cell: ({ otherCores }) => fixed(otherCores, 2) },
  { title: "entries/proposal", cell: ({ batching }) => fixed(batching?.entriesPerProposal, 1) },
  {
    title: "entries/transaction",
    cell: ({ batching }) => fixed(batching?.entriesPerTransaction, 1),
  },
  { title: "messages/frame", cell: ({ batching }) => fixed(batching?.messagesPerFrame, 1) },
  { title: "reads/round", cell: ({ batching }) => fixed(batching?.readsPerRound, 1) },
];

/** Returns the column headings for terminal output. */
export function headingLine(): string {
  return COLUMNS.map(({ title }) => title.padStart(width(title))).join("  ");
}

/** Formats one measurement for terminal output. */
export function measurementLine(measurement: Measurement): string {
  const line = COLUMNS
    .map(({ title, cell }) => cell(measurement).padStart(width(title))).join("  ");
  const { failed, firstFailure } = measurement;
  return failed === 0 ? line : `${line}  (${failed} calls failed, the first: ${firstFailure})`;
}

/** Formats a system's medians and its throughput spread across rounds. */
export function systemTable({ system, measurements, pairsVerified }: SystemFigures): string {
  const rows = measurements.map((measurement) => {
    const [load, clients, rate, ...others] = COLUMNS.map(({ cell }) => cell(measurement));
    return [load, clients, rate, `${fixed(measurement.spread * 100, 0)} %`, ...others];
  });
  const [load, clients, rate, ...others] = COLUMNS.map(({ title }) => title);
  const table = markdownTable([[load, clients, rate, "spread", ...others], ...rows]);
  return `### ${system}\n\n${table}\n\n${
    count(pairsVerified)
  } key-value pairs were read back and verified.`;
}

function width(title: string): number {
  return Math.max(title.length, 7);
}
