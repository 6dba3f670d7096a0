/**
 * The API's methods with their decoding options, shared by the server and the client.
 *
 * @module
 */

import type { AuthMethod, TxnRequest } from "../../kv/model/mod.ts";
import { TXN_MESSAGE_DEPTH, txnFromProto, txnToProto } from "../../kv/model/request_codec.ts";
import * as pb from "../../proto/generated/etcd.ts";
import type { DecodeOptions, Method } from "../../proto/mod.ts";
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

/** A write in a session. */
export interface Positioned<Request> {
  /** Session ID and sequence number. */
  readonly position: pb.SessionPosition;
  /** The write. */
  readonly request: Request;
}

/** Options of the hot methods, whose keys and values are views of the received message. */
const ZERO_COPY: DecodeOptions = { copyBytes: false };

function reading<Request, Response>(
  { path, request, response }: Method<Request, Response>,
  options: DecodeOptions = { copyBytes: true },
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

function writing<Request, Response>(
  method: Method<Request, Response>,
  options?: DecodeOptions,
): ApiMethod<Request, Response> {
  return { ...reading(method, options), write: true };
}

function transaction<Proto, Request>(
  method: Method<Proto, pb.TxnResponse>,
  fromProto: (message: Proto) => Request,
  toProto: (request: Request) => Proto,
): ApiMethod<Request, TxnResponse> {
  const { request, response, ...rest } = writing(method, ZERO_COPY);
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

const AUTH_CHANGES: Record<AuthMethod, ApiMethod<unknown, { header: pb.ResponseHeader }>> = {
  AuthEnable: writing(pb.AuthService.AuthEnable),
  AuthDisable: writing(pb.AuthService.AuthDisable),
  UserAdd: writing(pb.AuthService.UserAdd),
  UserDelete: writing(pb.AuthService.UserDelete),
  UserChangePassword: writing(pb.AuthService.UserChangePassword),
  UserGrantRole: writing(pb.AuthService.UserGrantRole),
  UserRevokeRole: writing(pb.AuthService.UserRevokeRole),
  RoleAdd: writing(pb.AuthService.RoleAdd),
  RoleDelete: writing(pb.AuthService.RoleDelete),
  RoleGrantPermission: writing(pb.AuthService.RoleGrantPermission),
  RoleRevokePermission: writing(pb.AuthService.RoleRevokePermission),
};

/** Methods of the etcd API, `flaredb.v1.Sessions` and `flaredb.v1.Diagnostics`. */
export const METHODS = {
  range: reading(pb.KVService.Range, ZERO_COPY),
  put: writing(pb.KVService.Put, ZERO_COPY),
  deleteRange: writing(pb.KVService.DeleteRange, ZERO_COPY),
  txn: transaction(pb.KVService.Txn, txnFromProto, txnToProto),
  watch: reading(pb.WatchService.Watch, ZERO_COPY),
  compact: writing(pb.KVService.Compact),
  status: reading(pb.MaintenanceService.Status),
  moveLeader: writing(pb.MaintenanceService.MoveLeader),
  alarm: writing(pb.MaintenanceService.Alarm),
  defragment: reading(pb.MaintenanceService.Defragment),
  downgrade: writing(pb.MaintenanceService.Downgrade),
  hash: reading(pb.MaintenanceService.Hash),
  hashKv: reading(pb.MaintenanceService.HashKV),
  snapshot: reading(pb.MaintenanceService.Snapshot),
  memberList: reading(pb.ClusterService.MemberList),
  memberAdd: writing(pb.ClusterService.MemberAdd),
  memberUpdate: writing(pb.ClusterService.MemberUpdate),
  memberPromote: writing(pb.ClusterService.MemberPromote),
  memberRemove: writing(pb.ClusterService.MemberRemove),
  leaseGrant: writing(pb.LeaseService.LeaseGrant),
  leaseRevoke: writing(pb.LeaseService.LeaseRevoke),
  leaseKeepAlive: reading(pb.LeaseService.LeaseKeepAlive),
  leaseTimeToLive: reading(pb.LeaseService.LeaseTimeToLive),
  leases: reading(pb.LeaseService.LeaseLeases),
  auth: AUTH_CHANGES,
  authenticate: reading(pb.AuthService.Authenticate),
  authStatus: reading(pb.AuthService.AuthStatus),
  userGet: reading(pb.AuthService.UserGet),
  userList: reading(pb.AuthService.UserList),
  roleGet: reading(pb.AuthService.RoleGet),
  roleList: reading(pb.AuthService.RoleList),
  lock: writing(pb.LockService.Lock),
  unlock: writing(pb.LockService.Unlock),
  campaign: writing(pb.ElectionService.Campaign),
  proclaim: writing(pb.ElectionService.Proclaim),
  resign: writing(pb.ElectionService.Resign),
  leader: reading(pb.ElectionService.Leader),
  observe: reading(pb.ElectionService.Observe),
  counters: reading(pb.DiagnosticsService.Counters),
  sessionOpen: reading(pb.SessionsService.Open),
  sessionClose: reading(pb.SessionsService.Close),
  sessionPut: writing(pb.SessionsService.Put, ZERO_COPY),
  sessionDeleteRange: writing(pb.SessionsService.DeleteRange, ZERO_COPY),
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
