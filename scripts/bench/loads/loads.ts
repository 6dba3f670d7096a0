/**
 * The workloads of `deno task bench loads`.
 *
 * @module
 */

import { benchmark, type BenchmarkOptions } from "../cluster/benchmark.ts";
import type { System } from "../cluster/cluster.ts";
import { count } from "../../markdown_table.ts";
import { million } from "./million.ts";
import { store } from "./store.ts";
import { watchers } from "./watchers.ts";
import type { LoadOptions, Rows } from "./types.ts";

/** Workloads by name. */
export const LOADS: Readonly<
  Record<string, (system: System, options: LoadOptions) => Promise<Rows>>
> = {
  large: (system, options) =>
    rate(system, options, "puts of 4 KiB", { operations: ["put"], valueBytes: 4096 }),
  mixed: (system, options) => rate(system, options, "90% gets, 10% puts", { operations: ["mix"] }),
  watchers,
  million,
  store,
};

async function rate(
  system: System,
  { seconds, directory }: LoadOptions,
  label: string,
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
  return { [`${label}, 64 clients: calls/s`]: count(callsPerSecond) };
}
