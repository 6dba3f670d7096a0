/**
 * The responses of the etcd v3 API and the requests that are not the store's own, as plain data.
 *
 * @module
 */

import type {
  DeleteRangeResponse,
  PutResponse,
  RangeResponse,
  ResponseHeader,
} from "../../proto/generated/etcd.ts";

export type {
  AlarmResponse,
  DeleteRangeResponse,
  DowngradeInfo,
  HashKVResponse as HashKvResponse,
  LeaseGrantResponse,
  LeaseTimeToLiveResponse,
  Member,
  MemberAddResponse,
  MemberListResponse,
  PutResponse,
  RangeResponse,
  ResponseHeader,
  StatusResponse,
} from "../../proto/generated/etcd.ts";

/** What one operation of a transaction answered; its header carries a revision and no more. */
export type ResponseOperation =
  | { readonly kind: "range"; readonly response: RangeResponse }
  | { readonly kind: "put"; readonly response: PutResponse }
  | { readonly kind: "delete-range"; readonly response: DeleteRangeResponse }
  | { readonly kind: "txn"; readonly response: TxnResponse }
  | { readonly kind: "none" };

/** The response to a transaction. */
export interface TxnResponse {
  /** Who answered, and as of which revision. */
  readonly header: ResponseHeader;
  /** Whether the comparisons held. */
  readonly succeeded: boolean;
  /** What each operation of the branch came to, in their order. */
  readonly responses: readonly ResponseOperation[];
}

/** Counts by name, such as `peer.proposalEntries`. */
export type Counters = Readonly<Record<string, number>>;
