/**
 * Runs the follower script: `follower.ts <directory> <snapshots>`.
 *
 * Prints each acknowledged step number, then `done` or `failed <codes> <opening | running> <times
 * logged>`. Output is copied to `<directory>.acks` so that it appears in the trace.
 *
 * @module
 */

import { openSync, writeSync } from "node:fs";
import process from "node:process";
import { StateMachineError } from "../../../../src/node/mod.ts";
import { RaftError } from "../../../../src/raft/mod.ts";
import { Follower, type FollowerOptions } from "../follower.ts";
import { SCRIPT } from "../follower_script.ts";

const [directory, snapshots] = process.argv.slice(2);
const acks = openSync(`${directory}.acks`, "w");

/** Log messages that report a node failure, lost state or an aborted snapshot. */
let failures: string[] = [];
const options: FollowerOptions = {
  directory,
  snapshots,
  log: (text) =>
    /is stopping: |the state is lost: |aborted after/.test(text) && failures.push(text),
};

function emit(line: string): void {
  writeSync(acks, line + "\n");
  writeSync(1, line + "\n");
}

let phase = "opening";

async function run(): Promise<void> {
  let follower = await Follower.open(options);
  let [commit, term] = [1, 1];
  for (const [number, step] of SCRIPT.entries()) {
    phase = "running";
    if (step.kind === "restart") {
      await follower.stop();
      phase = "opening";
      follower = await Follower.open(options);
    } else {
      await follower.acknowledge(step);
      term = step.term;
      commit = step.kind === "append" ? step.commit : step.index;
    }
    emit(String(number + 1));
    // Each thread counts its own calls, so a snapshot can fail and then succeed on another thread.
    failures = failures.filter((text) => !text.includes("aborted after"));
    if (follower.lacksState) {
      // The fault may persist, so the snapshot is not resent. The next start restores it.
      await follower.stop();
      throw new StateMachineError("the snapshot could not be read");
    }
    if (step.kind !== "restart") await follower.settle(commit, term);
  }
  await follower.stop();
}

/** Joins the codes of an error and its causes with slashes. */
function codesOf(error: RaftError): string {
  const { cause } = error;
  return cause instanceof RaftError ? `${error.code}/${codesOf(cause)}` : error.code;
}

try {
  await run();
  emit("done");
} catch (error) {
  if (!(error instanceof RaftError)) throw error;
  const stops = failures.filter((text) => !text.includes("aborted after")).length;
  const logged = error.code === "SNAPSHOT_STORE" && stops === 0 ? failures.length : stops;
  emit(`failed ${codesOf(error)} ${phase} ${logged}`);
}
process.exit(0);
