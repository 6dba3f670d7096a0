/**
 * Demo load for `flaredb dev`. Alternates writes and reads, so that the charts show how a failover
 * affects clients.
 *
 * @module
 */

import { call, range } from "./api.ts";
import { bytesOf } from "./bytes.ts";

const PAUSE_MS = 25;
const KEYS = 12;
const TIMEOUT_MS = 1500;

/** A load generator that runs from construction until `stop()`. */
export class Traffic {
  #isStopped = false;

  constructor() {
    void this.#run();
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #run(): Promise<void> {
    for (let number = 1; !this.#isStopped; number++) {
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
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    }
  }
}
