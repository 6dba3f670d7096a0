/**
 * One member in the divergence benchmark. Arguments: its ID, its data directory and the ports of all
 * members. Each line of input calls a method of `API`, and is answered with a line of JSON.
 *
 * @module
 */

import { statSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { createInterface } from "node:readline";
import { open } from "../../../mod.ts";
import { Comparison } from "../../../src/node/divergence/comparison.ts";
import { DivergenceMonitor } from "../../../src/node/requests/divergence_monitor.ts";
import { SqliteMachine } from "../../../src/embed/sqlite_machine/mod.ts";
import { describe, LoopProbe, quantile } from "./probe.ts";

const CLIENTS = 64;
const FILL_ROWS = 2_000;
const MIB = 1024 * 1024;

const FILL_SQL = "WITH RECURSIVE n (i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < ?) " +
  "INSERT INTO accounts (balance, note) SELECT i, printf('%0200d', i) FROM n";
const UPDATE_SQL = "UPDATE accounts SET balance = balance + 1 WHERE id = ?";

// Detection has no option. Without these two methods, nothing is recorded, sent or compared.
let isDetecting = true;
let rounds = 0;
const { applied, judge } = Comparison.prototype;
const { tick } = DivergenceMonitor.prototype;
Comparison.prototype.applied = function (batch, results, isCheck) {
  if (isDetecting) applied.call(this, batch, results, isCheck);
};
DivergenceMonitor.prototype.tick = function (now) {
  if (isDetecting) tick.call(this, now);
};
Comparison.prototype.judge = function (query, reports, isComplete) {
  rounds++;
  return judge.call(this, query, reports, isComplete);
};

const [id, data, ...ports] = process.argv.slice(2);
const path = join(data, "app.db");
const machine = new SqliteMachine({
  path,
  schema: "CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance INTEGER, note TEXT)",
  apply: (db, row: number | "fill") =>
    void (row === "fill" ? db.run(FILL_SQL, FILL_ROWS) : db.run(UPDATE_SQL, row)),
});
const members = Object.fromEntries(ports.map((port, at) => [at + 1, `127.0.0.1:${port}`]));
const logger = { debug() {}, info() {}, warn() {}, error: console.error };
const node = await open({ id: Number(id), cluster: "bench", data, members, machine, logger });

let probe: LoopProbe | undefined;
let rows = 0;
let isWriting = false;
let clients: Promise<unknown> = Promise.resolve();
const load = { writes: 0, failures: 0, latencyMsMax: 0 };

async function runClient(): Promise<void> {
  while (isWriting) {
    const start = performance.now();
    await node.propose(1 + Math.floor(Math.random() * rows))
      .then(() => load.writes++, () => load.failures++);
    load.latencyMsMax = Math.max(load.latencyMsMax, performance.now() - start);
  }
}

const API = {
  async status() {
    await node.read({ timeoutMs: 600_000 });
    const { term, role } = node.status();
    return { term, role, mib: Math.round(statSync(path).size / MIB) };
  },
  async fill(mib: number) {
    while (rows === 0 || statSync(path).size < mib * MIB) {
      await node.propose("fill", { timeoutMs: 600_000 });
      rows += FILL_ROWS;
    }
  },
  /** Starts or stops clients that update random rows. */
  async write(isOn: boolean) {
    isWriting = isOn;
    await clients;
    if (!isOn) return;
    load.latencyMsMax = 0;
    clients = Promise.all(Array.from({ length: CLIENTS }, runClient));
  },
  /** Returns cumulative counters, and turns detection on or off. */
  sample(detects: boolean) {
    isDetecting = detects;
    const { user, system } = process.cpuUsage();
    return { ...load, rounds, cpuUs: user + system, timeMs: performance.now() };
  },
  /** Returns the event loop delay since the previous call. */
  delay() {
    const delays = (probe ??= new LoopProbe()).take();
    return { text: describe(delays), msMax: quantile(delays, 1) };
  },
  async check() {
    const result = await node.checkReplicas();
    return { ...result, walMib: Math.round(statSync(`${path}-wal`).size / MIB) };
  },
  /** Returns whether the WAL has been checkpointed up to `index`. */
  isDurable: (index: number) => machine.durableIndex() >= index,
};

/** The methods that a member serves. */
export type MemberApi = typeof API;

for await (const line of createInterface({ input: process.stdin })) {
  const [method, argument] = JSON.parse(line) as [keyof MemberApi, never];
  console.log(JSON.stringify(await API[method](argument) ?? null));
}
process.exit();
