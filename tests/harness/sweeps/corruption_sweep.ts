/**
 * Corruption sweep: corrupts each page of the log database and each WAL frame in turn. Only these
 * outcomes pass:
 *
 * - Opening the storage or `verify` detects the corruption.
 * - The data is unchanged, because the bytes are unused or superseded by a newer WAL frame.
 * - The corruption is in the WAL's last transaction, which is dropped atomically.
 *
 * The task also runs `store_sweep.ts` and `snapshot_sweep.ts`.
 *
 *     deno task sweep corruption --count 5
 *
 * `count` is the number of corruptions per page, frame and block.
 *
 * @module
 */

import { copyFileSync, existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { StorageError } from "../../../src/storage/mod.ts";
import { SqliteNodeStorage, verifyStorage } from "../../../src/storage/sqlite/mod.ts";
import { corruptedCopy, targetsOf } from "./corrupt.ts";
import { snapshotSweep } from "./snapshot_sweep.ts";
import { storeSweep } from "./store_sweep.ts";
import { runAsTask, SeededRandom, type SweepReport, tally } from "./sweep.ts";
import { withDirectory } from "../temporary_directory.ts";
import { expectedStates, LIMITS, runStep, stepOf } from "./workload.ts";

const FILES = ["raft.db", "raft.db-wal"];
const STEPS = 100;

/** Runs the corruption sweeps of the log, the key-value store and a received snapshot. */
async function allSweeps(kinds: number, seed: number): Promise<SweepReport> {
  return {
    ...await corruptionSweep(kinds, seed),
    ...await storeSweep(kinds, seed),
    ...await snapshotSweep(kinds, seed),
  };
}

/** Corrupts each page and frame `kinds` times. Throws if the storage returns wrong data. */
export function corruptionSweep(kinds: number, seed: number): Promise<SweepReport> {
  return withDirectory(async (parent) => {
    const states = await expectedStates(STEPS);
    const random = new SeededRandom(seed);
    const report: SweepReport = {};
    for (const closed of [true, false]) {
      const image = join(parent, `image-${closed}`);
      await makeImage(join(parent, `live-${closed}`), image, closed);
      for (const target of targetsOf(image, FILES)) {
        for (let kind = 0; kind < kinds; kind++) {
          const copy = join(parent, "copy");
          mkdirSync(copy);
          for (const name of filesOf(image)) copyFileSync(join(image, name), join(copy, name));
          const { content, corruption } = corruptedCopy(image, target, kind, random);
          writeFileSync(join(copy, target.file), content);
          const found = await examine(copy, states).catch((cause) => {
            throw new Error(`${target.what} of ${target.file}, ${corruption}: ${cause}`, { cause });
          });
          tally(report, `${target.what.split(" ")[0]}: ${found}`);
          rmSync(copy, { recursive: true });
        }
      }
    }
    return report;
  });
}

/**
 * Runs the workload and copies the storage's files to `image`. If `closed`, all data is in the
 * database file. Otherwise the second half of the steps is only in the WAL.
 */
async function makeImage(live: string, image: string, closed: boolean): Promise<void> {
  const options = { data: live, ...LIMITS } as const;
  let node = await SqliteNodeStorage.open(options);
  for (let step = 0; step < STEPS; step++) {
    await runStep(node, step);
    if (step !== STEPS / 2) continue;
    await node.close();
    node = await SqliteNodeStorage.open({ ...options, checkpointBytes: 16 * 1024 * 1024 });
  }
  if (closed) await node.close();
  mkdirSync(image);
  for (const name of filesOf(live)) copyFileSync(join(live, name), join(image, name));
  await node.close();
}

function filesOf(directory: string): string[] {
  return FILES.filter((name) => existsSync(join(directory, name)));
}

/** Verifies and opens the corrupted copy and returns the outcome. Throws on a stale state. */
async function examine(copy: string, states: readonly string[]): Promise<string> {
  const { valid } = verifyStorage({ directory: copy });
  const step = await stepOf(copy, states).catch((error) => {
    if (error instanceof StorageError) return undefined;
    throw error;
  });
  if (step === undefined) {
    return valid ? "corruption detected on open" : "corruption detected by open and verify";
  }
  if (step === STEPS) return valid ? "corruption in unused space" : "corruption detected by verify";
  if (step === STEPS - 1 && valid) return "in the last transaction, which was discarded";
  throw new Error(`the storage is at step ${step}, expected ${STEPS}`);
}

if (import.meta.main) await runAsTask("corruption sweep", 5, allSweeps);
