/**
 * The queue behind a lock and an election. Whoever wants either puts a key `<name>/<lease>`, attached to
 * its lease; the one whose key was created first has it. These are the keys of the package `concurrency`
 * of etcd's Go client, so that all who use one name exclude each other, whichever way they come.
 *
 * Client and server share this file: each brings its own way to the store.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import {
  type Compare,
  CompareResult,
  CompareTarget,
  deleteRangeRequest,
  type KeyValue,
  NO_BYTES,
  prefixRangeEnd,
  putRequest,
  type RangeRequest,
  rangeRequest,
  SortOrder,
  SortTarget,
  type TxnOperation,
  type TxnRequest,
} from "../../kv/model/mod.ts";
import type { RangeResponse, ResponseHeader, TxnResponse } from "./messages.ts";

/** A change of a key. */
export interface KeyChange {
  /** What happened. */
  readonly type: "put" | "delete";
  /** What was written; of a deletion only key and `modRevision` say something. */
  readonly kv: KeyValue;
}

/** What is asked of the store; reads are linearizable. */
export interface QueueStore {
  /** A transaction. */
  txn(request: TxnRequest): Promise<TxnResponse>;
  /** A read. */
  range(request: RangeRequest): Promise<RangeResponse>;
  /** What changes, from `startRevision` on. It may end early, and ends when `signal` is aborted. */
  watch(
    key: Uint8Array,
    rangeEnd: Uint8Array,
    startRevision: number,
    signal: AbortSignal,
  ): AsyncIterable<KeyChange>;
}

/** A place in a queue. */
export interface Place {
  /** The key that holds it, for as long as the key exists. */
  readonly key: Uint8Array;
  /** The revision at which the key was created. */
  readonly revision: number;
}

/** How a queue was entered. */
export interface Entry extends Place {
  /** That of the response. */
  readonly header: ResponseHeader;
  /** The value of the key. */
  readonly value: Uint8Array;
  /** Whether nobody was before it. */
  readonly isFirst: boolean;
}

/** What all keys of a queue begin with. */
function prefixOf(name: Uint8Array): Uint8Array {
  return Buffer.concat([name, Buffer.from("/")]);
}

function firstOf(name: Uint8Array): RangeRequest {
  const prefix = prefixOf(name);
  return rangeRequest({
    key: prefix,
    rangeEnd: prefixRangeEnd(prefix),
    sortOrder: SortOrder.ascend,
    sortTarget: SortTarget.create,
    limit: 1,
  });
}

function createdAt({ key, revision }: Place): Compare {
  const { equal: result } = CompareResult;
  return { result, target: CompareTarget.create, key, rangeEnd: NO_BYTES, operand: revision };
}

/** Takes the last place in a queue, or finds the one that the lease has already. */
export async function enterQueue(
  store: QueueStore,
  name: Uint8Array,
  lease: bigint,
  value: Uint8Array,
): Promise<Entry> {
  const key = Buffer.concat([prefixOf(name), Buffer.from(lease.toString(16))]);
  const first: TxnOperation = { kind: "range", request: firstOf(name) };
  const { header, responses } = await store.txn({
    compare: [createdAt({ key, revision: 0 })],
    success: [{ kind: "put", request: putRequest({ key, value, lease }) }, first],
    failure: [{ kind: "range", request: rangeRequest({ key }) }, first],
  });
  const [own, holder] = responses.map((one) =>
    one.kind === "range" ? one.response.kvs[0] : undefined
  );
  const revision = own?.createRevision ?? header.revision;
  const isFirst = holder?.createRevision === revision;
  return { key, revision, header, value: own?.value ?? value, isFirst };
}

/** A place, and the one before it. */
function lastTwoOf(name: Uint8Array, place: Place): RangeRequest {
  return {
    ...firstOf(name),
    sortOrder: SortOrder.descend,
    maxCreateRevision: place.revision,
    keysOnly: true,
    limit: 2,
  };
}

/**
 * Waits until nobody is before a place. Resolves with the header of the last response, or with undefined
 * as soon as the place is lost: its lease has ended, or somebody deleted its key.
 *
 * @throws the reason of the signal by rejection when it is aborted
 */
export async function awaitTurn(
  store: QueueStore,
  name: Uint8Array,
  place: Place,
  signal: AbortSignal,
): Promise<ResponseHeader | undefined> {
  for (;;) {
    // Whoever ends wakes one other.
    const { header, kvs: [own, before] } = await store.range(lastTwoOf(name, place));
    signal.throwIfAborted();
    if (own?.createRevision !== place.revision) return undefined;
    if (before === undefined) return header;
    await eitherDeleted(store, [place.key, before.key], header.revision, signal);
    signal.throwIfAborted();
  }
}

/** Resolves once one of the keys was deleted after a revision, or earlier. */
async function eitherDeleted(
  store: QueueStore,
  keys: readonly Uint8Array[],
  revision: number,
  signal: AbortSignal,
): Promise<void> {
  const done = new AbortController();
  const either = AbortSignal.any([signal, done.signal]);
  const deleted = async (key: Uint8Array): Promise<void> => {
    for await (const { type } of store.watch(key, NO_BYTES, revision + 1, either)) {
      if (type === "delete") return;
    }
  };
  try {
    await Promise.race(keys.map(deleted));
  } finally {
    done.abort();
  }
}

/** Gives up a place, if it is still there. */
export async function leaveQueue(store: QueueStore, place: Place): Promise<ResponseHeader> {
  return (await leaveWhile(store, place, [place])).header;
}

/** Gives up a place if all of some places are still there. */
function leaveWhile(
  store: QueueStore,
  { key }: Place,
  places: readonly Place[],
): Promise<TxnResponse> {
  return store.txn({
    compare: places.map(createdAt),
    success: [{ kind: "delete-range", request: deleteRangeRequest({ key }) }],
    failure: [],
  });
}

/**
 * Gives up a place whose turn has not come. Once it has, whoever shares the lease may have been told so,
 * also by another member.
 */
export async function stopWaiting(
  store: QueueStore,
  name: Uint8Array,
  place: Place,
): Promise<void> {
  for (;;) {
    const { kvs: [own, before] } = await store.range(lastTwoOf(name, place));
    if (own?.createRevision !== place.revision || before === undefined) return;
    const places = [place, { key: before.key, revision: before.createRevision }];
    if ((await leaveWhile(store, place, places)).succeeded) return;
  }
}

/** Writes a value to the key of a place. Resolves with undefined when the place is lost. */
export async function proclaim(
  store: QueueStore,
  place: Place,
  value: Uint8Array,
): Promise<ResponseHeader | undefined> {
  const request = putRequest({ key: place.key, value, ignoreLease: true });
  const { header, succeeded } = await store.txn({
    compare: [createdAt(place)],
    success: [{ kind: "put", request }],
    failure: [],
  });
  return succeeded ? header : undefined;
}

/** Reads who is first in a queue; `kvs` is empty when nobody is there. */
export function readFirst(store: QueueStore, name: Uint8Array): Promise<RangeResponse> {
  return store.range(firstOf(name));
}

/** Tells who is first in a queue, and each value it proclaims, until nobody listens any more. */
export async function* observeFirst(
  store: QueueStore,
  name: Uint8Array,
  signal: AbortSignal,
): AsyncGenerator<{ readonly revision: number; readonly kv: KeyValue }> {
  const prefix = prefixOf(name);
  let told = 0;
  while (!signal.aborted) {
    const { header, kvs } = await readFirst(store, name);
    let [revision, kv] = [header.revision, kvs[0]];
    if (kv === undefined) {
      for await (const put of store.watch(prefix, prefixRangeEnd(prefix), revision + 1, signal)) {
        if (put.type === "delete") continue;
        kv = put.kv;
        revision = kv.modRevision;
        break;
      }
    }
    if (kv === undefined) continue;
    // A watch that ended early tells nothing twice.
    if (kv.modRevision !== told) yield { revision, kv };
    told = kv.modRevision;
    for await (const change of store.watch(kv.key, NO_BYTES, revision + 1, signal)) {
      if (change.type === "delete") break;
      told = change.kv.modRevision;
      yield { revision: told, kv: change.kv };
    }
  }
}
