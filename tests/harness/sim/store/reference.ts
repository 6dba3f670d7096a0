/**
 * Reference model of the key-value store. Executes committed commands in log order and keeps every
 * revision, event and lease in memory.
 *
 * @module
 */

import {
  type Compare,
  CompareResult,
  CompareTarget,
  type KeyValue,
  type KvCommand,
  type KvFailureReason,
  type KvResult,
  type KvSuccess,
  type Lease,
  NO_BYTES,
  NO_LEASE,
  type PutRequest,
  type RangeRequest,
  type RangeResult,
  type TxnOperation,
} from "../../../../src/server/kv/mod.ts";

const decoder = new TextDecoder();

/** The key-value pairs at one revision, by key. */
type State = ReadonlyMap<string, KeyValue>;

/** A change of one key. */
export interface Change {
  /** The new key-value pair. A deletion has only a key and revision, with version 0. */
  readonly pair: KeyValue;
  /** The key-value pair before this revision. */
  readonly previous: KeyValue | undefined;
}

/** Whether `name` is in the etcd key range given by `key` and `rangeEnd`. */
export function isInRange(name: string, key: Uint8Array, rangeEnd: Uint8Array): boolean {
  const [first, end] = [decoder.decode(key), decoder.decode(rangeEnd)];
  if (end === "") return name === first;
  return name >= first && (end === "\0" || name < end);
}

/** Decodes a key to a string. Simulated keys are ASCII. */
export function nameOf({ key }: { readonly key: Uint8Array }): string {
  return decoder.decode(key);
}

/** In-memory model that defines the expected behavior of the store. */
export class Reference {
  /** Active leases by ID. */
  readonly leases = new Map<bigint, Lease>();
  /** Reads below this revision are rejected. -1 before the first compaction. */
  compactedRevision = -1;
  readonly #states: State[] = [new Map(), new Map()];
  /** The changes of each revision, in write order. */
  readonly #changes: (readonly Change[])[] = [[], []];
  /** Working state and changes of the command being executed. */
  #draft = new Map<string, KeyValue>();
  #written: Change[] = [];

  /** The newest revision. */
  get revision(): number {
    return this.#states.length - 1;
  }

  /** Returns the changes made at a revision. */
  changesAt(revision: number): readonly Change[] {
    return this.#changes[revision] ?? [];
  }

  /** Returns the key-value pairs at a revision. */
  stateAt(revision: number): State {
    return this.#states[revision];
  }

  /** Evaluates a range request as if the store's current revision were `revision`. */
  range({ key, rangeEnd, revision: wanted }: RangeRequest, revision = this.revision): RangeResult {
    const pairs = pairsIn(this.#states[wanted || revision], key, rangeEnd);
    return { kind: "range", revision, pairs, more: false, count: pairs.length };
  }

  /** Executes a command and returns its result. */
  execute(command: KvCommand, entry: { term: number; index: number }): KvResult {
    this.#draft = new Map(this.#states[this.revision]);
    this.#written = [];
    const result = this.#dispatch(command, entry);
    if (this.#written.length > 0) {
      this.#states.push(this.#draft);
      this.#changes.push(this.#written);
    }
    return result;
  }

  #dispatch(command: KvCommand, { term, index }: { term: number; index: number }): KvResult {
    switch (command.kind) {
      case "put":
      case "delete-range":
        return this.#rejectionOf([command]) ?? this.#executeOperation(command);
      case "txn": {
        const { compare, success, failure } = command.request;
        const succeeded = compare.every((comparison) => holds(this.#draft, comparison));
        const operations = succeeded ? success : failure;
        const rejection = this.#rejectionOf(operations);
        if (rejection !== undefined) return rejection;
        const results = operations.map((operation) => this.#executeOperation(operation));
        return { kind: "txn", revision: this.#nextRevision(), succeeded, results };
      }
      case "compact":
        if (command.request.revision <= this.compactedRevision) return this.#failure("compacted");
        if (command.request.revision > this.revision) return this.#failure("future-revision");
        this.compactedRevision = command.request.revision;
        return this.#done();
      case "lease-grant":
        if (this.leases.has(command.request.id)) return this.#failure("lease-exists");
        this.leases.set(command.request.id, {
          ttl: command.request.ttl,
          grantedIndex: index,
          owner: "",
        });
        return this.#done();
      case "lease-revoke":
        return this.#endLease(command.request.id);
      case "lease-expire": {
        const { grantedIndex = 0 } = this.leases.get(command.request.id) ?? {};
        const isCurrent = command.request.term === term && grantedIndex <= command.request.index;
        return isCurrent ? this.#endLease(command.request.id) : this.#done();
      }
      default:
        return this.#done();
    }
  }

  #nextRevision(): number {
    return this.revision + (this.#written.length > 0 ? 1 : 0);
  }

  #done(): KvResult {
    return { kind: "done", revision: this.#nextRevision() };
  }

  #failure(reason: KvFailureReason): KvResult {
    return { kind: "failure", revision: this.revision, reason, message: "" };
  }

  #rejectionOf(operations: readonly TxnOperation[]): KvResult | undefined {
    for (const operation of operations) {
      if (operation.kind !== "put") continue;
      const { lease, ignoreValue } = operation.request;
      if (lease !== NO_LEASE && !this.leases.has(lease)) return this.#failure("lease-not-found");
      if (ignoreValue && !this.#draft.has(nameOf(operation.request))) {
        return this.#failure("key-not-found");
      }
    }
    return undefined;
  }

  #endLease(id: bigint): KvResult {
    if (!this.leases.delete(id)) return this.#failure("lease-not-found");
    const attached = [...this.#draft.values()].filter(({ lease }) => lease === id).map(nameOf);
    for (const name of attached.sort()) this.#remove(name);
    return this.#done();
  }

  #executeOperation(operation: TxnOperation): KvSuccess {
    const state = this.#draft;
    switch (operation.kind) {
      case "put":
        return this.#put(operation.request);
      case "delete-range": {
        const { key, rangeEnd, prevKv } = operation.request;
        const pairs = pairsIn(state, key, rangeEnd);
        for (const pair of pairs) this.#remove(nameOf(pair));
        const [revision, deleted] = [this.#nextRevision(), pairs.length];
        return { kind: "delete-range", revision, deleted, previous: prevKv ? pairs : [] };
      }
      case "range": {
        const pairs = pairsIn(state, operation.request.key, operation.request.rangeEnd);
        const [revision, count] = [this.#nextRevision(), pairs.length];
        return { kind: "range", revision, pairs, more: false, count };
      }
      default:
        return { kind: "none" };
    }
  }

  #put({ key, value, lease, prevKv, ignoreValue }: PutRequest): KvSuccess {
    const name = decoder.decode(key);
    const revision = this.revision + 1;
    const before = this.#draft.get(name);
    const { createRevision, version } = before ?? { createRevision: revision, version: 0 };
    this.#write(name, {
      key,
      createRevision,
      modRevision: revision,
      version: version + 1,
      value: ignoreValue ? before?.value ?? NO_BYTES : value,
      lease,
    });
    return { kind: "put", revision, previous: prevKv ? before : undefined };
  }

  #remove(name: string): void {
    const { key } = this.#draft.get(name)!;
    const modRevision = this.revision + 1;
    const none = { createRevision: 0, version: 0, value: NO_BYTES, lease: NO_LEASE };
    this.#write(name, { key, modRevision, ...none });
  }

  #write(name: string, pair: KeyValue): void {
    this.#written.push({ pair, previous: this.#states[this.revision].get(name) });
    if (pair.version === 0) this.#draft.delete(name);
    else this.#draft.set(name, pair);
  }
}

function pairsIn(state: State, key: Uint8Array, rangeEnd: Uint8Array): KeyValue[] {
  const names = [...state.keys()].filter((name) => isInRange(name, key, rangeEnd)).sort();
  return names.map((name) => state.get(name)!);
}

/** Evaluates a txn comparison. Simulated clients compare only versions and mod revisions. */
function holds(state: State, compare: Compare): boolean {
  const pairs = pairsIn(state, compare.key, compare.rangeEnd);
  return (pairs.length > 0 ? pairs : [{}]).every((pair) => pairHolds(pair, compare));
}

function pairHolds(
  { version = 0, modRevision = 0 }: Partial<KeyValue>,
  { target, result, operand }: Compare,
): boolean {
  const difference = (target === CompareTarget.version ? version : modRevision) - Number(operand);
  if (result === CompareResult.equal) return difference === 0;
  if (result === CompareResult.notEqual) return difference !== 0;
  return result === CompareResult.greater ? difference > 0 : difference < 0;
}
