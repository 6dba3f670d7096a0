/**
 * Finds the watchers of a key: single keys in a map, ranges in an interval tree. Keys are compared
 * as Latin-1 strings, which sort like their bytes.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import IntervalTree, { Interval, Node } from "@flatten-js/interval-tree";
import type { KeyRange } from "../model/key_range.ts";

/** What is watched: a range, or a single key. */
export interface Watched {
  readonly key: Uint8Array;
  /** Undefined for a single key. */
  readonly range: KeyRange | undefined;
}

/** The watchers of one range. A set, as the tree removes equal intervals in linear time. */
interface Group<Watcher> {
  readonly interval: Interval;
  readonly watchers: Set<Watcher>;
}

/** Sorts after every Latin-1 string. */
const UNBOUNDED = "\u0100";

/** Watchers by what they watch. */
export class WatcherIndex<Watcher extends Watched> {
  readonly #ofKeys = new Map<string, Set<Watcher>>();
  readonly #ranges = new IntervalTree<Group<Watcher>>();
  #size = 0;

  /** How many there are. */
  get size(): number {
    return this.#size;
  }

  /** Adds a watcher that is not there. */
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
    const watchers = this.#ofKeys.get(name);
    if (watchers === undefined) this.#ofKeys.set(name, new Set([watcher]));
    else watchers.add(watcher);
  }

  /** Removes a watcher that is there. */
  delete(watcher: Watcher): void {
    this.#size--;
    if (watcher.range !== undefined) {
      const group = this.#groupOf(intervalOf(watcher.range));
      group?.watchers.delete(watcher);
      if (group?.watchers.size === 0) this.#ranges.remove(group.interval, group);
      return;
    }
    const name = nameOf(watcher.key);
    const watchers = this.#ofKeys.get(name);
    watchers?.delete(watcher);
    if (watchers?.size === 0) this.#ofKeys.delete(name);
  }

  /** Calls `visit` with every watcher that a key concerns. */
  forEach(key: Uint8Array, visit: (watcher: Watcher) => void): void {
    if (this.#size === 0) return;
    const name = nameOf(key);
    this.#ofKeys.get(name)?.forEach(visit);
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
