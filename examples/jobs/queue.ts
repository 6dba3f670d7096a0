/** The state machine, and the queries on a replica's own copy of the tables. */
import type { NodeOf } from "@flaredb/raft";
import { createOrm, readMigrations } from "@flaredb/raft/drizzle";
import { SqliteMachine } from "@flaredb/raft/sqlite";
import { and, eq, gt, lte } from "drizzle-orm";
import { apply } from "./commands.ts";
import { events, jobs, outbox } from "./schema.ts";

export function createQueue({ data }: { data: string }) {
  const migrations = readMigrations(new URL("./drizzle", import.meta.url));
  return new SqliteMachine({ path: `${data}/app.db`, ...migrations, apply });
}
export type Queue = ReturnType<typeof createQueue>;
export type QueueNode = NodeOf<Queue>;

const PAGE_ROWS = 1_000;
const DELIVERIES_MAX = 16;

const orm = createOrm();

// Naming the columns keeps the queries valid while a migration that adds one is pending.
const job = { id: jobs.id, key: jobs.key, payload: jobs.payload, state: jobs.state };
const event = { id: events.id, jobId: events.jobId, state: events.state };

export const jobsAfter = ({ db }: Queue, id: number) =>
  orm(db).select(job).from(jobs).where(gt(jobs.id, id)).orderBy(jobs.id).limit(PAGE_ROWS).all();

export const eventsAfter = ({ db }: Queue, id: number) =>
  orm(db).select(event).from(events).where(gt(events.id, id)).orderBy(events.id)
    .limit(PAGE_ROWS).all();

export const hasDueJob = ({ db }: Queue) =>
  orm(db).select(job).from(jobs)
    .where(and(eq(jobs.state, "scheduled"), lte(jobs.runAtMs, Date.now()))).limit(1).all().length >
    0;

export const jobsToSend = ({ db }: Queue) =>
  orm(db).select(job).from(outbox).innerJoin(jobs, eq(jobs.id, outbox.jobId))
    .where(lte(outbox.sendAtMs, Date.now())).orderBy(outbox.sendAtMs).limit(DELIVERIES_MAX).all();
