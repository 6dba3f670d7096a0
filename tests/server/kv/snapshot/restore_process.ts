/**
 * Restores a store from a snapshot and kills itself at the given step, if there are that many.
 * Arguments: the store's directory, the snapshot file, its index, and the step.
 */

import { readFileSync } from "node:fs";
import process from "node:process";
import { DatabaseSync } from "node:sqlite";
import { KvStore } from "../../../../src/server/kv/mod.ts";

const [directory, file, index, fatalStep] = process.argv.slice(2);
const store = KvStore.open({ directory });

let steps = 0;
function step(): void {
  if (steps++ === Number(fatalStep)) process.kill(process.pid, "SIGKILL");
}

// The new and the old database are closed just before one replaces the other.
const { close } = DatabaseSync.prototype;
DatabaseSync.prototype.close = function () {
  close.call(this);
  step();
};

async function* chunks(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  yield bytes.subarray(0, bytes.length >> 1);
  step();
  yield bytes.subarray(bytes.length >> 1);
  step();
}

await store.restore(chunks(new Uint8Array(readFileSync(file))), Number(index));
step();
process.exit(0);
