/**
 * Tracks ReadIndex requests (thesis §6.4). Each request gets a sequential position. Heartbeats
 * carry the latest position, and a follower that echoes it acknowledges all requests up to that
 * position. Positions are used instead of request contexts so that requests with equal contexts
 * cannot confirm each other (etcd#20418).
 *
 * @module
 */

import type { JointQuorum } from "./quorum/joint.ts";
import type { Message, PeerId } from "./types.ts";

/** A read request awaiting confirmation by a quorum. */
export interface PendingRead {
  /** The `read-index` message, from a follower or from this peer's own host. */
  readonly request: Message;
  /** The commit index when the leader received the request. */
  readonly index: number;
}

const POSITION_BYTES = 8;
const NO_READS: readonly PendingRead[] = Object.freeze([]);

/** The read requests of one leader in one term. */
export class ReadOnly {
  readonly #acked = new Map<PeerId, number>();
  readonly #ackedPosition = (id: PeerId) => this.#acked.get(id);
  #unconfirmed: PendingRead[] = [];
  #confirmed = 0;

  /** The position of the newest request. */
  get #issued(): number {
    return this.#confirmed + this.#unconfirmed.length;
  }

  /** Queues a read request and records the leader's own acknowledgement. */
  add(index: number, request: Message, self: PeerId): void {
    this.#unconfirmed.push({ request, index });
    this.#acked.set(self, this.#issued);
  }

  /**
   * Returns the heartbeat context: the latest read position, or undefined if no read is pending.
   */
  heartbeatContext(): Uint8Array | undefined {
    return this.#unconfirmed.length === 0 ? undefined : encodePosition(this.#issued);
  }

  /**
   * Records the read position from a heartbeat response. Ignores malformed or unissued positions.
   */
  receiveAck(from: PeerId, context: Uint8Array): void {
    const position = decodePosition(context);
    if (position === undefined || position > this.#issued) return;
    if (position > (this.#acked.get(from) ?? 0)) this.#acked.set(from, position);
  }

  /** Removes and returns, in order, the requests that a quorum of `voters` has confirmed by now. */
  takeConfirmed(voters: JointQuorum): readonly PendingRead[] {
    const confirmed = Math.min(voters.committedIndex(this.#ackedPosition), this.#issued);
    if (confirmed <= this.#confirmed) return NO_READS;
    const taken = this.#unconfirmed.splice(0, confirmed - this.#confirmed);
    this.#confirmed = confirmed;
    return taken;
  }
}

/** Encodes a read's queue position as 8 little-endian bytes. */
function encodePosition(position: number): Uint8Array {
  const bytes = new Uint8Array(POSITION_BYTES);
  for (let i = 0; i < POSITION_BYTES; i++) {
    bytes[i] = position % 256;
    position = Math.floor(position / 256);
  }
  return bytes;
}

/** Decodes a read's queue position. Returns undefined if it is truncated or above 2^53-1. */
function decodePosition(bytes: Uint8Array): number | undefined {
  if (bytes.length < POSITION_BYTES) return undefined;
  let position = 0;
  for (let i = POSITION_BYTES - 1; i >= 0; i--) position = position * 256 + bytes[i];
  return Number.isSafeInteger(position) ? position : undefined;
}
