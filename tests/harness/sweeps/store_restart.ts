/**
 * Simulates the store of a process killed after a failed sync: the tail of the WAL may exist only
 * in the page cache. The next checkpoint copies that tail into the database, and a power failure
 * during the checkpoint must not leave a mix of two states.
 *
 * @module
 */

import { copyFileSync, existsSync, mkdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { KvStore } from "../../../src/server/kv/mod.ts";
import { type FileEvent, partlySynced } from "./disk_model.ts";
import { responsesOf, runStep } from "./store_workload.ts";

/** The last checkpointed, synced and written steps before the kill. */
const [CHECKPOINTED, SYNCED, WRITTEN] = [40, 41, 60];

const [DATABASE, LOG] = ["kv.db", "kv.db-wal"];

/** Opens a store that commits every write and never checkpoints automatically. */
function open(directory: string): KvStore {
  return KvStore.open({ directory, commitRows: 1, checkpointRows: 1_000_000 });
}

/** Creates the crashed store in `directory`. Returns events that describe its durable part. */
export function createCrashedStore(directory: string): FileEvent[] {
  const live = `${directory}-live`;
  let store = open(live);
  let syncedBytes = 0;
  for (let step = 1; step <= WRITTEN; step++) {
    runStep(store, step);
    if (step === CHECKPOINTED) {
      // Reopen, so that the WAL contains only the following steps.
      store.close();
      store = open(live);
    }
    if (step === SYNCED) syncedBytes = statSync(join(live, LOG)).size;
  }
  mkdirSync(directory);
  for (const name of [DATABASE, LOG]) copyFileSync(join(live, name), join(directory, name));
  store.close();
  rmSync(live, { recursive: true });
  return partlySynced(directory, DATABASE, syncedBytes);
}

/**
 * Opens the store and runs `steps` steps, reporting the open and each durable step. Closes the
 * store on failure, as a node does.
 */
export function continueStore(
  directory: string,
  steps: number,
  emit: (what: string | number) => void,
): void {
  const store = open(directory);
  emit("open");
  try {
    for (let step = 1; step <= steps; step++) {
      runStep(store, WRITTEN + step);
      store.flush();
      emit(step);
    }
  } catch (error) {
    store.close();
    throw error;
  }
}

/** Whether the store has a non-empty WAL. */
export function hasLog(directory: string): boolean {
  const log = join(directory, LOG);
  return existsSync(log) && statSync(log).size > 0;
}

/** Returns the expected responses after each step, including `more` steps after the crash. */
export function expectedResponses(directory: string, more: number): string[] {
  const store = open(directory);
  const responses = [responsesOf(store)];
  for (let step = 1; step <= WRITTEN + more; step++) {
    runStep(store, step);
    responses.push(responsesOf(store));
  }
  store.close();
  return responses;
}

/**
 * Counts the steps applied since the crash.
 *
 * @throws if the store cannot be opened, has lost checkpointed data or returns wrong data.
 */
export function storeStepOf(directory: string, responses: readonly string[]): number {
  const store = open(directory);
  try {
    const applied = store.lastApplied();
    if (applied < CHECKPOINTED) throw new Error(`${directory} is at index ${applied}`);
    if (responsesOf(store) !== responses[applied]) throw new Error(`${directory} is inconsistent`);
    return Math.max(0, applied - WRITTEN);
  } finally {
    store.close();
  }
}
