/**
 * Fault sweep: repeats scripted runs while `strace` fails a different system call each time (the
 * n-th sync, write, open, truncate, unlink or rename) with EIO or ENOSPC. The scripts cover the log,
 * a log and a store restarted after a kill (`restart.ts`, `store_restart.ts`),
 * and a follower that installs snapshots (`follower_script.ts`).
 *
 * Each run must complete or stop with a typed error. The disk must then match one state of the run,
 * including all acknowledged writes, and a follower must be able to resume from that state.
 *
 *     deno task sweep fault                              every call
 *     deno task sweep fault --count 20                   20 calls, spread evenly over the kinds
 *     deno task sweep fault --only openat                every call of one kind
 *     node tests/harness/sweeps/fault_sweep.ts --jobs 2  on Node, two concurrent runs
 *
 * @module
 */

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { verifyStorage } from "../../../src/storage/sqlite/mod.ts";
import { type FaultSweepOptions, runOneFault, type Scenario, sweepFaults } from "./faults.ts";
import { writeSnapshots } from "./follower.ts";
import { examine } from "./follower_checks.ts";
import { SCRIPT, SNAPSHOTS } from "./follower_script.ts";
import { createCrashedLog, restartStepOf } from "./restart.ts";
import { createCrashedStore, expectedResponses, hasLog, storeStepOf } from "./store_restart.ts";
import {
  commandOf,
  type ProcessResult,
  runAsTask,
  straceMissing,
  type SweepReport,
} from "./sweep.ts";
import { withDirectory } from "../temporary_directory.ts";
import { expectedStates, stepOf } from "./workload.ts";

const STEPS = 24;

/** Serial numbers of the attempts to receive a snapshot. Each attempt uses a new file. */
const RECEIVE_ATTEMPTS = [1, 2, 3];

/**
 * Injects faults into every script, one per run.
 *
 * @throws if a run ends in an invalid state or with an untyped error.
 */
export function faultSweep(options: FaultSweepOptions): Promise<SweepReport> {
  return withDirectory(async (parent) => {
    const states = await expectedStates(STEPS);
    const [small, large] = [join(parent, "small"), join(parent, "large")];
    mkdirSync(small);
    mkdirSync(large);
    await writeSnapshots(small, SNAPSHOTS, false);
    await writeSnapshots(large, SNAPSHOTS, true);
    const scenarios = [
      logScenario(states),
      // In the scenario above, the event loop's n-th call precedes the disk thread's.
      {
        ...logScenario(states),
        name: "log's checkpoints",
        paths: (directory: string) => [`${directory}/raft.db`],
        calls: ["fsync", "pwrite64"] as const,
      },
      RESTARTED_LOG,
      restartedStore(parent),
      ...followerScenarios(small, large),
    ];
    return await sweepFaults(parent, scenarios, options);
  });
}

const LOG_FILES = ["", "/raft.db", "/raft.db-wal", "/raft.db-journal", "/lock.db"];

/** Outcome of each injected fault that SQLite would not report by default. */
export interface HiddenFaults {
  /** Failed journal sync while a new log database switches to WAL mode. */
  readonly logCreation: string | undefined;
  /** Failed journal sync while a new store switches to WAL mode. */
  readonly storeCreation: string | undefined;
  /** Failed open of the lock file (or, for `log`, the log). SQLite falls back to read-only. */
  readonly lock: string | undefined;
  readonly log: string | undefined;
  /** Failed sync of the WAL left by a killed process, before SQLite opens it. */
  readonly logRewriting: string | undefined;
  /** Failed sync of the store's WAL while its connection is configured. */
  readonly storeOpening: string | undefined;
  /** Failed sync of the store's WAL at a checkpoint. Closing the store must not retry the sync. */
  readonly storeCheckpoint: string | undefined;
}

/** Injects each fault of {@linkcode HiddenFaults} in a separate run. */
export function hiddenFaults(): Promise<HiddenFaults> {
  return withDirectory(async (parent) => {
    await writeSnapshots(parent, SNAPSHOTS, false);
    const fault = (file: string, call: "fsync" | "openat", when: number) =>
      runOneFault(
        join(parent, "run"),
        {
          name: file,
          paths: (directory) => [join(directory, file)],
          command: (directory) => commandOf("processes/follower.ts", [directory, parent]),
          check: () => Promise.resolve(""),
        },
        call,
        when,
      );
    const restarted = (scenario: Scenario, file: string, when: number) =>
      runOneFault(
        join(parent, "restart"),
        { ...scenario, paths: (directory) => [join(directory, file)] },
        "fsync",
        when,
      );
    const store = restartedStore(parent);
    return {
      logCreation: await fault("raft.db-journal", "fsync", 1),
      storeCreation: await fault("kv.db-journal", "fsync", 1),
      // Fail these opens at the restart, when the lock and log files already exist.
      lock: await fault("lock.db", "openat", LOCK_OPENINGS),
      log: await fault("raft.db", "openat", LOG_OPENINGS),
      logRewriting: await restarted(RESTARTED_LOG, "raft.db-wal", 1),
      storeOpening: await restarted(store, "kv.db-wal", 2),
      storeCheckpoint: await restarted(store, "kv.db-wal", SYNCS_BEFORE_FLUSH + 1),
    };
  });
}

/**
 * Ordinals of SQLite's read-write `openat` of the lock and the log at the follower's second start.
 * The counts include the preceding calls that create the file if it is missing.
 */
const LOCK_OPENINGS = 4;
const LOG_OPENINGS = 7;

/** Syncs of the store's WAL before the first flush: rewrite, checkpoint and WAL restart. */
const SYNCS_BEFORE_FLUSH = 3;

/** Scenario that writes only to the log. */
function logScenario(states: readonly string[]): Scenario {
  return {
    name: "log",
    paths: (directory) => LOG_FILES.map((name) => directory + name),
    command: (directory) => commandOf("processes/workload.ts", [directory, String(STEPS)]),
    check: (directory, result) => checkLog(directory, result, (image) => stepOf(image, states)),
  };
}

const RESTART_STEPS = 4;

/** Scenario that resumes from the log of a killed process. */
const RESTARTED_LOG: Scenario = {
  name: "restarted log",
  paths: (directory) => LOG_FILES.map((name) => directory + name),
  command: (directory) =>
    commandOf("processes/restart.ts", ["log", directory, String(RESTART_STEPS)]),
  prepare: async (directory) => void await createCrashedLog(directory),
  check: (directory, result) => checkLog(directory, result, restartStepOf),
};

/** Scenario that resumes from the store of a killed process. */
function restartedStore(parent: string): Scenario {
  const responses = expectedResponses(join(parent, "model"), RESTART_STEPS);
  return {
    name: "restarted store",
    paths: (directory) => ["/kv.db", "/kv.db-wal"].map((name) => directory + name),
    command: (directory) =>
      commandOf("processes/restart.ts", ["store", directory, String(RESTART_STEPS)]),
    prepare: (directory) => void createCrashedStore(directory),
    check: (directory, result) => {
      const { end, acknowledged } = parseOutcome(
        result,
        /^(done|failed KV_\w+ (opening|running))$/,
      );
      if (end !== "done" && !hasLog(directory)) throw new Error("the store's WAL was deleted");
      expectStep(storeStepOf(directory, responses), acknowledged);
      return end;
    },
  };
}

async function checkLog(
  directory: string,
  result: ProcessResult,
  stepIn: (directory: string) => Promise<number>,
): Promise<string> {
  const { end, acknowledged } = parseOutcome(
    result,
    /^(done|failed STORAGE_\w+( opening| running)?)$/,
  );
  if (acknowledged > 0) {
    const { valid, problems } = verifyStorage({ directory });
    if (!valid) throw new Error(problems.join("\n"));
  }
  expectStep(await stepIn(directory), acknowledged);
  return end;
}

function parseOutcome(
  { code, lines }: ProcessResult,
  ends: RegExp,
): { end: string; acknowledged: number } {
  const end = lines.at(-1) ?? "";
  if (code !== 0 || !ends.test(end)) throw new Error("expected success or a typed error");
  return { end, acknowledged: acknowledgedBy(lines) };
}

function expectStep(step: number, acknowledged: number): void {
  if (step >= acknowledged && step <= acknowledged + 1) return;
  throw new Error(`recovered step ${step}, acknowledged step ${acknowledged}`);
}

/** Follower scenarios, one for each group of files. */
function followerScenarios(small: string, large: string): Scenario[] {
  const snapshotDirectory = "/snapshots";
  const arrivals = SNAPSHOTS.flatMap((index) =>
    RECEIVE_ATTEMPTS.flatMap((serial) =>
      ["arriving", "snapshot"].map((end) =>
        `${snapshotDirectory}/region-1-${index}-${serial}.${end}`
      )
    )
  );
  const restoring = ["", "-journal", "-wal"].map((suffix) => `/kv.db-restoring${suffix}`);
  const of = (
    name: string,
    files: readonly string[],
    { snapshots = small } = {},
  ): Scenario => ({
    name: `follower's ${name}`,
    paths: (directory) => files.map((file) => directory + file),
    command: (directory) => commandOf("processes/follower.ts", [directory, snapshots]),
    check: (directory, result) => checkFollower(directory, result, snapshots, snapshots === large),
  });
  return [
    of("log", LOG_FILES),
    of("store", ["/kv.db", "/kv.db-wal", "/kv.db-journal"]),
    of("snapshots", arrivals),
    of("snapshot directory", [snapshotDirectory]),
    of("new store", restoring),
    // Only large files are synced while they are still being written.
    { ...of("snapshot of a large state", arrivals, { snapshots: large }), calls: SYNCS },
    { ...of("new store of a large state", restoring, { snapshots: large }), calls: SYNCS },
  ];
}

const SYNCS = ["fsync", "fdatasync"] as const;

async function checkFollower(
  directory: string,
  { code, lines }: ProcessResult,
  snapshots: string,
  large: boolean,
): Promise<string> {
  const end = lines.at(-1) ?? "";
  const [, codes, phase, times] = /^failed ([A-Z_/]+) (opening|running) (\d+)$/.exec(end) ?? [];
  if (code !== 0 || (end !== "done" && codes === undefined)) {
    throw new Error("expected success or a typed error");
  }
  const acknowledged = acknowledgedBy(lines);
  if (end === "done" && acknowledged !== SCRIPT.length) throw new Error("the script is incomplete");
  // A failed open rejects without logging. Every failed snapshot attempt is logged.
  const expected = phase === "opening"
    ? 0
    : codes === "SNAPSHOT_STORE"
    ? RECEIVE_ATTEMPTS.length
    : 1;
  if (codes !== undefined && Number(times) !== expected) {
    throw new Error(`the failure was logged ${times} times instead of ${expected}`);
  }
  await examine({ directory, snapshots, acknowledged, large });
  return codes === undefined ? "done" : `failed ${codes} while ${phase}`;
}

function acknowledgedBy(lines: readonly string[]): number {
  return lines.filter((line) => /^\d+$/.test(line)).length;
}

if (import.meta.main) {
  const missing = straceMissing();
  const run = (count: number, seed: number, jobs: number, only: string) =>
    faultSweep({ count, seed, jobs, only });
  if (missing === false) await runAsTask("fault sweep", Infinity, run);
  else console.log(`fault sweep: skipped, ${missing}`);
}
