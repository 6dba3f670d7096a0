import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import { Database, SqliteMachine } from "../../../src/api/sqlite.ts";
import { TestCluster } from "../../../src/api/testing.ts";
import { integrationTest } from "../../harness/tiers.ts";
import { withResource } from "../../harness/with_resource.ts";
import { sqlCluster } from "../database/support.ts";
import { rejected, summaryOf, withReplicas } from "./support.ts";

const PONDS = `
  CREATE TABLE pond (id INTEGER PRIMARY KEY AUTOINCREMENT, label TEXT);
  CREATE TABLE duck (id INTEGER PRIMARY KEY,
    pond INTEGER REFERENCES pond ON DELETE CASCADE ON UPDATE CASCADE);
  INSERT INTO pond VALUES (1, 'north'); INSERT INTO duck VALUES (7, 1)`;

/** Migrations that run one after another. */
const HISTORY = [
  "PRAGMA foreign_key_check; PRAGMA journal_mode = WAL; PRAGMA table_info(pond); PRAGMA quick_check",
  `BEGIN; PRAGMA defer_foreign_keys = ON;
    INSERT INTO duck VALUES (8, 2); INSERT INTO pond VALUES (2, NULL); COMMIT`,
  'UPDATE pond SET label = "south"',
  "BEGIN IMMEDIATE TRANSACTION; UPDATE pond SET label = 'east'; END TRANSACTION",
  `CREATE TEMP TABLE tally AS SELECT count(*) AS n FROM duck;
    CREATE TEMP TRIGGER copy AFTER UPDATE ON tally BEGIN UPDATE pond SET label = new.n; END;
    CREATE TABLE found (id); UPDATE tally SET n = n + 1`,
  `CREATE VIRTUAL TABLE finder USING fts5(label, content=pond);
    INSERT INTO finder (finder) VALUES ('rebuild');
    INSERT INTO finder (finder, rowid, label) VALUES ('delete', 1, '3');
    INSERT INTO found SELECT rowid FROM finder('3'); DROP TABLE finder`,
  "UPDATE sqlite_sequence SET seq = 40; INSERT INTO pond VALUES (NULL, 'west')",
  "PRAGMA foreign_keys = OFF; UPDATE pond SET label = 'west'",
  `PRAGMA foreign_keys = OFF; DELETE FROM pond WHERE id = 1; INSERT INTO pond VALUES (1, 'new');
    PRAGMA foreign_keys = ON; DELETE FROM pond WHERE id = 2; UPDATE pond SET id = id + 2`,
  `PRAGMA foreign_keys = OFF; PRAGMA legacy_alter_table = ON; ALTER TABLE pond RENAME TO old;
    CREATE TABLE pond (id INTEGER PRIMARY KEY, label); INSERT INTO pond SELECT * FROM old;
    DROP TABLE old`,
  "ALTER TABLE pond RENAME TO lake; ANALYZE; REINDEX; PRAGMA optimize; VACUUM; PRAGMA user_version = 7",
  `CREATE TABLE tree (id PRIMARY KEY, up REFERENCES tree ON DELETE CASCADE ON UPDATE CASCADE,
      UNIQUE (id, up));
    CREATE TABLE leaf (a, b, c DEFAULT 5 REFERENCES tree ON DELETE SET DEFAULT,
      FOREIGN KEY (a, b) REFERENCES tree (id, up) ON DELETE SET NULL);
    INSERT INTO tree VALUES (1, NULL), (2, 1), (3, 2), (4, 3), (5, NULL), (6, 5), (7, 6);
    INSERT INTO leaf VALUES (4, 3, 3);
    DELETE FROM tree WHERE id = 1; UPDATE tree SET id = 9 WHERE id = 6`,
  `CREATE TABLE pragma_notes (rollback, sqlite_version, dbstat, temp);
    INSERT INTO pragma_notes VALUES ('sqlite_master', '_flaredb_state', 'dbstat', '_rowid_');
    INSERT INTO found SELECT name FROM pragma_table_info('duck');
    INSERT INTO found SELECT sql FROM sqlite_master WHERE name IN ('duck', 'dbstat')`,
  `PRAGMA foreign_keys = OFF;
    CREATE TABLE egg (d REFERENCES duck ON DELETE CASCADE, n REFERENCES nest); DROP TABLE duck`,
];

function dump(all: (sql: string) => Record<string, unknown>[]): string {
  const tables = all(`SELECT name, sql FROM sqlite_schema WHERE type = 'table'
    AND name NOT GLOB '_flaredb_*' AND name NOT GLOB 'sqlite_*' ORDER BY name`);
  const rows = tables.map(({ name }) => all(`SELECT * FROM ${name}`));
  return JSON.stringify([tables, rows, all("PRAGMA user_version")], null, 1);
}

test(
  "migrations have the result of plain SQLite, one at a time and all at once",
  withReplicas(async (create) => {
    const [single, joined] = [1, 2].map(() => create(PONDS, { doubleQuotedStrings: true }));
    const plain = new DatabaseSync(":memory:", { enableDoubleQuotedStringLiterals: true });
    const expected = () => dump((sql) => plain.prepare(sql).all());
    plain.exec(PONDS);
    for (const script of HISTORY) {
      plain.exec(`${script}; PRAGMA foreign_keys = ON; PRAGMA legacy_alter_table = OFF`);
      plain.exec("DROP TABLE IF EXISTS temp.tally");
      await single.migrate(script);
      assert.equal(dump((sql) => single.read(sql).rows), expected());
    }
    await joined.migrate(...HISTORY);
    assert.equal(dump((sql) => joined.read(sql).rows), expected());
    plain.close();
  }),
);

test(
  "a migration omits its down section, and its temporary objects end with it",
  withReplicas(async (create) => {
    const replica = create("CREATE TABLE t (a)");
    await replica.migrate(
      ...["+goose ", "+migrate ", "migrate:"].map((tool) =>
        `-- ${tool}Up\nINSERT INTO t VALUES ('-- ${tool}Down');\n-- ${tool}Down\nDELETE FROM t;`
      ),
    );
    assert.deepEqual(replica.sql("SELECT count(*) FROM t"), [3]);
    await assert.rejects(
      replica.migrate("CREATE TEMP TABLE u (a)", "SELECT * FROM u"),
      rejected(/no such table/),
    );
    await assert.rejects(replica.migrate("BEGIN\nDELETE FROM t"), rejected(/BEGIN/));
  }),
);

integrationTest(
  "a new cluster's first migration has its own random bytes and the current time",
  async () => {
    const schema = "CREATE TABLE t AS SELECT hex(randomblob(8)) AS key, unixepoch() AS time";
    const keys = new Set();
    for (let count = 0; count < 2; count++) {
      const cluster = await TestCluster.open({
        size: 1,
        machine: ({ data }) => new SqliteMachine({ path: `${data}/app.db` }),
      });
      await withResource(cluster, async () => {
        const db = Database.of(cluster.member(1).node);
        const before = Math.floor(Date.now() / 1000) - 1;
        await db.migrate([schema]);
        const { key, time } = (await db.get("SELECT * FROM t"))!;
        keys.add(key);
        assert.ok(Number(time) >= before);
      });
    }
    assert.equal(keys.size, 2);
  },
);

test("connection settings, pragmas that read and EXPLAIN need no log entry", async () => {
  const fixture = await sqlCluster({ schema: PONDS });
  await withResource(fixture, async ({ db, column, machines }) => {
    const before = machines.get(1)!.lastApplied();
    for (
      const setting of [
        "foreign_keys = ON",
        "synchronous = OFF",
        "cache_size = -2000",
        "busy_timeout(9)",
        "encoding = 'UTF-8'",
        "query_only = 0",
        "wal_checkpoint(FULL)",
      ]
    ) await db().run(`PRAGMA ${setting}`);
    assert.deepEqual(await column("PRAGMA main.journal_mode = DELETE"), ["wal"]);
    assert.deepEqual(await column("PRAGMA table_info(pond)"), [0, 1]);
    assert.deepEqual(await column("PRAGMA foreign_key_check"), []);
    assert.deepEqual(await column("PRAGMA integrity_check"), ["ok"]);
    assert.notDeepEqual(await column("EXPLAIN DELETE FROM pond"), []);
    assert.notDeepEqual(await column("EXPLAIN QUERY PLAN UPDATE pond SET label = 1"), []);
    await assert.rejects(db().run("PRAGMA foreign_keys = OFF"), rejected(/would not affect later/));
    assert.deepEqual(await column("PRAGMA foreign_keys"), [1]);
    assert.equal(machines.get(1)!.lastApplied(), before);
  });
});

test(
  "a write reads the same schema whatever the layout of the file",
  withReplicas(async (create) => {
    const summaries = [];
    for (const bytes of [1, 100_000]) {
      const replica = create(PONDS);
      replica.sql("UPDATE pond SET label = zeroblob(?)", bytes);
      const { verdict } = await replica.transact(
        "CREATE INDEX i ON duck (pond)",
        "SELECT * FROM sqlite_master",
        "PRAGMA index_list(duck)",
        "SELECT p.* FROM sqlite_schema AS s, pragma_table_info(s.name) AS p",
      );
      summaries.push(summaryOf(verdict));
    }
    assert.match(summaries[0], /CREATE INDEX i/);
    assert.equal(summaries[0], summaries[1]);
  }),
);
