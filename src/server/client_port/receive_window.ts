/**
 * HTTP/2 receive windows of one connection.
 *
 * A distant client needs wide windows, but a paused stream buffers a whole window inside the
 * runtime, and `node:http2` cannot size the window of a single stream. So all stream windows are
 * wide until a stream needs backpressure, and streams pause only once the client has acknowledged
 * narrow windows. Until then their data is read and charged to the backlog budget.
 *
 * @module
 */

import type { ServerHttp2Session, ServerHttp2Stream } from "node:http2";
import { setImmediate } from "node:timers";

/** Window of a connection, and of its streams while none needs backpressure. */
export const WIDE_WINDOW_BYTES: number = 4 * 1024 * 1024;

/** HTTP/2's default window (RFC 9113, section 6.9.2). */
const NARROW_WINDOW_BYTES = 65_535;

/** Bytes that the runtime buffers for a paused stream: its high-water mark and a narrow window. */
export const PAUSED_STREAM_BYTES: number = 128 * 1024;

/** Applies backpressure to the request streams of one session. */
export class ReceiveWindow {
  readonly #session: ServerHttp2Session;
  readonly #paused = new Set<ServerHttp2Stream>();
  #state: "wide" | "changing" | "narrow" = "wide";

  /** @param session A new session whose initial stream window is `WIDE_WINDOW_BYTES`. */
  constructor(session: ServerHttp2Session) {
    this.#session = session;
    this.#defer(() => session.setLocalWindowSize(WIDE_WINDOW_BYTES));
  }

  /** Pauses a stream as soon as its window is narrow. */
  pause(stream: ServerHttp2Stream): void {
    this.#paused.add(stream);
    if (this.#state === "narrow") stream.pause();
    else if (this.#state === "wide") this.#change("narrow", NARROW_WINDOW_BYTES);
  }

  /** Reverts `pause`. Must also be called when a paused stream ends. */
  resume(stream: ServerHttp2Stream): void {
    this.#paused.delete(stream);
    stream.resume();
  }

  /** Widens the windows again if no stream is paused. */
  tick(): void {
    if (this.#state !== "narrow" || this.#paused.size > 0) return;
    this.#change("wide", WIDE_WINDOW_BYTES);
  }

  #change(state: "wide" | "narrow", initialWindowSize: number): void {
    this.#state = "changing";
    this.#defer(() =>
      this.#session.settings({ initialWindowSize }, (error) => {
        if (error) return;
        this.#state = state;
        for (const stream of this.#paused) this.pause(stream);
      })
    );
  }

  /** Defers a session call: during a stream callback, Deno is still processing the session. */
  #defer(action: () => void): void {
    setImmediate(() => {
      if (!this.#session.destroyed) action();
    });
  }
}
