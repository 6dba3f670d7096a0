/**
 * A torture run: rounds of client load and faults, each followed by recovery and checks.
 *
 * @module
 */

import { appendFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TortureCluster } from "./cluster.ts";
import { storageProblems, untilAllServe, untilEqual, type Wait } from "./convergence.ts";
import { countDuring } from "./counters.ts";
import type { FaultKind } from "./faults.ts";
import { haveAllExpired, type LeaseCounts, LeaseWorkload } from "./leases.ts";
import { until } from "../wait.ts";
import { settleMembers } from "./membership.ts";
import type { KeyOperation } from "./model.ts";
import { Nemesis } from "./nemesis.ts";
import { Recorder } from "./recorder.ts";
import { Workload } from "./workload.ts";
import { historyToJson } from "../sim/history_json.ts";

const NODES = 3;
const TIMEOUT_MS = 120_000;
const KEYS_MS = 10_000;

/** Runs at least this long fail if no lagging member ever needed a snapshot. */
const RARE_SECONDS = 600;

/** Options for {@linkcode torture}. */
export interface TortureOptions {
  readonly seed: number;
  /** Total fault duration across all rounds. */
  readonly seconds: number;
  /** Fault duration per round. */
  readonly roundSeconds: number;
  readonly clients: number;
  /** Keys in use at a time. */
  readonly keys: number;
  /**
   * Parent of the run's directory.
   *
   * @default os.tmpdir()
   */
  readonly directory?: string;
  /**
   * Whether to keep the run's directory on success too.
   *
   * @default false
   */
  readonly keep?: boolean;
  /** Receives a progress line after each round. */
  readonly log?: (line: string) => void;
}

/** Statistics of a torture run. */
export interface TortureReport extends LeaseCounts {
  readonly seed: number;
  rounds: number;
  /** Actual fault duration. A round is extended until every fault kind has occurred and healed. */
  faultMs: number;
  operations: number;
  /** Operations that succeeded during the fault phases. */
  answered: number;
  unknown: number;
  failed: number;
  elections: number;
  /** Lower bound on the ReadIndex rounds that were pipelined during faults. */
  readRoundsPipelined: number;
  /** Snapshots installed by new members. */
  snapshotsToNew: number;
  /** Snapshots installed by lagging members. */
  snapshotsToLagging: number;
  /** Snapshot installations resumed after a kill. */
  snapshotsResumed: number;
  /** Voters added to replace members that were removed or lost their disk. */
  membersChanged: number;
  readonly faults: Record<FaultKind, number>;
  /** Longest interval without a successful operation. */
  longestUnavailableMs: number;
  /** The longest time from the end of the faults until every member served. */
  longestRecoveryMs: number;
  /** Total time spent checking histories. */
  checkMs: number;
  checkSteps: number;
  appliedIndex: number;
}

/** Thrown when a run fails. The run's directory is kept. */
export class TortureFailure extends Error {
  /** Directory with the data, logs, fault log and history. */
  readonly directory: string;

  /** @param replayArgs Command-line arguments that repeat the failed round. */
  constructor(directory: string, replayArgs: string, cause: unknown) {
    const what = cause instanceof Error ? cause.message : String(cause);
    super(
      `${what}\nkept: ${directory}\nto repeat the faults and operations (timing may ` +
        `differ): deno task torture ${replayArgs}`,
      { cause },
    );
    this.name = "TortureFailure";
    this.directory = directory;
  }
}

/**
 * Runs the torture test.
 *
 * @throws TortureFailure if any check fails.
 */
export async function torture(options: TortureOptions): Promise<TortureReport> {
  if (options.directory !== undefined) mkdirSync(options.directory, { recursive: true });
  const directory = mkdtempSync(
    join(options.directory ?? tmpdir(), `flaredb-torture-${options.seed}-`),
  );
  const run = new Run(options, directory);
  try {
    await run.run();
  } catch (error) {
    writeFileSync(join(directory, "history.json"), historyToJson(run.history));
    writeFileSync(join(directory, "report.json"), JSON.stringify({ ...run.report, options }));
    const { roundSeconds, clients, keys } = options;
    const replayArgs =
      `--seed ${run.seed} --seconds ${roundSeconds} --round-seconds ${roundSeconds} ` +
      `--clients ${clients} --keys ${keys}`;
    throw new TortureFailure(directory, replayArgs, error);
  } finally {
    await run.close();
  }
  if (options.keep !== true) rmSync(directory, { recursive: true, force: true });
  return run.report;
}

class Run {
  readonly report: TortureReport;
  readonly #options: TortureOptions;
  readonly #directory: string;
  #recorder = new Recorder();
  #cluster: TortureCluster | undefined;

  constructor(options: TortureOptions, directory: string) {
    this.#options = options;
    this.#directory = directory;
    this.report = {
      seed: options.seed,
      rounds: 0,
      faultMs: 0,
      operations: 0,
      answered: 0,
      unknown: 0,
      failed: 0,
      leaseRenewals: 0,
      leaseExpiries: 0,
      elections: 0,
      readRoundsPipelined: 0,
      snapshotsToNew: 0,
      snapshotsToLagging: 0,
      snapshotsResumed: 0,
      membersChanged: 0,
      faults: {} as Record<FaultKind, number>,
      longestUnavailableMs: 0,
      longestRecoveryMs: 0,
      checkMs: 0,
      checkSteps: 0,
      appliedIndex: 0,
    };
  }

  /** History of the current or most recent round. */
  get history(): readonly KeyOperation[] {
    return this.#recorder.operations;
  }

  /** Seed of the current or most recent round. A new run with this seed repeats the round. */
  get seed(): number {
    return this.#options.seed + Math.max(0, this.report.rounds - 1);
  }

  async run(): Promise<void> {
    const { seconds, roundSeconds } = this.#options;
    const cluster = this.#cluster = await TortureCluster.start(this.#directory, NODES);
    await untilAllServe(waitFor(cluster));
    while (this.report.faultMs < seconds * 1000) {
      const left = seconds - this.report.faultMs / 1000;
      await this.#round(cluster, Math.min(left, roundSeconds));
    }
    const ends = await cluster.stop();
    if (ends.some((how) => how !== "exit code 0")) {
      throw new Error(`the nodes did not stop cleanly: ${ends.join(", ")}`);
    }
    cluster.check();
    const problems = await storageProblems(cluster.directories);
    if (problems.length > 0) throw new Error(problems.join("\n"));
    if (seconds >= RARE_SECONDS && this.report.snapshotsToLagging === 0) {
      throw new Error("no member lagged enough to need a snapshot");
    }
  }

  async close(): Promise<void> {
    await this.#cluster?.close();
  }

  async #round(cluster: TortureCluster, seconds: number): Promise<void> {
    const { clients, keys, log } = this.#options;
    const round = this.report.rounds++;
    const { seed } = this;
    const recorder = this.#recorder = new Recorder();
    const { endpoints } = cluster;
    const prefix = `round-${round}`;
    const workload = new Workload(
      { seed, endpoints, clients, keys, keysMs: KEYS_MS, prefix, recorder },
    );
    const nemesis = new Nemesis(cluster, seed, (text) => this.#note(text));
    workload.start();
    const leases = new LeaseWorkload(seed, endpoints, this.report);
    let recoveryMs = 0;
    try {
      const start = performance.now();
      this.report.readRoundsPipelined += await countDuring(
        endpoints,
        "peer.readRoundsPipelined",
        nemesis.run(seconds * 1000),
      );
      this.report.faultMs += performance.now() - start;
      this.#note("all faults healed");
      recoveryMs = await untilAllServe(waitFor(cluster));
      this.#note("all members serve");
      this.report.longestRecoveryMs = Math.max(this.report.longestRecoveryMs, recoveryMs);
    } finally {
      await Promise.all([workload.stop(), leases.stop()]);
    }
    this.#note("no calls in flight");
    await settleMembers(cluster, waitFor(cluster));
    this.#note("the member list matches the running nodes");
    await until("abandoned leases to expire", () => haveAllExpired(endpoints), TIMEOUT_MS, 250);
    const [state] = await untilEqual(waitFor(cluster));
    this.#note("all members are in the same state");
    const { problem, steps, milliseconds } = await workload.check(TIMEOUT_MS);
    this.#add(nemesis, workload, recorder);
    const { elections, snapshotsToNew, snapshotsToLagging, snapshotsResumed } = cluster;
    const snapshots = { snapshotsToNew, snapshotsToLagging, snapshotsResumed };
    Object.assign(this.report, { elections, ...snapshots, appliedIndex: state.appliedIndex });
    cluster.appliedIndex = state.appliedIndex;
    cluster.check();
    this.report.checkSteps += steps;
    this.report.checkMs += milliseconds;
    if (problem !== undefined) throw new Error(problem);
    log?.(
      `round ${
        round + 1
      }: ${recorder.operations.length} operations, ${recorder.unknown} unknown, ` +
        `${elections} elections and ${
          snapshotsToNew + snapshotsToLagging
        } snapshots so far, members ${cluster.ids}, recovered in ${recoveryMs.toFixed(0)} ms, ` +
        `checked in ${milliseconds.toFixed(0)} ms`,
    );
  }

  #add(nemesis: Nemesis, workload: Workload, recorder: Recorder): void {
    const { report } = this;
    report.operations += recorder.operations.length;
    report.answered += workload.counts.succeeded;
    report.unknown += recorder.unknown;
    report.failed += workload.counts.failed;
    const { longestUnavailableMs } = workload.counts;
    report.longestUnavailableMs = Math.max(report.longestUnavailableMs, longestUnavailableMs);
    for (const [kind, count] of Object.entries(nemesis.counts) as [FaultKind, number][]) {
      report.faults[kind] = (report.faults[kind] ?? 0) + count;
    }
    report.membersChanged = report.faults["lost disk"] + report.faults.removal;
  }

  #note(text: string): void {
    const at = new Date().toISOString().slice(11, 23);
    appendFileSync(join(this.#directory, "faults.log"), `${at} ${text}\n`);
  }
}

function waitFor(cluster: TortureCluster): Wait {
  return { endpoints: cluster.endpoints, timeoutMs: TIMEOUT_MS, check: () => cluster.check() };
}
