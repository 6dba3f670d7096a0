/**
 * A torture run of the SQL database, with the workload and the checker of its simulation. Each round
 * has a new cluster, because the checker replays a database's writes from the first one.
 *
 * @module
 */

import { appendFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { RandomStream } from "../../../../src/sim/mod.ts";
import { type Response, SqlHistory } from "../../sql/history.ts";
import { OPERATION_KINDS, OPERATION_WEIGHTS, type OperationKind } from "../../sql/workload.ts";
import { TIMEOUT_MS } from "../../wait.ts";
import { TortureCluster } from "../cluster.ts";
import { storageProblems, untilDone, type Wait } from "../convergence.ts";
import { settleMembers } from "../membership.ts";
import { Nemesis } from "../nemesis.ts";
import { TortureFailure, type TortureOptions } from "../run.ts";
import { call, SQL_PROGRAM } from "./program.ts";

const NODES = 3;
const CALL_TIMEOUT_MS = 10_000;
const BACKOFF_MS = 50;

type Options = Omit<TortureOptions, "keys">;

/** Statistics of a run. */
export interface SqlTortureReport {
  rounds: number;
  faultMs: number;
  elections: number;
  snapshots: number;
  /** Operations by outcome. An `unanswered` one went to a process that was down or was killed. */
  readonly responses: Record<Response["type"] | "unanswered", number>;
  readonly faults: Record<string, number>;
}

/**
 * Runs the torture test of the SQL database.
 *
 * @throws TortureFailure if any check fails.
 */
export async function tortureSql(options: Options): Promise<SqlTortureReport> {
  const { clients, directory: parent = tmpdir() } = options;
  const responses = { committed: 0, observed: 0, failed: 0, unknown: 0, unanswered: 0 };
  const report = { rounds: 0, faultMs: 0, elections: 0, snapshots: 0, responses, faults: {} };
  mkdirSync(parent, { recursive: true });
  while (report.faultMs < options.seconds * 1000) {
    const seed = options.seed + report.rounds++;
    const left = Math.ceil(options.seconds - report.faultMs / 1000);
    const seconds = Math.min(left, options.roundSeconds);
    const directory = mkdtempSync(join(parent, `flaredb-torture-${seed}-`));
    const cluster = await TortureCluster.start(directory, NODES, true, SQL_PROGRAM);
    const round = new Round(cluster, report);
    try {
      await round.run({ ...options, seed, seconds }, directory);
    } catch (error) {
      writeFileSync(join(directory, "history.json"), JSON.stringify(round.history.events));
      const args = `--seed ${seed} --seconds ${seconds} --round-seconds ${seconds}`;
      throw new TortureFailure(directory, `--sql ${args} --clients ${clients}`, error);
    } finally {
      await cluster.close();
    }
    if (options.keep !== true) rmSync(directory, { recursive: true, force: true });
    options.log?.(`round ${report.rounds}: ${responses.committed} commits so far`);
  }
  return report;
}

/** Formats the report of a run that has passed. */
export function describeSql(report: SqlTortureReport): string {
  const list = (counts: Record<string, number>) =>
    Object.entries(counts).map(([name, count]) => `${count} ${name}`).join(", ");
  return [
    `passed: ${report.rounds} rounds, strictly serializable`,
    `  operations: ${list(report.responses)}`,
    `  faults for ${(report.faultMs / 1000).toFixed(0)} s: ${list(report.faults)}`,
    `  ${report.elections} elections, ${report.snapshots} snapshots installed`,
  ].join("\n");
}

class Round {
  readonly history = new SqlHistory();
  readonly #cluster: TortureCluster;
  readonly #report: SqlTortureReport;
  readonly #wait: Wait;
  #isOver = false;

  constructor(cluster: TortureCluster, report: SqlTortureReport) {
    this.#cluster = cluster;
    this.#report = report;
    this.#wait = {
      endpoints: cluster.endpoints,
      timeoutMs: TIMEOUT_MS,
      check: () => cluster.check(),
    };
  }

  async run({ seed, seconds, clients }: Options, directory: string): Promise<void> {
    const [cluster, report] = [this.#cluster, this.#report];
    await this.#onEveryMember("migrate", (endpoint) => call(targetOf(endpoint), "migrate"));
    const note = (text: string) =>
      appendFileSync(join(directory, "faults.log"), `${new Date().toISOString()} ${text}\n`);
    const nemesis = new Nemesis(cluster, seed, note);
    const load = Array.from({ length: clients }, (_, at) => this.#load(new RandomStream(seed, at)));
    const start = performance.now();
    await nemesis.run(seconds * 1000).finally(() => this.#isOver = true);
    report.faultMs += Math.max(seconds * 1000, performance.now() - start);
    await Promise.all(load);
    await this.#check(new RandomStream(seed, clients));
    report.elections += cluster.elections;
    report.snapshots += cluster.snapshotsToNew + cluster.snapshotsToLagging;
    for (const [kind, count] of Object.entries(nemesis.counts)) {
      report.faults[kind] = (report.faults[kind] ?? 0) + count;
    }
  }

  async #check(random: RandomStream): Promise<void> {
    const cluster = this.#cluster;
    cluster.check();
    await settleMembers(cluster, this.#wait);
    await this.#onEveryMember(
      "commit a transaction",
      async (endpoint) =>
        await this.#perform(endpoint, "increments", random) === "committed" || undefined,
    );
    // A write whose outcome is unknown may still commit between two of these reads.
    const contents = await untilDone(this.#wait, () => "the members' rows differ", async () => {
      const all = await Promise.all(cluster.endpoints.map((it) => call(targetOf(it), "contents")));
      return new Set(all.map(String)).size === 1 ? all[0] : undefined;
    });
    this.history.check(contents);
    const ends = await cluster.stop();
    if (ends.some((how) => how !== "exit code 0")) {
      throw new Error(`the nodes did not stop cleanly: ${ends.join(", ")}`);
    }
    cluster.problems.push(...await storageProblems(cluster.directories));
    cluster.check();
  }

  async #load(random: RandomStream): Promise<void> {
    const weights = Object.values(OPERATION_WEIGHTS);
    while (!this.#isOver) {
      const endpoint = random.pick(this.#cluster.endpoints);
      // Clients that chose a member for each call would soon all be waiting for a faulty one.
      for (let left = 50; left > 0 && !this.#isOver; left--) {
        const type = await this.#perform(
          endpoint,
          OPERATION_KINDS[random.weighted(weights)],
          random,
        );
        if (type !== "committed" && type !== "observed") break;
      }
      await sleep(BACKOFF_MS);
    }
  }

  async #perform(endpoint: string, kind: OperationKind, random: RandomStream) {
    const operation = { id: this.history.call(), kind, seed: random.epoch() };
    const response = await call(targetOf(endpoint), "perform", operation, random.between(20, 3_000))
      .catch(() => undefined);
    if (response !== undefined) this.history.respond(operation.id, response);
    this.#report.responses[response?.type ?? "unanswered"]++;
    return response?.type;
  }

  /** Repeats an action on each member until it returns a value. */
  async #onEveryMember(action: string, run: (endpoint: string) => Promise<unknown>): Promise<void> {
    await Promise.all(
      this.#cluster.endpoints.map((endpoint) =>
        untilDone(this.#wait, () => `${endpoint} does not ${action}`, () => run(endpoint))
      ),
    );
  }
}

function targetOf(endpoint: string) {
  return { endpoint, timeoutMs: CALL_TIMEOUT_MS };
}
