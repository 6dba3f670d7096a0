/**
 * One member of a service with a continuous backup. Between the input lines `write` and `pause` it
 * inserts rows, and prints each that is acknowledged. It also prints its status periodically.
 */
import { randomUUID } from "node:crypto";
import process from "node:process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { openDatabase } from "../../src/api/sqlite.ts";
import type { Group } from "../../src/embed/sqlite_machine/mod.ts";

const db = (await openDatabase(JSON.parse(process.argv[2]))).with({ timeoutMs: Infinity });
const print = (kind: string, value: unknown) => console.log(`${kind} ${JSON.stringify(value)}`);
await db.migrate(["CREATE TABLE items (id INTEGER PRIMARY KEY, token TEXT)"]);
setInterval(() => {
  const { role, backup } = db.node.status();
  print("status", { role, ...backup });
}, 100);

let isWriting = false;
async function write(): Promise<void> {
  while (isWriting) {
    const token = randomUUID();
    // A write whose outcome is unknown may or may not be restored.
    await db.run("INSERT INTO items (token) VALUES (?)", token).then(
      () => print("acknowledged", token),
      () => {},
    );
    await sleep(20);
  }
}

// Records the last row of each index, independently of the backup.
void (async () => {
  for await (const change of db.node.changes()) {
    if (change.type !== "command") continue;
    const token = (change.command as Group).at(-1)!.statements.at(0)?.args.at(0);
    if (token !== undefined) print("point", { index: change.index, token });
  }
})();

let writers: Promise<void>[] = [];
for await (const line of createInterface({ input: process.stdin })) {
  isWriting = line === "write";
  await Promise.all(writers);
  writers = [write(), write()];
  if (line === "read") print("rows", await db.all("SELECT * FROM items ORDER BY id"));
  if (line === "pause") print("paused", true);
}
