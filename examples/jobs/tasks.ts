/** The background work, which runs on the leader. */
import { setTimeout as sleep } from "node:timers/promises";
import { hasDueJob, jobsToSend, type Queue, type QueueNode } from "./queue.ts";

const POLL_MS = 100;
const WEBHOOK_TIMEOUT_MS = 10_000;

/** Fires due jobs, and posts them to `webhook` at least once. Without one, prints them. */
export function startTasks(node: QueueNode, queue: Queue, webhook?: string): void {
  node.whileLeader(async ({ signal }) => {
    for (;;) {
      if (hasDueJob(queue)) await node.propose({ type: "fire" }, { signal });
      await sleep(POLL_MS, undefined, { signal });
    }
  });

  node.whileLeader(async ({ signal }) => {
    for (;;) {
      const batch = jobsToSend(queue);
      await Promise.all(batch.map(async ({ id, key, payload }) => {
        const isDelivered = await deliver(JSON.stringify({ id, key, payload }), signal);
        await node.propose({ type: "settle", id, isDelivered }, { signal });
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
