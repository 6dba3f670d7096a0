/**
 * What became of requests to change the members, told by the log: the number of each is in the entry that
 * was made of it.
 *
 * @module
 */

import type { RaftLogEntry } from "../../raft/mod.ts";
import { violated } from "../errors.ts";

const decoder = new TextDecoder();

/** All requests of a region. */
export class RequestOracle {
  /** Where each took effect, by number; 0 while it did not. */
  readonly #indexes: number[] = [];
  readonly #withoutEffect = new Set<number>();

  /** Numbers a request. */
  add(): number {
    return this.#indexes.push(0) - 1;
  }

  /** The address that is recorded with a request. */
  static addressOf(request: number): string {
    return `request-${request}:1`;
  }

  /** A configuration was made by this entry. */
  configured(entry: RaftLogEntry): void {
    const match = /request-(\d+):/.exec(decoder.decode(entry.command));
    if (match === null) return;
    const request = Number(match[1]);
    if (this.#indexes[request] > 0 || this.#withoutEffect.has(request)) {
      violated(
        "exactly-once",
        `request ${request} to change members takes effect at index ${entry.index}, and ` +
          (this.#indexes[request] > 0 ? "did before" : "was reported without effect"),
      );
    }
    this.#indexes[request] = entry.index;
  }

  /** A request was answered: it took effect at `index`, or certainly never will (0). */
  answered(request: number, index: number): void {
    const found = this.#indexes[request];
    if (index === 0) this.#withoutEffect.add(request);
    if (found === index) return;
    violated(
      "exactly-once",
      `request ${request} to change members is answered with index ${index}, and took effect at ` +
        `${found}`,
    );
  }
}

/**
 * The changes of a region's configuration that were written somewhere, as long as they may yet be committed.
 * While there is one, operators wait with what would be dangerous if it was.
 */
export class OpenChanges {
  #entries: RaftLogEntry[] = [];

  /** Notes a change that was written for the first time. */
  add(entry: RaftLogEntry): void {
    this.#entries.push(entry);
  }

  /**
   * Whether every change is committed or replaced. It is replaced once another entry is committed in
   * its place, or one of a later term anywhere: every later leader has that one, and terms do not
   * decrease along a log, so that no leader can have the change, however high its index (Raft §5.4).
   *
   * @param commitIndex the highest index that is committed.
   * @param commitTerm the term of the entry there; 0 when it is the beginning of the log.
   */
  areDecided(commitIndex: number, commitTerm: number): boolean {
    this.#entries = this.#entries.filter(({ index, term }) =>
      index > commitIndex && term >= commitTerm
    );
    return this.#entries.length === 0;
  }
}
