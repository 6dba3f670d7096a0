/**
 * Full-disk sweep: caps the page count of the log database, or of the key-value store (including a
 * store restored from a snapshot), and raises the cap until the script completes. Each run that
 * reaches the cap must fail with a typed error and keep all acknowledged writes.
 *
 * @module
 */

import { join } from "node:path";
import { RaftError } from "../../../src/raft/mod.ts";
import { SqliteNodeStorage, verifyStorage } from "../../../src/storage/sqlite/mod.ts";
import { Follower, type FollowerOptions, writeSnapshots } from "./follower.ts";
import { examine } from "./follower_checks.ts";
import { SCRIPT, SNAPSHOTS } from "./follower_script.ts";
import { type SweepReport, tally } from "./sweep.ts";
import { withDirectory } from "../temporary_directory.ts";
import { expectedStates, LIMITS, runStep, stepOf } from "./workload.ts";

const STEPS = 24;
const PAGE_BYTES = 4096;

/** Initial page limits, roughly the minimum needed to create each database. */
const PAGES_MIN = 7;
const STORE_PAGES_MIN = 2;

/**
 * Runs the log workload with size limits `step` pages apart.
 *
 * @throws if a run ends in an invalid state or with an unexpected error.
 */
export function fullDiskSweep(step: number): Promise<SweepReport> {
  return withDirectory(async (parent) => {
    const states = await expectedStates(STEPS);
    const report: SweepReport = {};
    for (let pages = PAGES_MIN; report["done"] === undefined; pages += step) {
      const directory = join(parent, String(pages));
      let acknowledged = 0;
      let end = "done";
      try {
        const databaseBytesMax = pages * PAGE_BYTES;
        const options = {
          data: directory,
          ...LIMITS,
          databaseBytesMax,
        } as const;
        const node = await SqliteNodeStorage.open(options);
        try {
          for (; acknowledged < STEPS; acknowledged++) await runStep(node, acknowledged);
        } finally {
          await node.close();
        }
      } catch (error) {
        end = (error as RaftError).code;
        if (end !== "STORAGE_FULL") throw error;
      }
      if (acknowledged > 0) {
        const { valid, problems } = verifyStorage({ directory });
        if (!valid) throw new Error(problems.join("\n"));
      }
      const found = await stepOf(directory, states);
      if (found !== acknowledged) {
        throw new Error(`${pages} pages: recovered step ${found}, expected ${acknowledged}`);
      }
      tally(report, end);
    }
    return report;
  });
}

/**
 * Runs the follower script with store size limits `step` pages apart.
 *
 * @throws if a run ends in an invalid state or with an unexpected error.
 */
export function fullStoreSweep(step: number): Promise<SweepReport> {
  return withDirectory(async (snapshots) => {
    await writeSnapshots(snapshots, SNAPSHOTS, false);
    const report: SweepReport = {};
    for (let pages = STORE_PAGES_MIN; report["done"] === undefined; pages += step) {
      const directory = join(snapshots, String(pages));
      const store = { databaseBytesMax: pages * PAGE_BYTES };
      const { acknowledged, end } = await runScript({
        directory,
        snapshots,
        store,
      });
      await examine({ directory, snapshots, acknowledged }).catch((cause) => {
        throw new Error(`${pages} pages, ${acknowledged} steps, ${end}: ${cause}`, { cause });
      });
      tally(report, end);
    }
    return report;
  });
}

/** Runs the follower script. Returns the number of acknowledged steps and the outcome. */
async function runScript(options: FollowerOptions): Promise<{ acknowledged: number; end: string }> {
  let acknowledged = 0;
  let follower: Follower | undefined;
  try {
    follower = await Follower.open(options);
    for (const step of SCRIPT) {
      if (step.kind === "restart") {
        await follower.stop();
        follower = await Follower.open(options);
        acknowledged++;
        continue;
      }
      await follower.acknowledge(step);
      acknowledged++;
      await follower.settle(step.kind === "append" ? step.commit : step.index, step.term);
    }
    await follower.stop();
    return { acknowledged, end: "done" };
  } catch (error) {
    await follower?.stop();
    for (let cause = error; cause instanceof RaftError; cause = cause.cause) {
      if (cause.code === "KV_STORAGE") return { acknowledged, end: cause.code };
    }
    throw error;
  }
}
