/**
 * Watch event delivery. Each watcher receives every change to its keys from its start revision, in
 * order, exactly once and in whole revisions.
 *
 * A synced watcher receives events as they are applied. A watcher that is behind reads them from
 * history, one page at a time. Under backpressure a watcher falls behind, so it neither buffers
 * events nor blocks writes. The cost of a write depends only on the watchers of its key.
 *
 * @module
 */

import type { Clock } from "../../node/contract/clock.ts";
import type { Access } from "../auth/access.ts";
import type { Caller } from "../model/caller.ts";
import { KvAccessError } from "../model/errors.ts";
import type { EventReader, HistoryRef, KvEvent } from "../mvcc/event_reader.ts";
import type { Meta } from "../sqlite/schema.ts";
import type { HistoryRow } from "../mvcc/version_rows.ts";
import { Watcher, type WatchRequest, type WatchSink } from "./watcher.ts";
import { WatcherIndex } from "./watcher_index.ts";

/** Batch sizes for watchers that catch up from history. */
export interface WatchLimits {
  /** Maximum number of revisions per delivered batch. */
  readonly batchRevisionsMax: number;
  /** Total key and value size at which a batch ends, at the next revision boundary. */
  readonly batchBytes: number;
  /** Number of history rows read per query. */
  readonly pageRows: number;
  /**
   * Maximum versions that a single-key watcher reads through the key's version chain. Beyond this,
   * it scans the whole history instead.
   */
  readonly linksMax: number;
  /** Lag, in history rows, beyond which watchers are grouped to share one scan. */
  readonly farRows: number;
}

const LIMITS: WatchLimits = {
  // etcd also limits a watch batch to 1,000 revisions.
  batchRevisionsMax: 1000,
  batchBytes: 1024 * 1024,
  pageRows: 2000,
  linksMax: 1000,
  farRows: 20_000,
};

/** Time spent reading history per event loop turn, in milliseconds. */
const SLICE_MS = 2;

/** Tracks a store's watchers and delivers their events. */
export class WatchDispatcher {
  readonly #watchers = new Set<Watcher>();
  readonly #synced = new WatcherIndex<Watcher>();
  /** Watchers that are catching up from history, in round-robin order. */
  readonly #behind = new Set<Watcher>();
  #touched: Watcher[] = [];
  #reader!: EventReader;
  #meta!: Meta;
  /** Cancel functions of the pending flush and catch-up timers. */
  #cancelFlush: (() => void) | undefined;
  #cancelRead: (() => void) | undefined;
  /** Whether delivery is paused because a batch is only partly applied. */
  #isHeld = false;
  readonly #attempt: (read: () => void) => boolean;
  readonly #clock: Clock;
  readonly #limits: WatchLimits;

  /**
   * @param attempt Runs a database read. Returns false on failure, which the store reports itself.
   */
  constructor(attempt: (read: () => void) => boolean, clock: Clock, limits = LIMITS) {
    this.#attempt = attempt;
    this.#clock = clock;
    this.#limits = limits;
  }

  /** Switches to a newly opened or restored database, whose revision may be far ahead. */
  attach(reader: EventReader, meta: Meta): void {
    const next = (this.#meta?.revision ?? 0) + 1;
    this.#reader = reader;
    this.#meta = meta;
    for (const watcher of this.#watchers) {
      watcher.resetPosition();
      if (watcher.state !== "synced") continue;
      this.#synced.delete(watcher);
      const first = watcher.pending[0]?.pair.modRevision ?? next;
      watcher.pending = [];
      watcher.revision = Math.max(watcher.revision, first);
      this.#begin(watcher);
    }
  }

  /** Whether any watcher is registered. */
  get isInUse(): boolean {
    return this.#watchers.size > 0;
  }

  /** Registers a watcher. Delivery starts in a later event loop turn. */
  add(request: WatchRequest, sink: WatchSink, caller: Caller): Watcher {
    const revision = request.startRevision || this.#meta.revision + 1;
    const watcher = new Watcher(request, revision, sink, caller);
    this.#watchers.add(watcher);
    this.#begin(watcher);
    return watcher;
  }

  /** Cancels a watcher and drops its undelivered events. */
  remove(watcher: Watcher): void {
    this.#watchers.delete(watcher);
    if (watcher.state === "synced") this.#synced.delete(watcher);
    this.#behind.delete(watcher);
    watcher.state = "ended";
    watcher.pending = [];
    watcher.gathered = [];
  }

  /** Cancels the watchers whose callers have lost read permission. */
  recheck(access: Access): void {
    if (!access.isEnabled) return;
    for (const watcher of this.#watchers) {
      try {
        access.requireOpenWatch(watcher.caller, watcher.request);
      } catch (error) {
        if (!(error instanceof KvAccessError)) throw error;
        this.remove(watcher);
        watcher.sink.denied?.(error);
      }
    }
  }

  /** Resumes a watcher whose sink is no longer full. */
  resume(watcher: Watcher): void {
    if (watcher.state === "waiting") this.#begin(watcher);
  }

  /** Flushes pending events and returns whether the watcher has reached the store revision. */
  isSynced(watcher: Watcher): boolean {
    if (watcher.pending.length > 0) this.flush();
    return watcher.state === "synced" && watcher.request.startRevision <= this.#meta.revision;
  }

  /** Queues a newly applied version for the synced watchers of its key. */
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

  /** Pauses delivery until `release`. Events are still queued. */
  hold(): void {
    this.flush();
    this.#isHeld = true;
  }

  /** Resumes delivery once the batch started after `hold` is fully applied. */
  release(): void {
    this.#isHeld = false;
    this.#flushSoon();
    this.#readSoon();
  }

  #flushSoon(): void {
    if (this.#touched.length === 0 || this.#isHeld) return;
    this.#cancelFlush ??= this.#clock.after(0, () => this.flush());
  }

  /** Delivers all queued events. Call only between commands, so that no revision is split. */
  flush(): void {
    if (this.#isHeld) return;
    this.#cancelFlush?.();
    this.#cancelFlush = undefined;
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

  /** Cancels all watchers and timers. */
  close(): void {
    this.#cancelFlush?.();
    this.#cancelRead?.();
    for (const watcher of this.#watchers) this.remove(watcher);
  }

  /** Marks a watcher as synced or behind, depending on its next revision. */
  #begin(watcher: Watcher): void {
    // While delivery is paused, part of the next revision may already be written, so the watcher
    // must read that revision from history.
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
    this.#cancelRead ??= this.#clock.after(0, () => this.#readHistory());
  }

  #fallBehind(watcher: Watcher, revision: number): void {
    this.#synced.delete(watcher);
    watcher.state = "waiting";
    watcher.revision = revision;
    watcher.resetPosition();
  }

  #readHistory(): void {
    this.#cancelRead = undefined;
    if (this.#isHeld) return;
    const deadline = this.#clock.now() + SLICE_MS;
    const succeeded = this.#attempt(() => {
      while (this.#behind.size > 0 && this.#clock.now() < deadline) this.#step(deadline);
    });
    if (succeeded) this.#readSoon();
  }

  /** Runs one catch-up step for the next watcher in the queue. */
  #step(deadline: number): void {
    const [next] = this.#behind;
    if (next.sink.isFull) {
      this.#behind.delete(next);
      next.state = "waiting";
      next.resetPosition();
      return;
    }
    if (this.#isCompacted(next)) {
      this.remove(next);
      return next.sink.compacted(this.#meta.compactedRevision);
    }
    const written = next.range === undefined && next.gathered.length === 0
      ? this.#reader.writtenTo(next.key, next.revision, this.#limits.linksMax)
      : undefined;
    if (written === undefined) {
      this.#deliverPage(this.#isFar(next) ? this.#furthest() : next, deadline);
    } else if (this.#deliver(next, written, new Map(), deadline, this.#meta.revision)) {
      this.#markSynced(next);
    }
    // Move the watcher to the back of the queue.
    if (this.#behind.delete(next)) this.#behind.add(next);
  }

  /** Whether the watcher's next revision is compacted. The watcher is notified on its next turn. */
  #isCompacted(watcher: Watcher): boolean {
    return watcher.revision < this.#meta.compactedRevision;
  }

  #isFar(watcher: Watcher): boolean {
    watcher.sequence ||= this.#reader.sequenceOf(watcher.revision);
    return this.#meta.sequence - watcher.sequence > this.#limits.farRows;
  }

  /**
   * Returns the watcher that lags most. Other far-behind watchers join its scan as it reaches them.
   */
  #furthest(): Watcher {
    let furthest: Watcher | undefined;
    for (const watcher of this.#behind) {
      if (watcher.range === undefined && watcher.sequence === 0) continue;
      if (watcher.sink.isFull || this.#isCompacted(watcher) || !this.#isFar(watcher)) continue;
      if (furthest === undefined || watcher.sequence < furthest.sequence) furthest = watcher;
    }
    return furthest!;
  }

  /**
   * Reads the next history page for `first` and delivers it to all watchers positioned in that
   * page.
   */
  #deliverPage(first: Watcher, deadline: number): void {
    const { page, isWhole } = this.#reader.writtenFrom(first.sequence, this.#limits.pageRows);
    const last = page.at(-1);
    const next = last === undefined ? this.#meta.sequence + 1 : last.sequence + 1;
    const index = new WatcherIndex<Watcher>();
    const written = new Map<Watcher, HistoryRef[]>();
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
      if (!this.#deliver(watcher, rows, events, deadline, isWhole ? reached : undefined)) continue;
      watcher.sequence = next;
      if (!isWhole) continue;
      watcher.revision = Math.max(watcher.revision, (last?.revision ?? this.#meta.revision) + 1);
      if (next > this.#meta.sequence) this.#markSynced(watcher);
    }
  }

  /**
   * Delivers rows to a watcher until its sink is full or the deadline passes. Returns true if all
   * rows were handled; otherwise saves the position to resume from.
   *
   * @param known Cache of loaded events, by sequence number.
   * @param reached Last revision that the rows cover, or undefined if they end mid-revision.
   */
  #deliver(
    watcher: Watcher,
    written: readonly HistoryRef[],
    known: Map<number, KvEvent>,
    deadline: number,
    reached: number | undefined,
  ): boolean {
    let events = watcher.gathered;
    watcher.gathered = [];
    let [bytes, revisions, revision] = [0, 0, 0];
    // A revision that spans several pages is delivered as a batch of its own.
    if (events.length > 0) [bytes, revision] = [Infinity, events[0].pair.modRevision];
    for (const row of written) {
      if (row.revision !== revision) {
        if (revisions === this.#limits.batchRevisionsMax || bytes >= this.#limits.batchBytes) {
          if (events.length > 0) watcher.sink.take(events, revision);
          events = [];
          bytes = revisions = 0;
          watcher.revision = row.revision;
          watcher.sequence = row.sequence;
          if (watcher.sink.isFull || this.#clock.now() >= deadline) return false;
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

  /** Marks a caught-up watcher as synced, so that it receives new events directly. */
  #markSynced(watcher: Watcher): void {
    if (!this.#behind.delete(watcher)) return;
    // The watcher's start revision may still be in the future.
    watcher.revision = Math.max(watcher.revision, this.#meta.revision + 1);
    this.#begin(watcher);
    watcher.sink.caughtUp?.();
  }
}
