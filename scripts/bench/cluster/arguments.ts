/**
 * Command-line options of the cluster benchmark.
 *
 * @module
 */

import { tmpdir } from "node:os";
import { type Command, Option } from "commander";
import { integer, list, subset, task } from "../../options.ts";
import type { BenchmarkOptions } from "./benchmark.ts";
import { RUNTIME_NAMES } from "../../npm/runtimes.ts";
import type { SystemChoice } from "./systems.ts";
import { VALUE_BYTES_MIN } from "./workload.ts";

/** Parsed benchmark options. */
export interface BenchArguments extends BenchmarkOptions, SystemChoice {
  /** Number of measurements per system. Systems alternate within each round. */
  readonly rounds: number;
  /** Output format of the results. */
  readonly output: "tables" | "json" | "docs";
}

const OPERATIONS = ["put", "get", "mix"] as const;

/** Parses the command line. `command` determines how usage errors are reported. */
export function parseArguments(
  args: readonly string[],
  command: Command = task("bench cluster"),
): BenchArguments {
  const counts = list(integer(1, 4096));
  const values = command
    .description("Measures three-process clusters on loopback and compares the medians with etcd.")
    .option("--runtime <list>", "runtimes to measure", subset(RUNTIME_NAMES), RUNTIME_NAMES)
    .option("--operations <list>", "put, get, mix (90% gets)", subset(OPERATIONS), ["put", "get"])
    .option("--clients <list>", "client counts", counts, [1, 64, 256])
    .option("--go-clients <list>", "client counts for etcd's Go client", counts, [])
    .option("--rounds <n>", "measurements per system", integer(1, 100), 3)
    .option("--seconds <n>", "duration of each load", integer(1, 3600), 4)
    .option("--warmup-seconds <n>", "warm-up for puts, then for gets", integer(0, 3600), 20)
    .option("--value-bytes <n>", "value size", integer(VALUE_BYTES_MIN, 1 << 20), 256)
    .addOption(
      new Option("--target <members>", "members to call").choices(["all", "leader"]).default("all"),
    )
    .option("--connections <n>", "connections per member, at most 1 per client", integer(1, 256), 2)
    .option("--directory <dir>", "parent of the data directories", tmpdir())
    .option("--etcd", "require etcd (default: measure it if installed)")
    .option("--no-etcd", "do not measure etcd")
    .option("--runtime-flags <flags>", "space-separated flags for the members' runtime", "")
    .option("--json", "print all measurements as JSON")
    .option("--docs", "update docs/performance.md and its chart")
    .parse(args, { from: "user" }).opts();
  return {
    runtimes: values.runtime,
    operations: values.operations,
    clients: values.clients,
    goClients: values.goClients,
    rounds: values.rounds,
    seconds: values.seconds,
    warmupSeconds: values.warmupSeconds,
    valueBytes: values.valueBytes,
    target: values.target,
    directory: values.directory,
    connectionsPerMember: values.connections,
    etcd: values.etcd === undefined ? "found" : values.etcd ? "required" : "never",
    runtimeFlags: values.runtimeFlags.split(" ").filter(Boolean),
    output: values.json ? "json" : values.docs ? "docs" : "tables",
  };
}
