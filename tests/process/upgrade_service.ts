/**
 * One member of a service in release 1 or 2, which writes continuously and prints each outcome.
 * Release 2 adds a command, changes another and migrates at startup. A line on standard input ends
 * the writes; the next one prints the state.
 */
import process from "node:process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { open, RequestError } from "../../mod.ts";
import { adminPort } from "../../src/server/api/admin.ts";
import {
  type SqliteEntry,
  SqliteMachine,
  type SqlWriter,
} from "../../src/embed/sqlite_machine/mod.ts";

const { id, data, client, members, version } = JSON.parse(process.argv[2]);
function apply(db: SqlWriter, { type, key }: { type: string; key: string }, entry: SqliteEntry) {
  if (version >= 2 && type === "tag") {
    db.run("INSERT INTO items (key, price) VALUES (?, 0)", key);
    if (entry.schemaVersion >= 1) db.run("UPDATE items SET tag = 'new' WHERE key = ?", key);
    return;
  }
  const price = version >= 2 && entry.version >= 2 ? 20 : 10;
  db.run("INSERT INTO items (key, price) VALUES (?, ?)", key, price);
}
const machine = new SqliteMachine({
  path: `${data}/app.db`,
  schema: "CREATE TABLE items (key TEXT PRIMARY KEY, price INTEGER)",
  apply,
  ...version >= 2 && { migrations: ["ALTER TABLE items ADD tag TEXT"], previous: { 0: apply } },
});
const admin = adminPort({ address: client });
const node = await open({ id, cluster: "shop", data, members, machine, version, admin });
process.once("SIGTERM", () => node.stop());
void node.stopped.then((error) => {
  if (error !== undefined) console.error(error);
  process.exit(error === undefined ? 0 : 1);
});
machine.migrate(node, { timeoutMs: Infinity }).then(
  (schemaVersion) => console.log(`migrated ${schemaVersion}`),
  console.error,
);

let isWriting = true;
const writers = ["add", version >= 2 ? "tag" : "add"].map(async (type, writer) => {
  for (let count = 0; isWriting; count++) {
    const key = `${type}-${process.pid}-${writer}-${count}`;
    try {
      await node.propose({ type, key }, { requires: type === "tag" ? 2 : 0 });
      console.log(`acknowledged ${key}`);
    } catch (error) {
      if (!(error instanceof RequestError) || error.code === "APPLY") throw error;
      if (error.code === "VERSION_UNSUPPORTED") console.log(`rejected ${key}`);
    }
    await sleep(10);
  }
});

for await (const _ of createInterface({ input: process.stdin })) {
  if (isWriting) {
    isWriting = false;
    await Promise.all(writers);
    console.log("idle");
    continue;
  }
  await node.read({ timeoutMs: Infinity });
  const rows = machine.db.all("SELECT * FROM items");
  console.log(`state ${JSON.stringify({ rows, digest: await machine.digest() })}`);
}
