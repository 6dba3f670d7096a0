import assert from "node:assert/strict";
import { test } from "node:test";
import { withReplicas } from "./support.ts";

const SCHEMA = "CREATE TABLE t (v); CREATE TABLE k (a PRIMARY KEY, b UNIQUE) WITHOUT ROWID";

test(
  "digestChunks() keeps its view while batches are applied and a snapshot is taken",
  withReplicas(async (create) => {
    const [busy, still] = [create(SCHEMA), create(SCHEMA)];
    for (const replica of [busy, still]) replica.sql("INSERT INTO k VALUES (1, 'z'), (2, 'a')");
    const chunks = busy.machine.digestChunks()[Symbol.iterator]();
    let content = chunks.next().value;
    busy.sql("INSERT INTO t VALUES (1)");
    await still.machine.restore(still.machine.snapshot(), still.machine.lastApplied());
    const copy = create(SCHEMA);
    await copy.machine.restore(busy.machine.snapshot(), busy.machine.lastApplied());
    for (let next; !(next = chunks.next()).done;) content += next.value;
    assert.equal(content, [...still.machine.digestChunks()].join(""));
    assert.equal(copy.machine.digest(), busy.machine.digest());
    busy.machine.flush();
    assert.equal(busy.machine.durableIndex(), busy.machine.lastApplied());
  }),
);

test(
  "digestChunks() has the same exact form of every value on all runtimes",
  withReplicas((create) => {
    const replica = create(SCHEMA);
    replica.sql(
      "INSERT INTO t VALUES (NULL), (''), (x''), (9007199254740993), (1.0), (0.1), ('1'), " +
        "(CAST(x'ff0041' AS TEXT))",
    );
    replica.sql("INSERT INTO k VALUES (1, 'z'), (2, 'a')");
    assert.deepEqual([...replica.machine.digestChunks()].slice(1), [
      { table: "_flaredb_migrations" },
      "\n",
      { table: "k" },
      "\ni1,t7A\ni2,t61\n",
      { table: "t" },
      "\ni1,\ni2,t\ni3,b\ni4,i9007199254740993\ni5,1\ni6,0.1\ni7,t31\ni8,tFF0041\n",
    ]);
  }),
);

test(
  "a cancelled digest does not keep the database from being replaced",
  withReplicas(async (create) => {
    const [replica, source] = [create(SCHEMA), create(SCHEMA)];
    for (let row = 0; row < 4; row++) replica.sql("INSERT INTO t VALUES (zeroblob(20000))");
    const chunks = replica.machine.digestChunks()[Symbol.iterator]();
    for (let count = 0; count < 3; count++) chunks.next();
    chunks.return!();
    await replica.machine.restore(source.machine.snapshot(), 9);
    assert.equal(replica.machine.digest(), source.machine.digest());
  }),
);

test(
  "digest() covers the header fields that SQL can set",
  withReplicas((create) => {
    const schemas = ["", "PRAGMA user_version = 1", "PRAGMA application_id = 1"];
    assert.equal(new Set(schemas.map((schema) => create(schema).machine.digest())).size, 3);
  }),
);
