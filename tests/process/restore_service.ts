/** One named member of a service. Runs each input line as SQL, and then prints all rows. */
import process from "node:process";
import { createInterface } from "node:readline";
import { saveBackup } from "../../src/embed/backup/mod.ts";
import { openDatabase } from "../../src/api/sqlite.ts";

const MIGRATIONS = [
  `CREATE TABLE items (
    id INTEGER PRIMARY KEY, token TEXT DEFAULT (hex(randomblob(8))), created TEXT)`,
  "ALTER TABLE items ADD tag TEXT",
];
const WAIT = { timeoutMs: Infinity };
const { id, data, members } = JSON.parse(process.argv[2]);
const db = (await openDatabase({ id, data, members, cluster: "shop" })).with(WAIT);
await db.migrate(MIGRATIONS.slice(0, 1));
for await (const line of createInterface({ input: process.stdin })) {
  if (line === "migrate") await db.migrate(MIGRATIONS);
  else if (line === "backup") await saveBackup(db.node, `${data}.backup`, WAIT);
  else if (line.startsWith("UPDATE")) await db.transaction((tx) => tx.run(line));
  else if (line !== "read") await db.run(line);
  console.log(`rows ${JSON.stringify(await db.all("SELECT * FROM items"))}`);
}
