/**
 * Demo load for `flaredb dev`. Alternates writes and reads, so that the charts show how a failover
 * affects clients.
 *
 * @module
 */

import { call, range, sleep } from "./api.ts";
import { bytesOf } from "./bytes.ts";

const PAUSE_MS = 25;
const KEYS = 12;
const TIMEOUT_MS = 1500;

/** Generates load until `ended` is aborted. */
export async function generateTraffic(ended: AbortSignal): Promise<void> {
  for (let number = 1; !ended.aborted; number++) {
    const key = bytesOf(`demo/visitors/${1 + number % KEYS}`);
    const value = JSON.stringify({ number, at: new Date().toISOString() }, null, 2);
    // Without a timeout, a request to a paused node would hang.
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    try {
      await call("kv/put", { key: btoa(key), value: btoa(value) }, signal);
      await range(key, { serializable: false }, signal);
    } catch {
      // Failures are expected during an election or while the node is stopped.
    }
    await sleep(PAUSE_MS);
  }
}
