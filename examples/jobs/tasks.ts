/** The background work, which runs on the leader. */
import { setTimeout as sleep } from "node:timers/promises";
import type { DrizzleDatabase } from "@flaredb/raft/drizzle";
import { fire, jobsToSend, settle } from "./queue.ts";

const POLL_MS = 100;
const WEBHOOK_TIMEOUT_MS = 10_000;

/** Fires due jobs, and posts them to `webhook` at least once. Without one, prints them. */
export function startTasks(orm: DrizzleDatabase, webhook?: string): void {
  orm.$client.node.whileLeader(async ({ signal }) => {
    while (!signal.aborted) {
      await fire(orm);
      await sleep(POLL_MS, undefined, { signal });
    }
  });

  orm.$client.node.whileLeader(async ({ signal }) => {
    while (!signal.aborted) {
      const batch = await jobsToSend(orm);
      await Promise.all(batch.map(async ({ id, key, payload }) => {
        const isDelivered = await deliver(JSON.stringify({ id, key, payload }), signal);
        await settle(orm, id, isDelivered);
      }));
      if (batch.length === 0) await sleep(POLL_MS, undefined, { signal });
    }
  });

  async function deliver(body: string, leading: AbortSignal): Promise<boolean> {
    if (webhook === undefined) {
      console.log(body);
      return true;
    }
    const signal = AbortSignal.any([leading, AbortSignal.timeout(WEBHOOK_TIMEOUT_MS)]);
    const response = await fetch(webhook, { method: "POST", body, signal }).catch(() => undefined);
    await response?.body?.cancel();
    return response?.ok === true;
  }
}
