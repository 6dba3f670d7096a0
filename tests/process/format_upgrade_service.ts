/**
 * One member of a SQL service, which runs transactions continuously and prints the key of each one
 * that commits. A line on standard input ends the writes; the next one prints the state.
 */
import process from "node:process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { RequestError } from "../../mod.ts";
import { openDatabase } from "../../src/api/sqlite.ts";

const db = await openDatabase({ cluster: "orders", ...JSON.parse(process.argv[2]) });
process.once("SIGTERM", () => db.close());
void db.node.stopped.then((error) => {
  if (error !== undefined) console.error(error);
  process.exit(error === undefined ? 0 : 1);
});
await db.migrate(["CREATE TABLE orders (position INTEGER, key TEXT)"]);

let isWriting = true;
async function write(): Promise<void> {
  while (isWriting) {
    const key = crypto.randomUUID();
    try {
      await db.transaction(async (tx) => {
        const [[position]] = (await tx.run("SELECT count(*) FROM orders")).values;
        await tx.run("INSERT INTO orders VALUES (?, ?)", position, key);
      });
      const { rollbackLimit, upgradeBlockers } = db.node.status();
      console.log(`acknowledged ${JSON.stringify({ key, rollbackLimit, upgradeBlockers })}`);
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
    }
    await sleep(100);
  }
}
const writer = write();

for await (const _ of createInterface({ input: process.stdin })) {
  if (isWriting) {
    isWriting = false;
    await writer;
    console.log("idle");
    continue;
  }
  console.log(`state ${JSON.stringify(await db.all("SELECT * FROM orders ORDER BY rowid"))}`);
}
