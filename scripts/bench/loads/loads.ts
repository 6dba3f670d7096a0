/**
 * The loads by name, each a function that returns its figures as cells of the table.
 *
 * @module
 */

import { benchmark, type BenchmarkOptions } from "../cluster/benchmark.ts";
import type { System } from "../cluster/cluster.ts";
import { count } from "../../markdown_table.ts";
import { million } from "./million.ts";
import { watchers } from "./watchers.ts";

/** How loads are measured. */
export interface LoadOptions {
  /** How long rates are measured, in seconds. */
  readonly seconds: number;
  /** How many keys `million` writes. */
  readonly keys: number;
  readonly watchers: readonly number[];
  /** Where the members keep their data. */
  readonly directory: string;
}

/** Figures by what they are. */
export type Rows = Readonly<Record<string, string>>;

/** What people do with a cluster. */
export const LOADS: Readonly<
  Record<string, (system: System, options: LoadOptions) => Promise<Rows>>
> = {
  large: (system, options) =>
    rate(system, options, "puts of 4 KiB", { operations: ["put"], valueBytes: 4096 }),
  mixed: (system, options) => rate(system, options, "nine gets to a put", { operations: ["mix"] }),
  watchers,
  million,
};

async function rate(
  system: System,
  { seconds, directory }: LoadOptions,
  what: string,
  load: Pick<BenchmarkOptions, "operations"> & Partial<BenchmarkOptions>,
): Promise<Rows> {
  const options: BenchmarkOptions = {
    clients: [64],
    goClients: [],
    seconds,
    warmupSeconds: seconds,
    valueBytes: 256,
    target: "all",
    connectionsPerMember: 2,
    directory,
    ...load,
  };
  const { measurements: [{ callsPerSecond }] } = await benchmark(system, options, () => {});
  return { [`${what}, 64 clients: calls a second`]: count(callsPerSecond) };
}
