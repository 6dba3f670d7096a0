/** The tables. After a change, run `drizzle-kit generate`; see `docs/library/embedding.md`. */
import { index, integer, sqliteTable, text } from "drizzle-orm/sqlite-core";

export const jobs = sqliteTable("jobs", {
  id: integer().primaryKey(),
  key: text().notNull().unique(), // the client's idempotency key
  payload: text().notNull(),
  runAtMs: integer().notNull(),
  state: text({ enum: ["scheduled", "fired", "delivered"] }).notNull(),
}, (job) => [index("jobs_due").on(job.state, job.runAtMs)]);

/** Fired jobs that the webhook has not acknowledged yet. */
export const outbox = sqliteTable("outbox", {
  jobId: integer().primaryKey().references(() => jobs.id),
  failures: integer().notNull().default(0),
  sendAtMs: integer().notNull(),
}, (entry) => [index("outbox_due").on(entry.sendAtMs)]);

/** State changes of jobs. Their IDs are the same on every replica. */
export const events = sqliteTable("events", {
  id: integer().primaryKey({ autoIncrement: true }),
  jobId: integer().notNull(),
  state: text().notNull(),
});
