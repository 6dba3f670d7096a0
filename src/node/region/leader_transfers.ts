/**
 * The callers of a node that wait for leadership to pass to a peer.
 *
 * @module
 */

import { NO_PEER, type PeerId, type RaftError } from "../../raft/mod.ts";
import { StoppedError, TimedOutError } from "../contract/errors.ts";

interface Waiter {
  readonly regionId: number;
  readonly to: PeerId;
  readonly deadline: number;
  /** Whether it is this node that ends: whoever leads next will do. */
  readonly isHandover: boolean;
  readonly resolve: () => void;
  readonly reject: (error: RaftError) => void;
}

/** Callers that wait for leadership to pass. */
export class Transfers {
  #waiting: Waiter[] = [];

  /** Resolves once `to` leads the region; rejects at the deadline, on the monotonic clock. */
  wait(regionId: number, to: PeerId, deadline: number, isHandover = false): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ regionId, to, deadline, isHandover, resolve, reject });
    });
  }

  /** A peer cannot be reached: this node does not wait for it before it ends. */
  unreachable(regionId: number, peerId: PeerId): void {
    this.#resolve((waiter) =>
      waiter.isHandover && waiter.regionId === regionId && waiter.to === peerId
    );
  }

  /** A leader of a region is known. */
  settle(regionId: number, leader: PeerId): void {
    if (leader === NO_PEER) return;
    this.#resolve((waiter) =>
      waiter.regionId === regionId && (waiter.isHandover || waiter.to === leader)
    );
  }

  #resolve(isOver: (waiter: Waiter) => boolean): void {
    if (this.#waiting.length === 0) return;
    this.#waiting = this.#waiting.filter((waiter) => {
      if (!isOver(waiter)) return true;
      waiter.resolve();
      return false;
    });
  }

  /** Rejects those whose deadline has passed. */
  expire(now: number): void {
    if (this.#waiting.length === 0) return;
    this.#waiting = this.#waiting.filter((waiter) => {
      if (waiter.deadline > now) return true;
      waiter.reject(new TimedOutError("transfer of leadership", true));
      return false;
    });
  }

  /** Rejects all. */
  stop(cause: RaftError | undefined): void {
    for (const { reject } of this.#waiting) reject(new StoppedError(true, { cause }));
    this.#waiting = [];
  }
}
