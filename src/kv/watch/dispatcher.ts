/**
 * Watchers of the store: each is told of every change of its keys from a revision on, in order, once,
 * and of whole revisions.
 *
 * A watcher is either synced, and then told of changes as they are applied, or behind, and then reads
 * them from the history, a page at a time. Who does not take what it is told falls behind: nothing is
 * kept for it in memory, and nobody waits for it. A write costs nothing but what the watchers of its
 * key cost.
 *
 * @module
 */

import type { Clock } from "../../node/contract/clock.ts";
import type { Access } from "../auth/access.ts";
import type { Caller } from "../model/caller.ts";
import { KvAccessError } from "../model/errors.ts";
import type { EventReader, KvEvent, Written } from "../mvcc/event_reader.ts";
import type { Meta } from "../sqlite/schema.ts";
import type { HistoryRow } from "../mvcc/version_rows.ts";
import { Watcher, type WatchRequest, type WatchSink } from "./watcher.ts";
import { WatcherIndex } from "./watcher_index.ts";

/** How much of the history is read, and told, at a time. */
export interface WatchLimits {
  /** Most revisions that a watcher is told of at once when it reads the history. */
  readonly revisionsAtOnce: number;
  /** Bytes of keys and values after which it is told what there is. */
  readonly bytesAtOnce: number;
  /** Rows of the history that are looked at together. */
  readonly pageRows: number;
  /** Versions of a single key up to which its own links are followed, instead of reading all rows. */
  readonly linksMax: number;
  /** Who is further behind than so many rows shares what is read with others like it. */
  readonly farRows: number;
}

const LIMITS: WatchLimits = {
  // As in etcd.
  revisionsAtOnce: 1000,
  bytesAtOnce: 1024 * 1024,
  pageRows: 2000,
  linksMax: 1000,
  farRows: 20_000,
};

/** For how long the history is read in one tick of the event loop, in milliseconds. */
const SLICE_MS = 2;

/** All watchers of a store. */
export class WatchHub {
  readonly #watchers = new Set<Watcher>();
  readonly #synced = new WatcherIndex<Watcher>();
  /** Those that read the history, in the order of their turns. */
  readonly #behind = new Set<Watcher>();
  #touched: Watcher[] = [];
  #reader!: EventReader;
  #meta!: Meta;
  /** Each ends a wait, while there is one. */
  #endFlushWait: (() => void) | undefined;
  #endReadWait: (() => void) | undefined;
  /** Whether a revision is being written in pieces, of which nobody may be told before its end. */
  #isHeld = false;
  readonly #attempt: (read: () => void) => boolean;
  readonly #clock: Clock;
  readonly #limits: WatchLimits;

  /** @param attempt runs what reads the database. Returns false when it failed, which the store has told. */
  constructor(attempt: (read: () => void) => boolean, clock: Clock, limits = LIMITS) {
    this.#attempt = attempt;
    this.#clock = clock;
    this.#limits = limits;
  }

  /** Goes on with another database, whose revision may be far ahead. */
  attach(reader: EventReader, meta: Meta): void {
    const next = (this.#meta?.revision ?? 0) + 1;
    this.#reader = reader;
    this.#meta = meta;
    for (const watcher of this.#watchers) {
      watcher.lookUpAgain();
      if (watcher.state !== "synced") continue;
      this.#synced.delete(watcher);
      const first = watcher.pending[0]?.pair.modRevision ?? next;
      watcher.pending = [];
      watcher.revision = Math.max(watcher.revision, first);
      this.#begin(watcher);
    }
  }

  /** Whether there are any. */
  get isInUse(): boolean {
    return this.#watchers.size > 0;
  }

  /** Watches from the next tick on. */
  add(request: WatchRequest, sink: WatchSink, caller: Caller): Watcher {
    const revision = request.startRevision || this.#meta.revision + 1;
    const watcher = new Watcher(request, revision, sink, caller);
    this.#watchers.add(watcher);
    this.#begin(watcher);
    return watcher;
  }

  /** Ends a watcher; it is told nothing more. */
  remove(watcher: Watcher): void {
    this.#watchers.delete(watcher);
    if (watcher.state === "synced") this.#synced.delete(watcher);
    this.#behind.delete(watcher);
    watcher.state = "ended";
    watcher.pending = [];
    watcher.gathered = [];
  }

  /** Ends the watchers whose callers may not read their keys any more. */
  recheck(access: Access): void {
    if (!access.isEnabled) return;
    for (const watcher of this.#watchers) {
      try {
        access.requireKeys(watcher.caller, "read", watcher.request);
      } catch (error) {
        if (!(error instanceof KvAccessError)) throw error;
        this.remove(watcher);
        watcher.sink.denied?.(error);
      }
    }
  }

  /** Goes on with a watcher whose sink has room again. */
  resume(watcher: Watcher): void {
    if (watcher.state === "waiting") this.#begin(watcher);
  }

  /** Whether a watcher has been told of everything up to the store's revision; tells it what is due. */
  isSynced(watcher: Watcher): boolean {
    if (watcher.pending.length > 0) this.flush();
    return watcher.state === "synced" && watcher.request.startRevision <= this.#meta.revision;
  }

  /** Takes note of a version that was just applied. */
  record(row: HistoryRow): void {
    if (this.#synced.size === 0) return;
    let event: KvEvent | undefined;
    this.#synced.forEach(row.key, (watcher) => {
      event ??= this.#reader.eventOf(row);
      if (!watcher.wants(event)) return;
      if (watcher.request.prevKv) this.#reader.addPrevious(event);
      if (watcher.pending.length === 0) this.#touched.push(watcher);
      watcher.pending.push(event);
    });
    this.#flushSoon();
  }

  /** Tells nobody anything from now on, but takes note of what is written, until `release`. */
  hold(): void {
    this.flush();
    this.#isHeld = true;
  }

  /** Goes on: what was written since `hold` is applied. */
  release(): void {
    this.#isHeld = false;
    this.#flushSoon();
    this.#readSoon();
  }

  #flushSoon(): void {
    if (this.#touched.length === 0 || this.#isHeld) return;
    this.#endFlushWait ??= this.#clock.after(0, () => this.flush());
  }

  /** Tells everybody what was applied. Between two commands only, as revisions are whole then. */
  flush(): void {
    if (this.#isHeld) return;
    this.#endFlushWait?.();
    this.#endFlushWait = undefined;
    const touched = this.#touched;
    this.#touched = [];
    for (const watcher of touched) {
      const events = watcher.pending;
      watcher.pending = [];
      if (watcher.state !== "synced" || events.length === 0) continue;
      if (watcher.sink.isFull) this.#fallBehind(watcher, events[0].pair.modRevision);
      else watcher.sink.take(events, this.#meta.revision);
    }
  }

  /** Tells nobody anything more. */
  close(): void {
    this.#endFlushWait?.();
    this.#endReadWait?.();
    for (const watcher of this.#watchers) this.remove(watcher);
  }

  /** Begins with a watcher where its revision says. */
  #begin(watcher: Watcher): void {
    // While it is held, some of the next revision may have been noted already.
    if (watcher.revision > this.#meta.revision && !this.#isHeld) {
      watcher.state = "synced";
      this.#synced.add(watcher);
      return;
    }
    watcher.state = "behind";
    this.#behind.add(watcher);
    this.#readSoon();
  }

  #readSoon(): void {
    if (this.#behind.size === 0 || this.#isHeld) return;
    this.#endReadWait ??= this.#clock.after(0, () => this.#readOn());
  }

  #fallBehind(watcher: Watcher, revision: number): void {
    this.#synced.delete(watcher);
    watcher.state = "waiting";
    watcher.revision = revision;
    watcher.lookUpAgain();
  }

  #readOn(): void {
    this.#endReadWait = undefined;
    if (this.#isHeld) return;
    const end = this.#clock.now() + SLICE_MS;
    const isSound = this.#attempt(() => {
      while (this.#behind.size > 0 && this.#clock.now() < end) this.#step(end);
    });
    if (isSound) this.#readSoon();
  }

  /** Tells the watcher whose turn it is of more. */
  #step(end: number): void {
    const [next] = this.#behind;
    if (next.sink.isFull) {
      this.#behind.delete(next);
      next.state = "waiting";
      next.lookUpAgain();
      return;
    }
    if (this.#isCompacted(next)) {
      this.remove(next);
      return next.sink.compacted(this.#meta.compactedRevision);
    }
    const written = next.range === undefined && next.gathered.length === 0
      ? this.#reader.writtenTo(next.key, next.revision, this.#limits.linksMax)
      : undefined;
    if (written === undefined) this.#tellPage(this.#isFar(next) ? this.#furthest() : next, end);
    else if (this.#tell(next, written, new Map(), end, this.#meta.revision)) this.#catchUp(next);
    // To the end of the line.
    if (this.#behind.delete(next)) this.#behind.add(next);
  }

  /** Whether something that a watcher must be told next may be gone. It hears so when its turn comes. */
  #isCompacted(watcher: Watcher): boolean {
    return watcher.revision < this.#meta.compactedRevision;
  }

  #isFar(watcher: Watcher): boolean {
    watcher.sequence ||= this.#reader.sequenceOf(watcher.revision);
    return this.#meta.sequence - watcher.sequence > this.#limits.farRows;
  }

  /** Of those who are far behind, the one that is most; the others wait until it has come to them. */
  #furthest(): Watcher {
    let furthest: Watcher | undefined;
    for (const watcher of this.#behind) {
      if (watcher.range === undefined && watcher.sequence === 0) continue;
      if (watcher.sink.isFull || this.#isCompacted(watcher) || !this.#isFar(watcher)) continue;
      if (furthest === undefined || watcher.sequence < furthest.sequence) furthest = watcher;
    }
    return furthest!;
  }

  /** Reads a page of the history for a watcher, and tells everybody of it whom it concerns as well. */
  #tellPage(first: Watcher, end: number): void {
    const { page, isWhole } = this.#reader.writtenFrom(first.sequence, this.#limits.pageRows);
    const last = page.at(-1);
    const next = last === undefined ? this.#meta.sequence + 1 : last.sequence + 1;
    const index = new WatcherIndex<Watcher>();
    const written = new Map<Watcher, Written[]>();
    for (const watcher of this.#behind) {
      const { sequence, sink } = watcher;
      const isHere = sequence >= first.sequence && sequence < next || watcher === first;
      if (!isHere || sink.isFull || this.#isCompacted(watcher)) continue;
      index.add(watcher);
      written.set(watcher, []);
    }
    for (const row of page) {
      index.forEach(row.key, (watcher) => {
        if (row.sequence >= watcher.sequence) written.get(watcher)!.push(row);
      });
    }
    const reached = next > this.#meta.sequence ? this.#meta.revision : last!.revision;
    const events = new Map<number, KvEvent>();
    for (const [watcher, rows] of written) {
      if (!this.#tell(watcher, rows, events, end, isWhole ? reached : undefined)) continue;
      watcher.sequence = next;
      if (!isWhole) continue;
      watcher.revision = Math.max(watcher.revision, (last?.revision ?? this.#meta.revision) + 1);
      if (next > this.#meta.sequence) this.#catchUp(watcher);
    }
  }

  /**
   * Tells a watcher of some rows, as long as it has room and there is time. Returns whether it was told
   * of all; if not, it goes on where it stopped.
   *
   * @param known events that were read, by the row.
   * @param reached the revision up to which the rows go; undefined when they are a part of one.
   */
  #tell(
    watcher: Watcher,
    written: readonly Written[],
    known: Map<number, KvEvent>,
    end: number,
    reached: number | undefined,
  ): boolean {
    let events = watcher.gathered;
    watcher.gathered = [];
    let [bytes, revisions, revision] = [0, 0, 0];
    // So much is told by itself.
    if (events.length > 0) [bytes, revision] = [Infinity, events[0].pair.modRevision];
    for (const row of written) {
      if (row.revision !== revision) {
        if (revisions === this.#limits.revisionsAtOnce || bytes >= this.#limits.bytesAtOnce) {
          if (events.length > 0) watcher.sink.take(events, revision);
          events = [];
          bytes = revisions = 0;
          watcher.revision = row.revision;
          watcher.sequence = row.sequence;
          if (watcher.sink.isFull || this.#clock.now() >= end) return false;
        }
        revision = row.revision;
        revisions++;
      }
      const event = known.get(row.sequence) ?? this.#reader.eventAt(row.sequence);
      known.set(row.sequence, event);
      bytes += event.pair.key.length + event.pair.value.length;
      if (!watcher.wants(event)) continue;
      if (watcher.request.prevKv) this.#reader.addPrevious(event);
      events.push(event);
    }
    if (reached === undefined) watcher.gathered = events;
    else if (events.length > 0) watcher.sink.take(events, reached);
    return true;
  }

  /** Nothing that was applied is missing: the watcher is told of what follows at once. */
  #catchUp(watcher: Watcher): void {
    if (!this.#behind.delete(watcher)) return;
    // It may have begun with one to come.
    watcher.revision = Math.max(watcher.revision, this.#meta.revision + 1);
    this.#begin(watcher);
    watcher.sink.caughtUp?.();
  }
}
