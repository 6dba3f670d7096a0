/**
 * Finds the watchers of a key: single keys in a map, ranges in an interval tree. Keys are compared
 * as Latin-1 strings, which sort like their bytes.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import IntervalTree, { Interval, Node } from "@flatten-js/interval-tree";
import type { KeyRange } from "../model/key_range.ts";

/** The key or key range that a watcher observes. */
export interface Watched {
  readonly key: Uint8Array;
  /** The watched range, or undefined for a single key. */
  readonly range: KeyRange | undefined;
}

/**
 * Watchers that share a range. They are grouped because the tree removes duplicates in linear time.
 */
interface Group<Watcher> {
  readonly interval: Interval;
  readonly watchers: Set<Watcher>;
}

/** Sorts after every Latin-1 string. */
const UNBOUNDED = "\u0100";

/** Index of watchers by key and key range. */
export class WatcherIndex<Watcher extends Watched> {
  readonly #byKey = new Map<string, Set<Watcher>>();
  readonly #ranges = new IntervalTree<Group<Watcher>>();
  #size = 0;

  /** Number of indexed watchers. */
  get size(): number {
    return this.#size;
  }

  /** Adds a watcher, which must not already be in the index. */
  add(watcher: Watcher): void {
    this.#size++;
    if (watcher.range !== undefined) {
      const interval = intervalOf(watcher.range);
      const group = this.#groupOf(interval);
      if (group !== undefined) group.watchers.add(watcher);
      else this.#ranges.insert(interval, { interval, watchers: new Set([watcher]) });
      return;
    }
    const name = nameOf(watcher.key);
    const watchers = this.#byKey.get(name);
    if (watchers === undefined) this.#byKey.set(name, new Set([watcher]));
    else watchers.add(watcher);
  }

  /** Removes a watcher, which must be in the index. */
  delete(watcher: Watcher): void {
    this.#size--;
    if (watcher.range !== undefined) {
      const group = this.#groupOf(intervalOf(watcher.range));
      group?.watchers.delete(watcher);
      if (group?.watchers.size === 0) this.#ranges.remove(group.interval, group);
      return;
    }
    const name = nameOf(watcher.key);
    const watchers = this.#byKey.get(name);
    watchers?.delete(watcher);
    if (watchers?.size === 0) this.#byKey.delete(name);
  }

  /** Calls `visit` for each watcher whose key or range matches `key`. */
  forEach(key: Uint8Array, visit: (watcher: Watcher) => void): void {
    if (this.#size === 0) return;
    const name = nameOf(key);
    this.#byKey.get(name)?.forEach(visit);
    for (const { interval, watchers } of this.#ranges.search(new Interval(name, name))) {
      // The tree's intervals include their end, and key ranges do not.
      if (interval.high !== name) watchers.forEach(visit);
    }
  }

  #groupOf(interval: Interval): Group<Watcher> | undefined {
    return this.#ranges.tree_search(this.#ranges.root, new Node(interval))?.item.values[0];
  }
}

function nameOf(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.byteLength).toString("latin1");
}

function intervalOf({ key, end }: KeyRange): Interval {
  return new Interval(nameOf(key), end === undefined ? UNBOUNDED : nameOf(end));
}
