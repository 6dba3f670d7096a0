/**
 * `deno task bench files`: measures import, export and restore against SQLite's own `VACUUM INTO`
 * and `integrity_check` of the same file. Each step runs in a new process, for its peak memory. It
 * needs disk space for five copies, and exits with status 1 if a step misses a target.
 *
 * @module
 */

import { rmSync } from "node:fs";
import { tmpdir } from "node:os";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { integer, subset, task } from "../../options.ts";
import { peakResidentMib } from "../cluster/measurements.ts";
import { findBuilds, temporaryDirectory } from "../cluster/systems.ts";
import { JsonProcess } from "../json_process.ts";
import { memberCommand } from "../library/members.ts";
import type { StepName } from "./step.ts";

const STEP = fileURLToPath(new URL("step.ts", import.meta.url));
const RUNTIMES = ["deno", "node", "bun"] as const;
const [RATIO_MAX, MEMORY_MIB_MAX] = [2, 300];

const options = task("bench files")
  .option("--mib <n>", "size of the database in MiB", integer(1), 1024)
  .option("--runtime <list>", "runtimes to measure", subset(RUNTIMES), [...RUNTIMES])
  .option("--directory <dir>", "parent of the files", tmpdir())
  .parse().opts();

for (const build of findBuilds(options.runtime)) {
  const directory = temporaryDirectory(options.directory);
  const run = async (step: StepName) => {
    const child = new JsonProcess(memberCommand(build, [], STEP));
    const seconds = await child.call<number>({ step, directory, mib: options.mib });
    const peakMib = peakResidentMib(child.pid);
    await child.kill();
    return { seconds, peakMib };
  };
  await run("create");
  const reference = (await run("reference")).seconds;
  console.log(
    `${build.runtime.title}, ${options.mib} MiB: VACUUM INTO and integrity_check take ` +
      `${reference.toFixed(2)} s`,
  );
  const measure = async (title: string, step: StepName) => {
    const { seconds, peakMib } = await run(step);
    const isMissed = seconds > RATIO_MAX * reference || peakMib >= MEMORY_MIB_MAX;
    if (isMissed) process.exitCode = 1;
    console.log(
      `  ${title.padEnd(28)}${seconds.toFixed(2)} s  ${(seconds / reference).toFixed(2)}×  ` +
        `${peakMib.toFixed(0)} MiB${isMissed ? "  MISSED" : ""}`,
    );
  };
  await measure("import and first start", "import");
  await measure("export of a running member", "exportMember");
  await run("save");
  await measure("export of a backup file", "exportBackup");
  await measure("restore and first start", "restore");
  rmSync(directory, { recursive: true });
}
