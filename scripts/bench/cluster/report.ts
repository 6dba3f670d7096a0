/**
 * The figures of each load as a line for a terminal, and as a table.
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
  { title: "a second", cell: ({ callsPerSecond }) => count(callsPerSecond) },
  { title: "50 % ms", cell: ({ medianMs }) => fixed(medianMs, 1) },
  { title: "99 % ms", cell: ({ percentile99Ms }) => fixed(percentile99Ms, 1) },
  { title: "CPU s per 1,000", cell: ({ serverSecondsPer1000 }) => fixed(serverSecondsPer1000, 3) },
  { title: "cores", cell: ({ serverCores }) => fixed(serverCores, 2) },
  { title: "load's cores", cell: ({ loadCores }) => fixed(loadCores, 2) },
  { title: "others' cores", cell: ({ otherCores }) => fixed(otherCores, 2) },
  { title: "entries a proposal", cell: ({ batching }) => fixed(batching?.entriesPerProposal, 1) },
  {
    title: "entries a transaction",
    cell: ({ batching }) => fixed(batching?.entriesPerTransaction, 1),
  },
  { title: "messages a frame", cell: ({ batching }) => fixed(batching?.messagesPerFrame, 1) },
  { title: "reads a round", cell: ({ batching }) => fixed(batching?.readsPerRound, 1) },
];

/** The heading of the lines for a terminal. */
export function headingLine(): string {
  return COLUMNS.map(({ title }) => title.padStart(width(title))).join("  ");
}

/** One of them. */
export function measurementLine(measurement: Measurement): string {
  const line = COLUMNS
    .map(({ title, cell }) => cell(measurement).padStart(width(title))).join("  ");
  const { failed, firstFailure } = measurement;
  return failed === 0 ? line : `${line}  (${failed} calls failed, the first: ${firstFailure})`;
}

/** The medians of one system, with how far the rates of the rounds lie apart. */
export function systemTable({ system, measurements, pairsVerified }: SystemFigures): string {
  const rows = measurements.map((one) => {
    const [load, clients, rate, ...others] = COLUMNS.map(({ cell }) => cell(one));
    return [load, clients, rate, `${fixed(one.spread * 100, 0)} %`, ...others];
  });
  const [load, clients, rate, ...others] = COLUMNS.map(({ title }) => title);
  const table = markdownTable([[load, clients, rate, "spread", ...others], ...rows]);
  return `### ${system}\n\n${table}\n\n${
    count(pairsVerified)
  } pairs were read back and were right.`;
}

function width(title: string): number {
  return Math.max(title.length, 7);
}
