/**
 * A rate-limited watch. On a busy store it skips events to limit the load on the node.
 *
 * @module
 */

import { useEffect } from "preact/hooks";
import { sleep, watch, type WatchEvent } from "./api.ts";
import type { Bytes } from "./bytes.ts";

const EVENTS_PER_SECOND_MAX = 100;
const PAUSE_MS = 1000;

/** Like `useEffect`, but aborts the task's signal when `inputs` change or the component unmounts. */
export function useTask(task: (signal: AbortSignal) => unknown, inputs: readonly unknown[]): void {
  useEffect(() => {
    const ended = new AbortController();
    task(ended.signal);
    return () => ended.abort();
  }, inputs);
}

/**
 * Watches keys until `signal` is aborted. Reconnects after failures, and pauses while the browser
 * tab is hidden.
 *
 * @param onEvents Receives each batch of events, and an empty batch when a watch is created.
 * `hasGap` is true if events may have been skipped before the batch.
 * @param from Start revision; 0 for the next revision.
 */
export async function follow(
  key: Bytes,
  end: Bytes | undefined,
  signal: AbortSignal,
  onEvents: (events: readonly WatchEvent[], hasGap: boolean) => void,
  from = 0,
): Promise<void> {
  for (let hasGap = false; !signal.aborted; hasGap = true) {
    const ended = new AbortController();
    const stop = (): void => {
      if (signal.aborted || document.hidden) ended.abort();
    };
    signal.addEventListener("abort", stop, { signal: ended.signal });
    document.addEventListener("visibilitychange", stop, { signal: ended.signal });
    try {
      let [since, count] = [performance.now(), 0];
      if (document.hidden) throw new Error("the browser tab is hidden");
      for await (const events of watch(key, end, ended.signal, hasGap ? 0 : from)) {
        onEvents(events, hasGap);
        hasGap = false;
        if (performance.now() - since > 1000) [since, count] = [performance.now(), 0];
        count += events.length;
        if (count > EVENTS_PER_SECOND_MAX) break;
      }
    } catch {
      // The node may be down, or permission was denied. Retry after a pause.
    }
    ended.abort();
    await sleep(PAUSE_MS);
  }
}
