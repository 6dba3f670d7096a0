/** Tests `importDatabase` and `exportDatabase`, and their commands. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { drizzle as proxy } from "drizzle-orm/sqlite-proxy";
import { migrate as migrateProxy } from "drizzle-orm/sqlite-proxy/migrator";
import { type Kysely, sql } from "kysely";
import {
  exportDatabase,
  importDatabase,
  type ImportOptions,
  restoreBackup,
  saveBackup,
} from "../../../src/api/backup.ts";
import { drizzle, migrate } from "../../../src/api/drizzle.ts";
import { migrate as migrateKysely } from "../../../src/api/kysely.ts";
import { type Database, openDatabase, type OpenDatabaseOptions } from "../../../src/api/sqlite.ts";
import { whileConnected } from "../../../src/base/sqlite.ts";
import { GROUP_CODEC } from "../../../src/embed/sqlite_machine/entries.ts";
import { openRestorePoint } from "../../../src/embed/backup/restore_point.ts";
import { writePlainFile } from "../../../src/embed/sqlite_machine/mod.ts";
import type { RaftLogEntry } from "../../../src/raft/mod.ts";
import { adminPort } from "../../../src/server/api/admin.ts";
import { checksumsOf } from "../../formats/checksums.ts";
import { type LoopbackCluster, withLoopbackCluster } from "../../harness/loopback_cluster.ts";
import { integrationTest } from "../../harness/tiers.ts";
import { until } from "../../harness/wait.ts";
import { FOLDER, MIGRATIONS } from "../drizzle/support.ts";
import { flaredb } from "../open/support.ts";

const SHOP = `
  PRAGMA user_version = 7; PRAGMA application_id = 9;
  CREATE TABLE log (text);
  INSERT INTO log (rowid, text) VALUES (5, 'zürich 🙂'), (9, x''), (20, 2.0), (21, 1 << 62);
  CREATE TABLE users (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT UNIQUE, up AS (upper(name)));
  INSERT INTO users (id, name) VALUES (1, 'ada'), (40, 'gone'); DELETE FROM users WHERE id = 40;
  CREATE VIRTUAL TABLE search USING fts5(text, content = log);
  INSERT INTO search (rowid, text) VALUES (5, 'zürich 🙂');
  CREATE TRIGGER audit AFTER INSERT ON users BEGIN INSERT INTO log (text) VALUES (date('now')); END;
  CREATE VIEW powers AS SELECT pow(id, 2), date('now', 'localtime') FROM users;
  ANALYZE`;
const SHOP_QUERIES = [
  "SELECT rowid, quote(text) FROM log",
  "SELECT * FROM users, sqlite_sequence, pragma_user_version, pragma_application_id",
  "SELECT rowid, text FROM search('zurich')",
  "SELECT sql FROM sqlite_schema WHERE name NOT GLOB '_fl*' AND name NOT GLOB '*stat?' ORDER BY name",
];

const query = (file: string, text: string) =>
  whileConnected(file, {}, (it) => it.prepare(text).all());
const column = async (db: Database, text: string) => (await db.run(text)).values.flat();

function fixtureOf(cluster: LoopbackCluster) {
  const { path } = cluster;
  const [from, data] = [path("source/shop"), path("imported")];
  mkdirSync(path("source"), { recursive: true });
  return {
    cluster,
    path,
    from,
    data,
    create(script: string, file = from): void {
      const connection = new DatabaseSync(file, { enableForeignKeyConstraints: false });
      // The SQLite of Deno has no math functions.
      for (const name of ["slug", "exp"]) {
        connection.function(name, { deterministic: true }, (value) => value);
      }
      connection.exec(`PRAGMA synchronous = off; ${script}`);
      connection.close();
    },
    async start(options: Partial<OpenDatabaseOptions> = {}): Promise<Database> {
      const db = await openDatabase({ data, requestTimeoutMs: 60_000, ...options });
      await cluster.adopt(Promise.resolve(db.node));
      return db.with({ timeoutMs: 60_000 });
    },
    /** Returns the message of an import that must fail and leave nothing. */
    async failure(options: Partial<ImportOptions> = {}): Promise<string> {
      const error = await importDatabase({ from, data, ...options }).then(
        () => assert.fail("the import succeeded"),
        (error) => error,
      );
      assert.equal(existsSync(data), false);
      return error.message;
    },
  };
}

const withFiles = (body: (fixture: ReturnType<typeof fixtureOf>) => Promise<void>) => () =>
  withLoopbackCluster({}, (cluster) => body(fixtureOf(cluster)));

for (
  const setting of [
    "page_size = 1024",
    "auto_vacuum = full",
    "encoding = 'UTF-16le'",
    "encoding = 'UTF-16be'",
  ]
) {
  integrationTest(
    `an import and its export keep rowids, counters and FTS5 with ${setting}`,
    withFiles(async ({ create, from, data, path, start }) => {
      create(`PRAGMA ${setting}; ${SHOP}`);
      await importDatabase({ from, data });
      const db = await start();
      const layout = "SELECT * FROM pragma_page_size, pragma_auto_vacuum, pragma_encoding";
      assert.deepEqual(await column(db, layout), [4096, 2, "UTF-8"]);
      assert.deepEqual(await column(db, "PRAGMA table_info(sqlite_stat1)"), []);
      const file = path("export");
      await exportDatabase({ from: db.node, file });
      for (const text of SHOP_QUERIES) assert.deepEqual(query(file, text), query(from, text));
      assert.deepEqual(query(file, "PRAGMA journal_mode"), [["delete"]]);
      assert.deepEqual(await column(db, "INSERT INTO users (name) VALUES ('b') RETURNING id"), [
        41,
      ]);
    }),
  );
}

for (const [mode, suffix] of [["wal", "-wal"], ["delete", "-journal"]]) {
  test(
    `importDatabase() recovers a hot ${suffix} file without modifying the source`,
    withFiles(async ({ from, data, path }) => {
      whileConnected(path("live"), {}, ({ driver }) => {
        driver.exec(`PRAGMA page_size = 8192; PRAGMA journal_mode = ${mode}; PRAGMA synchronous = 0;
        CREATE TABLE t (state, padding);
        WITH n (i) AS (VALUES (1) UNION SELECT i + 1 FROM n WHERE i < 100)
        INSERT INTO t SELECT 'committed', zeroblob(3000) FROM n;
        BEGIN; UPDATE t SET state = 'undecided'`);
        // The files of a crash just before the commit deletes the journal, or completes the WAL.
        const journal = readFileSync(path("live") + suffix);
        driver.exec("COMMIT");
        copyFileSync(path("live"), from);
        const side = mode === "wal" ? readFileSync(path("live-wal")).subarray(0, -1) : journal;
        writeFileSync(from + suffix, side);
      });
      assert.ok(readFileSync(mode === "wal" ? from + suffix : from).includes("undecided"));
      const before = checksumsOf(path("source"));
      await importDatabase({ from, data });
      assert.deepEqual(checksumsOf(path("source")), before);
      const states = query(`${data}/app.db`, "SELECT state, count(*) FROM t GROUP BY 1");
      assert.deepEqual(states, [["committed", 100]]);
    }),
  );
}

test(
  "importDatabase() lists every object that cannot be replicated",
  withFiles(async ({ create, from, failure }) => {
    create(`${SHOP};
    CREATE VIRTUAL TABLE old USING fts4(text);
    CREATE TABLE local (at DEFAULT (datetime('now', 'localtime')));
    CREATE TABLE custom (name CHECK (slug(name) = name)); CREATE INDEX innocent ON custom (name);
    CREATE TABLE generated (id DEFAULT (uuid()));
    CREATE INDEX inexact ON users (exp(id));
    CREATE TRIGGER counts AFTER DELETE ON users BEGIN SELECT changes(); END;
    CREATE TRIGGER calls AFTER UPDATE OF name ON users BEGIN SELECT slug(new.name); END;
    CREATE VIEW quoted AS SELECT "text";
    CREATE TABLE _flaredb_mine (a); CREATE TABLE hides (_rowid_);
    CREATE TABLE huge (id INTEGER PRIMARY KEY); INSERT INTO huge VALUES (9223372036854775807);
    CREATE TABLE orphans (user REFERENCES users); INSERT INTO orphans VALUES (1), (2), (3)`);
    const [summary, ...lines] = (await failure()).split("\n  ");
    assert.ok(summary.startsWith(`cannot import ${from}: these objects`), summary);
    const expected = [
      /^index inexact: exp\(\).*pass the value/,
      /^table _flaredb_mine: .*reserved/,
      /^table custom: .*slug.*in the application/,
      /^table generated: .*uuid.*in the application/,
      /^table hides: .*another name/,
      /^table huge: .*smaller/,
      /^table local: 'localtime'.*offset/,
      /^table old: .*use FTS5/,
      /^table orphans: 2 rows have no parent in users/,
      /^trigger calls: .*slug/,
      /^trigger counts: changes\(\).*RETURNING/,
      /^view quoted: .*doubleQuotedStrings/,
    ];
    assert.equal(lines.length, expected.length, lines.join("\n"));
    lines.sort().forEach((line, at) => assert.match(line, expected[at]));
  }),
);

test(
  "importDatabase() rejects a source that is in use, corrupt or incomplete",
  withFiles(async ({ create, from, path, failure }) => {
    assert.match(await failure(), /cannot import.*(ENOENT|No such file)/);
    create(`PRAGMA journal_mode = wal; ${SHOP}`);
    assert.match(await failure({ id: "a" }), /cluster must be set/);
    assert.match(await failure({ onProgress: () => utimesSync(from, 1, 1) }), /changed while/);
    const cancel = new AbortController();
    const onProgress: ImportOptions["onProgress"] = ({ phase }) =>
      phase === "import" && cancel.abort(new Error("enough"));
    assert.equal(await failure({ signal: cancel.signal, onProgress }), "enough");

    const user = new DatabaseSync(from);
    user.exec("SELECT * FROM users");
    if (existsSync("/proc/locks")) assert.match(await failure(), /in use by process/);
    user.close();

    const altered = readFileSync(from);
    altered.write("eve", altered.indexOf("ada"));
    const cases: [string | Uint8Array, RegExp][] = [
      [altered, /corrupt.*missing from index/s],
      ["", /is empty/],
      [Uint8Array.of(0x1f, 0x8b, 8), /neither/],
      ["BEGIN; CREATE TABLE t (a);", /no COMMIT/],
      ["CREATE TABLE t (a); INSERT INTO t VALUES (1)", /no semicolon/],
      ["BEGIN; CREATE TABLE t (a); ROLLBACK; -- due to errors", /rolls back/],
      ["CREATE TABLE t (a);\n\nINSERT INTO u VALUES (1);", /line 3: no such table/],
      ["ATTACH ':memory:' AS other;", /ATTACH is not allowed/],
    ];
    for (const [content, message] of cases) {
      writeFileSync(path("bad"), content);
      assert.match(await failure({ from: path("bad") }), message);
    }
  }),
);

test(
  "importDatabase() loads a dump with a virtual table, a trigger and a long statement",
  withFiles(async ({ from, data }) => {
    const long = "é;'".repeat(500_000);
    writeFileSync(
      from,
      `\ufeffBEGIN TRANSACTION; CREATE TABLE t (a); -- a comment;
    INSERT INTO t VALUES ('${long.replaceAll("'", "''")}');
    CREATE VIRTUAL TABLE search USING fts5(a);
    PRAGMA writable_schema = ON;
    INSERT INTO sqlite_schema VALUES
      ('table', 'words', 'words', 0, 'CREATE VIRTUAL TABLE words USING fts5vocab(search, row)');
    CREATE TRIGGER copy AFTER INSERT ON t BEGIN INSERT INTO search VALUES (new.a); END;
    INSERT INTO t VALUES ('ada'); COMMIT; -- the end`,
    );
    await importDatabase({ from, data });
    assert.ok(query(`${data}/app.db`, "SELECT a FROM t")[0][0] === long);
    assert.deepEqual(query(`${data}/app.db`, "SELECT term FROM words"), [["ada"]]);
    await assert.rejects(importDatabase({ from, data }), { code: "DATA_EXISTS" });
  }),
);

integrationTest(
  "members start from equal imports, and not from differing ones",
  withFiles(async ({ cluster, create, from, path, start }) => {
    const members = { a: cluster.peer(1), b: cluster.peer(2) };
    const startFrom = (file: string) =>
      Promise.all(["a", "b"].map(async (id) => {
        const data = `${file}-${id}`;
        const flags = ["--data-dir", data, "--id", id, "--cluster", "shop", "--voters", "a,b"];
        assert.match((await flaredb("import", file, ...flags)).text, /^imported.*100 %/s);
        return await start({ data, id, cluster: "shop", members });
      }));
    writeFileSync(path("random"), "CREATE TABLE t AS SELECT random();");
    const differing = await startFrom(path("random"));
    await until(
      "a refusal",
      () =>
        differing.some(({ node }) =>
          /has restored data.*has restored data/.test(node.status().waitsFor ?? "")
        ),
    );
    for (const db of differing) {
      assert.equal(db.node.status().leaderPeerId, 0);
    }
    for (const db of differing) await db.close();

    create(SHOP);
    const [a, b] = await startFrom(from);
    await a.run("INSERT INTO users (name) VALUES ('bob')");
    assert.deepEqual(await column(b, "SELECT id FROM users ORDER BY id"), [1, 41]);
  }),
);

integrationTest(
  "migrate() skips what Drizzle's own migrator applied before the import",
  withFiles(async ({ create, from, data, start }) => {
    const source = proxy((text) => Promise.resolve({ rows: query(from, text) }));
    await migrateProxy(source, (queries) => {
      const end = queries.slice(0, -1).findLastIndex((it) => it.includes("__drizzle_migrations"));
      return Promise.resolve(create(queries.slice(0, end + 1).join(";\n")));
    }, { migrationsFolder: fileURLToPath(FOLDER) });
    create("UPDATE __drizzle_migrations SET hash = 'other line endings' WHERE rowid = 1");
    await importDatabase({ from, data });
    const orm = drizzle(await start());
    assert.deepEqual(await migrate(orm, { migrationsFolder: FOLDER }), [MIGRATIONS.at(-1)!.name]);
    assert.deepEqual(await migrate(orm, { migrationsFolder: FOLDER }), []);
  }),
);

integrationTest(
  "applied migrations survive an import, an export and another import",
  withFiles(async ({ cluster, create, from, data, path, start }) => {
    const scripts = ["CREATE TABLE a (x)", "CREATE TABLE b (x DEFAULT (date('now', 'localtime')))"];
    const kysely = (db: Database, ...names: string[]) => {
      const up = (name: string) => async (it: Kysely<unknown>) =>
        void await sql.raw(`CREATE TABLE ${name} (x)`).execute(it);
      const migrations = Object.fromEntries(names.map((name) => [name, { up: up(name) }]));
      return migrateKysely(db, { provider: { getMigrations: () => Promise.resolve(migrations) } });
    };
    create(scripts[0]);
    await importDatabase({ from, data, appliedMigrations: ["1"] });
    const address = cluster.peer(2);
    const db = await start({ admin: adminPort({ address }) });
    assert.deepEqual(await db.migrate(scripts), ["2"]);
    await kysely(db, "c");
    const exported = await flaredb("export", path("export"), "--endpoints", address);
    assert.match(exported.text, /exported .* as of index \d+/);

    await importDatabase({ from: path("export"), data: path("again") });
    const again = await start({ data: path("again") });
    await assert.rejects(again.migrate(["CREATE TABLE z (x)"]), { code: "MIGRATION_CHANGED" });
    assert.deepEqual(await again.migrate(scripts), []);
    assert.deepEqual(await kysely(again, "c", "d"), ["d"]);
  }),
);

integrationTest(
  "an export replays the log to any index, and a retried write once",
  withFiles(async ({ from, data, path, start }) => {
    const db = await start();
    await db.migrate(["CREATE TABLE t (a DEFAULT (hex(randomblob(4)) || datetime('subsec')))"]);
    await saveBackup(db.node, from);
    const [insert, select] = ["INSERT INTO t DEFAULT VALUES", "SELECT * FROM t"];
    const states = new Map<number, unknown>();
    for (
      const write of [
        () => Promise.all([db.run(insert), db.run(insert)]),
        () => db.run("ALTER TABLE t ADD b"),
        () => db.transaction((tx) => tx.run(insert)),
        () => db.run(insert),
      ]
    ) {
      await write();
      states.set(db.node.status().lastApplied, (await db.run(select)).values);
    }
    await assert.rejects(exportDatabase({ from: db.node, file: path("x"), toIndex: 3 }), /latest/);
    await db.close();
    const source = { url: from, survivor: data };
    for (const [toIndex, rows] of states) {
      const file = path(`at-${toIndex}`);
      assert.equal((await exportDatabase({ from: source, file, toIndex })).index, toIndex);
      assert.deepEqual(query(file, select), rows);
    }

    const [toIndex, rows] = [...states].at(-1)!;
    const point = await openRestorePoint(source, { toIndex });
    const log = (await Array.fromAsync(point.entries())).flat();
    const last = log.findLast(({ command }) => command.length > 0)!;
    const replayWith = (name: string, retry: RaftLogEntry, compatibleBuilds: string[] = []) => {
      const { index, state } = point.backup;
      const entries = [log, [{ ...retry, index: toIndex + 1 }]];
      return writePlainFile(path(name), { index, state: state(), entries }, { compatibleBuilds });
    };
    await replayWith("retried", last);
    assert.deepEqual(query(path("retried"), select), rows);
    const group = GROUP_CODEC.decode(last.command).map((it) => ({ ...it, build: "other" }));
    const foreign = { ...last, command: GROUP_CODEC.encode(group) };
    await assert.rejects(replayWith("foreign", foreign), { code: "LOG_UNUSABLE" });
    await replayWith("accepted", foreign, ["other"]);
  }),
);

integrationTest(
  "a failed export leaves no file, and replaces none",
  withFiles(async ({ create, from, data, path, start }) => {
    create(SHOP);
    await importDatabase({ from, data });
    const altered = readFileSync(`${data}/app.db`);
    altered.write("eve", altered.indexOf("ada"));
    writeFileSync(`${data}/app.db`, altered);
    const { node } = await start();
    await assert.rejects(exportDatabase({ from: node, file: from }), { code: "DATA_EXISTS" });
    await assert.rejects(exportDatabase({ from: node, file: `${from}2` }), /database is corrupt/);
    assert.deepEqual(readdirSync(path("source")), ["shop"]);
  }),
);

integrationTest(
  "a backup of several read buffers is restored and exported unchanged",
  withFiles(async ({ create, from, data, path, start }) => {
    create("CREATE TABLE t AS SELECT randomblob(18000000)");
    await importDatabase({ from, data });
    await saveBackup((await start()).node, path("backup"));
    await restoreBackup({ from: path("backup"), data: path("restored"), id: 1, voters: [1] });
    const { node } = await start({ data: path("restored") });
    const phases = new Set<string>();
    await exportDatabase({
      from: node,
      file: path("export"),
      onProgress: (it) => phases.add(it.phase),
    });
    assert.deepEqual([...phases], ["read", "verify", "export", "check"]);
    const [before, after] = [from, path("export")].map((it) => query(it, "SELECT * FROM t")[0][0]);
    assert.equal(Buffer.compare(before as Uint8Array, after as Uint8Array), 0);
  }),
);
