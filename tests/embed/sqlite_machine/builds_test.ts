/** Behavior that differs between SQLite builds, drivers and processors. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import { whileConnected } from "../../../src/base/sqlite.ts";
import { localBuild } from "../../../src/embed/sqlite_machine/build.ts";
import { IS_STANDALONE } from "../../../src/embed/sqlite_machine/mod.ts";
import { rejected, type Replica, resultsOf, withReplicas } from "./support.ts";

/** Writes as a SQLite build whose `upper` returns its argument unchanged. */
function writeAsOtherBuild(replica: Replica, sql: string): void {
  const other = new DatabaseSync(replica.path, { defensive: false } as object);
  other.function("upper", { deterministic: true }, (text) => text);
  other.exec(`${sql}; UPDATE _flaredb_state SET json = json_set(json, '$.indexBuild', 'other')`);
  other.close();
}

test(
  "indexes that another build computed are rebuilt on restart and on restore",
  withReplicas(async (create) => {
    const schema = `CREATE TABLE t (a, b AS (upper(a)) UNIQUE);
      CREATE INDEX expression ON t (upper(a)); CREATE INDEX partial ON t (a) WHERE upper(a) = 'X';
      CREATE TABLE u (a PRIMARY KEY) WITHOUT ROWID; CREATE INDEX "nocase" ON u (upper(a))`;
    const [source, target] = [create(schema), create(schema)];
    writeAsOtherBuild(source, "INSERT INTO t VALUES ('x'); INSERT INTO u VALUES ('x')");
    const problems = (replica: Replica) =>
      whileConnected(
        replica.path,
        { readOnly: true },
        (it) => it.prepare("PRAGMA integrity_check").all().flat(),
      );
    assert.equal(problems(source).filter((text) => /missing from index/.test(`${text}`)).length, 4);
    const digest = source.machine.digest();
    await target.machine.restore(source.machine.snapshot(), 1);
    source.machine.close();
    rmSync(`${source.path}-modified`);
    source.restart();
    for (const replica of [source, target]) {
      assert.deepEqual([problems(replica), replica.machine.digest()], [["ok"], digest]);
      assert.throws(() => replica.sql("INSERT INTO t VALUES ('x')"), rejected(/UNIQUE/));
    }
  }),
);

test(
  "a restore rebuilds indexes on a thread, and keeps the old database if that fails",
  withReplicas(async (create) => {
    const schema = "CREATE TABLE t (a); CREATE UNIQUE INDEX i ON t (upper(a))";
    const [source, { machine }] = [create(schema), create(schema)];
    writeAsOtherBuild(source, "INSERT INTO t VALUES ('x'), ('X')");
    const [digest, threads] = [machine.digest(), machine.writeThreads];
    let acquired = 0;
    machine.writeThreads = { acquire: () => (acquired++, threads.acquire()) };
    await assert.rejects(machine.restore(source.machine.snapshot(), 1), /rebuild the index i/);
    assert.deepEqual([acquired, machine.digest()], [1, digest]);
  }),
);

test(
  "a member does not start if its build finds duplicates in a unique index",
  withReplicas((create) => {
    const replica = create("CREATE TABLE t (a); CREATE UNIQUE INDEX i ON t (upper(a))");
    writeAsOtherBuild(replica, "INSERT INTO t VALUES ('x'), ('X')");
    const error = { code: "STATE_MACHINE", message: /rebuild the index i .*UNIQUE.*fix the rows/ };
    assert.throws(() => replica.restart(), error);
    assert.throws(() => replica.restart(), error);
  }),
);

test(
  "a member does not start if its build finds other tokens in an FTS5 table",
  withReplicas((create) => {
    const replica = create(`CREATE VIRTUAL TABLE r USING rtree(id, low, high);
      CREATE VIRTUAL TABLE f USING fts5(a); INSERT INTO f VALUES (1.5)`);
    writeAsOtherBuild(replica, "SELECT 1");
    replica.restart();
    writeAsOtherBuild(replica, "UPDATE f_content SET c0 = 1.51");
    assert.throws(() => replica.restart(), /index of f does not match its rows.*AS TEXT/);
  }),
);

test("the build depends on the driver's settings", () => {
  const settings = [{ enableForeignKeyConstraints: false }, {
    enableDoubleQuotedStringLiterals: true,
  }];
  const builds = settings.map((options) => localBuild(new DatabaseSync(":memory:", options)));
  assert.equal(new Set([localBuild(), ...builds]).size, 3);
  if (!("enableDefensive" in DatabaseSync.prototype)) return;
  const [on, off] = [true, false].map((defensive) =>
    localBuild(new DatabaseSync(":memory:", { defensive } as object))
  );
  assert.notEqual(on, off);
});

test(
  "shadow tables are read-only, with or without defensive mode",
  withReplicas(async (create) => {
    const replica = create(`CREATE TABLE t (f_data); CREATE VIRTUAL TABLE f USING fts5(a);
      CREATE VIRTUAL TABLE r USING rtree(id, low, high)`);
    const error = rejected(/is read-only: change its virtual table instead/);
    for (
      const sql of [
        "DELETE FROM f_docsize",
        "UPDATE OR IGNORE main.'F_DATA' SET block = NULL",
        "WITH x AS (SELECT 1) REPLACE INTO [r_rowid] VALUES (1, 1)",
        "DROP TABLE IF EXISTS f_idx",
        "ALTER TABLE f_content ADD b",
        "CREATE UNIQUE INDEX i ON f_content (c0)",
        "CREATE VIRTUAL TABLE g USING fts5(a); DELETE FROM g_data",
        `CREATE TRIGGER x AFTER INSERT ON t BEGIN DELETE FROM g_data; END;
          CREATE VIRTUAL TABLE g USING fts5(a)`,
      ]
    ) {
      if (!sql.includes(";")) {
        await assert.rejects(async () => resultsOf((await replica.start(sql))[0]), error, sql);
      }
      await assert.rejects(replica.migrate(sql), error, sql);
    }
    replica.sql("INSERT INTO t (f_data) SELECT count(*) FROM f_content");
  }),
);

test(
  "functions that depend on the processor or the connection are rejected",
  withReplicas((create) => {
    const replica = create("CREATE TABLE log (a DEFAULT (exp(1))); CREATE VIEW v AS SELECT sin(1)");
    const message = /depends on the member's processor and C library: pass the value/;
    for (const from of ["POW(2, 0.5)", "ln(2)", "log(2, 3)", "atan2(1, 2)", "* FROM v"]) {
      assert.throws(() => replica.sql(`SELECT ${from}`), rejected(message), from);
    }
    assert.throws(() => replica.sql("INSERT INTO log DEFAULT VALUES"), rejected(message));
    replica.sql("INSERT INTO log (a) VALUES (1)");
    assert.throws(() => create("CREATE TABLE t (a, b AS (cos(a)))"), message);
    assert.throws(() => replica.sql("SELECT fts5_locale('en', 'a')"), rejected(/text without it/));
  }),
);

test(
  "ALTER TABLE cannot add a CHECK that would read the member's clock",
  withReplicas(async (create) => {
    const replica = create("CREATE TABLE t (date); INSERT INTO t VALUES ('2002-01-01')");
    for (
      const check of [
        "CONSTRAINT c CHECK (date <= CURRENT_TIMESTAMP)",
        'CHECK ("unixepoch"(date) > 0)',
        "CHECK (random() > 0)",
      ]
    ) {
      await assert.rejects(
        replica.migrate(`ALTER TABLE t ADD ${check}`),
        rejected(/rebuild the table with the constraint/),
      );
    }
    await replica.migrate("ALTER TABLE t ADD b CHECK (date > CURRENT_TIMESTAMP)");
  }),
);

test("the build depends on how the driver decodes text", () => {
  const builds = ["char(97, 0, 98)", "x'61ff62'"].map((value) => {
    const database = new DatabaseSync(":memory:");
    const prepare = (sql: string) => database.prepare(sql.replace(value, "'other'"));
    return localBuild({ prepare, close: () => database.close() } as DatabaseSync);
  });
  assert.equal(new Set([localBuild(), ...builds]).size, 3);
});

const INSERT = { sql: "INSERT INTO t VALUES (1)", args: [], digest: "" };
const FOREIGN = { kind: "transaction" as const, build: "other", statements: [INSERT] };
const MISMATCHED = { ...FOREIGN, statements: [{ ...INSERT, digest: "differs" }] };

test(
  "a member never compares the digests of another build",
  withReplicas((create) => {
    const replica = create("CREATE TABLE t (a)");
    replica.sql(INSERT.sql);
    assert.throws(() => replica.run(FOREIGN), { code: "CONFLICT" });
    replica.run({ ...MISMATCHED, follows: "entry 1" });
    assert.throws(() => replica.run({ ...FOREIGN, follows: "entry 1" }), { code: "CONFLICT" });
    assert.throws(() => replica.run(FOREIGN), /validated only by SQLite build other/);
  }),
);

test(
  "a single process commits its previous build's transaction if it matches, and never drops one",
  withReplicas((create) => {
    const replica = create("CREATE TABLE t (a)", { [IS_STANDALONE]: true });
    assert.equal(replica.run(FOREIGN)[0].changes, 1);
    assert.throws(() => replica.run(MISMATCHED), /validated only by SQLite build other/);
  }),
);
