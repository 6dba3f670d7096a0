/**
 * How long the calls of clients take that read and write keys. They are timed only while somebody looks:
 * otherwise they cost nothing.
 *
 * @module
 */

import { clearTimeout, setTimeout } from "node:timers";
import { Histogram } from "../../base/histogram.ts";
import type { Method } from "../../grpc/mod.ts";

/** The upper ends of the ranges, in seconds: from 50 microseconds to 13 seconds, in steps of 41 %. */
const BOUNDS: readonly number[] = Array.from(
  { length: 37 },
  (_, i) => Math.round(50 * 2 ** (i / 2)) / 1e6,
);

/** For how long a look counts, in milliseconds. */
const LOOK_MS = 10_000;

/** The methods that are timed; a transaction may write, and counts as if it did. */
const KINDS: Readonly<Record<string, "reads" | "writes">> = {
  "/etcdserverpb.KV/Range": "reads",
  "/etcdserverpb.KV/Put": "writes",
  "/etcdserverpb.KV/DeleteRange": "writes",
  "/etcdserverpb.KV/Txn": "writes",
};

/** Times the calls of one server; see `EtcdServerOptions.callTimes`. */
export class CallTimes {
  readonly #times = { reads: new Histogram(BOUNDS), writes: new Histogram(BOUNDS) };
  #timer: ReturnType<typeof setTimeout> | undefined;

  /** What was timed so far. From now on calls are timed, for as long as somebody looks again within 10 s. */
  look(): { readonly reads: Histogram; readonly writes: Histogram } {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#timer = undefined, LOOK_MS);
    this.#timer.unref();
    return this.#times;
  }

  /** @internal Has the methods timed that read and write keys. */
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
