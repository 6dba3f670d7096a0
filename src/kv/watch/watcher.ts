/**
 * One watcher of the store: what it asked for, whom it tells, and how far it was told.
 *
 * @module
 */

import type { Caller } from "../model/caller.ts";
import type { KvAccessError } from "../model/errors.ts";
import type { KvEvent } from "../mvcc/event_reader.ts";
import { type KeyRange, keyRangeOf } from "../model/key_range.ts";
import type { Watched } from "./watcher_index.ts";

/** What to watch. */
export interface WatchRequest {
  /** The key; in a range the first one. */
  readonly key: Uint8Array;
  /** As in a range request. */
  readonly rangeEnd: Uint8Array;
  /** The first revision of interest, also one to come; 0 for what comes from now on. */
  readonly startRevision: number;
  /** Whether events are to hold what was before them. */
  readonly prevKv: boolean;
  /** Leave puts out. */
  readonly noPut: boolean;
  /** Leave deletions out. */
  readonly noDelete: boolean;
}

/** Who watches: told of events, and asked whether there is room for more. */
export interface WatchSink {
  /** Whether it has no room. Once it has again, it calls {@linkcode WatchHub.resume}. */
  readonly isFull: boolean;
  /**
   * Takes events of whole revisions.
   *
   * @param revision up to which the watcher has been told everything: where to go on from.
   */
  take(events: readonly KvEvent[], revision: number): void;
  /** Its caller may not read the keys any more: it is told nothing more. */
  denied?(error: KvAccessError): void;
  /** The next revision it should be told of is compacted: it is told nothing more. */
  compacted(compactedRevision: number): void;
  /** It was behind, and has now been told of everything. */
  caughtUp?(): void;
}

/** A watch that goes on. */
export interface Watch {
  /** Ends it; its sink is told nothing more. */
  end(): void;
  /** Goes on after the sink was full. */
  resume(): void;
  /**
   * Whether the sink has been told of everything up to the store's revision, once what is due was told.
   * False as well while the first revision of interest is yet to come.
   */
  isSynced(): boolean;
}

/** One watcher. */
export class Watcher implements Watched {
  readonly key: Uint8Array;
  readonly range: KeyRange | undefined;
  readonly request: WatchRequest;
  readonly sink: WatchSink;
  readonly caller: Caller;
  state: "synced" | "behind" | "waiting" | "ended" = "behind";
  /** The next revision that it must be told of, if it is behind or only begins there. */
  revision: number;
  /** Where that is in the history; 0 when it was not looked up yet. */
  sequence = 0;
  /** What was read of a revision that is longer than a page: it is told of all of it at once. */
  gathered: KvEvent[] = [];
  /** What it is told at the end of this tick. */
  pending: KvEvent[] = [];

  constructor(request: WatchRequest, revision: number, sink: WatchSink, caller: Caller) {
    this.request = request;
    this.key = request.key;
    this.range = keyRangeOf(request.key, request.rangeEnd);
    this.revision = revision;
    this.sink = sink;
    this.caller = caller;
  }

  /** Nothing of its next revision is read yet, nor known where that is. */
  lookUpAgain(): void {
    this.sequence = 0;
    this.gathered = [];
  }

  /** Whether an event is of interest, once its key is. */
  wants({ pair }: KvEvent): boolean {
    if (pair.modRevision < this.revision) return false;
    return pair.version > 0 ? !this.request.noPut : !this.request.noDelete;
  }
}
