/**
 * A program that tests the driver's types and behavior on either version of Drizzle. The project's
 * own tests can import only one of them.
 *
 * @module
 */

/** The versions to install, each with its way to declare relations. */
const CONFIGS = {
  "0.45.4": `{ schema: { users, relations: orms.relations(users, ({ one }) =>
    ({ inviter: one(users, { fields: [users.invitedBy], references: [users.id] }) })) } }`,
  "1.0.0-rc.6": `{ relations: orms.defineRelations({ users }, (r) =>
    ({ users: { inviter: r.one.users({ from: r.users.invitedBy, to: r.users.id }) } })) }`,
};

/** The text of the program for each version. It takes a data directory, and throws on a failure. */
export const DRIZZLE_PROGRAMS = Object.entries(CONFIGS).map(([version, config]) => ({
  version,
  text: `
import assert from "node:assert/strict";
import { drizzle } from "@flaredb/raft/drizzle";
import { openDatabase } from "@flaredb/raft/sqlite";
import * as orms from "drizzle-orm";
import { blob, integer, sqliteTable, text } from "drizzle-orm/sqlite-core";

const users = sqliteTable("users", {
  id: integer().primaryKey(),
  invitedBy: integer(),
  isAdmin: integer({ mode: "boolean" }),
  since: integer({ mode: "timestamp" }),
  tags: text({ mode: "json" }),
  avatar: blob({ mode: "buffer" }),
});
const db = await openDatabase({ data: process.argv[2] });
await db.migrate(["CREATE TABLE users (id INTEGER PRIMARY KEY, invitedBy, isAdmin, since, tags, avatar)"]);
const orm = drizzle(db, ${config});

const ada = { id: 1, invitedBy: 1, isAdmin: true, since: new Date(1000), tags: ["a"], avatar: Buffer.of(1) };
const [inserted, rows, raw] = await orm.batch([
  orm.insert(users).values(ada),
  orm.select().from(users),
  orm.get(orms.sql\`SELECT id FROM users\`),
]);
assert.deepEqual([inserted.changes, rows, raw], [1, [ada], { id: 1 }]);
// @ts-expect-error The result is typed.
inserted.rowsAffected;

let attempts = 0;
const found = await orm.transaction(async (tx) => {
  await tx.insert(users).values({ invitedBy: 1 }).returning();
  if (++attempts === 1) await orm.insert(users).values({});
  await tx.transaction(async (nested) => {
    await nested.delete(users);
    nested.rollback();
  }).catch(() => {});
  return await tx.query.users.findMany({ with: { inviter: { columns: { isAdmin: true } } } });
});
assert.deepEqual([attempts, found.map((user) => user.inviter?.isAdmin)], [2, [true, undefined, true]]);
// @ts-expect-error The column was not selected.
found[0].inviter?.since;
await db.close();
`,
}));
