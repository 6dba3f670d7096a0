import assert from "node:assert/strict";
import { test } from "node:test";
import { rejected, withReplicas } from "./support.ts";

const COLUMNS = "(id INTEGER PRIMARY KEY AUTOINCREMENT, name)";

function schema(action: string, parent = "parent"): string {
  return `CREATE TABLE ${parent} ${COLUMNS};
    CREATE TABLE child (id NOT NULL DEFAULT 2 REFERENCES ${parent} ${action});
    CREATE TABLE audit (id);
    CREATE TRIGGER audit BEFORE DELETE ON child BEGIN INSERT INTO audit VALUES (old.id); END;
    INSERT INTO ${parent} (id) VALUES (1), (2), (9); DELETE FROM ${parent} WHERE id = 9;
    INSERT INTO child VALUES (1), (2)`;
}

function rebuild(parent = "parent"): string {
  return `CREATE TABLE new ${COLUMNS}; INSERT INTO new SELECT * FROM ${parent};
    DROP TABLE IF EXISTS main.${parent}; ALTER TABLE new RENAME TO ${parent};`;
}

test(
  "a rebuild keeps child rows and the counter, with any action and with or without pragmas",
  withReplicas(async (create) => {
    const actions = ["CASCADE", "SET NULL", "SET DEFAULT", "RESTRICT", "NO ACTION"];
    for (const [at, action] of actions.entries()) {
      const parent = at % 3 === 0 ? '"Über ""it"""' : "parent";
      const pragma = at % 2 === 0 ? "" : "PRAGMA foreign_keys = OFF;";
      const replica = create(schema(`ON DELETE ${action}`, parent), {
        migrations: [`${pragma} ${rebuild(parent)} INSERT INTO ${parent} DEFAULT VALUES`],
      });
      await replica.migrate();
      assert.deepEqual(replica.sql("SELECT * FROM child UNION ALL SELECT * FROM audit"), [1, 2]);
      assert.deepEqual(replica.sql(`SELECT id FROM ${parent}`), [1, 2, 10]);
      assert.deepEqual(
        replica.machine.db.all("SELECT 1 FROM sqlite_schema WHERE type = 'index'"),
        [],
      );
    }
  }),
);

test(
  "an empty table that is dropped and created again keeps its counter",
  withReplicas(async (create) => {
    const migrations = [`DELETE FROM parent; DROP TABLE parent; CREATE TABLE Parent ${COLUMNS}`];
    const replica = create(schema("ON DELETE CASCADE"), { migrations });
    await replica.migrate();
    assert.deepEqual(replica.sql("INSERT INTO parent DEFAULT VALUES RETURNING id"), [10]);
  }),
);

test(
  "a migration that would orphan child rows or cascade with foreign keys off is rejected",
  withReplicas(async (create) => {
    const replica = create(schema("ON DELETE CASCADE ON UPDATE CASCADE"));
    const before = replica.machine.digest();
    const orphans = /rows of child have no parent in parent: keep the parent rows/;
    for (
      const [script, message] of [
        ["DROP TABLE parent", orphans],
        [rebuild().replace("FROM parent", "FROM parent LIMIT 1"), orphans],
        ["PRAGMA foreign_keys = 0; INSERT INTO child VALUES (5)", orphans],
        ["PRAGMA foreign_keys = OFF; DELETE FROM parent", /from changing child: move it/],
        ["PRAGMA foreign_keys = OFF; REPLACE INTO parent VALUES (1, 1)", /from changing child/],
        ["PRAGMA foreign_keys(no); UPDATE OR IGNORE parent SET id = -id", /from changing child/],
      ] as const
    ) {
      replica.restart({ migrations: [script] });
      await assert.rejects(replica.migrate(), rejected(message), script);
      assert.equal(replica.machine.digest(), before);
    }
    assert.throws(() => replica.sql("PRAGMA foreign_keys = OFF"), rejected(/only a migration/));
  }),
);

test(
  "foreign keys are enforced for the commands in a migration's batch",
  withReplicas(async (create) => {
    const initial = schema("ON DELETE CASCADE");
    const migrations = [
      `PRAGMA foreign_keys = OFF; ${rebuild()} INSERT INTO child SELECT * FROM audit`,
    ];
    const entries = await create(initial, { migrations }).migrate();
    for (const fails of [false, true]) {
      const replica = create(initial, { migrations });
      const results = replica.apply(
        (db) => fails && db.run("INSERT INTO audit VALUES (5)"),
        ...entries,
        (db) => db.run("INSERT INTO child VALUES (5)"),
        (db) => db.run("DELETE FROM parent WHERE id = 1"),
        (db) => db.all("SELECT * FROM child"),
      );
      assert.equal(replica.machine.schemaVersion, fails ? 0 : 1);
      assert.match(String(results.at(-3)), /FOREIGN KEY/);
      assert.deepEqual(results.at(-1), [{ id: 2 }]);
    }
  }),
);
