/**
 * The SQL databases among the fixtures, whose logs hold every kind of entry. They are standalone,
 * because a cluster's member refuses to replay a transaction of another SQLite build.
 */
import assert from "node:assert/strict";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Database, openDatabase } from "../../src/api/sqlite.ts";
import type { Entry } from "../../src/embed/sqlite_machine/mod.ts";
import { sqlEntry } from "../harness/sql_entry.ts";
import { withDirectory } from "../harness/temporary_directory.ts";
import { withResource } from "../harness/with_resource.ts";
import { CONTINUOUS, untilFullBackup } from "./continuous.ts";

/** The first is in the database file and the full backups. The second is only in the log. */
export const SQL_MIGRATIONS = [
  "CREATE TABLE facts (id INTEGER PRIMARY KEY, name TEXT UNIQUE, value)",
  { name: "notes", sql: "ALTER TABLE facts ADD note TEXT; UPDATE facts SET note = 'migrated'" },
];

/** Returns the whole state in a form that JSON preserves. */
export const FACTS_SQL = "SELECT id, name, quote(value) AS value, note FROM facts ORDER BY id";

const insert = (value = "?") => `INSERT INTO facts (name, value) VALUES (?, ${value})`;

async function writeEveryKind(db: Database): Promise<void> {
  await db.migrate(SQL_MIGRATIONS);
  const values = {
    null: null,
    integer: -(2n ** 63n),
    real: 1.5,
    text: "✓",
    blob: Uint8Array.of(0, 255),
  };
  await db.batch(Object.entries(values).map((args) => ({ sql: insert(), args, changes: 1 })));
  for (const call of ["random()", "randomblob(8)", "datetime('now')"]) {
    await db.run(insert(call), call);
  }
  await db.with({ background: true }).run(insert(), "background", 1);
  const sum = "(WITH RECURSIVE n(i) AS (VALUES (1) UNION SELECT i + 1 FROM n WHERE i < 4) " +
    "SELECT sum(i) FROM n)";
  await db.with({ recursiveWrites: true }).run(insert(sum), "recursive");
  await db.with({ term: db.node.status().term }).run(insert(), "current term", 1);
  await assert.rejects(db.batch([{ sql: insert(), args: ["failed", 1], changes: 2 }]));

  // Its entry has digests of each type of value and of an error, a change count and a rowid.
  await db.transaction(async (tx) => {
    await tx.all("SELECT name, value FROM facts ORDER BY id");
    await assert.rejects(tx.run(insert(), "text", "duplicate"), /UNIQUE/);
    const { changes, lastInsertRowid } = await tx.run(insert("random() || unixepoch()"), "seeded");
    await tx.run(insert(), "transaction", `${changes} ${lastInsertRowid}`);
  });

  // The API produces these entries only with other options, or in a cluster.
  const entry = (name: string, fields?: Partial<Entry>) => ({
    ...sqlEntry([insert("1"), name]),
    ...fields,
  });
  const first = entry("first of a group");
  await db.node.propose([
    first,
    entry("follows", { kind: "transaction", follows: first.id }),
    entry("conflict", { kind: "transaction", follows: first.id }),
    entry("fenced", { term: 99 }),
  ]);
  await db.node.propose([{
    ...sqlEntry([insert('"quoted"'), "quotes"]),
    doubleQuotedStrings: true,
  }]);
  for (const ends of [false, true]) {
    const turn = { member: 1, ends, requestMs: ends ? 0 : 10, isExclusive: !ends };
    await db.node.propose([{ ...sqlEntry(), id: "", turn }]);
  }
}

/** Records the data directory `sql`, the continuous backups `sql-*`, and their rows in `sql.json`. */
export async function recordSql(root: string): Promise<void> {
  const rows: Record<string, unknown> = {};
  for (const [name, key] of Object.entries(CONTINUOUS)) {
    const backup = { url: join(root, `sql-${name}`), key };
    await withDirectory(async (data) => {
      await withResource(await openDatabase({ data }), async (db) => {
        await db.migrate(SQL_MIGRATIONS.slice(0, 1));
        await db.run(insert(), "saved", 1);
      });
      const saved = readFileSync(join(data, "app.db"));
      await withResource(await openDatabase({ data, backup }), async (db) => {
        await untilFullBackup(backup);
        await writeEveryKind(db);
        rows[`sql-${name}`] = await db.all(FACTS_SQL);
      });
      if (key !== undefined) return;
      // With the earlier database file, a reader must replay the log.
      writeFileSync(join(data, "app.db"), saved);
      cpSync(data, join(root, "sql"), { recursive: true });
      rows.sql = rows[`sql-${name}`];
    });
  }
  writeFileSync(join(root, "sql.json"), JSON.stringify(rows));
}
