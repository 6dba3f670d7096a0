/**
 * The API's methods with their decoding options, shared by the server and the client.
 *
 * @module
 */

import { AUTH_FIELDS, type AuthMethod, type TxnRequest } from "../../kv/model/mod.ts";
import { TXN_MESSAGE_DEPTH, txnFromProto, txnToProto } from "../../kv/model/request_codec.ts";
import * as pb from "../../proto/generated/etcd.ts";
import type { Method } from "../../../api/internal.ts";
import { txnResponseFromProto, txnResponseToProto } from "./codec.ts";
import type { TxnResponse } from "./messages.ts";

export type { LeaderKey } from "../../proto/generated/etcd.ts";

/** Maximum number of list elements in a request. Transactions have a configurable limit instead. */
export const REQUEST_ELEMENTS_MAX = 1024;

/** Encoder and decoder of one message type. Both throw `WireError` on invalid input. */
export interface MessageCodec<Message> {
  /** Encodes a message as protobuf. */
  encode(message: Message): Uint8Array;
  /** Decodes a message, optionally with another limit on its total number of list elements. */
  decode(bytes: Uint8Array, limits?: { readonly elementsMax: number }): Message;
}

/** A gRPC method of the API. */
export interface ApiMethod<Request, Response> {
  /** HTTP/2 path, such as `/etcdserverpb.KV/Put`. */
  readonly path: string;
  /** Whether a call may change state. */
  readonly write: boolean;
  /** Codec of requests. */
  readonly request: MessageCodec<Request>;
  /** Codec of responses. */
  readonly response: MessageCodec<Response>;
}

/** A write request with its position in an exactly-once session. */
export interface Positioned<Request> {
  /** Session ID and sequence number. */
  readonly position: pb.SessionPosition;
  /** The wrapped write request. */
  readonly request: Request;
}

/** Decoding options of the hot-path methods, which do not copy keys and values. */
const ZERO_COPY = { copyBytes: false };

function readMethod<Request, Response>(
  { path, request, response }: Method<Request, Response>,
  options = { copyBytes: true },
): ApiMethod<Request, Response> {
  const limits = { depthMax: TXN_MESSAGE_DEPTH, elementsMax: REQUEST_ELEMENTS_MAX };
  return {
    path,
    write: false,
    request: request.with({ ...options, ...limits }) as MessageCodec<Request>,
    // A range may return any number of keys.
    response: response.with({ ...options, elementsMax: Infinity }) as MessageCodec<Response>,
  };
}

function writeMethod<Request, Response>(
  method: Method<Request, Response>,
  options?: { readonly copyBytes: boolean },
): ApiMethod<Request, Response> {
  return { ...readMethod(method, options), write: true };
}

function transaction<Proto, Request>(
  method: Method<Proto, pb.TxnResponse>,
  fromProto: (message: Proto) => Request,
  toProto: (request: Request) => Proto,
): ApiMethod<Request, TxnResponse> {
  const { request, response, ...rest } = writeMethod(method, ZERO_COPY);
  return {
    ...rest,
    request: {
      encode: (message) => request.encode(toProto(message)),
      decode: (bytes, limits) => fromProto(request.decode(bytes, limits)),
    },
    response: {
      encode: (message) => response.encode(txnResponseToProto(message)),
      decode: (bytes, limits) => txnResponseFromProto(response.decode(bytes, limits)),
    },
  };
}

const AUTH_CHANGES = Object.fromEntries(
  Object.keys(AUTH_FIELDS).map((name) => [
    name,
    writeMethod<unknown, unknown>(pb.AuthService[name as AuthMethod]),
  ]),
) as Record<AuthMethod, ApiMethod<unknown, { header: pb.ResponseHeader }>>;

/** Methods of the etcd API, `flaredb.v1.Sessions` and `flaredb.v1.Diagnostics`. */
export const METHODS = {
  range: readMethod(pb.KVService.Range, ZERO_COPY),
  put: writeMethod(pb.KVService.Put, ZERO_COPY),
  deleteRange: writeMethod(pb.KVService.DeleteRange, ZERO_COPY),
  txn: transaction(pb.KVService.Txn, txnFromProto, txnToProto),
  watch: readMethod(pb.WatchService.Watch, ZERO_COPY),
  compact: writeMethod(pb.KVService.Compact),
  status: readMethod(pb.MaintenanceService.Status),
  moveLeader: writeMethod(pb.MaintenanceService.MoveLeader),
  alarm: writeMethod(pb.MaintenanceService.Alarm),
  defragment: readMethod(pb.MaintenanceService.Defragment),
  downgrade: writeMethod(pb.MaintenanceService.Downgrade),
  hash: readMethod(pb.MaintenanceService.Hash),
  hashKv: readMethod(pb.MaintenanceService.HashKV),
  snapshot: readMethod(pb.MaintenanceService.Snapshot),
  memberList: readMethod(pb.ClusterService.MemberList),
  memberAdd: writeMethod(pb.ClusterService.MemberAdd),
  memberUpdate: writeMethod(pb.ClusterService.MemberUpdate),
  memberPromote: writeMethod(pb.ClusterService.MemberPromote),
  memberRemove: writeMethod(pb.ClusterService.MemberRemove),
  leaseGrant: writeMethod(pb.LeaseService.LeaseGrant),
  leaseRevoke: writeMethod(pb.LeaseService.LeaseRevoke),
  leaseKeepAlive: readMethod(pb.LeaseService.LeaseKeepAlive),
  leaseTimeToLive: readMethod(pb.LeaseService.LeaseTimeToLive),
  leases: readMethod(pb.LeaseService.LeaseLeases),
  auth: AUTH_CHANGES,
  authenticate: readMethod(pb.AuthService.Authenticate),
  authStatus: readMethod(pb.AuthService.AuthStatus),
  userGet: readMethod(pb.AuthService.UserGet),
  userList: readMethod(pb.AuthService.UserList),
  roleGet: readMethod(pb.AuthService.RoleGet),
  roleList: readMethod(pb.AuthService.RoleList),
  lock: writeMethod(pb.LockService.Lock),
  unlock: writeMethod(pb.LockService.Unlock),
  campaign: writeMethod(pb.ElectionService.Campaign),
  proclaim: writeMethod(pb.ElectionService.Proclaim),
  resign: writeMethod(pb.ElectionService.Resign),
  leader: readMethod(pb.ElectionService.Leader),
  observe: readMethod(pb.ElectionService.Observe),
  counters: readMethod(pb.DiagnosticsService.Counters),
  check: readMethod(pb.DiagnosticsService.Check),
  rebuild: writeMethod(pb.DiagnosticsService.Rebuild),
  sessionOpen: readMethod(pb.SessionsService.Open),
  sessionClose: readMethod(pb.SessionsService.Close),
  sessionPut: writeMethod(pb.SessionsService.Put, ZERO_COPY),
  sessionDeleteRange: writeMethod(pb.SessionsService.DeleteRange, ZERO_COPY),
  sessionTxn: transaction<pb.SessionTxnRequest, Positioned<TxnRequest>>(
    pb.SessionsService.Txn,
    ({ position, request }) => ({ position, request: txnFromProto(request) }),
    ({ position, request }) => ({ position, request: txnToProto(request) }),
  ),
} as const;

/** Request type of a method. */
export type RequestOf<Name extends Exclude<keyof typeof METHODS, "auth">> = ReturnType<
  (typeof METHODS)[Name]["request"]["decode"]
>;
