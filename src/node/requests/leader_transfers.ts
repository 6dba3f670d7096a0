/**
 * Tracks callers waiting for a leadership transfer to complete.
 *
 * @module
 */

import { NO_PEER, type PeerId, type RaftError } from "../../raft/mod.ts";
import { cancellable } from "../common/cancellation.ts";
import { StoppedError, TimedOutError } from "../contract/errors.ts";

interface Waiter {
  readonly regionId: number;
  readonly to: PeerId;
  readonly deadline: number;
  /** True during shutdown: any new leader completes the transfer. */
  readonly isHandover: boolean;
  readonly resolve: () => void;
  readonly reject: (error: RaftError) => void;
}

/** The pending leadership transfers of a node. */
export class LeaderTransfers {
  #waiting: Waiter[] = [];

  /** Resolves once `to` is the region's leader. Rejects at `deadline` (monotonic time). */
  wait(
    regionId: number,
    to: PeerId,
    deadline: number,
    isHandover = false,
    signal?: AbortSignal,
  ): Promise<void> {
    let waiter: Waiter;
    const settled = new Promise<void>((resolve, reject) => {
      this.#waiting.push(waiter = { regionId, to, deadline, isHandover, resolve, reject });
    });
    return cancellable("leadership transfer", settled, signal, () => {
      this.#waiting = this.#waiting.filter((other) => other !== waiter);
      return true;
    });
  }

  /** Abandons a shutdown transfer whose target is unreachable. */
  unreachable(regionId: number, peerId: PeerId): void {
    this.#resolve((waiter) =>
      waiter.isHandover && waiter.regionId === regionId && waiter.to === peerId
    );
  }

  /** Resolves the transfers that a new leader completes. */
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

  /** Rejects transfers whose deadline has passed. */
  expire(now: number): void {
    if (this.#waiting.length === 0) return;
    this.#waiting = this.#waiting.filter((waiter) => {
      if (waiter.deadline > now) return true;
      waiter.reject(new TimedOutError("leadership transfer", true));
      return false;
    });
  }

  /** Rejects the pending transfers of a region. */
  cancel(regionId: number, error: RaftError): void {
    for (const waiter of this.#waiting) if (waiter.regionId === regionId) waiter.reject(error);
    this.#waiting = this.#waiting.filter((waiter) => waiter.regionId !== regionId);
  }

  /** Rejects all pending transfers with `StoppedError`. */
  stop(cause: RaftError | undefined): void {
    for (const { reject } of this.#waiting) reject(new StoppedError(true, { cause }));
    this.#waiting = [];
  }
}
