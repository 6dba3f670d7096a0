/** One named member of a service. Runs each input line as SQL, and then prints all rows. */
import process from "node:process";
import { createInterface } from "node:readline";
import { open } from "../../mod.ts";
import { saveBackup } from "../../src/embed/backup/mod.ts";
import { SqliteMachine, type SqlWriter } from "../../src/embed/sqlite_machine/mod.ts";

const { id, data, members, isUpgraded } = JSON.parse(process.argv[2]);
const WAIT = { timeoutMs: Infinity };
const apply = (db: SqlWriter, sql: string) => void db.run(sql);
const machine = new SqliteMachine({
  path: `${data}/app.db`,
  schema: `CREATE TABLE items (
    id INTEGER PRIMARY KEY, token TEXT DEFAULT (hex(randomblob(8))), created TEXT)`,
  apply,
  ...isUpgraded && { migrations: ["ALTER TABLE items ADD tag TEXT"], previous: { 0: apply } },
});
const node = await open({ id, cluster: "shop", data, members, machine });
for await (const line of createInterface({ input: process.stdin })) {
  if (line === "migrate") await machine.migrate(node, WAIT);
  else if (line === "backup") await saveBackup(node, `${data}.backup`, WAIT);
  else if (line !== "read") await node.propose(line, WAIT);
  await node.read(WAIT);
  console.log(`rows ${JSON.stringify(machine.db.all("SELECT * FROM items"))}`);
}
