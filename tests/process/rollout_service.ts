/**
 * One process of a service in release 1 or 2, for `rollout_test.ts`. Release 2 adds a column and an
 * index. It serves requests of its own without retries, and prints each key that it has written. A
 * request that fails ends the process. On SIGTERM, it finishes its requests and then closes.
 */
import assert from "node:assert/strict";
import process from "node:process";
import { setImmediate } from "node:timers/promises";
import { openDatabase, type SqlClient } from "../../src/api/sqlite.ts";

const MIGRATIONS = [
  `CREATE TABLE orders (key TEXT, number INTEGER);
   CREATE TABLE counter (value INTEGER);
   INSERT INTO counter VALUES (0)`,
  "ALTER TABLE orders ADD tag TEXT; CREATE INDEX by_key ON orders (key)",
];

const { release, ...options } = JSON.parse(process.argv[2]);
const db = await openDatabase(options);
for (const name of await db.migrate(MIGRATIONS.slice(0, release))) console.log(`migrated ${name}`);

function insert(client: SqlClient, key: string, number: number | null) {
  return release === 1
    ? client.run("INSERT INTO orders (key, number) VALUES (?, ?)", key, number)
    : client.run("INSERT INTO orders (key, number, tag) VALUES (?, ?, 'new')", key, number);
}

const requests = {
  statement: (key: string) => insert(db, key, null),
  transaction: (key: string) =>
    db.transaction(async (tx) => {
      const { value } = (await tx.get<{ value: number }>("SELECT value FROM counter"))!;
      await tx.run("UPDATE counter SET value = ?", value + 1);
      await insert(tx, key, value);
    }),
};

let isDraining = false;
process.once("SIGTERM", () => isDraining = true);
const callers = [...Object.entries(requests), ...Object.entries(requests)];
await Promise.all(callers.map(async ([kind, request]) => {
  while (!isDraining) {
    const key = crypto.randomUUID();
    await request(key);
    assert.equal((await db.all("SELECT * FROM orders WHERE key = ?", key)).length, 1);
    console.log(`${kind} ${key}`);
    await setImmediate();
  }
}));
await db.close();
