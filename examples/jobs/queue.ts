/** The queue's operations. Each runs only on the replica that calls it. */
import type { DrizzleDatabase } from "@flaredb/raft/drizzle";
import { and, eq, gt, lte } from "drizzle-orm";
import { events, jobs, outbox } from "./schema.ts";

const PAGE_ROWS = 100;
const DELIVERIES_MAX = 16;
const BACKOFF_MS_MAX = 60_000;

type NewJob = { key: string; payload: string; delayMs: number };

/** Schedules a job, and returns it. A retry with the same key returns the first job. */
export const add = (orm: DrizzleDatabase, { key, payload, delayMs }: NewJob) =>
  orm.transaction(async (tx) => {
    const first = await tx.select().from(jobs).where(eq(jobs.key, key)).get();
    if (first !== undefined) return first;
    const [job] = await tx.insert(jobs)
      .values({ key, payload, runAtMs: Date.now() + delayMs, state: "scheduled" }).returning();
    await tx.insert(events).values({ jobId: job.id, state: "scheduled" });
    return job;
  });

/** Moves due jobs to the outbox. Each fires once, however many replicas call this. */
export const fire = (orm: DrizzleDatabase) =>
  orm.transaction(async (tx) => {
    const isDue = and(eq(jobs.state, "scheduled"), lte(jobs.runAtMs, Date.now()));
    const due = await tx.select().from(jobs).where(isDue).orderBy(jobs.runAtMs).limit(PAGE_ROWS);
    for (const { id } of due) {
      await tx.update(jobs).set({ state: "fired" }).where(eq(jobs.id, id));
      await tx.insert(outbox).values({ jobId: id, sendAtMs: Date.now() });
      await tx.insert(events).values({ jobId: id, state: "fired" });
    }
  });

/** Records a delivery attempt. After a failure, the job is sent again later. */
export const settle = (orm: DrizzleDatabase, id: number, isDelivered: boolean) =>
  orm.transaction(async (tx) => {
    const [entry] = await tx.delete(outbox).where(eq(outbox.jobId, id)).returning();
    if (entry === undefined) return; // another leader has delivered it
    if (isDelivered) {
      await tx.update(jobs).set({ state: "delivered" }).where(eq(jobs.id, id));
      await tx.insert(events).values({ jobId: id, state: "delivered" });
    } else {
      const failures = entry.failures + 1;
      const sendAtMs = Date.now() + Math.min(failures * 1_000, BACKOFF_MS_MAX);
      await tx.insert(outbox).values({ jobId: id, failures, sendAtMs });
    }
  });

const summary = { id: jobs.id, key: jobs.key, payload: jobs.payload, state: jobs.state };

export const jobsAfter = (orm: DrizzleDatabase, id: number) =>
  orm.select(summary).from(jobs).where(gt(jobs.id, id)).orderBy(jobs.id).limit(PAGE_ROWS);

export const eventsAfter = (orm: DrizzleDatabase, id: number) =>
  orm.select().from(events).where(gt(events.id, id)).orderBy(events.id).limit(PAGE_ROWS);

export const jobsToSend = (orm: DrizzleDatabase) =>
  orm.select(summary).from(outbox).innerJoin(jobs, eq(jobs.id, outbox.jobId))
    .where(lte(outbox.sendAtMs, Date.now())).orderBy(outbox.sendAtMs).limit(DELIVERIES_MAX);
