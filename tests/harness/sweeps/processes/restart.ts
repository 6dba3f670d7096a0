/**
 * Resumes a log or store after a crash: `restart.ts <log|store> <directory> <steps>`.
 *
 * Each step appends an entry or applies a command. Prints each step number once durable, then
 * `done` or `failed <code> <opening|running>`. Output is copied to `<directory>.acks` so that it
 * appears in the trace. On success, exits without closing the database.
 *
 * @module
 */

import { openSync, writeSync } from "node:fs";
import process from "node:process";
import { RaftError } from "../../../../src/raft/mod.ts";
import { continueLog } from "../restart.ts";
import { continueStore } from "../store_restart.ts";

const [what, directory, steps] = process.argv.slice(2);
const acks = openSync(`${directory}.acks`, "w");

let phase = "opening";

function emit(line: string | number): void {
  phase = "running";
  writeSync(acks, `${line}\n`);
  writeSync(1, `${line}\n`);
}

try {
  await (what === "log" ? continueLog : continueStore)(directory, Number(steps), emit);
  emit("done");
} catch (error) {
  if (!(error instanceof RaftError)) throw error;
  emit(`failed ${error.code} ${phase}`);
}
process.exit(0);
