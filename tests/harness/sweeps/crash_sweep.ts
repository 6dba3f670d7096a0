/**
 * Crash sweep: repeatedly kills a node under write load with SIGKILL and restarts it on the same
 * data.
 *
 * After each kill, the data must verify, the hard state must not regress and no vote may change.
 * After each restart, every acknowledged put must be present and applied exactly once: keys are
 * unique, so every version is 1 and the revision counts the keys. The sweep also fails if too few
 * restarts encounter a partially applied or compacted log.
 *
 *     deno task sweep crash --count 500
 *
 * @module
 */

import { type ChildProcess, spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { verifyDataDirectory } from "../../../src/server/backup/mod.ts";
import type { HardState } from "../../../src/raft/mod.ts";
import { type RegionReport, withReadOnlyConnection } from "../../../src/storage/sqlite/mod.ts";
import { commandOf, runAsTask, SeededRandom, type SweepReport, tally } from "./sweep.ts";
import { withDirectory } from "../temporary_directory.ts";

/** Minimum puts a started node acknowledges before the kill, regardless of machine speed. */
const PUTS_MIN = 10;

/** Maximum random delay before a kill. */
const WRITING_MS_MAX = 150;

/** Timeout for node startup. Generous, to allow for busy machines. */
const TIMEOUT_MS = 180_000;

/** Minimum fraction of restarts that must encounter each case in {@linkcode COVERAGE}. */
const COVERAGE_FRACTION_MIN = 0.2;

/** Minimum number of kills at which coverage is enforced. */
const COVERAGE_KILLS_MIN = 25;

/** Recovery cases that the sweep must exercise. */
const COVERAGE = {
  applied: "restarts with a non-empty store",
  behind: "restarts that replayed puts onto a non-empty store",
  compacted: "restarts with a compacted log",
} as const;

/** The first index of a log that was never compacted: a new replica begins at index 1. */
const FIRST_INDEX = 2;

/** Free space that the log database retains. The excess is returned to the file system. */
const FREE_BYTES_KEPT = 4 * 1024 * 1024;

interface StoreState {
  /** State at startup, before log replay. */
  readonly found: { readonly revision: number; readonly firstIndex: number };
  readonly keys: readonly string[];
  readonly revision: number;
  /** The highest version of a key. */
  readonly version: number;
}

/** Kills a node `kills` times. Throws if any data is lost, duplicated or rolled back. */
export function crashSweep(kills: number, seed: number): Promise<SweepReport> {
  return withDirectory(async (directory) => {
    const random = new SeededRandom(seed);
    const acknowledged = new Set<string>();
    const report: SweepReport = {};
    let before: DiskState | undefined;
    for (let run = 0; run <= kills; run++) {
      const node = new CrashingNode(directory, run === kills ? "check" : String(run));
      const early = run < kills && run > 0 && random.once(8);
      if (early) await node.wait(random.below(WRITING_MS_MAX));
      else await node.started();
      if (!early && run < kills) {
        await node.waitForAcks(PUTS_MIN);
        await node.wait(random.below(WRITING_MS_MAX));
      }
      await (run < kills ? node.kill() : node.ended());
      if (node.state !== undefined) checkState(node.state, acknowledged, report);
      for (const key of node.acknowledged) acknowledged.add(key);
      tally(report, run === kills ? "last checks" : "kills");
      if (early) tally(report, "kills during startup");
      const after = checkData(directory, before);
      if (run < kills) tallyData(after, before, report);
      before = after ?? before;
    }
    report["puts acknowledged"] = acknowledged.size;
    report["final term"] = before?.region.hardState.currentTerm ?? 0;
    if (kills >= COVERAGE_KILLS_MIN) checkCoverage(kills, report);
    return report;
  });
}

/** Counts the maintenance work that a kill interrupted. */
function tallyData(
  after: DiskState | undefined,
  before: DiskState | undefined,
  report: SweepReport,
): void {
  if (after === undefined || before === undefined) return;
  if (after.leftoverRows > 0) tally(report, "kills before the rows of a compaction were deleted");
  if (after.freeBytes > FREE_BYTES_KEPT) tally(report, "kills with space reclamation pending");
  if (after.databaseBytes < before.databaseBytes) tally(report, "kills after space was reclaimed");
}

/** Throws if too few restarts exercised a recovery case. */
function checkCoverage(kills: number, report: SweepReport): void {
  for (const what of Object.values(COVERAGE)) {
    const times = report[what] ?? 0;
    if (times >= kills * COVERAGE_FRACTION_MIN) continue;
    throw new Error(`insufficient coverage: ${times} ${what} in ${kills} kills`);
  }
}

function checkState(
  { found: atStart, keys, revision, version }: StoreState,
  acknowledged: Set<string>,
  report: SweepReport,
): void {
  if (atStart.revision > 1) {
    tally(report, COVERAGE.applied);
    if (revision > atStart.revision) tally(report, COVERAGE.behind);
  }
  if (atStart.firstIndex > FIRST_INDEX) tally(report, COVERAGE.compacted);
  const found = new Set(keys);
  for (const key of acknowledged) {
    if (!found.has(key)) throw new Error(`put ${key} was acknowledged and is missing`);
  }
  if (version > 1 || revision !== keys.length + 1) {
    throw new Error(
      `an entry was skipped or applied twice: ${keys.length} keys, revision ${revision}, ` +
        `highest version ${version}`,
    );
  }
}

/** On-disk state after a kill. */
interface DiskState {
  readonly region: RegionReport;
  /** Number of compacted rows that await deletion. */
  readonly leftoverRows: number;
  readonly databaseBytes: number;
  readonly freeBytes: number;
}

/** Verifies the data directory and checks that the hard state has not regressed. */
function checkData(directory: string, before: DiskState | undefined): DiskState | undefined {
  if (!existsSync(join(directory, "raft.db"))) return before;
  const report = verifyDataDirectory(directory);
  // A kill during database creation leaves a database without tables.
  if (before === undefined && report.regions.length === 0) return undefined;
  if (!report.valid) throw new Error(report.problems.join("\n"));
  const [region] = report.regions;
  if (before !== undefined) checkHardState(region.hardState, before.region.hardState);
  const { databaseBytes, freeBytes = 0 } = report;
  return { region, leftoverRows: leftoverRows(directory), databaseBytes, freeBytes };
}

function checkHardState(now: HardState, old: HardState): void {
  const back = now.currentTerm < old.currentTerm || now.commitIndex < old.commitIndex;
  const changed = now.currentTerm === old.currentTerm && old.votedFor !== 0 &&
    now.votedFor !== old.votedFor;
  if (!back && !changed) return;
  throw new Error(`hard state regressed from ${JSON.stringify(old)} to ${JSON.stringify(now)}`);
}

/** Counts compacted rows that await deletion. Assumes a single region. */
function leftoverRows(directory: string): number {
  return withReadOnlyConnection(join(directory, "raft.db"), (database) => {
    const rows = database.prepare(
      'SELECT count(*) FROM raft_log_by_region WHERE "index" <= (SELECT truncated_index FROM raft_state)',
    );
    return rows.first()?.[0] as number;
  });
}

/** A node running in a child process. */
class CrashingNode {
  /** Store contents at startup, or undefined until the process prints them. */
  state: StoreState | undefined = undefined;
  readonly acknowledged: string[] = [];
  readonly #process: ChildProcess;
  readonly #exited: Promise<void>;
  readonly #started: Promise<void>;
  #errors = "";

  constructor(directory: string, run: string) {
    const [file, ...args] = commandOf("processes/crash.ts", [directory, run]);
    const child = spawn(file, args, {
      stdio: ["ignore", "pipe", "pipe"],
      env: { ...process.env, NODE_NO_WARNINGS: "1" },
    });
    this.#process = child;
    child.stderr.setEncoding("utf8").on("data", (text: string) => this.#errors += text);
    this.#exited = new Promise((resolve) => child.once("close", () => resolve()));
    let partial = "";
    this.#started = new Promise((resolve, reject) => {
      child.stdout.setEncoding("utf8").on("data", (text: string) => {
        const lines = (partial + text).split("\n");
        partial = lines.pop() ?? "";
        for (const line of lines) this.#handleLine(line);
        if (this.state !== undefined) resolve();
      });
      const fail = () => {
        child.kill("SIGKILL");
        reject(new Error(`the node did not start: ${this.#errors}`));
      };
      const timer = setTimeout(fail, TIMEOUT_MS);
      this.#exited.then(() => {
        clearTimeout(timer);
        fail();
      });
    });
    this.#started.catch(() => {});
  }

  /** Resolves once the process has printed its state. */
  started(): Promise<void> {
    return this.#started;
  }

  /** Resolves once the process has acknowledged `count` puts or exited. */
  async waitForAcks(count: number): Promise<void> {
    let isOver = false;
    this.#exited.then(() => isOver = true);
    while (this.acknowledged.length < count && !isOver) await this.wait(1);
  }

  wait(timeMs: number): Promise<void> {
    return new Promise((resolve) => setTimeout(resolve, timeMs));
  }

  /** Kills the process and waits until it has exited and its output is drained. */
  async kill(): Promise<void> {
    this.#process.kill("SIGKILL");
    await this.#exited;
  }

  /** Waits for the process to exit. */
  ended(): Promise<void> {
    return this.#exited;
  }

  #handleLine(line: string): void {
    if (line.startsWith("state ")) this.state = JSON.parse(line.slice("state ".length));
    else if (line.startsWith("ack ")) this.acknowledged.push(line.slice("ack ".length));
  }
}

if (import.meta.main) await runAsTask("crash sweep", 500, crashSweep);
