/**
 * Power-failure sweep: records scripted runs (`recording.ts`) and builds disk images that lose
 * unsynced writes at many points (`disk_model.ts`). The scripts are:
 *
 * - A workload that writes only to the log.
 * - A follower that applies entries and installs snapshots. Its log, store and snapshots are imaged
 *   at the same instant.
 * - A log and a store restarted after a failed sync, so the process reads data that is not durable
 *   (`restart.ts`, `store_restart.ts`).
 *
 * Each image must open and match one state of the run, including all acknowledged writes. The
 * follower must also finish its script: entries lost from the store must still be in the log, and
 * compacted entries must be in the store or a snapshot.
 *
 *     deno task sweep disk --count 2000
 *
 * @module
 */

import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { Disk, type DiskEvent } from "./disk_model.ts";
import { writeSnapshots } from "./follower.ts";
import { examine } from "./follower_checks.ts";
import { SCRIPT, SNAPSHOTS } from "./follower_script.ts";
import { record } from "./recording.ts";
import { createCrashedLog, restartStepOf } from "./restart.ts";
import { createCrashedStore, expectedResponses, storeStepOf } from "./store_restart.ts";
import {
  commandOf,
  runAsTask,
  SeededRandom,
  straceMissing,
  type SweepReport,
  tally,
} from "./sweep.ts";
import { withDirectory } from "../temporary_directory.ts";
import { expectedStates, stepOf } from "./workload.ts";

const STEPS = 40;

const LOG_FILES = ["raft.db", "raft.db-wal", "raft.db-journal"];
const STORE_FILES = ["", "-wal", "-journal"].flatMap((suffix) => [
  `kv.db${suffix}`,
  `kv.db-restoring${suffix}`,
]);
const SNAPSHOT_FILES = SNAPSHOTS.flatMap((index) => [
  `snapshots/region-1-${index}-1.arriving`,
  `snapshots/region-1-${index}-1.snapshot`,
]);

/** Returns the step whose state an image holds. Throws if no step matches. */
type ExamineImage = (directory: string, acknowledged: number) => number | Promise<number>;

/** Checks `count` images of a log. Throws on wrong data or a lost acknowledged write. */
export function diskSweep(count: number, seed: number): Promise<SweepReport> {
  return withDirectory(async (parent) => {
    const states = await expectedStates(STEPS);
    const directory = join(parent, "run");
    const command = commandOf("processes/workload.ts", [directory, String(STEPS)]);
    const events = await record(directory, LOG_FILES, command);
    const report = await sweepImages(
      events,
      STEPS,
      count,
      seed,
      parent,
      (image) => stepOf(image, states),
    );
    return { "recorded events": events.length, ...report };
  });
}

/**
 * Restarts a follower from each of `count` images of its log, store and snapshots.
 *
 * @throws on wrong data or a lost acknowledged write, or if the follower cannot finish the script.
 */
export function followerDiskSweep(count: number, seed: number): Promise<SweepReport> {
  return withDirectory(async (parent) => {
    const directory = join(parent, "run");
    await writeSnapshots(parent, SNAPSHOTS, false);
    const files = [...LOG_FILES, ...STORE_FILES, "snapshots", ...SNAPSHOT_FILES];
    const command = commandOf("processes/follower.ts", [directory, parent]);
    const events = await record(directory, files, command);
    const behind: SweepReport = {};
    const report = await sweepImages(
      events,
      SCRIPT.length,
      count,
      seed,
      parent,
      async (image, acknowledged) => {
        const found = await examine({ directory: image, snapshots: parent, acknowledged });
        if (found.appliedIndex < found.lastIndex) {
          tally(behind, "follower's images with a store behind its log");
        }
        return found.step;
      },
    );
    return {
      "follower's recorded events": events.length,
      ...Object.fromEntries(
        Object.entries(report).map(([what, times]) => [`follower's ${what}`, times]),
      ),
      ...behind,
    };
  });
}

/** Steps to run after the restart. For the store, only the first checkpoint matters. */
const RESTART_STEPS = { log: 10, store: 2 };

/**
 * Checks `count` images each of a log and a store restarted after a failed sync and a kill.
 *
 * @throws on wrong data or a lost acknowledged write.
 */
export function restartDiskSweep(count: number, seed: number): Promise<SweepReport> {
  return withDirectory(async (parent) => {
    const responses = expectedResponses(join(parent, "model"), RESTART_STEPS.store);
    const storeStep: ExamineImage = (image) => storeStepOf(image, responses);
    const report: SweepReport = {};
    for (
      const [what, leave, files, examineImage] of [
        ["log", createCrashedLog, LOG_FILES, restartStepOf],
        ["store", createCrashedStore, STORE_FILES, storeStep],
      ] as const
    ) {
      const directory = join(parent, what);
      const left = await leave(directory);
      const steps = RESTART_STEPS[what];
      const command = commandOf("processes/restart.ts", [what, directory, String(steps)]);
      const events = [...left, ...await record(directory, files, command)];
      const found = await sweepImages(
        events,
        steps,
        count,
        seed,
        parent,
        examineImage,
        left.length,
      );
      for (const [images, times] of Object.entries(found)) {
        report[`restarted ${what}'s ${images}`] = times;
      }
    }
    return report;
  });
}

/**
 * Checks `count` power-failure disk images, taken at evenly spaced points after the first `before`
 * recorded file operations. Each image loses a random subset of the unsynced writes.
 */
async function sweepImages(
  events: readonly DiskEvent[],
  steps: number,
  count: number,
  seed: number,
  parent: string,
  examineImage: ExamineImage,
  before = 0,
): Promise<SweepReport> {
  if (!events.some((event) => event.kind === "acknowledged" && event.step === steps)) {
    throw new Error("the trace has no acknowledgement of the final step");
  }
  const random = new SeededRandom(seed);
  const report: SweepReport = {};
  const directory = join(parent, "image");
  for (let image = 0; image < count; image++) {
    const moment = before + Math.floor((image + 1) / count * (events.length - before));
    mkdirSync(directory);
    const { disk, acknowledged } = replay(events.slice(0, moment));
    const lost = disk.cutPower(directory, random);
    const where = `image ${image} at event ${moment}, ${lost} changes lost`;
    let step: number;
    try {
      step = await examineImage(directory, acknowledged);
    } catch (cause) {
      throw new Error(`${where}, step ${acknowledged} acknowledged: ${cause}`, { cause });
    }
    if (step < acknowledged || step > acknowledged + 1) {
      throw new Error(`${where}: recovered step ${step}, acknowledged step ${acknowledged}`);
    }
    tally(report, lost === 0 ? "disk images with no lost writes" : "disk images with lost writes");
    if (step > acknowledged) tally(report, "images with an unacknowledged step");
    rmSync(directory, { recursive: true });
  }
  return report;
}

function replay(events: readonly DiskEvent[]): { disk: Disk; acknowledged: number } {
  const disk = new Disk();
  let acknowledged = 0;
  for (const event of events) {
    if (event.kind === "acknowledged") acknowledged = event.step;
    else disk.apply(event);
  }
  return { disk, acknowledged };
}

async function allSweeps(count: number, seed: number): Promise<SweepReport> {
  return {
    ...await diskSweep(count, seed),
    ...await followerDiskSweep(count, seed),
    ...await restartDiskSweep(count, seed),
  };
}

if (import.meta.main) {
  const missing = straceMissing();
  if (missing === false) await runAsTask("disk sweep", 2000, allSweeps);
  else console.log(`disk sweep: skipped, ${missing}`);
}
