/**
 * What is refused before it reaches the log, in etcd's order and with etcd's texts.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import {
  type DeleteRangeRequest,
  NO_LEASE,
  type PutRequest,
  type RangeRequest,
  SortOrder,
  SortTarget,
  type TxnOperation,
  type TxnRequest,
} from "../../kv/mod.ts";
import { CallRejection, type StatusError } from "../../grpc/mod.ts";
import { WireError } from "../../proto/mod.ts";
import { EtcdStatus } from "../api/statuses.ts";
import type { ApiMethod } from "../api/methods.ts";

/** Refuses a range request without a key or with a sort option that does not exist. */
export function checkRange(request: RangeRequest): StatusError | undefined {
  if (request.key.length === 0) return EtcdStatus.keyNotProvided;
  if (!within(request.sortOrder, SortOrder.descend)) return EtcdStatus.invalidSortOption;
  if (!within(request.sortTarget, SortTarget.value)) return EtcdStatus.invalidSortOption;
  return undefined;
}

function within(value: number, max: number): boolean {
  return value >= 0 && value <= max;
}

/** Refuses a put without a key, or with something it asks to keep. */
export function checkPut(request: PutRequest): StatusError | undefined {
  if (request.key.length === 0) return EtcdStatus.keyNotProvided;
  if (request.ignoreValue && request.value.length > 0) return EtcdStatus.valueProvided;
  if (request.ignoreLease && request.lease !== NO_LEASE) return EtcdStatus.leaseProvided;
  return undefined;
}

/** Refuses a deletion without a key. */
export function checkDeleteRange(request: DeleteRangeRequest): StatusError | undefined {
  return request.key.length === 0 ? EtcdStatus.keyNotProvided : undefined;
}

/**
 * How often a whole transaction may have as many comparisons and operations as one list of it: once for
 * the comparisons and once for each branch, as a transaction that etcd takes without nested ones.
 */
const LISTS = 3;

/** Enforces the total of {@linkcode checkTxn} during decoding, before the excess is allocated. */
export function withTxnLimit<Request, Response>(
  method: ApiMethod<Request, Response>,
  operationsMax: number,
): ApiMethod<Request, Response> {
  const limits = { elementsMax: LISTS * operationsMax };
  const decode = (bytes: Uint8Array): Request => {
    try {
      return method.request.decode(bytes, limits);
    } catch (error) {
      const isTooMany = error instanceof WireError && error.limit === "elementsMax";
      throw isTooMany ? new CallRejection(EtcdStatus.tooManyOperations) : error;
    }
  };
  return { ...method, request: { encode: (request) => method.request.encode(request), decode } };
}

/**
 * Refuses a transaction with too many operations, with one that is malformed, or with writes of one
 * branch that meet the same key.
 *
 * @param operationsMax how many comparisons, and operations a branch, there may be; nested ones count
 *   with those around them. All comparisons and operations together, whatever branch they are on, may
 *   be three times as many.
 */
export function checkTxn(request: TxnRequest, operationsMax: number): StatusError | undefined {
  if (countAll(request, LISTS * operationsMax) > LISTS * operationsMax) {
    return EtcdStatus.tooManyOperations;
  }
  const error = checkTxnShape(request, operationsMax);
  if (error !== undefined) return error;
  const branches = [collectWrites(request.success), collectWrites(request.failure)];
  return branches.includes(undefined) ? EtcdStatus.duplicateKey : undefined;
}

/** Counts comparisons and operations, nested ones too, until there are more than `max`. */
function countAll({ compare, success, failure }: TxnRequest, max: number): number {
  let count = compare.length + success.length + failure.length;
  for (const operations of [success, failure]) {
    for (const operation of operations) {
      if (count > max) return count;
      if (operation.kind === "txn") count += countAll(operation.request, max - count);
    }
  }
  return count;
}

function checkTxnShape(request: TxnRequest, operationsMax: number): StatusError | undefined {
  const { compare, success, failure } = request;
  const operations = Math.max(compare.length, success.length, failure.length);
  if (operations > operationsMax) return EtcdStatus.tooManyOperations;
  if (compare.some(({ key }) => key.length === 0)) return EtcdStatus.keyNotProvided;
  for (const operation of [...success, ...failure]) {
    const error = checkOperation(operation, operationsMax - operations);
    if (error !== undefined) return error;
  }
  return undefined;
}

function checkOperation(operation: TxnOperation, operationsMax: number): StatusError | undefined {
  switch (operation.kind) {
    case "range":
      return checkRange(operation.request);
    case "put":
      return checkPut(operation.request);
    case "delete-range":
      return checkDeleteRange(operation.request);
    case "txn":
      return checkTxnShape(operation.request, operationsMax);
    case "none":
      return EtcdStatus.keyNotFound;
  }
}

/** Keys as text, one character a byte: ordered as bytes are. */
interface Writes {
  readonly puts: Set<string>;
  readonly deletes: DeletedRanges;
}

/**
 * The writes of a branch and of those nested in it, or undefined when two of them meet: a key put
 * twice, or put and deleted. The two branches of a nested transaction may meet each other.
 */
function collectWrites(operations: readonly TxnOperation[]): Writes | undefined {
  const writes: Writes = { puts: new Set(), deletes: new DeletedRanges() };
  for (const operation of operations) {
    if (operation.kind === "delete-range") writes.deletes.add(deletion(operation.request));
  }
  for (const operation of operations) {
    if (operation.kind !== "txn") continue;
    const success = collectWrites(operation.request.success);
    const failure = collectWrites(operation.request.failure);
    if (success === undefined || failure === undefined) return undefined;
    if (!addPuts(writes, new Set([...success.puts, ...failure.puts]))) return undefined;
    writes.deletes.addAll(success.deletes);
    writes.deletes.addAll(failure.deletes);
  }
  for (const operation of operations) {
    if (operation.kind !== "put") continue;
    if (!addPuts(writes, [latin1(operation.request.key)])) return undefined;
  }
  return writes;
}

function addPuts(writes: Writes, puts: Iterable<string>): boolean {
  for (const key of puts) {
    if (writes.puts.has(key) || writes.deletes.has(key)) return false;
    writes.puts.add(key);
  }
  return true;
}

/** Keys from one up to but without another. */
interface DeletedRange {
  readonly from: string;
  readonly end: string;
}

/** Ranges that are deleted. They are sorted when a key is looked for, and overlap no more then. */
class DeletedRanges {
  #ranges: DeletedRange[] = [];
  #isSorted = true;

  add(range: DeletedRange): void {
    if (range.end <= range.from) return;
    this.#ranges.push(range);
    this.#isSorted = false;
  }

  addAll(other: DeletedRanges): void {
    for (const range of other.#ranges) this.add(range);
  }

  /** Whether a key is in any of them. */
  has(key: string): boolean {
    if (!this.#isSorted) this.#sort();
    let [low, high] = [0, this.#ranges.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#ranges[middle].from <= key) low = middle + 1;
      else high = middle;
    }
    const last = this.#ranges[low - 1];
    return last !== undefined && key < last.end;
  }

  #sort(): void {
    const sorted = this.#ranges.sort((a, b) => a.from < b.from ? -1 : a.from > b.from ? 1 : 0);
    this.#ranges = [];
    for (const range of sorted) {
      const last = this.#ranges.at(-1);
      if (last === undefined || last.end < range.from) {
        this.#ranges.push(range);
      } else if (range.end > last.end) {
        this.#ranges[this.#ranges.length - 1] = { from: last.from, end: range.end };
      }
    }
    this.#isSorted = true;
  }
}

function deletion({ key, rangeEnd }: DeleteRangeRequest): DeletedRange {
  const from = latin1(key);
  if (rangeEnd.length === 0) return { from, end: from + "\0" };
  // A range without bound ends before it begins here, as in etcd: it may meet any put.
  return { from, end: latin1(rangeEnd) };
}

function latin1(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("latin1");
}
