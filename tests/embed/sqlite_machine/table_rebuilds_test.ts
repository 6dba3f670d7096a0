import assert from "node:assert/strict";
import { test } from "node:test";
import { parseScript } from "../../../src/embed/sqlite_machine/engine/statements.ts";
import { rejected, type Replica, resultsOf, withReplicas } from "./support.ts";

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

const RUNNERS = {
  migration: (replica: Replica, script: string) => replica.migrate(script),
  async batch(replica: Replica, script: string) {
    resultsOf((await replica.start(parseScript(script).map(({ sql }) => sql)))[0]);
  },
};

for (const [kind, run] of Object.entries(RUNNERS)) {
  test(
    `a rebuild in a ${kind} keeps child rows and the counter, with any action and any pragmas`,
    withReplicas(async (create) => {
      const actions = [
        "CASCADE",
        "SET NULL",
        "SET DEFAULT",
        "RESTRICT",
        "NO ACTION",
        "CASCADE DEFERRABLE INITIALLY DEFERRED",
      ];
      for (const [at, action] of actions.entries()) {
        const parent = at % 3 === 0 ? '"Über ""it"""' : "parent";
        const pragma = at % 2 === 0 ? "" : "PRAGMA foreign_keys = OFF;";
        const replica = create(schema(`ON DELETE ${action}`, parent));
        await run(replica, `${pragma} ${rebuild(parent)} INSERT INTO ${parent} DEFAULT VALUES`);
        assert.deepEqual(replica.sql("SELECT * FROM child UNION ALL SELECT * FROM audit"), [1, 2]);
        assert.deepEqual(replica.sql(`SELECT id FROM ${parent}`), [1, 2, 10]);
        assert.deepEqual(replica.sql("SELECT 1 FROM sqlite_schema WHERE type = 'index'"), []);
        assert.throws(() => replica.sql("INSERT INTO child VALUES (5)"), rejected(/FOREIGN KEY/));
      }
    }),
  );

  test(
    `a table that a ${kind} drops and creates again keeps its counter, unless it is reset`,
    withReplicas(async (create) => {
      const script = `DELETE FROM parent; DROP TABLE parent; CREATE TABLE Parent ${COLUMNS}`;
      const replica = create(schema("ON DELETE CASCADE"));
      await run(replica, script);
      assert.deepEqual(replica.sql("INSERT INTO parent DEFAULT VALUES RETURNING id"), [10]);
      await run(replica, `${script}; DELETE FROM sqlite_sequence`);
      assert.deepEqual(replica.sql("INSERT INTO parent DEFAULT VALUES RETURNING id"), [1]);
    }),
  );

  test(
    `a ${kind} that would orphan child rows or cascade with foreign keys off is rejected`,
    withReplicas(async (create) => {
      const replica = create(schema("ON DELETE CASCADE ON UPDATE CASCADE"));
      const before = replica.machine.digest();
      const orphans = /rows of child have no parent in parent: keep the parent rows/;
      const cascades = kind === "batch" ? /from changing child: move it/ : orphans;
      for (
        const [script, message] of [
          ["DROP TABLE parent", orphans],
          [rebuild().replace("FROM parent", "FROM parent LIMIT 1"), orphans],
          ["INSERT INTO child VALUES (5)", /FOREIGN KEY/],
          ["ALTER TABLE child ADD other DEFAULT 5 REFERENCES parent", /REFERENCES|FOREIGN KEY/],
          ["PRAGMA foreign_keys = 0; INSERT INTO child VALUES (5)", orphans],
          [
            "PRAGMA defer_foreign_keys = 1; INSERT INTO child VALUES (5); PRAGMA defer_foreign_keys = 0",
            orphans,
          ],
          ["PRAGMA foreign_keys = OFF; DELETE FROM parent", cascades],
          ["PRAGMA foreign_keys(no); UPDATE OR IGNORE parent SET id = -id", cascades],
        ] as const
      ) {
        await assert.rejects(run(replica, script), rejected(message), script);
        assert.equal(replica.machine.digest(), before);
      }
      const replaced = run(replica, "PRAGMA foreign_keys = OFF; REPLACE INTO parent VALUES (1, 1)");
      await (kind === "batch" ? assert.rejects(replaced, cascades) : replaced);
      replica.sql("DELETE FROM parent WHERE id = 2");
      assert.deepEqual(replica.sql("SELECT * FROM child"), [1]);
    }),
  );
}
