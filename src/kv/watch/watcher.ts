/**
 * Watch requests, event sinks and per-watcher delivery state.
 *
 * @module
 */

import type { Caller } from "../model/caller.ts";
import type { KvAccessError } from "../model/errors.ts";
import type { KvEvent } from "../mvcc/event_reader.ts";
import { type KeyRange, keyRangeOf } from "../model/key_range.ts";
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
  /** Events of a revision that spans several pages, buffered until the revision is complete. */
  gathered: KvEvent[] = [];
  /** Events queued for the next flush. */
  pending: KvEvent[] = [];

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
    this.gathered = [];
  }

  /** Whether an event on a watched key passes the revision and event type filters. */
  wants({ pair }: KvEvent): boolean {
    if (pair.modRevision < this.revision) return false;
    return pair.version > 0 ? !this.request.noPut : !this.request.noDelete;
  }
}
