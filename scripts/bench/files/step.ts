/**
 * Runs one step of `deno task bench files`, and responds with its duration in seconds.
 *
 * @module
 */

import assert from "node:assert/strict";
import { rmSync, statSync } from "node:fs";
import process from "node:process";
import { createInterface } from "node:readline";
import {
  exportDatabase,
  importDatabase,
  restoreBackup,
  saveBackup,
} from "../../../src/api/backup.ts";
import { type Database, openDatabase } from "../../../src/api/sqlite.ts";
import { whileConnected } from "../../../src/base/sqlite.ts";

/** Rows of about 250 bytes. The index is in row order, which favors SQLite's integrity check. */
const SCHEMA = `CREATE TABLE events (id INTEGER PRIMARY KEY, time INTEGER NOT NULL, body TEXT);
  CREATE INDEX events_by_time ON events (time)`;
const INSERT = `WITH n (i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 10000)
  INSERT INTO events (time, body) SELECT ? + i, hex(randomblob(110)) FROM n`;

/** Opens a database, and waits until it has served a write. */
async function withDatabase(data: string, use?: (db: Database) => Promise<unknown>): Promise<void> {
  const db = await openDatabase({ data });
  assert.equal((await db.run("UPDATE events SET time = 0 WHERE id = 1")).changes, 1);
  await use?.(db);
  await db.close();
}

const STEPS = {
  create: (mib: number) =>
    whileConnected("source", {}, (database) => {
      database.driver.exec(SCHEMA);
      for (let bytes = 0; bytes < mib * 1024 * 1024; bytes = statSync("source").size) {
        database.run(INSERT, bytes);
      }
    }),
  reference: () =>
    whileConnected("source", {}, (database) => {
      database.run("VACUUM INTO 'output'");
      assert.deepEqual(database.integrityProblems(), []);
    }),
  async import() {
    await importDatabase({ from: "source", data: "data" });
    await withDatabase("data");
  },
  exportMember: () =>
    withDatabase("data", (db) => exportDatabase({ from: db.node, file: "output" })),
  save: () => withDatabase("data", (db) => saveBackup(db.node, "backup")),
  exportBackup: () => exportDatabase({ from: "backup", file: "output" }),
  async restore() {
    await restoreBackup({ from: "backup", data: "output", id: 1, voters: [1] });
    await withDatabase("output");
  },
};

/** Name of a step. Each needs the files of those before it. */
export type StepName = keyof typeof STEPS;

for await (const line of createInterface(process.stdin)) {
  const { step, directory, mib } = JSON.parse(line);
  process.chdir(directory);
  const start = performance.now();
  await STEPS[step as StepName](mib);
  const seconds = (performance.now() - start) / 1000;
  rmSync("output", { recursive: true, force: true });
  console.log(JSON.stringify(seconds));
}
