/**
 * etcd's require-leader option. Streams with `hasleader: true` metadata end when their member has
 * no leader, so that clients fail over instead of waiting on a partitioned member.
 *
 * @module
 */

import { clearInterval, setInterval } from "node:timers";
import type { DuplexCall, DuplexHandler, ServeDuplex } from "./duplex.ts";
import { EtcdStatus } from "../protocol/statuses.ts";

/** Interval between leader checks, and the number of consecutive failures that ends a stream. */
const CHECK_INTERVAL_MS = 500;
const MISSED_CHECKS_MAX = 3;

const IDLE: DuplexHandler = { message() {}, drained() {}, halfClosed() {}, closed() {} };

/** Polls for a leader while any stream requires one. */
export class LeaderGuard {
  readonly #hasLeader: () => boolean;
  readonly #calls = new Set<DuplexCall>();
  #timer: ReturnType<typeof setInterval> | undefined;
  #missed = 0;

  constructor(hasLeader: () => boolean) {
    this.#hasLeader = hasLeader;
  }

  /** Wraps a handler so that streams that require a leader end when there is no leader. */
  guard(serve: ServeDuplex): ServeDuplex {
    return (call) => {
      if (call.metadata("hasleader") !== "true") return serve(call);
      if (!this.#hasLeader()) {
        call.end(EtcdStatus.noLeader);
        return IDLE;
      }
      const handler = serve(call);
      this.#calls.add(call);
      this.#timer ??= setInterval(() => this.#checkLeader(), CHECK_INTERVAL_MS);
      return {
        message: (bytes) => handler.message(bytes),
        drained: () => handler.drained(),
        halfClosed: () => handler.halfClosed(),
        closed: () => {
          this.#forget(call);
          handler.closed();
        },
      };
    };
  }

  #checkLeader(): void {
    this.#missed = this.#hasLeader() ? 0 : this.#missed + 1;
    if (this.#missed < MISSED_CHECKS_MAX) return;
    for (const call of this.#calls) call.end(EtcdStatus.noLeader);
  }

  #forget(call: DuplexCall): void {
    this.#calls.delete(call);
    if (this.#calls.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}
