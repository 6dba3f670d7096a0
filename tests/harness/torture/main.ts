/**
 * The command behind `deno task torture`.
 *
 * @module
 */

import process from "node:process";
import { Option } from "commander";
import { integer, task } from "../../../scripts/options.ts";
import { torture, TortureFailure, type TortureOptions, type TortureReport } from "./run.ts";
import { describeSql, tortureSql } from "./sql/run.ts";

/** Runs the command; returns its exit code. */
export async function main(args: readonly string[]): Promise<number> {
  const options = parseOptions(args);
  console.log(`seed ${options.seed}`);
  process.once("SIGINT", () => process.exit(130));
  process.once("SIGTERM", () => process.exit(143));
  try {
    console.log(
      options.sql ? describeSql(await tortureSql(options)) : describe(await torture(options)),
    );
    return 0;
  } catch (error) {
    if (!(error instanceof TortureFailure)) throw error;
    console.error(`failed: ${error.message}`);
    return 1;
  }
}

function parseOptions(args: readonly string[]): TortureOptions & { readonly sql?: boolean } {
  const command = task("torture")
    .addOption(
      new Option("--sql", "run SQL transactions on an embedded database").conflicts("keys"),
    )
    .option("--seconds <n>", "fault duration", integer(1), 3600)
    .option("--round-seconds <n>", "interval between consistency checks", integer(1), 60)
    .option(
      "--seed <n>",
      "seed, random by default",
      integer(0),
      Math.floor(Math.random() * 2 ** 32),
    )
    .option("--clients <n>", "concurrent clients", integer(1), 10)
    .option("--keys <n>", "number of keys that the clients share", integer(1), 6)
    .option("--directory <dir>", "parent of the run's directory, which is kept on failure")
    .option("--keep", "also keep the directory on success")
    .parse(args, { from: "user" });
  const start = performance.now();
  return {
    ...command.opts<TortureOptions>(),
    log: (line) => console.log(`${((performance.now() - start) / 1000).toFixed(0)} s: ${line}`),
  };
}

function describe(report: TortureReport): string {
  const faults = Object.entries(report.faults).map(([kind, count]) => `${count} ${kind}`);
  return [
    `passed: ${report.operations} operations in ${report.rounds} rounds, linearizable`,
    `  ${report.unknown} with unknown outcome, ${report.failed} failed without effect`,
    `  faults for ${(report.faultMs / 1000).toFixed(0)} s: ${faults.join(", ")}`,
    `  ${report.elections} elections, ${report.appliedIndex} entries applied`,
    `  snapshots: ${report.snapshotsToLagging} to lagging members, ` +
    `${report.snapshotsToNew} to new members, ${report.snapshotsResumed} resumed after a kill`,
    `  at least ${report.readRoundsPipelined} pipelined ReadIndex rounds`,
    `  ${report.membersChanged} members changed`,
    `  ${report.leaseRenewals} lease renewals, ${report.leaseExpiries} lease expiries`,
    `  longest unavailability ${report.longestUnavailableMs.toFixed(0)} ms, longest recovery ` +
    `after the faults ${report.longestRecoveryMs.toFixed(0)} ms`,
    `  histories checked in ${report.checkMs.toFixed(0)} ms, ${report.checkSteps} steps`,
  ].join("\n");
}
