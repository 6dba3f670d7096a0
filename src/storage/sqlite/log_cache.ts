/**
 * Size-limited cache of a region's most recent log entries, so that replication in a healthy group
 * needs no disk reads.
 *
 * @module
 */

import type { RaftLogEntry } from "../../raft/mod.ts";

/**
 * Approximate memory of a cached entry beyond its payload. On V8, the entry and its two byte arrays
 * take 280 bytes of heap, or 470 if each array has its own buffer.
 */
const ENTRY_OVERHEAD_BYTES = 512;

/** A contiguous suffix of the log, held in memory. */
export class LogCache {
  /** Cached entries begin at `#start`. Earlier slots are evicted and trimmed lazily. */
  #entries: (RaftLogEntry | undefined)[] = [];
  #start = 0;
  #first: number;
  /** Approximate memory used by the cached entries. */
  #bytes = 0;

  /** Creates an empty cache whose next entry has index `first`. */
  constructor(first: number) {
    this.#first = first;
  }

  /** First cached index, or the last log index + 1 if the cache is empty. */
  get firstIndex(): number {
    return this.#first;
  }

  /** The entry at `index`, which must be cached. */
  get(index: number): RaftLogEntry {
    return this.#entries[this.#start + index - this.#first] as RaftLogEntry;
  }

  /** Appends an entry, which must have the next index. */
  push(entry: RaftLogEntry): void {
    this.#entries.push(entry);
    this.#bytes += sizeOf(entry);
  }

  /** Removes the entries at and after `index`. */
  truncate(index: number): void {
    if (index <= this.#first) return this.reset(index);
    const length = this.#start + index - this.#first;
    for (let i = length; i < this.#entries.length; i++) {
      this.#bytes -= sizeOf(this.#entries[i] as RaftLogEntry);
    }
    this.#entries.length = length;
  }

  /** Empties the cache. The next entry must have index `first`. */
  reset(first: number): void {
    this.#entries = [];
    this.#start = 0;
    this.#first = first;
    this.#bytes = 0;
  }

  /** Evicts the oldest entries until the cache fits `bytesMax` >= 0, but none after `index`. */
  evict(bytesMax: number, index: number): void {
    while (this.#bytes > bytesMax && this.#first <= index && this.#start < this.#entries.length) {
      this.#bytes -= sizeOf(this.#entries[this.#start] as RaftLogEntry);
      this.#entries[this.#start++] = undefined;
      this.#first++;
    }
    if (this.#start > 1024 && this.#start * 2 > this.#entries.length) {
      this.#entries.splice(0, this.#start);
      this.#start = 0;
    }
  }
}

function sizeOf(entry: RaftLogEntry): number {
  return ENTRY_OVERHEAD_BYTES + entry.command.length + (entry.context?.length ?? 0);
}
