/**
 * Conversion of watch messages. Each event is encoded once, however many watchers receive it.
 *
 * @module
 */

import type { KeyValue, KvEvent } from "../../kv/mod.ts";
import * as pb from "../../proto/generated/etcd.ts";
import { METHODS } from "./methods.ts";

const FilterType = { noPut: 0, noDelete: 1 } as const;
const EventType = { put: 0, delete: 1 } as const;

/** A `WatchCreateRequest` with its filters as flags. */
export interface WatchCreateRequest extends Omit<pb.WatchCreateRequest, "filters"> {
  /** Whether puts are omitted. */
  readonly noPut: boolean;
  /** Whether deletions are omitted. */
  readonly noDelete: boolean;
}

/** Converts a decoded request. Unknown filters are ignored, as in etcd. */
export function watchFromProto({ filters, ...request }: pb.WatchCreateRequest): WatchCreateRequest {
  return {
    ...request,
    noPut: filters.includes(FilterType.noPut),
    noDelete: filters.includes(FilterType.noDelete),
  };
}

/** Encodes a `WatchRequest` that creates a watch. */
export function encodeWatchCreate(request: WatchCreateRequest): Uint8Array {
  const filters = [];
  if (request.noPut) filters.push(FilterType.noPut);
  if (request.noDelete) filters.push(FilterType.noDelete);
  return pb.WatchRequest.encode({ createRequest: { ...request, filters } });
}

/** A `WatchResponse` without its events. */
export type WatchResponseHead = Omit<pb.WatchResponse, "events">;

/** Encodes a `WatchResponse` with events from {@linkcode encodeEvent}. */
export function encodeWatchResponse(
  head: Partial<WatchResponseHead>,
  events: readonly Uint8Array[] = [],
): Uint8Array {
  return pb.WatchResponse.encode({ events, ...head });
}

/** Encodes an `mvccpb.Event` and caches the result in `event`. */
export function encodeEvent(event: KvEvent, withPrevious: boolean): Uint8Array {
  if (!withPrevious || event.previous === undefined) {
    return event.encoded ??= encode(event.pair, undefined);
  }
  return event.encodedWithPrevious ??= encode(event.pair, event.previous);
}

function encode(kv: KeyValue, prevKv: KeyValue | undefined): Uint8Array {
  return pb.Event.encode({ type: kv.version > 0 ? EventType.put : EventType.delete, kv, prevKv });
}

/** A change of one key. */
export interface WatchEvent {
  /** Kind of change. */
  readonly type: "put" | "delete";
  /** The new key-value pair. For a deletion, only `key` and `modRevision` are set. */
  readonly kv: KeyValue;
  /** The previous key-value pair, if requested and not compacted. Absent for a new key. */
  readonly prevKv: KeyValue | undefined;
}

/** A `WatchResponse` with named event types. */
export interface WatchResponse extends WatchResponseHead {
  /** Events in write order. */
  readonly events: readonly WatchEvent[];
}

/**
 * Decodes a `WatchResponse`.
 *
 * @throws WireError if it is malformed.
 */
export function readWatchResponse(bytes: Uint8Array): WatchResponse {
  const response = METHODS.watch.response.decode(bytes);
  return {
    ...response,
    events: response.events.map(({ type, kv, prevKv }) => ({
      type: type === EventType.delete ? "delete" : "put",
      kv,
      prevKv,
    })),
  };
}
