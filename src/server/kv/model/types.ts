/**
 * Request and result types of the key-value store. Names, semantics and defaults match the etcd v3
 * API, so conversion is lossless. All request fields are required; `requests.ts` fills in defaults.
 *
 * @module
 */

import type * as pb from "../../proto/generated/etcd.ts";
import { NO_BYTES } from "../../../api/internal_client.ts";
import type { AuthChange, AuthFailureReason, Login } from "./auth_messages.ts";

export { NO_BYTES };
export type {
  AlarmMember as Alarm,
  DeleteRangeRequest,
  KeyValue,
  PutRequest,
  RangeRequest,
} from "../../proto/generated/etcd.ts";

/** A hash of the key history. */
export interface KvHash {
  /** Unsigned 32-bit hash. */
  readonly hash: number;
  /** Last revision included. */
  readonly revision: number;
  /** Compacted revision, or -1 for none. Hashes are comparable only if this is equal. */
  readonly compactedRevision: number;
}

/** Lease ID of a key that is not attached to a lease. */
export const NO_LEASE = 0n;

/** Sort direction of a range request. `none` behaves as ascending. */
export const SortOrder = { none: 0, ascend: 1, descend: 2 } as const;

/** Field by which range results are sorted. */
export const SortTarget = { key: 0, version: 1, create: 2, mod: 3, value: 4 } as const;

/** Operator of a {@linkcode Compare}: `stored value <operator> operand`. */
export const CompareResult = { equal: 0, greater: 1, less: 2, notEqual: 3 } as const;

/** Field that a {@linkcode Compare} tests. */
export const CompareTarget = { version: 0, create: 1, mod: 2, value: 3, lease: 4 } as const;

/**
 * A transaction condition. On a range, it must hold for every key. For a missing key, the version,
 * revisions and lease compare as 0, and every value comparison fails.
 */
export interface Compare {
  /** Comparison operator: one of {@linkcode CompareResult}. */
  readonly result: number;
  /** Field to compare: one of {@linkcode CompareTarget}. */
  readonly target: number;
  /** Key to compare, or the start of the range. Must not be empty. */
  readonly key: Uint8Array;
  /**
   * Exclusive range end, as in etcd: empty for a single key, or one zero byte for no upper bound.
   */
  readonly rangeEnd: Uint8Array;
  /** Value to compare with: bytes for target `value`, a bigint for `lease`, otherwise a number. */
  readonly operand: number | bigint | Uint8Array;
}

/** An operation in a transaction. `none` represents an empty or unrecognized operation. */
export type TxnOperation =
  | { readonly kind: "range"; readonly request: pb.RangeRequest }
  | { readonly kind: "put"; readonly request: pb.PutRequest }
  | { readonly kind: "delete-range"; readonly request: pb.DeleteRangeRequest }
  | { readonly kind: "txn"; readonly request: TxnRequest }
  | { readonly kind: "none" };

/** An atomic if/then/else transaction. All its writes share one revision. */
export interface TxnRequest {
  /** Conditions that must all hold for `success` to run. */
  readonly compare: readonly Compare[];
  /** Operations to run if all conditions hold. */
  readonly success: readonly TxnOperation[];
  /** Operations to run if any condition fails. */
  readonly failure: readonly TxnOperation[];
}

/** Alarm types, numbered as in etcd. */
export const AlarmType = { none: 0, noSpace: 1, corrupt: 2 } as const;

/** Actions of an alarm request, numbered as in etcd. */
export const AlarmAction = { get: 0, activate: 1, deactivate: 2 } as const;

/** An active lease. */
export type Lease = Omit<pb.Lease, "id">;

/** Request type of each command kind. */
export interface KvRequests {
  /** Writes a key. */
  readonly "put": pb.PutRequest;
  /** Deletes keys. */
  readonly "delete-range": pb.DeleteRangeRequest;
  /** Runs a conditional transaction. */
  readonly "txn": TxnRequest;
  /** Compacts the key history. Reads before `revision` are rejected from then on. */
  readonly "compact": { readonly revision: number };
  /** Adds `amount` to the revision, compacts all earlier revisions and cancels their watches. */
  readonly "bump-revision": { readonly amount: number };
  /** Grants a lease of `ttl` seconds. */
  readonly "lease-grant": { readonly id: bigint; readonly ttl: number };
  /** Revokes a lease and deletes its attached keys. */
  readonly "lease-revoke": { readonly id: bigint };
  /**
   * Expires a lease, as decided by the leader of `term` at applied index `index`. Ignored if the
   * lease was granted after `index`, or if the log entry has another term, because a new leader
   * restarts all TTLs.
   */
  readonly "lease-expire": { readonly id: bigint; readonly term: number; readonly index: number };
  /** Raises an alarm, or clears it; `action` is one of {@linkcode AlarmAction}. */
  readonly "alarm": pb.AlarmMember & { readonly action: number };
  /** Changes users or roles, or enables or disables authentication. */
  readonly "auth": AuthChange;
  /** Replicates a user's login to all members. */
  readonly "login": Login;
}

/** A store command, as carried in a log entry. */
export type KvCommand = {
  readonly [Kind in keyof KvRequests]: { readonly kind: Kind; readonly request: KvRequests[Kind] };
}[keyof KvRequests];

/** A message of `proto/etcd/outcome.proto` as a member of a union, with some fields replaced. */
type Tagged<Kind, Message, Replaced = unknown> =
  & { readonly kind: Kind }
  & Omit<Message, keyof Replaced>
  & Readonly<Replaced>;

/** Result of a put, with the previous pair if `prevKv` was set and the key existed. */
export type PutResult = Tagged<"put", pb.PutOutcome, { previous: pb.KeyValue | undefined }>;

/** Result of a range deletion, with the deleted pairs in key order if `prevKv` was set. */
export type DeleteRangeResult = Tagged<
  "delete-range",
  pb.DeleteRangeOutcome,
  { previous: readonly pb.KeyValue[] }
>;

/** Result of a range read. */
export interface RangeResult {
  /** Union discriminant. */
  readonly kind: "range";
  /** Store revision at the time of the read, even if an older revision was requested. */
  readonly revision: number;
  /** Matching key-value pairs, in the requested order. */
  readonly pairs: readonly pb.KeyValue[];
  /** Whether `limit` truncated the result. */
  readonly more: boolean;
  /** Total number of keys in the range, ignoring the limit and filters. */
  readonly count: number;
}

/** Result of a transaction, with that of each operation in the executed branch, in order. */
export type TxnResult = Tagged<
  "txn",
  Omit<pb.TxnOutcome, "outcomes">,
  { results: readonly KvSuccess[] }
>;

/** Result of a successful command that returns no data. */
export type DoneResult = Tagged<"done", pb.DoneOutcome>;

/** Result of an empty or unrecognized transaction operation, which has no effect. */
export type NoResult = Tagged<"none", pb.NoOutcome>;

/** Result of a successful read, write or transaction operation. */
export type KvSuccess = PutResult | DeleteRangeResult | RangeResult | TxnResult | NoResult;

/** Reason that a command was rejected. */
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
  | "too-much-kept"
  | "too-much-compared"
  | "too-many-leases"
  | "too-many-alarms"
  | "auth-full"
  | AuthFailureReason;

/** Result of a rejected command. It changes nothing and is identical on every member. */
export type KvFailure = Tagged<"failure", pb.FailureOutcome, { reason: KvFailureReason }>;

/** Full result of a command, including any requested key-value pairs. */
export type KvResult = KvSuccess | DoneResult | KvFailure;

/**
 * Compact result of applying a command. It references requested key-value pairs instead of
 * containing them, so members with no waiting client never read them. {@linkcode
 * StoreView.readResult} resolves the references on any member.
 */
export type KvOutcome = OutcomeSuccess | DoneResult | KvFailure;

/** Outcome of a successful write or transaction operation. See {@linkcode KvOutcome}. */
export type OutcomeSuccess =
  | PutOutcome
  | DeleteRangeOutcome
  | RangeOutcome
  | TxnOutcome
  | NoResult;

/** Outcome of a put, with a reference to the previous value. */
export type PutOutcome = Tagged<"put", pb.PutOutcome>;

/** Outcome of a range deletion, with a reference to the deleted pairs. */
export type DeleteRangeOutcome = Tagged<"delete-range", pb.DeleteRangeOutcome>;

/** A range read in a transaction, deferred until a client needs the result. */
export type RangeOutcome = Tagged<"range", pb.RangeOutcome>;

/** Outcome of a transaction, with its reads deferred. */
export type TxnOutcome = Tagged<"txn", pb.TxnOutcome, { outcomes: readonly OutcomeSuccess[] }>;
