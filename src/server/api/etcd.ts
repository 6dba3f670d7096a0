/**
 * A small etcd v3 client, with sessions for exactly-once writes.
 *
 * @module
 */

export { EtcdClient, EtcdError, EtcdSession } from "../etcd/client/mod.ts";

export type {
  Bytes,
  CallOptions,
  Credentials,
  DeleteOptions,
  EtcdAuth,
  EtcdClientOptions,
  EtcdClientTls,
  EtcdLeadership,
  EtcdLock,
  EtcdWatch,
  GetOptions,
  LeaseGrantOptions,
  LockOptions,
  MemberAddOptions,
  PutOptions,
  TxnResponse,
  WatchEvent,
  WatchOptions,
  WriteOptions,
} from "../etcd/client/mod.ts";
export type { Compare, TxnOperation, TxnRequest } from "../kv/mod.ts";
export type {
  AlarmMember,
  AlarmResponse,
  AuthState,
  DeleteRangeRequest,
  DeleteRangeResponse,
  DowngradeInfo,
  HashKVResponse,
  KeyValue,
  LeaseGrantResponse,
  LeaseTimeToLiveResponse,
  Member as EtcdMember,
  MemberAddResponse,
  MemberListResponse,
  Permission,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  RebuiltReplica,
  RegionCounts,
  ResponseHeader,
  StatusResponse,
} from "../proto/generated/etcd.ts";
export type { PeerId, RaftError } from "../../api/raft.ts";
export type { Divergence, ReplicaCheck } from "../../api/node.ts";
