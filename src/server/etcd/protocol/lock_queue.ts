/**
 * The wait queue that implements locks and elections. Each contender puts the key `<name>/<lease>`,
 * attached to its lease, and the key with the lowest create revision wins. The layout matches the
 * `concurrency` package of etcd's Go client, so the two interoperate.
 *
 * The client and the server share this module; each supplies its own {@linkcode QueueStore}.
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
import type { WatchEvent } from "./watch_codec.ts";

/** A watch event for one key. */
export type KeyChange = Pick<WatchEvent, "type" | "kv">;

/** Store operations that the lock queue needs. Reads must be linearizable. */
export interface QueueStore {
  /** Executes a transaction. */
  txn(request: TxnRequest): Promise<TxnResponse>;
  /** Reads a key range. */
  range(request: RangeRequest): Promise<RangeResponse>;
  /**
   * Streams events from `startRevision` until `signal` aborts. The stream may end early.
   *
   * @param noPut Whether the caller only waits for a deletion, so that puts may be omitted.
   */
  watch(
    key: Uint8Array,
    rangeEnd: Uint8Array,
    startRevision: number,
    signal: AbortSignal,
    noPut?: boolean,
  ): AsyncIterable<KeyChange>;
}

/** A contender's slot in a lock queue. */
export interface QueueSlot {
  /** The contender's key. Deleting the key releases the slot. */
  readonly key: Uint8Array;
  /** The revision at which the key was created. */
  readonly revision: number;
}

/** Result of joining a lock queue. */
export interface Entry extends QueueSlot {
  /** Response header of the transaction that joined the queue. */
  readonly header: ResponseHeader;
  /** Whether the key was created. Otherwise it keeps its earlier value. */
  readonly isNew: boolean;
  /** Whether the slot is at the head of the queue. */
  readonly isFirst: boolean;
}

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

function createdAt({ key, revision }: QueueSlot): Compare {
  const { equal: result } = CompareResult;
  return { result, target: CompareTarget.create, key, rangeEnd: NO_BYTES, operand: revision };
}

/** Appends a slot to the queue, or returns the slot that the lease already holds. */
export async function enterQueue(
  store: QueueStore,
  name: Uint8Array,
  lease: bigint,
  value: Uint8Array,
): Promise<Entry> {
  const request = entryTxn(name, lease, value);
  const [{ key }] = request.compare;
  const { header, responses } = await store.txn(request);
  const [own, holder] = responses.map((operation) =>
    operation.kind === "range" ? operation.response.kvs[0] : undefined
  );
  const revision = own?.createRevision ?? header.revision;
  const isFirst = holder?.createRevision === revision;
  return { key, revision, header, isNew: own === undefined, isFirst };
}

/** Builds the transaction that creates or finds a lease's slot and the head. Reads no values. */
export function entryTxn(name: Uint8Array, lease: bigint, value: Uint8Array): TxnRequest {
  const key = Buffer.concat([prefixOf(name), Buffer.from(lease.toString(16))]);
  const first: TxnOperation = { kind: "range", request: { ...firstOf(name), keysOnly: true } };
  return {
    compare: [createdAt({ key, revision: 0 })],
    success: [{ kind: "put", request: putRequest({ key, value, lease }) }, first],
    failure: [{ kind: "range", request: rangeRequest({ key, keysOnly: true }) }, first],
  };
}

/** Builds the range request that returns a queue slot and its predecessor. */
function lastTwoOf(name: Uint8Array, slot: QueueSlot): RangeRequest {
  return {
    ...firstOf(name),
    sortOrder: SortOrder.descend,
    maxCreateRevision: slot.revision,
    keysOnly: true,
    limit: 2,
  };
}

/**
 * Waits until a slot reaches the head of the queue, and resolves with the last response header.
 * Resolves with undefined as soon as the slot is lost through lease expiry or key deletion.
 *
 * @throws the signal's reason if it aborts.
 */
export async function awaitTurn(
  store: QueueStore,
  name: Uint8Array,
  slot: QueueSlot,
  signal: AbortSignal,
): Promise<ResponseHeader | undefined> {
  for (;;) {
    // Each waiter watches only its predecessor, so a release wakes one waiter.
    const { header, kvs: [own, predecessor] } = await store.range(lastTwoOf(name, slot));
    signal.throwIfAborted();
    if (own?.createRevision !== slot.revision) return undefined;
    if (predecessor === undefined) return header;
    await eitherDeleted(store, [slot.key, predecessor.key], header.revision, signal);
    signal.throwIfAborted();
  }
}

/** Resolves when any of the keys is deleted after `revision`, or when a watch ends early. */
async function eitherDeleted(
  store: QueueStore,
  keys: readonly Uint8Array[],
  revision: number,
  signal: AbortSignal,
): Promise<void> {
  const done = new AbortController();
  const either = AbortSignal.any([signal, done.signal]);
  const deleted = async (key: Uint8Array): Promise<void> => {
    for await (const { type } of store.watch(key, NO_BYTES, revision + 1, either, true)) {
      if (type === "delete") return;
    }
  };
  try {
    await Promise.race(keys.map(deleted));
  } finally {
    done.abort();
  }
}

/** Deletes a slot from the queue if it still exists. */
export async function leaveQueue(store: QueueStore, slot: QueueSlot): Promise<ResponseHeader> {
  return (await leaveIfAllExist(store, slot, [slot])).header;
}

/** Deletes a queue slot, provided that all of `slots` still exist. */
function leaveIfAllExist(
  store: QueueStore,
  { key }: QueueSlot,
  slots: readonly QueueSlot[],
): Promise<TxnResponse> {
  return store.txn({
    compare: slots.map(createdAt),
    success: [{ kind: "delete-range", request: deleteRangeRequest({ key }) }],
    failure: [],
  });
}

/**
 * Deletes a slot unless it is at the head of the queue. A slot at the head must stay: another call
 * with the same lease, possibly on another member, may already have been granted the lock.
 */
export async function stopWaiting(
  store: QueueStore,
  name: Uint8Array,
  slot: QueueSlot,
): Promise<void> {
  for (;;) {
    const { kvs: [own, predecessor] } = await store.range(lastTwoOf(name, slot));
    if (own?.createRevision !== slot.revision || predecessor === undefined) return;
    const slots = [slot, { key: predecessor.key, revision: predecessor.createRevision }];
    if ((await leaveIfAllExist(store, slot, slots)).succeeded) return;
  }
}

/** Updates the value of a slot's key. Resolves with undefined if the slot is lost. */
export async function proclaim(
  store: QueueStore,
  slot: QueueSlot,
  value: Uint8Array,
): Promise<ResponseHeader | undefined> {
  const request = putRequest({ key: slot.key, value, ignoreLease: true });
  const { header, succeeded } = await store.txn({
    compare: [createdAt(slot)],
    success: [{ kind: "put", request }],
    failure: [],
  });
  return succeeded ? header : undefined;
}

/** Whether a slot's key has this value. Does not load the stored value into a response. */
export async function hasValue(
  store: QueueStore,
  slot: QueueSlot,
  value: Uint8Array,
): Promise<boolean> {
  const compare = [{ ...createdAt(slot), target: CompareTarget.value, operand: value }];
  return (await store.txn({ compare, success: [], failure: [] })).succeeded;
}

/** Reads the head of a queue. `kvs` is empty if the queue is empty. */
export function readFirst(store: QueueStore, name: Uint8Array): Promise<RangeResponse> {
  return store.range(firstOf(name));
}

/** Yields each new head of the queue and each value it proclaims, until `signal` aborts. */
export async function* observeFirst(
  store: QueueStore,
  name: Uint8Array,
  signal: AbortSignal,
): AsyncGenerator<{ readonly revision: number; readonly kv: KeyValue }> {
  const prefix = prefixOf(name);
  let reportedRevision = 0;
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
    // Do not report a value twice after a watch that ended early.
    if (kv.modRevision !== reportedRevision) yield { revision, kv };
    reportedRevision = kv.modRevision;
    for await (const change of store.watch(kv.key, NO_BYTES, revision + 1, signal)) {
      if (change.type === "delete") break;
      reportedRevision = change.kv.modRevision;
      yield { revision: reportedRevision, kv: change.kv };
    }
  }
}
