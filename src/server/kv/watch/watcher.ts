/**
 * Watch requests, event sinks and per-watcher delivery state.
 *
 * @module
 */

import type { Caller } from "../model/caller.ts";
import type { KvAccessError } from "../model/errors.ts";
import type { KvEvent } from "../mvcc/event_reader.ts";
import { compareBytes, type KeyRange, keyRangeOf } from "../model/key_range.ts";
import type { Watched } from "./watcher_index.ts";

/** Keys, start revision and filters of a watch. */
export interface WatchRequest {
  /** Key to watch, or the start of the range. */
  readonly key: Uint8Array;
  /** Exclusive range end: empty for a single key, or one zero byte for no upper bound. */
  readonly rangeEnd: Uint8Array;
  /** First revision to deliver, which may be in the future. 0 starts after the current revision. */
  readonly startRevision: number;
  /** Whether events include the previous key-value pair. */
  readonly prevKv: boolean;
  /** Whether to filter out put events. */
  readonly noPut: boolean;
  /** Whether to filter out delete events. */
  readonly noDelete: boolean;
}

/** The events of one revision that is too large to buffer. */
export interface LargeRevision {
  /** Revision of all the events. */
  readonly revision: number;
  /** Identifier that is equal only for large revisions with the same events. */
  readonly id: string;
  /**
   * Reads the events from history, with the same result on every call. There may be none. Yields
   * undefined between chunks, where the caller should yield the event loop.
   *
   * @throws KvReadError if a compaction or a restore has intervened.
   */
  events(): Iterable<KvEvent | undefined>;
  /** Moves the watch past this revision. Otherwise, the watch resumes at this revision. */
  delivered(): void;
}

/** The first and last `history` row of a revision that match a watcher's keys. */
export interface RowSpan {
  readonly revision: number;
  readonly first: number;
  readonly last: number;
}

/** Receives watch events and signals backpressure. */
export interface WatchSink {
  /**
   * True while the sink cannot accept events. Call {@linkcode Watch.resume} once it has drained.
   */
  readonly isFull: boolean;
  /**
   * Receives the events of one or more whole revisions.
   *
   * @param revision Revision up to which all events have been delivered.
   */
  take(events: readonly KvEvent[], revision: number): void;
  /** Whether there is memory for `bytes` of events. Returning false makes the sink full. */
  admit?(bytes: number): boolean;
  /**
   * Receives a revision that exceeds the batch size. The sink must be full until it has read the
   * events. Without this method, they are all loaded and passed to `take`.
   */
  takeLarge?(revision: LargeRevision): void;
  /** Called when the watch is cancelled because its caller lost read permission. */
  denied?(error: KvAccessError): void;
  /** Called when the watch is cancelled because its next revision has been compacted. */
  compacted(compactedRevision: number): void;
  /** Called when a lagging watcher catches up with the store revision. */
  caughtUp?(): void;
}

/** Handle to an active watch. */
export interface Watch {
  /** Cancels the watch. The sink receives no further events. */
  end(): void;
  /** Resumes delivery after the sink has drained. */
  resume(): void;
  /**
   * Flushes pending events and returns whether the sink has received everything up to the store
   * revision. False while the start revision is in the future.
   */
  isSynced(): boolean;
}

/** Delivery state of one watch. */
export class Watcher implements Watched {
  readonly key: Uint8Array;
  readonly range: KeyRange | undefined;
  readonly request: WatchRequest;
  readonly sink: WatchSink;
  readonly caller: Caller;
  state: "synced" | "behind" | "waiting" | "ended" = "behind";
  /** Lowest revision still to deliver. Not advanced while the watcher is synced. */
  revision: number;
  /** Next `history` row to read, or 0 if not looked up yet. */
  sequence = 0;
  /** Matching rows found so far in a revision that spans several pages. */
  span: RowSpan | undefined;
  /** Events queued for the next flush. */
  pending: KvEvent[] = [];
  pendingBytes = 0;
  /** Size of the last batch if the sink rejected it, otherwise 0. */
  #rejectedBytes = 0;

  constructor(request: WatchRequest, revision: number, sink: WatchSink, caller: Caller) {
    this.request = request;
    this.key = request.key;
    this.range = keyRangeOf(request.key, request.rangeEnd);
    this.revision = revision;
    this.sink = sink;
    this.caller = caller;
  }

  /** Discards the cached history position and any partially read revision. */
  resetPosition(): void {
    this.sequence = 0;
    this.span = undefined;
  }

  /** Whether `key` is watched. */
  covers(key: Uint8Array): boolean {
    const { range } = this;
    if (range === undefined) return compareBytes(key, this.key) === 0;
    return compareBytes(key, range.key) >= 0 &&
      (range.end === undefined || compareBytes(key, range.end) < 0);
  }

  /** Whether the sink can take `bytes` of events now. */
  accepts(bytes: number): boolean {
    const isAccepted = !this.sink.isFull && (this.sink.admit?.(bytes) ?? true);
    this.#rejectedBytes = isAccepted ? 0 : bytes;
    return isAccepted;
  }

  /**
   * Whether it is worth reading the next batch. Freed memory resumes all waiting watchers, but
   * admits only a few, and the others must not read their batches again each time.
   */
  mayRead(): boolean {
    return this.#rejectedBytes === 0 ? !this.sink.isFull : this.accepts(this.#rejectedBytes);
  }

  /** Whether an event on a watched key passes the revision and event type filters. */
  wants({ pair }: KvEvent): boolean {
    if (pair.modRevision < this.revision) return false;
    return pair.version > 0 ? !this.request.noPut : !this.request.noDelete;
  }
}
