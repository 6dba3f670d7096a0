/**
 * Paces the trials of preferred leaders; see `peer/leadership/preference.ts`. When a preferred node
 * returns, all regions are due at once. Their probes would fill a slow link, delay every write, and
 * arrive too late for any trial to pass.
 *
 * @module
 */

import type { Region } from "../region/region.ts";

/** Maximum number of regions of a node that run a trial at the same time. */
export const TRIALS_MAX = 16;

/** Election timeouts after which a region whose trial cannot begin gives way. Exceeds any trial. */
const SLOT_TIMEOUTS = 6;

/** The regions that may run a trial, and those that wait. Times are monotonic milliseconds. */
export class TrialSlots {
  readonly #slotMs: number;
  /** The holders by region ID. */
  readonly #holders = new Map<number, { readonly region: Region; readonly expiresAt: number }>();
  /** Oldest first. These regions may quiesce. */
  readonly #waiting = new Set<Region>();

  constructor(electionTimeoutMs: number) {
    this.#slotMs = SLOT_TIMEOUTS * electionTimeoutMs;
  }

  isHeldBy(regionId: number): boolean {
    return this.#holders.has(regionId);
  }

  /** Returns the time from which a region needs ticks for a trial. `Infinity` while it waits. */
  nextTickAt(region: Region): number {
    return this.#waiting.has(region) ? Infinity : region.peer.trialAt;
  }

  remove(region: Region): void {
    this.#holders.delete(region.regionId);
    this.#waiting.delete(region);
  }

  /** Queues the `ticking` regions that are due, and returns the regions that have gained a slot. */
  assign(ticking: Iterable<Region>, now: number): Region[] {
    for (const { region, expiresAt } of this.#holders.values()) {
      if (expiresAt <= now || region.peer.trialAt > now) this.remove(region);
    }
    for (const region of ticking) {
      if (!this.isHeldBy(region.regionId) && this.nextTickAt(region) <= now) {
        this.#waiting.add(region);
      }
    }
    const assigned: Region[] = [];
    for (const region of this.#waiting) {
      if (this.#holders.size === TRIALS_MAX) break;
      this.#waiting.delete(region);
      this.#holders.set(region.regionId, { region, expiresAt: now + this.#slotMs });
      assigned.push(region);
    }
    return assigned;
  }
}
