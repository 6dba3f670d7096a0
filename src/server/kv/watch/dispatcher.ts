/**
 * Watch event delivery. Each watcher receives every change to its keys from its start revision, in
 * order, exactly once and in whole revisions.
 *
 * A synced watcher receives events as they are applied. A watcher that is behind reads them from
 * history, one page at a time. Under backpressure a watcher falls behind, so it neither buffers
 * events nor blocks writes. The cost of a write depends only on the watchers of its key.
 *
 * Batches are bounded by bytes. A revision that exceeds a batch is never held in memory: the sink
 * reads it from history as a `LargeRevision`.
 *
 * @module
 */

import type { Clock } from "../../../api/node.ts";
import type { Access } from "../permissions/access.ts";
import type { Caller } from "../model/caller.ts";
import { KvAccessError } from "../model/errors.ts";
import {
  eventBytes,
  type EventReader,
  type HistoryRef,
  type KvEvent,
} from "../mvcc/event_reader.ts";
import type { Meta } from "../database/schema.ts";
import { largeRevision } from "./large_revision.ts";
import { type RowSpan, Watcher, type WatchRequest, type WatchSink } from "./watcher.ts";
import { WatcherIndex } from "./watcher_index.ts";
import type { KeyValue } from "../model/types.ts";

/** Batch sizes for watchers that catch up from history. */
export interface WatchLimits {
  /** Maximum number of revisions per delivered batch. */
  readonly batchRevisionsMax: number;
  /** Maximum size of a batch with more than one event, including previous values. */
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

/** Maximum number of watchers that share one read of a history page. */
const PAGE_WATCHERS_MAX = 10_000;

/** Maximum number of watchers that one read of a full history page serves per row, on average. */
export const PAGE_FAN_OUT_MAX = 32;

/** Memory of the events that are queued or cached for all watchers together. */
const BUFFERED_BYTES_MAX = 16 * 1024 * 1024;

/** Approximate heap size of an event's objects, and of a reference to the event. */
const EVENT_HEAP_BYTES = 512;
const REFERENCE_BYTES = 8;

/** Events that one catch-up step has loaded, by sequence number. */
class EventCache extends Map<number, KvEvent> {
  bytes = 0;
}

/** Tracks a store's watchers and delivers their events. */
export class WatchDispatcher {
  readonly #watchers = new Set<Watcher>();
  readonly #synced = new WatcherIndex<Watcher>();
  /** Watchers that are catching up from history, in round-robin order. */
  readonly #behind = new Set<Watcher>();
  /** Watchers that have caught up with all but the batch that is being applied. */
  readonly #parked = new Set<Watcher>();
  #touched: Watcher[] = [];
  /** Memory of the events queued since the last flush. */
  #queuedBytes = 0;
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

  /** Returns the number of watchers, and of those that are behind the store. */
  count(): { watchers: number; slowWatchers: number } {
    const watchers = this.#watchers.size;
    return { watchers, slowWatchers: watchers - this.#synced.size };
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
    this.#parked.delete(watcher);
    watcher.state = "ended";
    watcher.pending = [];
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

  /**
   * Cancels the watchers that expect an earlier revision as compacted, even synced ones: they may
   * have resumed from a revision that a restore has lost.
   */
  cancelBefore(revision: number): void {
    for (const watcher of this.#watchers) {
      if (watcher.revision >= revision) continue;
      this.remove(watcher);
      watcher.sink.compacted(revision);
    }
  }

  /** Resumes a watcher whose sink is no longer full. */
  resume(watcher: Watcher): void {
    if (watcher.state === "waiting") this.#catchUp(watcher);
  }

  /** Flushes pending events and returns whether the watcher has reached the store revision. */
  isSynced(watcher: Watcher): boolean {
    if (watcher.pending.length > 0) this.flush();
    return watcher.state === "synced" && watcher.request.startRevision <= this.#meta.revision;
  }

  /** Queues a newly applied version for the synced watchers of its key. */
  record(sequence: number, pair: KeyValue): void {
    if (this.#synced.size === 0) return;
    let event: KvEvent | undefined;
    this.#synced.forEach(pair.key, (watcher) => {
      event ??= this.#reader.eventOf(sequence, pair);
      if (!watcher.wants(event)) return this.#skip(watcher, event);
      if (watcher.request.prevKv) this.#reader.addPrevious(event);
      this.#queue(watcher, event);
    });
    if (event === undefined) return;
    if (this.#touched.length > 0) this.#queuedBytes += EVENT_HEAP_BYTES + eventBytes(event, true);
    this.#flushSoon();
  }

  /** Counts a filtered event toward the queue limits, which also bound the cost of a write. */
  #skip(watcher: Watcher, event: KvEvent): void {
    this.#queuedBytes += REFERENCE_BYTES;
    if (this.#queuedBytes > BUFFERED_BYTES_MAX) this.#spill(watcher, event);
  }

  /** Drops a watcher's queue, up to `event`, and lets it read those events from history. */
  #spill(watcher: Watcher, event: KvEvent): void {
    const { modRevision } = (watcher.pending[0] ?? event).pair;
    watcher.pending = [];
    this.#fallBehind(watcher, Math.max(watcher.revision, modRevision));
    this.#catchUp(watcher);
  }

  /** Queues an event. If the queue is too large, the watcher reads from history instead. */
  #queue(watcher: Watcher, event: KvEvent): void {
    const { pending } = watcher;
    if (pending.push(event) === 1) {
      this.#touched.push(watcher);
      watcher.pendingBytes = 0;
    }
    watcher.pendingBytes += eventBytes(event, watcher.request.prevKv);
    this.#queuedBytes += REFERENCE_BYTES;
    const fits = pending.length === 1 || watcher.pendingBytes <= this.#limits.batchBytes;
    if (!fits || this.#queuedBytes > BUFFERED_BYTES_MAX) this.#spill(watcher, event);
  }

  /** Queues new events until `release`. Lagging watchers still read the earlier revisions. */
  hold(): void {
    this.flush();
    this.#isHeld = true;
  }

  /** Resumes delivery once the batch started after `hold` is fully applied. */
  release(): void {
    this.#isHeld = false;
    this.#flushSoon();
    for (const watcher of this.#parked) this.#catchUp(watcher);
    this.#parked.clear();
  }

  /** Drops the queued events of a failed batch, which may end in the middle of a revision. */
  discardUnapplied(): void {
    for (const watcher of this.#touched) {
      watcher.pending = watcher.pending.filter(({ pair }) =>
        pair.modRevision <= this.#meta.revision
      );
    }
  }

  #flushSoon(): void {
    if (this.#queuedBytes === 0 || this.#isHeld) return;
    this.#cancelFlush ??= this.#clock.after(0, () => this.flush());
  }

  /** Delivers all queued events. Call only between commands, so that no revision is split. */
  flush(): void {
    if (this.#isHeld) return;
    this.#cancelFlush?.();
    this.#cancelFlush = undefined;
    const touched = this.#touched;
    this.#touched = [];
    this.#queuedBytes = 0;
    for (const watcher of touched) {
      const events = watcher.pending;
      watcher.pending = [];
      if (watcher.state !== "synced" || events.length === 0) continue;
      if (watcher.accepts(watcher.pendingBytes)) watcher.sink.take(events, this.#meta.revision);
      else this.#fallBehind(watcher, events[0].pair.modRevision);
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
    } else this.#catchUp(watcher);
  }

  #catchUp(watcher: Watcher): void {
    watcher.state = "behind";
    if (this.#isHeld && watcher.revision > this.#meta.revision) {
      return void this.#parked.add(watcher);
    }
    this.#behind.add(watcher);
    this.#readSoon();
  }

  #readSoon(): void {
    if (this.#behind.size === 0) return;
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
      return;
    }
    if (this.#isCompacted(next)) {
      this.remove(next);
      return next.sink.compacted(this.#meta.compactedRevision);
    }
    const written = next.range === undefined && next.span === undefined
      ? this.#reader.writtenTo(next.key, next.revision, this.#limits.linksMax)
      : undefined;
    if (written === undefined) {
      this.#deliverPage(this.#isFar(next) ? this.#furthest() : next, deadline);
    } else if (this.#deliver(next, written, new EventCache(), deadline, this.#meta.revision)) {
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
   * Matches a history page against the watcher `first` and other lagging watchers that are
   * positioned before row `next`. Watchers beyond the limits of one step are left out, and read the
   * page on their own turn.
   */
  #match(first: Watcher, page: readonly HistoryRef[], next: number): Map<Watcher, HistoryRef[]> {
    const index = new WatcherIndex<Watcher>();
    const written = new Map<Watcher, HistoryRef[]>();
    for (const watcher of this.#behind) {
      const { sequence, sink } = watcher;
      const joins = sequence >= first.sequence && sequence < next &&
        written.size < PAGE_WATCHERS_MAX;
      if (!joins && watcher !== first || sink.isFull || this.#isCompacted(watcher)) continue;
      index.add(watcher);
      written.set(watcher, []);
    }
    const matchesMax = PAGE_FAN_OUT_MAX * this.#limits.pageRows;
    let matches = 0;
    for (const row of page) {
      index.forEach(row.key, (watcher) => {
        if (row.sequence < watcher.sequence) return;
        written.get(watcher)!.push(row);
        matches++;
      });
      if (matches <= matchesMax) continue;
      for (const [watcher, rows] of written) {
        if (watcher === first || rows.length === 0) continue;
        index.delete(watcher);
        written.delete(watcher);
        matches -= rows.length;
        if (matches <= matchesMax * 3 / 4) break;
      }
    }
    return written;
  }

  /** Reads the next history page for `first`, and delivers it to the watchers in that page. */
  #deliverPage(first: Watcher, deadline: number): void {
    const { page, isWhole } = this.#reader.writtenFrom(first.sequence, this.#limits.pageRows);
    const last = page.at(-1);
    const next = last === undefined ? this.#meta.sequence + 1 : last.sequence + 1;
    const written = this.#match(first, page, next);
    const reached = next > this.#meta.sequence ? this.#meta.revision : last!.revision;
    const cache = new EventCache();
    for (const [watcher, rows] of written) {
      // Watchers may share a sink, which an earlier watcher can have filled.
      if (watcher.sink.isFull) continue;
      if (!isWhole || watcher.span !== undefined) {
        const revision = watcher.span?.revision ?? last!.revision;
        if (revision >= watcher.revision) watcher.span = spanOf(rows, revision, watcher.span);
        if (!isWhole && last!.revision === revision) watcher.sequence = next;
        else this.#deliverLarge(watcher, watcher.span!);
        continue;
      }
      if (!this.#deliver(watcher, rows, cache, deadline, reached)) continue;
      watcher.sequence = next;
      watcher.revision = Math.max(watcher.revision, (last?.revision ?? this.#meta.revision) + 1);
      if (next > this.#meta.sequence) this.#markSynced(watcher);
    }
  }

  /**
   * Delivers rows to a watcher until its sink is full or the deadline passes. Returns true if all
   * rows were handled; otherwise saves the position to resume from.
   *
   * @param reached Last revision that the rows cover.
   */
  #deliver(
    watcher: Watcher,
    written: readonly HistoryRef[],
    cache: EventCache,
    deadline: number,
    reached: number,
  ): boolean {
    for (let start = 0; start < written.length;) {
      const { revision, sequence } = written[start];
      watcher.revision = Math.max(watcher.revision, revision);
      watcher.sequence = sequence;
      if (!watcher.mayRead() || start > 0 && this.#clock.now() >= deadline) return false;
      const { events, bytes, end } = this.#readBatch(watcher, written, start, cache);
      if (end === start) {
        this.#deliverLarge(watcher, spanOf(written, revision)!);
        return false;
      }
      if (events.length > 0) {
        if (!watcher.accepts(bytes)) return false;
        watcher.sink.take(events, end < written.length ? written[end - 1].revision : reached);
      }
      start = end;
    }
    return true;
  }

  /** Reads as many whole revisions as fit in a batch. `end` equals `start` if none does. */
  #readBatch(
    watcher: Watcher,
    written: readonly HistoryRef[],
    start: number,
    cache: EventCache,
  ): { events: KvEvent[]; bytes: number; end: number } {
    const { batchBytes, batchRevisionsMax } = this.#limits;
    const { prevKv } = watcher.request;
    const events: KvEvent[] = [];
    let [end, count, bytes, readBytes, revisions] = [start, 0, 0, 0, 0];
    for (let at = start; at < written.length && revisions < batchRevisionsMax; at++) {
      const row = written[at];
      if (row.revision >= watcher.revision) {
        const event = this.#load(row.sequence, prevKv, cache);
        readBytes += eventBytes(event, prevKv);
        if (readBytes > batchBytes && at > start) break;
        if (watcher.wants(event)) events.push(event);
      }
      if (written[at + 1]?.revision === row.revision) continue;
      [end, count, bytes] = [at + 1, events.length, readBytes];
      revisions++;
    }
    events.length = count;
    return { events, bytes, end };
  }

  #load(sequence: number, withPrevious: boolean, cache: EventCache): KvEvent {
    const cached = cache.get(sequence);
    if (cached !== undefined && (cached.isPreviousLoaded || !withPrevious)) return cached;
    const event = this.#reader.eventAt(sequence);
    if (withPrevious) this.#reader.addPrevious(event);
    cache.bytes += eventBytes(event, true);
    if (cache.bytes <= BUFFERED_BYTES_MAX) cache.set(sequence, event);
    return event;
  }

  /**
   * Passes a revision that is too large to buffer to the sink. The watcher stays at that revision
   * until it is delivered.
   */
  #deliverLarge(watcher: Watcher, span: RowSpan): void {
    watcher.revision = span.revision;
    watcher.resetPosition();
    const reader = this.#reader;
    const attempt = (read: () => void) => reader === this.#reader && this.#attempt(read);
    const large = largeRevision(watcher, span, reader, this.#meta, attempt);
    if (watcher.sink.takeLarge !== undefined) return watcher.sink.takeLarge(large);
    const events = [...large.events()].filter((event) => event !== undefined);
    large.delivered();
    if (events.length > 0) watcher.sink.take(events, span.revision);
  }

  /** Marks a caught-up watcher as synced, so that it receives new events directly. */
  #markSynced(watcher: Watcher): void {
    if (!this.#behind.delete(watcher)) return;
    // The watcher's start revision may still be in the future.
    watcher.revision = Math.max(watcher.revision, this.#meta.revision + 1);
    watcher.resetPosition();
    this.#begin(watcher);
    if (watcher.state === "synced") watcher.sink.caughtUp?.();
  }
}

/** Returns the span of the rows that belong to `revision`, joined with an `earlier` span. */
function spanOf(
  rows: readonly HistoryRef[],
  revision: number,
  earlier?: RowSpan,
): RowSpan | undefined {
  const own = rows.filter((row) => row.revision === revision);
  if (own.length === 0) return earlier;
  return { revision, first: earlier?.first ?? own[0].sequence, last: own.at(-1)!.sequence };
}
