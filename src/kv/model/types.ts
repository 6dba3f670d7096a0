/**
 * The data model of the key-value store: stored versions, requests and results. Names, meanings and
 * defaults are those of the etcd v3 API, so that the two convert without loss; a request is complete
 * (every field set), which the functions of `requests.ts` help with.
 *
 * @module
 */

import type {
  AlarmMember as Alarm,
  DeleteRangeRequest,
  HistoryHash as KvHash,
  KeyValue,
  PutRequest,
  RangeRequest,
} from "../../proto/generated/etcd.ts";
import { NO_BYTES } from "../../proto/mod.ts";
import type { AuthChange, AuthFailureReason, Login } from "./auth_messages.ts";

export { NO_BYTES };
export type { Alarm, DeleteRangeRequest, KeyValue, KvHash, PutRequest, RangeRequest };

/** The lease of a key that has none. */
export const NO_LEASE = 0n;

/** The order of a range: `none` is ascending by the target, except for keys, which always are. */
export const SortOrder = { none: 0, ascend: 1, descend: 2 } as const;

/** What a range is ordered by. */
export const SortTarget = { key: 0, version: 1, create: 2, mod: 3, value: 4 } as const;

/** How a {@linkcode Compare} relates what is stored (left) to its operand (right). */
export const CompareResult = { equal: 0, greater: 1, less: 2, notEqual: 3 } as const;

/** What a {@linkcode Compare} looks at. */
export const CompareTarget = { version: 0, create: 1, mod: 2, value: 3, lease: 4 } as const;

/**
 * A condition of a transaction; on a range it must hold for every key. An absent key compares as
 * version, revisions and lease 0, and never equals, nor differs from, any value.
 */
export interface Compare {
  /** One of {@linkcode CompareResult}. */
  readonly result: number;
  /** One of {@linkcode CompareTarget}. */
  readonly target: number;
  /** The key, not empty; in a range the first one. */
  readonly key: Uint8Array;
  /**
   * Where the range ends, as etcd has it: empty for one key, a single 0 for all from the key on.
   */
  readonly rangeEnd: Uint8Array;
  /** Bytes for `value`, a bigint for `lease`, else a number. */
  readonly operand: number | bigint | Uint8Array;
}

/** One operation of a transaction; `none` is one that this build does not know. */
export type TxnOperation =
  | { readonly kind: "range"; readonly request: RangeRequest }
  | { readonly kind: "put"; readonly request: PutRequest }
  | { readonly kind: "delete-range"; readonly request: DeleteRangeRequest }
  | { readonly kind: "txn"; readonly request: TxnRequest }
  | { readonly kind: "none" };

/** If all of `compare` hold then `success`, else `failure`, as one atomic step of one revision. */
export interface TxnRequest {
  /** What must hold, all of it. */
  readonly compare: readonly Compare[];
  /** What is done when it holds. */
  readonly success: readonly TxnOperation[];
  /** What is done otherwise. */
  readonly failure: readonly TxnOperation[];
}

/** Types of alarms, as etcd has them. */
export const AlarmType = { none: 0, noSpace: 1, corrupt: 2 } as const;

/** What is done to an alarm, as etcd has it. */
export const AlarmAction = { get: 0, activate: 1, deactivate: 2 } as const;

/** A lease that was granted and has not ended. */
export interface Lease {
  /** How long it lives without being renewed, in seconds. */
  readonly ttl: number;
  /** The log entry that granted it, or renewed it last. */
  readonly renewedIndex: number;
}

/** What log entries of the store ask for, by the kinds of their commands. */
export interface KvRequests {
  /** Writes a key. */
  readonly "put": PutRequest;
  /** Deletes keys. */
  readonly "delete-range": DeleteRangeRequest;
  /** Compares, then does one thing or another. */
  readonly "txn": TxnRequest;
  /** Refuses reads before a revision from now on, and removes what only they would need. */
  readonly "compact": { readonly revision: number };
  /** Grants a lease of `ttl` seconds. */
  readonly "lease-grant": { readonly id: bigint; readonly ttl: number };
  /** Ends a lease and deletes the keys that are attached to it. */
  readonly "lease-revoke": { readonly id: bigint };
  /** Begins the time of leases anew. Those that have ended are passed over. */
  readonly "lease-renew": { readonly ids: readonly bigint[] };
  /**
   * Ends a lease as the leader of `term`, who had applied everything up to `index`, found its time to be
   * over. It means nothing in an entry of another term, as the next leader begins the time anew, nor
   * when the lease was renewed after `index`.
   */
  readonly "lease-expire": { readonly id: bigint; readonly term: number; readonly index: number };
  /** Has every member compare its history with what the leader found. */
  readonly "hash": KvHash;
  /** Raises an alarm, or clears it; `action` is one of {@linkcode AlarmAction}. */
  readonly "alarm": Alarm & { readonly action: number };
  /** Changes users or roles, or whether they count. */
  readonly "auth": AuthChange;
  /** Tells every member of a user who has logged in. */
  readonly "login": Login;
}

/** What a log entry of the store asks for. */
export type KvCommand = {
  readonly [Kind in keyof KvRequests]: { readonly kind: Kind; readonly request: KvRequests[Kind] };
}[keyof KvRequests];

/** What a put did. */
export interface PutResult {
  /** Tells it from other results. */
  readonly kind: "put";
  /** The revision of the store after it. */
  readonly revision: number;
  /** The pair before it, when asked for and existing. */
  readonly previous: KeyValue | undefined;
}

/** What a deletion did. */
export interface DeleteRangeResult {
  /** Tells it from other results. */
  readonly kind: "delete-range";
  /** The revision of the store after it; unchanged when nothing was deleted. */
  readonly revision: number;
  /** How many keys were deleted. */
  readonly deleted: number;
  /** The pairs before it, in the order of keys, when asked for. */
  readonly previous: readonly KeyValue[];
}

/** What a read found. */
export interface RangeResult {
  /** Tells it from other results. */
  readonly kind: "range";
  /** The revision of the store when it was read, also for a read in the past. */
  readonly revision: number;
  /** What was found, in order. */
  readonly pairs: readonly KeyValue[];
  /** Whether the limit left pairs out. */
  readonly more: boolean;
  /** How many keys are in the range, whatever limit and filters say. */
  readonly count: number;
}

/** What a transaction did: one result an operation of the branch that was taken. */
export interface TxnResult {
  /** Tells it from other results. */
  readonly kind: "txn";
  /** The revision of the store after it. */
  readonly revision: number;
  /** Whether the comparisons held. */
  readonly succeeded: boolean;
  /** What each operation came to, in their order. */
  readonly results: readonly KvSuccess[];
}

/** The result of a command that has nothing to tell but that it was carried out. */
export interface DoneResult {
  /** Tells it from other results. */
  readonly kind: "done";
  /** The revision of the store after it. */
  readonly revision: number;
}

/** The result of an operation this build does not know; it did nothing. */
export interface NoResult {
  /** Tells it from other results. */
  readonly kind: "none";
}

/** What a write, a read or an operation of a transaction yields. */
export type KvSuccess = PutResult | DeleteRangeResult | RangeResult | TxnResult | NoResult;

/** Why a command was refused. */
export type KvFailureReason =
  | "malformed-command"
  | "unknown-command-version"
  | "unknown-command"
  | "key-not-provided"
  | "key-not-found"
  | "lease-not-found"
  | "lease-exists"
  | "no-space"
  | "corrupt"
  | "compacted"
  | "future-revision"
  | "too-many-compared"
  | AuthFailureReason;

/** A command was refused and changed nothing; the same on every member. */
export interface KvFailure {
  /** Tells it from other results. */
  readonly kind: "failure";
  /** The revision of the store, unchanged. */
  readonly revision: number;
  /** Why nothing was done. */
  readonly reason: KvFailureReason;
  /** For people: what was expected and found. */
  readonly message: string;
}

/** What a command came to, with all that it asked for. */
export type KvResult = KvSuccess | DoneResult | KvFailure;

/**
 * What applying one command yields. It names the pairs that the command asked for instead of holding
 * them, so that a write costs the same whoever waits for its response, and nothing is read where nobody
 * does. {@linkcode StoreView.resultOf} reads them, on any member and at any time.
 */
export type KvOutcome = OutcomeSuccess | DoneResult | KvFailure;

/** What a write, or an operation of a transaction, yields. */
export type OutcomeSuccess =
  | PutOutcome
  | DeleteRangeOutcome
  | RangeOutcome
  | TxnOutcome
  | NoResult;

/** What a put did. */
export interface PutOutcome {
  /** Tells it from other outcomes. */
  readonly kind: "put";
  /** The revision of the store after it. */
  readonly revision: number;
  /** The row of `history` with the pair before it, when asked for and existing; else 0. */
  readonly previous: number;
}

/** What a deletion did. */
export interface DeleteRangeOutcome {
  /** Tells it from other outcomes. */
  readonly kind: "delete-range";
  /** The revision of the store after it; unchanged when nothing was deleted. */
  readonly revision: number;
  /** How many keys were deleted. */
  readonly deleted: number;
  /** Where the pairs before it are, when asked for and any were deleted. */
  readonly previous: Omit<RangeOutcome, "kind"> | undefined;
}

/** A read inside a transaction, which is still to be made. */
export interface RangeOutcome {
  /** Tells it from other outcomes. */
  readonly kind: "range";
  /** The revision of the store when it was asked for. */
  readonly revision: number;
  /** The row of `history` written last before it. */
  readonly sequence: number;
  /** The revision before the command: what was asked for is there until a later one is compacted. */
  readonly base: number;
  /** What was asked for. */
  readonly request: RangeRequest;
}

/** What a transaction did. */
export interface TxnOutcome {
  /** Tells it from other outcomes. */
  readonly kind: "txn";
  /** The revision of the store after it. */
  readonly revision: number;
  /** Whether the comparisons held. */
  readonly succeeded: boolean;
  /** What each operation came to, in their order. */
  readonly outcomes: readonly OutcomeSuccess[];
}
