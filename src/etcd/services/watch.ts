/**
 * `Watch.Watch`: any number of watches on one stream, served from the local store.
 *
 * What a client does not take is not kept: its stream is full then, and the store reads the history
 * again for it once there is room. See `src/kv/watch/dispatcher.ts`.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { clearInterval, setInterval } from "node:timers";
import { GrpcStatus } from "../../grpc/status.ts";
import { KvAccessError, type KvEvent, type StoreView, type Watch } from "../../kv/mod.ts";
import { AUTH_STATUS } from "../api/auth_statuses.ts";
import type { DuplexCall, DuplexHandler } from "../member/duplex.ts";
import { readStreamed } from "../member/grpc_methods.ts";
import type { ResponseHeader } from "../api/messages.ts";
import { METHODS } from "../api/methods.ts";
import type { ReadableStore } from "../member/options.ts";
import { EtcdStatus } from "../api/statuses.ts";
import {
  encodeEvent,
  encodeWatchResponse,
  type WatchCreateRequest,
  watchFromProto,
  type WatchResponseHead,
} from "../api/watch_codec.ts";

/** The id of responses that concern the whole stream, or a watch that was refused. */
const NO_WATCH = -1n;

/** The smallest key there can be, which an empty one stands for here, as in etcd. */
const SMALLEST_KEY = Uint8Array.of(0);

/** What watches are served with. */
export interface WatchOptions {
  readonly store: ReadableStore;
  /** The header of a response as of now, or as of a revision. */
  readonly header: (revision?: number) => ResponseHeader;
  /** Responses longer than this are cut where the client allows it, in bytes. */
  readonly fragmentBytesMax: number;
  /** How often a watch that asked for it is told the revision while nothing happens. */
  readonly progressIntervalMs: number;
  /** Most watches at a time; further ones are refused. */
  readonly watchesMax: number;
}

/** What all streams have in common. */
interface Common {
  readonly response: SharedResponse;
  /** How many watches there are. */
  watches: number;
}

/** Serves the watches of all streams. */
export class WatchHandlers {
  readonly #options: WatchOptions;
  readonly #streams = new Set<WatchStream>();
  readonly #common: Common = { response: new SharedResponse(), watches: 0 };
  #timer: ReturnType<typeof setInterval> | undefined;

  constructor(options: WatchOptions) {
    this.#options = options;
  }

  /** Serves a stream. */
  serve(call: DuplexCall): DuplexHandler {
    const stream = new WatchStream(call, this.#options, this.#common, () => {
      this.#streams.delete(stream);
      if (this.#streams.size > 0) return;
      clearInterval(this.#timer);
      this.#timer = undefined;
    });
    this.#streams.add(stream);
    this.#timer ??= setInterval(() => {
      for (const one of this.#streams) one.tellProgress();
    }, this.#options.progressIntervalMs);
    return stream;
  }
}

/** A response with one event, which many streams may need at the same time: it is encoded once. */
class SharedResponse {
  #event: KvEvent | undefined;
  #withPrevious = false;
  #head: WatchResponseHead | Record<string, never> = {};
  #bytes: Uint8Array = SMALLEST_KEY;

  encode(header: ResponseHeader, watchId: bigint, event: KvEvent, withPrevious: boolean) {
    const isSame = event === this.#event && withPrevious === this.#withPrevious &&
      watchId === this.#head.watchId && header.revision === this.#head.header?.revision &&
      header.raftTerm === this.#head.header.raftTerm;
    if (isSame) return this.#bytes;
    this.#event = event;
    this.#withPrevious = withPrevious;
    this.#head = { header, watchId } as WatchResponseHead;
    return this.#bytes = encodeWatchResponse(this.#head, [encodeEvent(event, withPrevious)]);
  }
}

/** One watch of a stream. */
interface StreamWatch {
  readonly request: WatchCreateRequest;
  /** Undefined once its revisions were compacted; it then only waits to be cancelled, as in etcd. */
  watch: Watch | undefined;
  /** Whether it was told nothing since the last interval. */
  isQuiet: boolean;
}

/** One stream with its watches. */
class WatchStream implements DuplexHandler {
  readonly #call: DuplexCall;
  readonly #options: WatchOptions;
  readonly #common: Common;
  readonly #onClose: () => void;
  readonly #watches = new Map<bigint, StreamWatch>();
  #nextId = 0n;
  /** Whether the client asked for the revision of the stream while a watch was behind. */
  #owesProgress = false;

  constructor(
    call: DuplexCall,
    options: WatchOptions,
    common: Common,
    onClose: () => void,
  ) {
    this.#call = call;
    this.#options = options;
    this.#common = common;
    this.#onClose = onClose;
  }

  message(bytes: Uint8Array): void {
    const request = readStreamed(METHODS.watch.request, bytes);
    if (request.createRequest) this.#create(watchFromProto(request.createRequest));
    else if (request.cancelRequest) this.#cancel(request.cancelRequest.watchId);
    else if (request.progressRequest) this.#requestProgress();
  }

  drained(): void {
    for (const { watch } of this.#watches.values()) watch?.resume();
  }

  /** Who sends nothing more may still listen. */
  halfClosed(): void {}

  closed(): void {
    for (const { watch } of this.#watches.values()) watch?.end();
    this.#common.watches -= this.#watches.size;
    this.#watches.clear();
    this.#onClose();
  }

  /** Tells the revision to watches that asked for it now and then and were told nothing since. */
  tellProgress(): void {
    for (const [watchId, watch] of this.#watches) {
      if (!watch.request.progressNotify) continue;
      if (watch.isQuiet && !this.#call.isFull && watch.watch?.isSynced()) {
        this.#send({ watchId, header: this.#options.header() });
      }
      watch.isQuiet = true;
    }
  }

  #send(head: Partial<WatchResponseHead>): void {
    this.#call.send(encodeWatchResponse(head));
  }

  #create(given: WatchCreateRequest): void {
    const { store, header } = this.#options;
    const key = given.key.length === 0 ? SMALLEST_KEY : given.key;
    const view = store.as(this.#call.caller);
    const refusal = this.#rejectionOf({ ...given, key }, view);
    if (refusal !== undefined) {
      const cancelReason = refusal;
      const head = { watchId: NO_WATCH, created: true, canceled: true, cancelReason };
      return this.#send({ ...head, header: header() });
    }
    const watchId = given.watchId === 0n ? this.#freeId() : given.watchId;
    // The request's bytes are a part of a larger buffer.
    const request = { ...given, key: key.slice(), rangeEnd: given.rangeEnd.slice() };
    const watch: StreamWatch = { request, watch: undefined, isQuiet: true };
    this.#watches.set(watchId, watch);
    this.#common.watches++;
    // Clients such as that of Node resume after this revision when they are cut off before the events. So
    // it is neither that of the store nor, where this member is behind, an older one.
    const revision = given.startRevision > 0 ? given.startRevision - 1 : undefined;
    this.#send({ watchId, created: true, header: header(revision) });
    watch.watch = view.watch(request, this.#sinkOf(watchId, watch));
  }

  #rejectionOf(request: WatchCreateRequest, view: StoreView): string | undefined {
    const { key, rangeEnd, startRevision, watchId } = request;
    if (startRevision < 0) return EtcdStatus.compacted.details;
    try {
      view.requireWatch(request);
    } catch (error) {
      if (error instanceof KvAccessError) return denialOf(error);
      throw error;
    }
    const isUnbounded = rangeEnd.length === 1 && rangeEnd[0] === 0;
    if (rangeEnd.length > 0 && !isUnbounded && Buffer.compare(rangeEnd, key) <= 0) {
      return "mvcc: watcher range is empty";
    }
    if (this.#common.watches >= this.#options.watchesMax) return EtcdStatus.tooManyRequests.details;
    if (watchId === 0n || !this.#watches.has(watchId)) return undefined;
    return "mvcc: duplicate watch ID provided on the WatchStream";
  }

  #freeId(): bigint {
    while (this.#watches.has(this.#nextId)) this.#nextId++;
    return this.#nextId++;
  }

  #cancel(watchId: bigint): void {
    const watch = this.#watches.get(watchId);
    if (watch === undefined) return;
    watch.watch?.end();
    this.#watches.delete(watchId);
    this.#common.watches--;
    this.#send({ watchId, canceled: true, header: this.#options.header() });
    this.#payProgress();
  }

  /**
   * As in etcd, there is no response while there is no watch, or one that has ended or begins later. Who
   * is behind is waited for.
   */
  #requestProgress(): void {
    const { revision } = this.#options.store;
    const watches = [...this.#watches.values()];
    this.#owesProgress = watches.length > 0 &&
      watches.every(({ watch, request }) =>
        watch !== undefined && request.startRevision <= revision
      );
    this.#payProgress();
  }

  #payProgress(): void {
    if (!this.#owesProgress || this.#watches.size === 0) return;
    for (const { watch } of this.#watches.values()) {
      if (!watch?.isSynced()) return;
    }
    this.#owesProgress = false;
    this.#send({ watchId: NO_WATCH, header: this.#options.header() });
  }

  #sinkOf(watchId: bigint, watch: StreamWatch) {
    const call = this.#call;
    return {
      get isFull() {
        return call.isFull;
      },
      take: (events: readonly KvEvent[], revision: number) => {
        watch.isQuiet = false;
        this.#take(watchId, watch.request, events, revision);
      },
      denied: (error: KvAccessError) => {
        // Unlike a compacted one it must not keep the others from being told of progress.
        this.#watches.delete(watchId);
        this.#common.watches--;
        const cancelReason = denialOf(error);
        this.#send({ watchId, canceled: true, cancelReason, header: this.#options.header() });
        this.#payProgress();
      },
      compacted: (compactRevision: number) => {
        watch.watch = undefined;
        // Its revision is 0, as in etcd.
        const header = { ...this.#options.header(), revision: 0 };
        this.#send({ watchId, canceled: true, compactRevision, header });
      },
      caughtUp: () => this.#payProgress(),
    };
  }

  #take(
    watchId: bigint,
    { prevKv, fragment }: WatchCreateRequest,
    events: readonly KvEvent[],
    revision: number,
  ): void {
    const header = this.#options.header(revision);
    if (events.length === 1) {
      return this.#call.send(this.#common.response.encode(header, watchId, events[0], prevKv));
    }
    const encoded = events.map((event) => encodeEvent(event, prevKv));
    const bytesMax = fragment ? this.#options.fragmentBytesMax : Infinity;
    for (let start = 0; start < encoded.length;) {
      const end = endOfFragment(encoded, start, bytesMax);
      const head = { header, watchId, fragment: end < encoded.length };
      this.#call.send(encodeWatchResponse(head, encoded.slice(start, end)));
      start = end;
    }
  }
}

/** Why a watch is refused or ended, as etcd says it: the Go client looks for this text. */
function denialOf({ reason }: KvAccessError): string {
  const { code, details } = AUTH_STATUS[reason];
  return `rpc error: code = ${GO_CODES[code] ?? "Unknown"} desc = ${details}`;
}

/** What Go calls the statuses that callers are refused with. */
const GO_CODES: Readonly<Record<number, string>> = {
  [GrpcStatus.INVALID_ARGUMENT]: "InvalidArgument",
  [GrpcStatus.PERMISSION_DENIED]: "PermissionDenied",
  [GrpcStatus.UNAUTHENTICATED]: "Unauthenticated",
};

/** How many events fit into a response, one at least. */
function endOfFragment(encoded: readonly Uint8Array[], start: number, bytesMax: number): number {
  let end = start + 1;
  for (let bytes = encoded[start].length; end < encoded.length; end++) {
    bytes += encoded[end].length;
    if (bytes >= bytesMax) break;
  }
  return end;
}
