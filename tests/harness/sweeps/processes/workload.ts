/**
 * Runs the log workload: `workload.ts <directory> <steps>`.
 *
 * Prints each acknowledged step number, then `done` or `failed <code>`. Output is copied to
 * `<directory>.acks` so that it appears in the trace. Reopens the storage halfway through.
 *
 * @module
 */

import { openSync, writeSync } from "node:fs";
import process from "node:process";
import { StorageError } from "../../../../src/storage/mod.ts";
import { SqliteNodeStorage } from "../../../../src/storage/sqlite/mod.ts";
import { LIMITS, runStep } from "../workload.ts";

const [directory, count] = process.argv.slice(2);
const steps = Number(count);
const acks = openSync(`${directory}.acks`, "w");

function emit(line: string): void {
  writeSync(acks, line + "\n");
  writeSync(1, line + "\n");
}

function open(): Promise<SqliteNodeStorage> {
  return SqliteNodeStorage.open({
    data: directory,
    ...LIMITS,
  });
}

try {
  let node = await open();
  for (let step = 0; step < steps; step++) {
    await runStep(node, step);
    emit(String(step + 1));
    if (step !== Math.floor(steps / 2)) continue;
    await node.close();
    node = await open();
  }
  await node.close();
  emit("done");
} catch (error) {
  if (!(error instanceof StorageError)) throw error;
  emit(`failed ${error.code}`);
}
process.exit(0);
