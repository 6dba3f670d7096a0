/**
 * Joins the parts of a frame that did not fit into its sender's congestion window.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import type { FramePart } from "../../proto/generated/raft.ts";
import { type Budget, Share } from "../net/budget.ts";
import { WireError } from "../wire/mod.ts";
import { FIRST_MESSAGE_BYTES_MAX } from "./call_limits.ts";

/** The incomplete frame of one stream. It has the size limits of a frame that arrives whole. */
export class Reassembly {
  readonly #frameBytesMax: number;
  readonly #budget: Budget;
  readonly #share = new Share();
  #frame: Uint8Array | undefined;
  #offset = 0;

  /** @param budget Memory for the frames of all senders that are not known members. */
  constructor(frameBytesMax: number, budget: Budget) {
    this.#frameBytesMax = frameBytesMax;
    this.#budget = budget;
  }

  /**
   * Adds a part, and returns the frame once it is complete.
   *
   * @throws WireError if the frame is too large, or the part does not belong to it.
   */
  add({ frameBytes, data }: FramePart, isMember: boolean): Uint8Array | undefined {
    const frame = this.#frame ??= this.#allocate(frameBytes, isMember);
    if (frameBytes !== frame.length || this.#offset + data.length > frameBytes) {
      throw new WireError(
        "WIRE_MALFORMED",
        `a part does not fit its frame of ${frame.length} bytes`,
      );
    }
    frame.set(data, this.#offset);
    this.#offset += data.length;
    if (this.#offset < frameBytes) return undefined;
    this.clear();
    return frame;
  }

  clear(): void {
    this.#budget.release(this.#share, this.#share.used);
    this.#frame = undefined;
    this.#offset = 0;
  }

  #allocate(bytes: number, isMember: boolean): Uint8Array {
    if (bytes > this.#frameBytesMax) {
      const text = `a message is larger than max: ${bytes} of ${this.#frameBytesMax} bytes`;
      throw new WireError("WIRE_LIMIT", text);
    }
    if (!isMember) {
      if (bytes > FIRST_MESSAGE_BYTES_MAX || !this.#budget.hasCapacity(this.#share, bytes)) {
        const text =
          `the sender is not a known member, so its message is too large: ${bytes} bytes`;
        throw new WireError("WIRE_LIMIT", text);
      }
      this.#budget.take(this.#share, bytes);
    }
    return Buffer.allocUnsafeSlow(bytes);
  }
}
