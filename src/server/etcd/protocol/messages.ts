/**
 * Response types of the etcd v3 API.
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
  RebuildRequest,
  RebuiltReplica,
  ResponseHeader,
  StatusResponse,
} from "../../proto/generated/etcd.ts";

/**
 * Response to one operation of a transaction. Its header contains only the revision.
 * @ignore
 */
export type ResponseOperation =
  | { readonly kind: "range"; readonly response: RangeResponse }
  | { readonly kind: "put"; readonly response: PutResponse }
  | { readonly kind: "delete-range"; readonly response: DeleteRangeResponse }
  | { readonly kind: "txn"; readonly response: TxnResponse }
  | { readonly kind: "none" };

/** The response to a transaction. */
export interface TxnResponse {
  /** The responding member and the store revision. */
  readonly header: ResponseHeader;
  /** Whether all comparisons were true. */
  readonly succeeded: boolean;
  /** Responses to the operations of the executed branch, in order. */
  readonly responses: readonly ResponseOperation[];
}

/**
 * Counter values by name, such as `peer.proposalEntries`.
 * @ignore
 */
export type Counters = Readonly<Record<string, number>>;
