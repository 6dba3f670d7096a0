/**
 * Latency histograms of KV requests. Requests are timed only while the histograms are being polled,
 * so there is no overhead otherwise.
 *
 * @module
 */

import { clearTimeout, setTimeout } from "node:timers";
import { Histogram } from "../../../api/internal.ts";
import type { Method } from "../../client_port/mod.ts";

/** Upper bucket bounds in seconds: from 50 µs to 13 s, growing by a factor of √2. */
const BOUNDS: readonly number[] = Array.from(
  { length: 37 },
  (_, i) => Math.round(50 * 2 ** (i / 2)) / 1e6,
);

/** Time for which latency recording stays enabled after a poll. */
const RECORDING_MS = 10_000;

/** The timed methods. Every transaction counts as a write. */
const KINDS: Readonly<Record<string, "reads" | "writes">> = {
  "/etcdserverpb.KV/Range": "reads",
  "/etcdserverpb.KV/Put": "writes",
  "/etcdserverpb.KV/DeleteRange": "writes",
  "/etcdserverpb.KV/Txn": "writes",
};

/** Records the KV request latency of one server. See `EtcdServerOptions.requestLatency`. */
export class RequestLatency {
  readonly #times = { reads: new Histogram(BOUNDS), writes: new Histogram(BOUNDS) };
  #timer: ReturnType<typeof setTimeout> | undefined;

  /** Returns the cumulative latency histograms and enables recording for the next 10 seconds. */
  poll(): { readonly reads: Histogram; readonly writes: Histogram } {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#timer = undefined, RECORDING_MS);
    this.#timer.unref();
    return this.#times;
  }

  /** @internal Wraps the KV methods to record their latency. */
  observe(methods: Map<string, Method>): void {
    for (const [path, kind] of Object.entries(KINDS)) {
      const method = methods.get(path);
      if (method?.kind !== "unary") continue;
      const times = this.#times[kind];
      const { handle } = method;
      methods.set(path, {
        ...method,
        handle: (request, call, respond) => {
          if (this.#timer === undefined) return handle(request, call, respond);
          const startedAt = performance.now();
          handle(request, call, (error, response) => {
            times.observe((performance.now() - startedAt) / 1000);
            respond(error, response);
          });
        },
      });
    }
  }
}
