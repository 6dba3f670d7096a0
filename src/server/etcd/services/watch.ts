/**
 * `Watch.Watch`: multiplexes watches on one stream and serves them from the local store.
 *
 * Events are not buffered for slow clients. Delivery pauses under backpressure and later catches up
 * from the store's history. See `src/server/kv/watch/dispatcher.ts`.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { clearInterval, clearTimeout, setInterval, setTimeout } from "node:timers";
import { CallRejection, GrpcStatus, type StatusError } from "../../client_port/mod.ts";
import { KvAccessError, type KvEvent, type Watch, type WatchSink } from "../../kv/mod.ts";
import { AUTH_STATUS } from "../protocol/auth_statuses.ts";
import type { DuplexCall, DuplexHandler } from "../rpc/duplex.ts";
import { duplexMethod, readStreamed } from "../rpc/grpc_methods.ts";
import { GO_STATUS_NAMES } from "../rpc/status_errors.ts";
import type { ResponseHeader } from "../protocol/messages.ts";
import { METHODS } from "../protocol/methods.ts";
import { FRAME_OVERHEAD_BYTES } from "../options.ts";
import { EtcdStatus } from "../protocol/statuses.ts";
import {
  encodeEvent,
  encodeWatchResponse,
  type WatchCreateRequest,
  watchFromProto,
  type WatchResponseHead,
} from "../protocol/watch_codec.ts";
import type { EtcdHandlers } from "./kv.ts";
import { LargeRevisionSender } from "./large_revision.ts";

/** Watch ID of stream-wide responses and of rejected create requests. */
const NO_WATCH = -1n;

/** The smallest possible key. As in etcd, it replaces an empty key in a watch request. */
const SMALLEST_KEY = Uint8Array.of(0);

/**
 * Ends an anonymous stream when authentication is enabled. Clients treat a cancelled watch as
 * final, but after `UNAVAILABLE` they reconnect, log in and resume their watches.
 */
const AUTH_ENABLED = {
  code: GrpcStatus.UNAVAILABLE,
  details: "flaredb: authentication was enabled: log in and resume the watches",
};

/** Maximum lifetime of a stream without a valid login. A client may log in again meanwhile. */
const LOGIN_MS_MAX = 30_000;

const NOT_LOGGED_IN = {
  code: GrpcStatus.UNAVAILABLE,
  details: "flaredb: the watch stream has no valid login: log in and open a new stream",
};

/** Registers the Watch service. */
export function addWatchMethod(handlers: EtcdHandlers): void {
  const shared = new SharedResponse();
  const largeRevisions = new LargeRevisionSender(handlers.reads);
  const serve = (call: DuplexCall) => new WatchStream(call, handlers, shared, largeRevisions);
  handlers.methods.set(METHODS.watch.path, duplexMethod(serve, handlers.authenticator));
}

/** Caches the last single-event response, so that fan-out to many streams encodes it once. */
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
  /** Undefined after a compaction error. As in etcd, the ID stays in use until it is cancelled. */
  watch: Watch | undefined;
  /** Whether the watch has received no events in the current progress interval. */
  isIdle: boolean;
}

/** One stream with its watches, which continue after the client has finished sending. */
class WatchStream implements DuplexHandler {
  readonly #call: DuplexCall;
  readonly #handlers: EtcdHandlers;
  readonly #shared: SharedResponse;
  readonly #largeRevisions: LargeRevisionSender;
  readonly #watches = new Map<bigint, StreamWatch>();
  /** The watch that most recently received events. */
  #lastServed: StreamWatch | undefined;
  #nextId = 0n;
  /** Whether a progress request is waiting for unsynced watches to catch up. */
  #isProgressPending = false;
  #isClosed = false;
  /** Runs once a watch has requested progress notifications. */
  #progressTimer: ReturnType<typeof setInterval> | undefined;
  readonly #loginTimer: ReturnType<typeof setTimeout> | undefined;

  constructor(
    call: DuplexCall,
    handlers: EtcdHandlers,
    shared: SharedResponse,
    largeRevisions: LargeRevisionSender,
  ) {
    this.#call = call;
    this.#handlers = handlers;
    this.#shared = shared;
    this.#largeRevisions = largeRevisions;
    if (this.#isLoggedIn()) return;
    this.#loginTimer = setTimeout(() => {
      if (this.#watches.size === 0 && !this.#isLoggedIn()) call.end(NOT_LOGGED_IN);
    }, Math.min(LOGIN_MS_MAX, handlers.options.watchProgressMs));
  }

  /** Whether the caller is a user, or authentication is disabled. */
  #isLoggedIn(): boolean {
    try {
      this.#handlers.options.store.as(this.#call.caller).requirePrivilege("user");
      return true;
    } catch {
      return false;
    }
  }

  message(bytes: Uint8Array): void | Promise<void> {
    const request = readStreamed(METHODS.watch.request, bytes);
    if (request.createRequest) return this.#open(watchFromProto(request.createRequest));
    if (request.cancelRequest) this.#cancel(request.cancelRequest.watchId);
    else if (request.progressRequest) this.#requestProgress();
  }

  drained(): void {
    // Rotate the order, so that one busy watch cannot keep the stream full for the others.
    const watches = [...this.#watches.values()];
    const first = watches.indexOf(this.#lastServed!) + 1;
    for (let i = 0; i < watches.length; i++) watches[(first + i) % watches.length].watch?.resume();
  }

  closed(): void {
    this.#isClosed = true;
    clearTimeout(this.#loginTimer);
    clearInterval(this.#progressTimer);
    for (const watchId of this.#watches.keys()) this.#remove(watchId);
  }

  /** Sends a progress notification to each idle, synced watch that requested them. */
  #notifyProgress(): void {
    for (const [watchId, watch] of this.#watches) {
      if (!watch.request.progressNotify) continue;
      if (watch.isIdle && !this.#call.isFull && watch.watch?.isSynced()) {
        this.#send({ watchId });
      }
      watch.isIdle = true;
    }
  }

  /** Sends a response without events, by default at the current revision. */
  #send(head: Partial<WatchResponseHead>): void {
    this.#call.send(encodeWatchResponse({ header: this.#handlers.header(), ...head }));
  }

  /** Creates a watch, after catching up with the leader if this member may be behind. */
  #open(request: WatchCreateRequest): void | Promise<void> {
    const { store } = this.#handlers.options;
    // The leader announces commits promptly to a member that has watches.
    const mayBeBehind = this.#watches.size === 0 || request.startRevision > store.revision + 1;
    const refreshed = mayBeBehind ? this.#handlers.catchUp.refresh() : undefined;
    if (refreshed === undefined) return this.#create(request);
    return refreshed.then(() => this.#isClosed ? undefined : this.#create(request));
  }

  #create(given: WatchCreateRequest): void {
    const { store, watchProgressMs } = this.#handlers.options;
    const key = given.key.length === 0 ? SMALLEST_KEY : given.key;
    const cancelReason = this.#rejectionOf({ ...given, key }) ?? this.#charge({ ...given, key });
    if (cancelReason !== undefined) {
      return this.#send({ watchId: NO_WATCH, created: true, canceled: true, cancelReason });
    }
    const watchId = given.watchId === 0n ? this.#freeId() : given.watchId;
    // Copy the keys, so that the watch does not retain the whole receive buffer.
    const request = {
      ...given,
      key: new Uint8Array(key),
      rangeEnd: new Uint8Array(given.rangeEnd),
    };
    const watch: StreamWatch = { request, watch: undefined, isIdle: true };
    this.#watches.set(watchId, watch);
    if (request.progressNotify) {
      this.#progressTimer ??= setInterval(() => this.#notifyProgress(), watchProgressMs);
    }
    // Some clients, such as etcd3 for Node, resume after this header's revision if they disconnect
    // before the first event. Using the store's revision would make them skip or repeat events.
    // They also detect a restored store by a revision below the one that they asked for.
    const revision = Math.min((given.startRevision || Infinity) - 1, store.revision);
    this.#send({ watchId, created: true, header: this.#handlers.header(undefined, revision) });
    watch.watch = store.as(this.#call.caller).watch(request, this.#sinkOf(watchId, watch));
  }

  #rejectionOf(request: WatchCreateRequest): string | undefined {
    const { key, rangeEnd, startRevision, watchId } = request;
    if (startRevision < 0) return EtcdStatus.compacted.details;
    try {
      this.#handlers.options.store.as(this.#call.caller).requireWatch(request);
    } catch (error) {
      if (error instanceof KvAccessError) return denialOf(AUTH_STATUS[error.reason]);
      // The token is invalid. jetcd logs in again only if the stream stays open.
      if (error instanceof CallRejection) return denialOf(error.status);
      throw error;
    }
    const isUnbounded = rangeEnd.length === 1 && rangeEnd[0] === 0;
    if (rangeEnd.length > 0 && !isUnbounded && Buffer.compare(rangeEnd, key) <= 0) {
      return "mvcc: watcher range is empty";
    }
    if (watchId === 0n || !this.#watches.has(watchId)) return undefined;
    return "mvcc: duplicate watch ID provided on the WatchStream";
  }

  /** Charges a new watch to the memory budget. Returns the rejection if it does not fit. */
  #charge(request: WatchCreateRequest): string | undefined {
    return this.#call.retain(watchBytes(request)) ? undefined : EtcdStatus.tooManyRequests.details;
  }

  /** Ends a watch and releases its memory. Returns false if the ID is not in use. */
  #remove(watchId: bigint): boolean {
    const watch = this.#watches.get(watchId);
    if (watch === undefined) return false;
    watch.watch?.end();
    this.#call.retain(-watchBytes(watch.request));
    return this.#watches.delete(watchId);
  }

  #freeId(): bigint {
    while (this.#watches.has(this.#nextId)) this.#nextId++;
    return this.#nextId++;
  }

  #cancel(watchId: bigint): void {
    if (!this.#remove(watchId)) return;
    this.#send({ watchId, canceled: true });
    this.#flushProgress();
  }

  /**
   * Responds to a progress request once all watches are synced. As in etcd, there is no response if
   * the stream has no watches, or if any watch is compacted or starts at a future revision.
   */
  #requestProgress(): void {
    const { revision } = this.#handlers.options.store;
    const watches = [...this.#watches.values()];
    this.#isProgressPending = watches.length > 0 &&
      watches.every(({ watch, request }) =>
        watch !== undefined && request.startRevision <= revision
      );
    this.#flushProgress();
  }

  #flushProgress(): void {
    if (!this.#isProgressPending || this.#watches.size === 0) return;
    for (const { watch } of this.#watches.values()) {
      if (!watch?.isSynced()) return;
    }
    this.#isProgressPending = false;
    this.#send({ watchId: NO_WATCH });
  }

  #sinkOf(watchId: bigint, watch: StreamWatch): WatchSink {
    const call = this.#call;
    return {
      get isFull() {
        return call.isFull;
      },
      take: (events: readonly KvEvent[], revision: number) => {
        watch.isIdle = false;
        this.#lastServed = watch;
        this.#take(watchId, watch.request, events, revision);
      },
      admit: (bytes) => call.admit(bytes),
      takeLarge: (large) => {
        watch.isIdle = false;
        this.#lastServed = watch;
        const head = { header: this.#handlers.header(undefined, large.revision), watchId };
        const bytesMax = this.#fragmentBytesMax(watch.request);
        call.sendExclusively((stream) => this.#largeRevisions.send(stream, large, head, bytesMax));
      },
      denied: (error: KvAccessError) => {
        // Remove a denied watch, so that it does not block progress responses on the stream.
        this.#remove(watchId);
        if (error.reason === "user-name-empty") return call.end(AUTH_ENABLED);
        const cancelReason = denialOf(AUTH_STATUS[error.reason]);
        this.#send({ watchId, canceled: true, cancelReason });
        this.#flushProgress();
      },
      compacted: (compactRevision: number) => {
        watch.watch = undefined;
        // As in etcd, the header of a compaction response has revision 0.
        const header = this.#handlers.header(undefined, 0);
        this.#send({ watchId, canceled: true, compactRevision, header });
      },
      caughtUp: () => this.#flushProgress(),
    };
  }

  /** Returns the size in bytes above which a watch's responses are fragmented. */
  #fragmentBytesMax({ fragment }: WatchCreateRequest): number {
    return fragment ? this.#handlers.options.requestBytesMax + FRAME_OVERHEAD_BYTES : Infinity;
  }

  #take(
    watchId: bigint,
    request: WatchCreateRequest,
    events: readonly KvEvent[],
    revision: number,
  ): void {
    const header = this.#handlers.header(undefined, revision);
    if (events.length === 1) {
      return this.#call.send(this.#shared.encode(header, watchId, events[0], request.prevKv));
    }
    const encoded = events.map((event) => encodeEvent(event, request.prevKv));
    const bytesMax = this.#fragmentBytesMax(request);
    for (let start = 0; start < encoded.length;) {
      const end = endOfFragment(encoded, start, bytesMax);
      const head = { header, watchId, fragment: end < encoded.length };
      this.#call.send(encodeWatchResponse(head, encoded.slice(start, end)));
      start = end;
    }
  }
}

/** Estimates the memory of a watch. The watcher index holds a second copy of the keys. */
function watchBytes({ key, rangeEnd }: WatchCreateRequest): number {
  return 1024 + 2 * (key.length + rangeEnd.length);
}

/** Formats an auth error as etcd's watch cancel reason. The Go client matches on this text. */
function denialOf({ code, details }: StatusError): string {
  return `rpc error: code = ${GO_STATUS_NAMES[code]} desc = ${details}`;
}

/** Returns the end index of the next fragment, which contains at least one event. */
function endOfFragment(encoded: readonly Uint8Array[], start: number, bytesMax: number): number {
  let end = start + 1;
  for (let bytes = encoded[start].length; end < encoded.length; end++) {
    bytes += encoded[end].length;
    if (bytes >= bytesMax) break;
  }
  return end;
}
