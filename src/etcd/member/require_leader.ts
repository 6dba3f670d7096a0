/**
 * Streams that asked for it (`hasleader: true` in their metadata) end when their member knows no leader
 * any more: their clients then go on at another member, instead of waiting for what this one does not
 * learn.
 *
 * @module
 */

import { clearInterval, setInterval } from "node:timers";
import type { DuplexCall, DuplexHandler, ServeDuplex } from "./duplex.ts";
import { EtcdStatus } from "../api/statuses.ts";

/** How often it is looked, in milliseconds, and how often in a row there must be none. */
const LOOK_MS = 500;
const LOOKS = 3;

const IDLE: DuplexHandler = { message() {}, drained() {}, halfClosed() {}, closed() {} };

/** Looks for a leader while there are streams that need one. */
export class LeaderGuard {
  readonly #hasLeader: () => boolean;
  readonly #calls = new Set<DuplexCall>();
  #timer: ReturnType<typeof setInterval> | undefined;
  #missed = 0;

  constructor(hasLeader: () => boolean) {
    this.#hasLeader = hasLeader;
  }

  /** Serves calls with `serve`, and ends those that need a leader while there is none. */
  guard(serve: ServeDuplex): ServeDuplex {
    return (call) => {
      if (call.metadata("hasleader") !== "true") return serve(call);
      if (!this.#hasLeader()) {
        call.end(EtcdStatus.noLeader);
        return IDLE;
      }
      const handler = serve(call);
      this.#calls.add(call);
      this.#timer ??= setInterval(() => this.#look(), LOOK_MS);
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

  #look(): void {
    this.#missed = this.#hasLeader() ? 0 : this.#missed + 1;
    if (this.#missed < LOOKS) return;
    for (const call of this.#calls) call.end(EtcdStatus.noLeader);
  }

  #forget(call: DuplexCall): void {
    this.#calls.delete(call);
    if (this.#calls.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}
