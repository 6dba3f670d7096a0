/**
 * Presents stable storage and the unstable in-memory tail as one log, and tracks the committed,
 * applying and applied indexes.
 *
 * @module
 */

import { CompactedError, RaftInvariantError, UnavailableError } from "../errors.ts";
import { entriesSize, limitedLength } from "../size.ts";
import type { LogStorage } from "../storage.ts";
import type { RaftLogEntry, Snapshot } from "../types.ts";
import { Unstable } from "./unstable.ts";

const NONE: readonly RaftLogEntry[] = Object.freeze([]);

/** The replicated log of one peer (Raft §5.3). applied ≤ applying ≤ committed ≤ lastIndex. */
export class RaftLog {
  /** Entries and snapshot not yet known to be durable. */
  readonly unstable: Unstable;
  readonly #storage: LogStorage;
  readonly #applyingSizeMax: number;
  #committed: number;
  #applying: number;
  #applied: number;
  #applyingSize = 0;
  #applyingPaused = false;

  /** @param applyingSizeMax Maximum bytes of entries delivered to the host but not yet applied. */
  constructor(storage: LogStorage, applyingSizeMax: number) {
    this.#storage = storage;
    this.#applyingSizeMax = applyingSizeMax;
    this.unstable = new Unstable(storage.lastIndex() + 1);
    this.#committed = this.#applying = this.#applied = storage.firstIndex() - 1;
  }

  /** The highest index known to be committed. */
  get committed(): number {
    return this.#committed;
  }

  /** The highest index delivered to the host for applying. */
  get applying(): number {
    return this.#applying;
  }

  /** The highest index known to be applied. */
  get applied(): number {
    return this.#applied;
  }

  /** Returns the first index that has not been compacted. */
  firstIndex(): number {
    const snapshot = this.unstable.snapshot;
    return snapshot !== undefined ? snapshot.metadata.index + 1 : this.#storage.firstIndex();
  }

  lastIndex(): number {
    return this.unstable.lastIndex() ?? this.#storage.lastIndex();
  }

  lastTerm(): number {
    const index = this.lastIndex();
    const term = this.term(index);
    if (term === undefined) {
      throw new RaftInvariantError(`the term of last index ${index} is unknown`);
    }
    return term;
  }

  /** The term at `index`, or undefined when it was compacted or lies beyond the end. */
  term(index: number): number | undefined {
    const unstable = this.unstable.term(index);
    if (unstable !== undefined) return unstable;
    if (index + 1 < this.firstIndex() || index > this.lastIndex()) return undefined;
    try {
      return this.#storage.term(index);
    } catch (error) {
      if (error instanceof CompactedError || error instanceof UnavailableError) return undefined;
      throw error;
    }
  }

  /** Whether the entry at `index` has this term. */
  matchesTerm(index: number, term: number): boolean {
    return this.term(index) === term;
  }

  /**
   * Whether a log that ends in (`lastTerm`, `lastIndex`) is at least as up to date as this one: the
   * later last term wins, then the longer log (Raft §5.4.1).
   */
  isUpToDate(lastTerm: number, lastIndex: number): boolean {
    const ourTerm = this.lastTerm();
    return lastTerm > ourTerm || (lastTerm === ourTerm && lastIndex >= this.lastIndex());
  }

  /**
   * Appends a leader's entries if the log matches at (`previousTerm`, `previousIndex`), truncating
   * conflicting entries, and commits up to `commit` or the last new entry, whichever is lower (Raft
   * §5.3). Returns the last new index, or undefined if the log does not match.
   */
  maybeAppend(
    previousTerm: number,
    previousIndex: number,
    entries: readonly RaftLogEntry[],
    commit: number,
  ): number | undefined {
    if (!this.matchesTerm(previousIndex, previousTerm)) return undefined;
    const lastNew = previousIndex + entries.length;
    const fresh = this.#firstToAppend(entries);
    if (fresh < entries.length) this.append(fresh === 0 ? entries : entries.slice(fresh));
    this.commitTo(Math.min(commit, lastNew));
    return lastNew;
  }

  /**
   * Appends entries, truncating the log at the first new index.
   *
   * @throws RaftInvariantError if a committed entry would be replaced.
   */
  append(entries: readonly RaftLogEntry[]): void {
    if (entries.length === 0) return;
    if (entries[0].index <= this.#committed) {
      throw new RaftInvariantError(
        `cannot replace entry ${entries[0].index}: committed up to ${this.#committed}`,
      );
    }
    this.unstable.truncateAndAppend(entries);
  }

  /**
   * Returns the largest index up to `index` whose term is at most `term`, and its term (0 if
   * unknown). Terms never decrease, so no later entry can match the other replica's log. This lets
   * a leader skip a whole term per probe (Raft §5.3).
   */
  findConflictByTerm(index: number, term: number): { index: number; term: number } {
    for (; index > 0; index--) {
      const ours = this.term(index);
      if (ours === undefined) return { index, term: 0 };
      if (ours <= term) return { index, term: ours };
    }
    return { index: 0, term: 0 };
  }

  /**
   * Raises the commit index; never lowers it.
   *
   * @throws RaftInvariantError if `index` is beyond the last index.
   */
  commitTo(index: number): void {
    if (index <= this.#committed) return;
    if (index > this.lastIndex()) {
      throw new RaftInvariantError(
        `cannot commit ${index}: the log ends at ${this.lastIndex()}; was it lost or truncated?`,
      );
    }
    this.#committed = index;
  }

  /** Commits up to `index` if that entry has `term`. Returns whether the commit index advanced. */
  maybeCommit(index: number, term: number): boolean {
    if (term === 0 || index <= this.#committed || !this.matchesTerm(index, term)) return false;
    this.commitTo(index);
    return true;
  }

  /** Records that entries up to `index`, totaling `size` bytes, were applied. */
  appliedTo(index: number, size: number): void {
    if (index > this.#committed || index < this.#applied) {
      throw new RaftInvariantError(
        `applied ${index} is out of range [${this.#applied}, ${this.#committed}]`,
      );
    }
    this.#applied = index;
    this.#applying = Math.max(this.#applying, index);
    this.#applyingSize = Math.max(0, this.#applyingSize - size);
    this.#applyingPaused = this.#applyingSize >= this.#applyingSizeMax;
  }

  /** Records that entries up to `index`, totaling `size` bytes, were delivered for applying. */
  acceptApplying(index: number, size: number, allowUnstable: boolean): void {
    if (index > this.#committed) {
      throw new RaftInvariantError(`applying ${index} is beyond committed ${this.#committed}`);
    }
    this.#applying = index;
    this.#applyingSize += size;
    // A batch that ends early hit the size limit. Pause until some entries are applied.
    this.#applyingPaused = this.#applyingSize >= this.#applyingSizeMax ||
      index < this.#appliableIndex(allowUnstable);
  }

  /** Whether committed entries are ready to be applied. */
  hasNextCommitted(allowUnstable: boolean): boolean {
    // A pending snapshot must be applied before any later entry.
    if (this.#applyingPaused || this.unstable.snapshot !== undefined) return false;
    return this.#applying < this.#appliableIndex(allowUnstable);
  }

  /**
   * Returns the next batch of committed entries to apply.
   *
   * @param allowUnstable Whether to include entries that are not yet durable locally.
   */
  nextCommitted(allowUnstable: boolean): readonly RaftLogEntry[] {
    if (!this.hasNextCommitted(allowUnstable)) return NONE;
    const sizeMax = this.#applyingSizeMax - this.#applyingSize;
    return this.slice(this.#applying + 1, this.#appliableIndex(allowUnstable) + 1, sizeMax);
  }

  /**
   * Returns the latest snapshot, unstable or stored.
   *
   * @throws SnapshotTemporarilyUnavailableError while storage prepares a snapshot.
   */
  snapshot(): Snapshot {
    return this.unstable.snapshot ?? this.#storage.snapshot();
  }

  /** Replaces the log with a snapshot and commits up to its index. */
  restore(snapshot: Snapshot): void {
    this.#committed = snapshot.metadata.index;
    this.unstable.restore(snapshot);
  }

  /**
   * The entries from `index` to the end, within `sizeMax` bytes and `countMax` entries but at least one.
   *
   * @throws CompactedError when `index` was compacted.
   */
  entries(index: number, sizeMax: number, countMax = Infinity): readonly RaftLogEntry[] {
    const last = this.lastIndex();
    return index > last ? NONE : this.slice(index, Math.min(last + 1, index + countMax), sizeMax);
  }

  /**
   * Returns entries in [`low`, `high`), limited to `sizeMax` bytes but at least one entry.
   *
   * @throws CompactedError if `low` was compacted.
   */
  slice(low: number, high: number, sizeMax: number): readonly RaftLogEntry[] {
    if (low > high || high > this.lastIndex() + 1) {
      throw new RaftInvariantError(
        `entries [${low}, ${high}) are out of bounds: the log ends at ${this.lastIndex()}`,
      );
    }
    if (low < this.firstIndex()) throw new CompactedError();
    if (low === high) return NONE;
    const offset = this.unstable.offset;
    if (low >= offset) return limited(this.unstable.slice(low, high), sizeMax);
    const cut = Math.min(high, offset);
    const stable = this.#storage.entries(low, cut, sizeMax);
    if (high <= offset || stable.length < cut - low) return stable;
    const left = sizeMax - entriesSize(stable);
    if (left <= 0) return stable;
    const unstable = limited(this.unstable.slice(offset, high), left);
    // limited() returns at least one entry, even if it exceeds the remaining size budget.
    if (unstable.length === 1 && entriesSize(unstable) > left) return stable;
    return stable.concat(unstable);
  }

  /** Whether a committed entry after `index` is a configuration change. */
  hasConfChangeAfter(index: number): boolean {
    const high = this.#committed + 1;
    // Start after any pending snapshot, which has replaced the entries up to its index.
    for (let low = Math.max(index + 1, this.firstIndex()); low < high;) {
      const page = this.slice(low, high, this.#applyingSizeMax);
      if (page.length === 0) {
        throw new RaftInvariantError(`storage returned no entries for [${low}, ${high})`);
      }
      if (page.some((entry) => entry.type !== "normal")) return true;
      low += page.length;
    }
    return false;
  }

  /** The position of the first of `entries` that this log lacks or holds with another term. */
  #firstToAppend(entries: readonly RaftLogEntry[]): number {
    let i = 0;
    while (i < entries.length && this.matchesTerm(entries[i].index, entries[i].term)) i++;
    return i;
  }

  #appliableIndex(allowUnstable: boolean): number {
    if (allowUnstable) return this.#committed;
    return Math.min(this.#committed, this.unstable.offset - 1);
  }
}

function limited(entries: RaftLogEntry[], sizeMax: number): RaftLogEntry[] {
  const length = limitedLength(entries, sizeMax);
  if (length < entries.length) entries.length = length;
  return entries;
}
