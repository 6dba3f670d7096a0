/**
 * Checks the reported outcome of membership change requests against the log. Each request's number
 * is embedded in its log entry.
 *
 * @module
 */

import type { RaftLogEntry } from "../../raft/mod.ts";
import { violated } from "../errors.ts";

const decoder = new TextDecoder();

/** Tracks a region's membership change requests. */
export class RequestOracle {
  /** Log index at which each request took effect, or 0, by request number. */
  readonly #indexes: number[] = [];
  readonly #dropped = new Set<number>();

  /** Registers a request and returns its number. */
  add(): number {
    return this.#indexes.push(0) - 1;
  }

  /** Returns the fake member address that embeds a request number in a log entry. */
  static addressOf(request: number): string {
    return `request-${request}:1`;
  }

  /** Records that a configuration change entry took effect. */
  configured(entry: RaftLogEntry): void {
    const match = /request-(\d+):/.exec(decoder.decode(entry.command));
    if (match === null) return;
    const request = Number(match[1]);
    if (this.#indexes[request] > 0 || this.#dropped.has(request)) {
      violated(
        "exactly-once",
        `membership change ${request} takes effect at index ${entry.index} but ` +
          (this.#indexes[request] > 0 ? "was already applied" : "was reported as dropped"),
      );
    }
    this.#indexes[request] = entry.index;
  }

  /** Checks a response claiming that a request took effect at `index`, or never will (0). */
  checkResponse(request: number, index: number): void {
    const found = this.#indexes[request];
    if (index === 0) this.#dropped.add(request);
    if (found === index) return;
    violated(
      "exactly-once",
      `membership change ${request} returned index ${index} but took effect at ` +
        `${found}`,
    );
  }
}

/**
 * Configuration changes that some replica has written and that may still commit. The simulator does
 * not destroy disks while any exist, because the quorum could change.
 */
export class OpenChanges {
  #entries: RaftLogEntry[] = [];

  /** Records a configuration change when it is first written. */
  add(entry: RaftLogEntry): void {
    this.#entries.push(entry);
  }

  /**
   * Whether every change is committed or can no longer commit. A change cannot commit once another
   * entry commits at its index, or any entry of a later term commits: all future leaders have that
   * entry, and log terms never decrease (Raft §5.4).
   *
   * @param commitIndex The highest committed index.
   * @param commitTerm The term at `commitIndex`, or 0 at the start of the log.
   */
  areDecided(commitIndex: number, commitTerm: number): boolean {
    this.#entries = this.#entries.filter(({ index, term }) =>
      index > commitIndex && term >= commitTerm
    );
    return this.#entries.length === 0;
  }
}
