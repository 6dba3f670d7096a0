/**
 * Parses the command line of `deno task sim` and derives run options from a seed.
 *
 * @module
 */

import { type Command, Option, type OptionValues } from "commander";
import { integer, list, task } from "../../../scripts/options.ts";
import { RARE_EVENTS, type SimulationOptions } from "../../../src/sim/mod.ts";
import { SQL_EVENTS } from "./sql/sql_events.ts";
import { STORE_EVENTS } from "./store/store_events.ts";
import { parseWorld } from "./world_settings.ts";

/** A production state machine that has its own clients and checks. */
export type Service = "store" | "sql";

/** A parsed command line. */
export interface SimArguments {
  readonly seed: number | undefined;
  readonly from: number;
  readonly seeds: number;
  readonly jobs: number | undefined;
  readonly stopAfter: number;
  readonly json: string | undefined;
  readonly merge: readonly string[] | undefined;
  readonly verbose: boolean;
  readonly shrink: boolean;
  readonly history: string | undefined;
  readonly service: Service | undefined;
  /** Options applied to every seed. */
  readonly options: Partial<SimulationOptions>;
}

const SIZES = ["nodes", "regions", "steps", "clients"] as const;
const SWEEP_ONLY = ["seeds", "from", "jobs", "stopAfter", "json"];
const SINGLE_RUN_ONLY = ["verbose", "shrink", "history"];
const WORLD = [...SIZES, "loss", "duplicates", "world", "autoJoin"];

function simCommand(): Command {
  return task("sim")
    .description(
      "Simulates clusters under faults. A sweep exits with 0 if all seeds ran, no property was " +
        "violated, at most one linearizability check (or 0.2%) was undecided and, with 5,000 " +
        "seeds or more, every rare event occurred. SIGINT or SIGTERM ends it with a summary.",
    )
    .addOption(
      new Option("--store", "simulate the key-value store with watches, leases and compaction")
        .default(false).conflicts(["json", "shrink", "history", ...WORLD]),
    )
    .addOption(
      new Option("--sql", "simulate the SQL database with transactions and migrations")
        .default(false).conflicts(["store", "json", "shrink", "history", ...WORLD]),
    )
    .optionsGroup("Sweep:")
    .option("--seeds <n>", "number of seeds", integer(1), 1000)
    .option("--from <seed>", "first seed", integer(0), 0)
    .option("--jobs <n>", "worker processes (default: one per core)", integer(1, 256))
    .option("--stop-after <n>", "stop after this many failing seeds", integer(1), 10)
    .option("--json <file>", "also write the summary as JSON")
    .addOption(
      new Option("--merge <files>", "merge comma-separated JSON summaries instead of running")
        .conflicts([...SWEEP_ONLY, ...SINGLE_RUN_ONLY, ...WORLD, "seed", "store", "sql", "only"]),
    )
    .optionsGroup("Single run:")
    .addOption(
      new Option("--seed <seed>", "run only this seed").argParser(integer(0)).conflicts(SWEEP_ONLY),
    )
    .option("--verbose", "print a readable trace", false)
    .option("--shrink", "minimize the faults and steps of a failing run", false)
    .option("--history <file>", "write the client history as JSON (second region: <file>.2)")
    .optionsGroup("World (default: derived from the seed):")
    .option("--nodes <n>", "number of nodes", integer(1, 7))
    .option("--regions <n>", "number of regions", integer(1, 2))
    .option("--auto-join", "use names and automatic membership")
    .option("--steps <n>", "number of steps", integer(1))
    .option("--clients <n>", "number of clients", integer(0, 64))
    .option("--only <list>", "inject only the faults with these numbers", list(integer(0)))
    .option("--loss <n>", "lost packets per thousand", integer(0, 1000))
    .option("--duplicates <n>", "duplicated packets per thousand", integer(0, 1000))
    .option("--world <name=json...>", "any other setting");
}

/**
 * Parses the command line.
 *
 * @throws CommanderError after printing the help or a usage error to `output`.
 */
export function parseSimArguments(
  args: readonly string[],
  output: Pick<Console, "log" | "error"> = console,
): SimArguments {
  const command = simCommand().exitOverride().configureOutput({
    writeOut: (text) => output.log(text.trimEnd()),
    writeErr: (text) => output.error(text.trimEnd()),
  }).parse(args, { from: "user" });
  const values = command.opts();
  const ignored = SINGLE_RUN_ONLY.find((name) => command.getOptionValueSource(name) === "cli");
  if (ignored && values.seed === undefined) command.error(`error: --${ignored} requires --seed`);
  try {
    return {
      ...command.opts<SimArguments>(),
      service: (["store", "sql"] as const).find((name) => values[name]),
      merge: values.merge?.split(","),
      options: optionsOfRuns(values),
    };
  } catch (error) {
    return command.error(`error: ${(error as Error).message}`);
  }
}

function optionsOfRuns(values: OptionValues): Partial<SimulationOptions> {
  const { only, loss, duplicates, world, nodes, regions, steps, clients, autoJoin } = values;
  const faults = omitUndefined({ only, lossPerMille: loss, duplicatePerMille: duplicates });
  const environment = world && parseWorld(world);
  return omitUndefined({ faults, environment, nodes, regions, steps, clients, autoJoin });
}

function omitUndefined<T extends object>(object: T): Partial<T> {
  const entries = Object.entries(object).filter(([, value]) => value !== undefined);
  return Object.fromEntries(entries) as Partial<T>;
}

/** Returns the coverage events that a seed sweep must trigger at least once. */
export function eventsOf({ service }: Pick<SimArguments, "service">): readonly string[] {
  return service ? { store: STORE_EVENTS, sql: SQL_EVENTS }[service] : RARE_EVENTS;
}

/**
 * Returns a seed's options. Even seeds use 5 nodes instead of 3; multiples of 4 use two regions.
 * A quarter use automatic membership and an eighth begin with one node, unless the options describe
 * a scenario.
 */
export function runOfSeed(seed: number, options: Partial<SimulationOptions>): SimulationOptions {
  const regions = seed % 4 === 0 && !options.autoJoin ? 2 : 1;
  const isDrawn = options.regions !== 2 && !options.environment && !options.faults?.weights;
  const isAlone = isDrawn && !options.autoJoin && [10, 12].includes(seed % 16);
  const nodes = isAlone ? 1 : seed % 2 === 0 ? 5 : 3;
  const autoJoin = isDrawn && [3, 6].includes(seed % 8);
  return { seed, nodes, regions, ...autoJoin && { autoJoin }, ...options };
}

/** Returns the shell command that reproduces a run. */
export function commandOf(options: SimulationOptions): string {
  const words = ["deno task sim", `--seed ${options.seed}`];
  for (const name of SIZES) {
    if (options[name] !== undefined) words.push(`--${name} ${options[name]}`);
  }
  if (options.autoJoin) words.push("--auto-join");
  const { only, lossPerMille, duplicatePerMille } = options.faults ?? {};
  if (only !== undefined) words.push(`--only "${only.join()}"`);
  if (lossPerMille !== undefined) words.push(`--loss ${lossPerMille}`);
  if (duplicatePerMille !== undefined) words.push(`--duplicates ${duplicatePerMille}`);
  for (const [name, value] of Object.entries(options.environment ?? {})) {
    words.push(`--world '${name}=${JSON.stringify(value)}'`);
  }
  return words.join(" ");
}
