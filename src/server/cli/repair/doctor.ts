/**
 * `flaredb doctor`: diagnoses a running cluster or a data directory.
 *
 * @module
 */

import { existsSync } from "node:fs";
import { resolve } from "node:path";
import type { Command } from "@commander-js/extra-typings";
import { parseEndpoints } from "../common/addresses.ts";
import { examples, type SetExitCode } from "../common/command.ts";
import { diagnoseCluster, examineCluster } from "./doctor_cluster.ts";
import { diagnoseDirectory, examineDirectory } from "./doctor_data_directory.ts";
import {
  addSecurityOptions,
  type CallFlags,
  connectionOf,
  timeoutOption,
} from "../common/endpoints.ts";
import { EXIT_CODE, UsageError } from "../common/errors.ts";
import type { Terminal } from "../common/terminal.ts";

/** Short timeout, so that one hung member does not delay the whole diagnosis. */
const TIMEOUT_MS_DEFAULT = 3_000;

/** Defines `flaredb doctor`. */
export function defineDoctor(command: Command, terminal: Terminal, setExitCode: SetExitCode): void {
  addSecurityOptions(command)
    .description(
      "Diagnose problems and suggest fixes. For a cluster, check every member's " +
        "reachability, replication lag, voting status, alarms, disk space and latency, clock, " +
        "version and certificates, and compare the members' data. For a data directory, run `storage verify` and check " +
        "permissions and the disk. Exits with 1 if problems are found, or 3 if the endpoint " +
        "does not respond.",
    )
    .argument("<target>", "endpoint of any member, or data directory of a stopped node")
    .addOption(timeoutOption(TIMEOUT_MS_DEFAULT))
    .addHelpText(
      "after",
      examples("flaredb doctor 10.0.0.1:2379", "flaredb doctor /var/lib/flaredb"),
    )
    .action(async (target, flags) => {
      const findings = await diagnose(target, flags, terminal);
      for (const finding of findings) terminal.out(`! ${finding}\n`);
      if (findings.length === 0) terminal.out(`${target}: no problems found\n`);
      else setExitCode(EXIT_CODE.failed);
    });
}

async function diagnose(target: string, flags: CallFlags, terminal: Terminal): Promise<string[]> {
  if (existsSync(target)) {
    const report = await examineDirectory(resolve(target));
    for (const note of report.data.notes) terminal.out(`Note: ${note}\n`);
    return diagnoseDirectory(report);
  }
  if (target.includes("/") && !/^https?:/.test(target)) {
    throw new UsageError(`no such directory: ${target}`);
  }
  const endpoints = parseEndpoints("the endpoint", target);
  const connection = await connectionOf(flags, terminal);
  return diagnoseCluster(await examineCluster({ ...connection, endpoints }));
}
