/**
 * One member of the SQL benchmark: `member.ts CHECKOUT MODE ID DIRECTORY ADDRESS...`. It runs each load
 * that it reads from standard input. It answers the request `null` with whether it leads, and
 * `"attempts"` with the most attempts of a transaction in the last load. `MODE` is `plain` or `backup`.
 *
 * @module
 */

import { join } from "node:path";
import process from "node:process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { eq, sql } from "drizzle-orm";
import { integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
import type * as drizzleApi from "../../../src/api/drizzle.ts";
import type * as sqliteApi from "../../../src/api/sqlite.ts";
import { runClosedLoop } from "../closed_loop.ts";
import type { Load } from "../comparison.ts";

const SCHEMA = `
  CREATE TABLE stock (id INTEGER PRIMARY KEY, sold INTEGER NOT NULL, last INTEGER);
  CREATE TABLE orders (id INTEGER PRIMARY KEY, key TEXT UNIQUE, item INTEGER, note TEXT);
  WITH RECURSIVE n(i) AS (VALUES (0) UNION ALL SELECT i + 1 FROM n WHERE i < 3999)
    INSERT INTO stock SELECT i, 0, 0 FROM n`;
const INSERT = "INSERT INTO orders (key, item, note) VALUES (:key, :item, :note)";

const stock = sqliteTable("stock", {
  id: integer().primaryKey(),
  sold: integer().notNull(),
  last: integer(),
});
const orders = sqliteTable("orders", {
  id: integer().primaryKey(),
  key: text(),
  item: integer(),
  note: text(),
});

const [checkout, mode, id, data, ...addresses] = process.argv.slice(2);
const load = (name: string) => import(pathToFileURL(join(checkout, "src/api", name)).href);
const { openDatabase }: typeof sqliteApi = await load("sqlite.ts");
const { drizzle }: typeof drizzleApi = await load("drizzle.ts");
const members = Object.fromEntries(addresses.map((address, at) => [at + 1, address]));
const backup = mode === "backup" && { backup: join(data, "..", "backup") };
const db = await openDatabase({ id: Number(id), cluster: "bench", data, members, ...backup });
await db.migrate([SCHEMA]);
const orm = drizzle(db, { schema: { stock, orders } });

let [count, attemptsMax, note] = [0, 0, ""];

function nextOrder() {
  return { key: `order-${id}-${String(++count).padStart(11, "0")}`, item: count % 1_000, note };
}

/** Reads a row, inserts another and updates the first. */
function sell(item: number, { usesId = false, waitMs = 0 } = {}): Promise<void> {
  let attempts = 0;
  return orm.transaction(async (tx) => {
    attemptsMax = Math.max(attemptsMax, ++attempts);
    const [{ sold }] = await tx.select().from(stock).where(eq(stock.id, item));
    if (waitMs > 0) await sleep(waitMs);
    const result = await tx.insert(orders).values({ item });
    const last = usesId ? Number(result.lastInsertRowid) : 0;
    await tx.update(stock).set({ sold: sold + 1, last }).where(eq(stock.id, item));
  });
}

function insertMany(rows: number): Promise<void> {
  return db.transaction(async (tx) => {
    for (let row = 0; row < rows; row++) await tx.run(INSERT, nextOrder());
  });
}

const ownItem = (caller: number) => Number(id) * 1_000 + caller;

const OPERATIONS: Readonly<Record<string, (caller: number) => PromiseLike<unknown>>> = {
  insert: () => db.run(INSERT, nextOrder()),
  select: (caller) => db.get("SELECT sold FROM stock WHERE id = ?", caller),
  drizzleInsert: () => orm.insert(orders).values(nextOrder()),
  drizzleBatch: (caller) =>
    orm.batch([
      orm.update(stock).set({ sold: sql`${stock.sold} + 1` }).where(eq(stock.id, caller)),
      orm.insert(orders).values(nextOrder()),
    ]),
  separate: (caller) => sell(ownItem(caller)),
  ids: (caller) => sell(ownItem(caller), { usesId: true }),
  hot: () => sell(0, { usesId: true }),
  waiting: () => sell(0, { usesId: true, waitMs: 5 }),
  insert1000: () => insertMany(1_000),
  insert10000: () => insertMany(10_000),
};

async function respond(request: Load & { ms: number } | "attempts" | null): Promise<unknown> {
  if (request === null) return db.node.status().role === "leader";
  if (request === "attempts") return attemptsMax;
  [attemptsMax, note] = [0, "x".repeat(request.bytes)];
  const result = await runClosedLoop(request, OPERATIONS[request.operation]);
  // A backup that fails costs nothing, and would look fast.
  const { problem, gaps } = db.node.status().backup ?? {};
  if (problem || gaps) throw new Error(problem ?? "the backup has a gap");
  return result;
}

for await (const line of createInterface(process.stdin)) {
  console.log(JSON.stringify(await respond(JSON.parse(line))));
}
process.exit();
