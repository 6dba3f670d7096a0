/**
 * Three members of a SQL database in one process. As a stand-in for a runaway write, `apply` blocks
 * forever in an entry that contains `RUNAWAY`.
 */

import { Buffer } from "node:buffer";
import { writeSync } from "node:fs";
import process from "node:process";
import { openDatabase, SqliteMachine } from "../../src/api/sqlite.ts";
import { MemoryNetwork } from "../../src/transport/mod.ts";
import { until } from "../harness/wait.ts";

const RUNAWAY = "UPDATE t SET a = ?";
const [root, mode] = process.argv.slice(2);
const print = (line: string) => void writeSync(1, `${line}\n`);

const { apply } = SqliteMachine.prototype;
SqliteMachine.prototype.apply = function (batch) {
  const isFatal = batch.commands.some(({ bytes }) => Buffer.from(bytes).includes(RUNAWAY));
  if (!isFatal || mode === "fixed") return apply.call(this, batch);
  // The members share a thread, so only the last one can block it.
  if (++stalled === 3 && mode === "restart") block();
  return new Promise(() => {});
};
let stalled = 0;

function block(): void {
  print("stalled");
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
}

const network = new MemoryNetwork();
const members = { 1: "127.0.0.1:1", 2: "127.0.0.1:2", 3: "127.0.0.1:3" };
const all = await Promise.all([1, 2, 3].map((id) => {
  return openDatabase({
    id,
    cluster: "runaway",
    data: `${root}/${id}`,
    members,
    tickMs: 30,
    transport: () => network.transport(id),
    logger: { debug() {}, info() {}, warn: print, error: print },
  });
}));
const [db, other] = all.map((member) => member.with({ timeoutMs: 60_000 }));
const insert = (value: number, member = db) => member.run("INSERT INTO t VALUES (?)", value);
if (mode === "write") {
  await db.migrate(["CREATE TABLE t (a)"]);
  await insert(1);
  // Opens the session of the other member, which it could not do while stalled.
  await insert(2, other);
  // Concurrent writes share an entry, and are discarded together.
  void Promise.all([db.run(RUNAWAY, "secret"), insert(3)]);
  await until("the stall", () => stalled === 3);
  // A recovery must also discard a later entry that every member has stored.
  const { lastIndex } = other.node.status();
  void insert(5, other);
  await until("the later entry", () =>
    all.some(({ node }) => {
      const { progress } = node.status();
      return progress && [...progress.values()].every(({ matchIndex }) => matchIndex > lastIndex);
    }));
  block();
}
await insert(4);
for (const member of all) {
  const rows = await member.with({ timeoutMs: 60_000 }).all("SELECT a FROM t ORDER BY rowid");
  print(`rows ${rows.map(({ a }) => a)}`);
}
await Promise.all(all.map(({ node }) => node.stop({ handoverMs: 0 })));
