/**
 * The workloads of `deno task bench loads`.
 *
 * @module
 */

import { benchmark } from "../cluster/benchmark.ts";
import type { System } from "../cluster/cluster.ts";
import { count } from "../../markdown_table.ts";
import { goProgram } from "../go_program.ts";
import { million } from "./million.ts";
import { store } from "./store.ts";
import { watchers } from "./watchers.ts";
import type { LoadOptions, Rows } from "./types.ts";

/** Workloads by name. */
export const LOADS: Readonly<
  Record<string, (system: System, options: LoadOptions) => Promise<Rows>>
> = {
  large: (system, options) => rate(system, options, "puts of 4 KiB", "put", 4096),
  mixed: (system, options) => rate(system, options, "90% gets, 10% puts", "mix", 256),
  watchers,
  million,
  store,
};

async function rate(
  system: System,
  { seconds, directory }: LoadOptions,
  label: string,
  operation: string,
  bytes: number,
): Promise<Rows> {
  const program = goProgram();
  if (program === undefined) return {};
  const loads = { [label]: { operation, inFlight: 64, bytes } };
  const options = { program, loads, seconds, warmupSeconds: seconds, directory };
  const figures = await benchmark(system, options);
  return { [`${label}, 64 clients: calls/s`]: count(figures[label].rate) };
}
