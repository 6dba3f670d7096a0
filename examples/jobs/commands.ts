/** The commands. Every replica applies them in the same order, each as one transaction. */
import { createOrm } from "@flaredb/raft/drizzle";
import { sqlHandlers, type SqlWriter } from "@flaredb/raft/sqlite";
import { and, eq, lte } from "drizzle-orm";
import { events, jobs, outbox } from "./schema.ts";

const FIRE_BATCH_MAX = 100;
const BACKOFF_MS_MAX = 60_000;

const orm = createOrm();

export const apply = sqlHandlers({
  /** Schedules a job. A retry with the same key returns the first job's ID. */
  add(db, { key, payload, delayMs }: { key: string; payload: string; delayMs: number }, entry) {
    const first = orm(db).select().from(jobs).where(eq(jobs.key, key)).get();
    if (first?.payload === payload) return { id: first.id };
    if (first !== undefined) throw new Error(`the key ${key} was used for another payload`);
    const job = { key, payload, runAtMs: entry.timeMs + delayMs };
    const { id } = orm(db).insert(jobs).values({ ...job, state: "scheduled" }).returning().get();
    orm(db).insert(events).values({ jobId: id, state: "scheduled" }).run();
    return { id };
  },

  /** Moves due jobs to the outbox. Each fires once, however often this is proposed. */
  fire(db, _, { timeMs }) {
    const isDue = and(eq(jobs.state, "scheduled"), lte(jobs.runAtMs, timeMs));
    const due = orm(db).select().from(jobs).where(isDue).orderBy(jobs.runAtMs, jobs.id)
      .limit(FIRE_BATCH_MAX).all();
    for (const { id } of due) {
      orm(db).insert(outbox).values({ jobId: id, sendAtMs: timeMs }).run();
      setState(db, id, "fired");
    }
    return due.length;
  },

  /** Records a delivery attempt. After a failure, the job is sent again later. */
  settle(db, { id, isDelivered }: { id: number; isDelivered: boolean }, { timeMs }) {
    const entry = orm(db).delete(outbox).where(eq(outbox.jobId, id)).returning().get();
    if (entry === undefined) return; // another leader has delivered it
    if (isDelivered) return setState(db, id, "delivered");
    const failures = entry.failures + 1;
    const sendAtMs = timeMs + Math.min(failures * 1_000, BACKOFF_MS_MAX);
    orm(db).insert(outbox).values({ jobId: id, failures, sendAtMs }).run();
  },
});

function setState(db: SqlWriter, id: number, state: "fired" | "delivered"): void {
  orm(db).update(jobs).set({ state }).where(eq(jobs.id, id)).run();
  orm(db).insert(events).values({ jobId: id, state }).run();
}
