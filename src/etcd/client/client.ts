/**
 * A small client of the etcd v3 API, for the command line and for tests: it works against any server
 * of that API. It stays with one endpoint and goes on to the next when that one is unavailable; a
 * write moves on only when it is certain that the endpoint did not take it.
 *
 * @module
 */

import { NO_BYTES } from "../../proto/mod.ts";
import {
  type Alarm,
  AlarmAction,
  AlarmType,
  deleteRangeRequest,
  type KeyValue,
  prefixRangeEnd,
  putRequest,
  type RangeRequest,
  rangeRequest,
  type TxnRequest,
} from "../../kv/model/mod.ts";
import { steadyNow } from "../../grpc/client/mod.ts";
import { EtcdAuth } from "./auth.ts";
import { ConfigError } from "../../raft/errors.ts";
import { METHODS } from "../api/methods.ts";
import type {
  Bytes,
  CallOptions,
  DeleteOptions,
  EtcdClientOptions,
  GetOptions,
  LeaseGrantOptions,
  MemberAddOptions,
  PutOptions,
  WatchOptions,
  WriteOptions,
} from "./options.ts";
import { ClientCalls } from "./calls.ts";
import { toEtcdError } from "./endpoint.ts";
import { Endpoints } from "./endpoint_pool.ts";
import type {
  AlarmResponse,
  Counters,
  DeleteRangeResponse,
  HashKvResponse,
  LeaseGrantResponse,
  LeaseTimeToLiveResponse,
  MemberAddResponse,
  MemberListResponse,
  PutResponse,
  RangeResponse,
  StatusResponse,
  TxnResponse,
} from "../api/messages.ts";
import {
  acquire,
  EtcdLeadership,
  EtcdLock,
  type LockOptions,
  observeLeaders,
  readLeader,
} from "./lock.ts";
import { EtcdWatch } from "./watch.ts";

/** How long a server may say nothing in the middle of a snapshot. */
const SNAPSHOT_SILENCE_MS = 30_000;

const textEncoder = new TextEncoder();

/**
 * A client of an etcd v3 API.
 *
 * @example
 * ```ts
 * import { EtcdClient } from "@flaredb/raft/etcd";
 *
 * async function greet() {
 *   const client = new EtcdClient({ endpoints: ["127.0.0.1:2379", "127.0.0.1:22379"] });
 *   await client.put("greeting", "hello");
 *   const { kvs } = await client.get("greeting");
 *   console.log(new TextDecoder().decode(kvs[0]?.value));
 *   client.close();
 * }
 * ```
 */
export class EtcdClient {
  /** The endpoints as given, in their order. */
  readonly endpoints: readonly string[];
  /** Users, roles and permissions. */
  readonly auth: EtcdAuth;
  readonly #endpoints: Endpoints;
  readonly #calls: ClientCalls;

  /** Connects when it is first used. @throws ConfigError when an endpoint is malformed or there is none */
  constructor(options: EtcdClientOptions) {
    this.endpoints = [...options.endpoints];
    this.#endpoints = new Endpoints(options.endpoints, options.tls, options.credentials);
    this.#calls = new ClientCalls(this.#endpoints, options);
    this.auth = new EtcdAuth(this.#calls);
  }

  /** Reads a key, or a range of keys. @throws EtcdError */
  get(key: Bytes, options: GetOptions = {}): Promise<RangeResponse> {
    const { prefix, rangeEnd, deadlineMs, endpoint, ...rest } = options;
    const request = rangeRequest({ ...rest, ...keyRange(key, prefix, rangeEnd) });
    return this.#calls.call(METHODS.range, request, { deadlineMs, endpoint });
  }

  /** Reads as the request says. @throws EtcdError */
  range(request: RangeRequest, options: CallOptions = {}): Promise<RangeResponse> {
    return this.#calls.call(METHODS.range, request, options);
  }

  /** Writes a key. @throws EtcdError */
  put(key: Bytes, value: Bytes, options: PutOptions = {}): Promise<PutResponse> {
    const { deadlineMs, endpoint, write, ...rest } = options;
    const request = putRequest({ ...rest, key: toBytes(key), value: toBytes(value) });
    return this.#calls.write(METHODS.put, METHODS.sessionPut, request, {
      deadlineMs,
      endpoint,
      write,
    });
  }

  /** Deletes a key, or a range of keys. @throws EtcdError */
  delete(key: Bytes, options: DeleteOptions = {}): Promise<DeleteRangeResponse> {
    const request = deleteRangeRequest({
      ...keyRange(key, options.prefix, options.rangeEnd),
      prevKv: options.prevKv ?? false,
    });
    return this.#calls.write(METHODS.deleteRange, METHODS.sessionDeleteRange, request, options);
  }

  /** Compares, then does one thing or another, as one step. @throws EtcdError */
  txn(request: TxnRequest, options: WriteOptions = {}): Promise<TxnResponse> {
    return this.#calls.write(METHODS.txn, METHODS.sessionTxn, request, options);
  }

  /** Asks how a member is doing: the one at `options.endpoint`, or any. @throws EtcdError */
  status(options: CallOptions = {}): Promise<StatusResponse> {
    return this.#calls.call(METHODS.status, {}, options);
  }

  /**
   * Asks a member of FlareDB what it has counted since its start: the one at `options.endpoint`, or
   * any. @throws EtcdError `UNIMPLEMENTED` from another kind of server
   */
  async counters(options: CallOptions = {}): Promise<Counters> {
    const { counters } = await this.#calls.call(METHODS.counters, {}, options);
    return Object.fromEntries(counters.map(({ name, value }) => [name, value]));
  }

  /** Asks for the members; by default no older than the call. @throws EtcdError */
  memberList(
    options: CallOptions & { readonly linearizable?: boolean } = {},
  ): Promise<MemberListResponse> {
    const { linearizable = true, ...call } = options;
    return this.#calls.call(METHODS.memberList, { linearizable }, call);
  }

  /**
   * Adds a member that will listen for others at `peerUrl`, and tells its id. It begins as a learner.
   *
   * @throws EtcdError
   */
  memberAdd(peerUrl: string, options: MemberAddOptions = {}): Promise<MemberAddResponse> {
    const { isLearner = false, replaces = 0n, ...call } = options;
    return this.#calls.call(METHODS.memberAdd, { peerUrls: [peerUrl], isLearner, replaces }, call);
  }

  /** Makes a learner that has caught up a voter. @throws EtcdError */
  memberPromote(id: bigint, options: CallOptions = {}): Promise<MemberListResponse> {
    return this.#calls.call(METHODS.memberPromote, { id }, options);
  }

  /** Removes a member, for good. @throws EtcdError */
  memberRemove(id: bigint, options: CallOptions = {}): Promise<MemberListResponse> {
    return this.#calls.call(METHODS.memberRemove, { id }, options);
  }

  /** Says where a member listens for others from now on. @throws EtcdError */
  memberUpdate(
    id: bigint,
    peerUrl: string,
    options: CallOptions = {},
  ): Promise<MemberListResponse> {
    return this.#calls.call(METHODS.memberUpdate, { id, peerUrls: [peerUrl] }, options);
  }

  /**
   * Hands leadership to a member. Servers of etcd take this from their leader alone, those of FlareDB
   * from any member.
   *
   * @throws EtcdError also when it did not happen in time; it may happen yet.
   */
  async moveLeader(id: bigint, options: CallOptions = {}): Promise<void> {
    await this.#calls.call(METHODS.moveLeader, { id }, options);
  }

  /**
   * Compacts the history: revisions before `revision` cannot be read or watched any more.
   *
   * @param options.physical wait until the member that is asked has removed them.
   * @throws EtcdError
   */
  async compact(
    revision: number,
    { physical = false, ...options }: CallOptions & { readonly physical?: boolean } = {},
  ): Promise<void> {
    await this.#calls.call(METHODS.compact, { revision, physical }, options);
  }

  /** Gives a member's free space back to its file system. @throws EtcdError */
  async defragment(options: CallOptions = {}): Promise<void> {
    await this.#calls.call(METHODS.defragment, {}, options);
  }

  /** What members have raised alarms about. @throws EtcdError */
  async alarms(options: CallOptions = {}): Promise<AlarmResponse["alarms"]> {
    const request = { action: AlarmAction.get, memberId: 0n, type: AlarmType.none };
    return (await this.#calls.call(METHODS.alarm, request, options)).alarms;
  }

  /** Clears an alarm. Resolves with those that were cleared. @throws EtcdError */
  async clearAlarm(alarm: Alarm, options: CallOptions = {}): Promise<AlarmResponse["alarms"]> {
    return (await this.#calls.call(
      METHODS.alarm,
      { action: AlarmAction.deactivate, ...alarm },
      options,
    )).alarms;
  }

  /** Hashes the history of a member up to a revision, 0 for the newest. @throws EtcdError */
  hashKv(revision = 0, options: CallOptions = {}): Promise<HashKvResponse> {
    return this.#calls.call(METHODS.hashKv, { revision }, options);
  }

  /** Grants a lease of `ttl` seconds: without keep-alives it ends, and its keys with it. @throws EtcdError */
  leaseGrant(ttl: number, options: LeaseGrantOptions = {}): Promise<LeaseGrantResponse> {
    const { id = 0n, ...call } = options;
    return this.#calls.call(METHODS.leaseGrant, { ttl, id }, call);
  }

  /** Ends a lease, and deletes its keys. @throws EtcdError */
  async leaseRevoke(id: bigint, options: CallOptions = {}): Promise<void> {
    await this.#calls.call(METHODS.leaseRevoke, { id }, options);
  }

  /** Renews a lease once. Resolves with its time to live in seconds, 0 when it has ended. @throws EtcdError */
  async leaseKeepAlive(id: bigint, options: CallOptions = {}): Promise<number> {
    return (await this.#calls.call(METHODS.leaseKeepAlive, { id }, options)).ttl;
  }

  /** How long a lease still lives, and its keys when asked for. Its `ttl` is -1 when it has ended. @throws EtcdError */
  leaseTimeToLive(
    id: bigint,
    { keys = false, ...options }: CallOptions & { readonly keys?: boolean } = {},
  ): Promise<LeaseTimeToLiveResponse> {
    return this.#calls.call(METHODS.leaseTimeToLive, { id, keys }, options);
  }

  /** The ids of all leases, the one that ends next first. @throws EtcdError */
  async leases(options: CallOptions = {}): Promise<bigint[]> {
    return (await this.#calls.call(METHODS.leases, {}, options)).leases.map(({ id }) => id);
  }

  /**
   * Watches a key, or a range of keys, from this call on. Whichever members stop or are cut off, each
   * event comes once and in order: the watch goes on at another endpoint, and where there is none it
   * waits.
   *
   * @example
   * ```ts
   * import { EtcdClient } from "@flaredb/raft/etcd";
   *
   * async function follow(client: EtcdClient) {
   *   for await (const { type, kv } of client.watch("user/", { prefix: true })) {
   *     console.log(type, new TextDecoder().decode(kv.key));
   *   }
   * }
   * ```
   */
  watch(key: Bytes, options: WatchOptions = {}): EtcdWatch {
    const { prefix, rangeEnd, startRevision = 0, signal } = options;
    const { prevKv = false, noPut = false, noDelete = false } = options;
    const range = { rangeEnd: NO_BYTES, ...keyRange(key, prefix, rangeEnd) };
    const request = { ...range, startRevision, prevKv, noPut, noDelete };
    return new EtcdWatch(this.#endpoints, request, this.#calls.deadlineMs, signal);
  }

  /**
   * Waits until nobody else holds a lock. It is held until it is released, or until this process is gone
   * for longer than its time to live.
   *
   * @example
   * ```ts
   * import { EtcdClient } from "@flaredb/raft/etcd";
   *
   * async function printAlone(client: EtcdClient, print: (stop: AbortSignal) => Promise<void>) {
   *   const lock = await client.lock("printer");
   *   try {
   *     await print(lock.lost); // Others may print once this is aborted.
   *   } finally {
   *     await lock.release();
   *   }
   * }
   * ```
   *
   * @throws EtcdError by rejection, or the reason of `options.signal`
   */
  async lock(name: Bytes, options: LockOptions = {}): Promise<EtcdLock> {
    const { place, lease } = await acquire(this, toBytes(name), NO_BYTES, options);
    return new EtcdLock(place, lease);
  }

  /**
   * Waits until this process leads in an election; observers are told `value` then. It leads until it
   * releases, or is gone for longer than its time to live.
   *
   * @throws EtcdError by rejection, or the reason of `options.signal`
   */
  async campaign(name: Bytes, value: Bytes, options: LockOptions = {}): Promise<EtcdLeadership> {
    const { place, lease } = await acquire(this, toBytes(name), toBytes(value), options);
    return new EtcdLeadership(place, lease, this);
  }

  /** Who leads in an election: its key, and the value that it proclaims. @throws EtcdError by rejection */
  leader(name: Bytes): Promise<KeyValue | undefined> {
    return readLeader(this, toBytes(name));
  }

  /** Tells who leads, each that follows, and each value they proclaim. @throws EtcdError while it is read */
  observe(name: Bytes, options: Pick<LockOptions, "signal"> = {}): AsyncGenerator<KeyValue> {
    return observeLeaders(this, toBytes(name), options.signal);
  }

  /**
   * Streams a backup of a member's state: of the one at `options.endpoint`, or of any that answers. The
   * stream must be read to its end, or given up. `deadlineMs` is for all of it.
   *
   * @throws EtcdError while it is read
   */
  async *snapshot(options: CallOptions = {}): AsyncGenerator<Uint8Array> {
    const deadline = this.#calls.deadlineOf(options);
    const endpoint = await this.#endpoints.connected(options.endpoint, deadline);
    const { login, token } = this.#endpoints;
    const failure = yield* endpoint.channel.stream(
      METHODS.snapshot.path,
      NO_BYTES,
      (bytes) => METHODS.snapshot.response.decode(bytes).blob,
      { deadline, silenceMs: SNAPSHOT_SILENCE_MS },
    );
    if (failure === undefined) return;
    if (login?.mayHelp(failure.details)) {
      await login.renew(token, deadline);
      return yield* this.snapshot({ ...options, deadlineMs: Math.max(1, deadline - steadyNow()) });
    }
    // Whoever asks again is not to meet the same one.
    this.#endpoints.leave(endpoint);
    throw this.#calls.errorOf(toEtcdError(failure, endpoint.name, false));
  }

  /**
   * Closes the connections; calls in flight fail. Idempotent. grpc-js cannot abort a pending TCP
   * handshake, which keeps the process alive until it completes or the system times it out.
   */
  close(): void {
    this.#endpoints.close();
  }

  /** Ends the client's session on the servers, so that its place is free at once. @throws EtcdError */
  async endSession(options: CallOptions = {}): Promise<void> {
    await this.#calls.endSession(options);
  }
}

function toBytes(value: Bytes): Uint8Array {
  return typeof value === "string" ? textEncoder.encode(value) : value;
}

function keyRange(
  key: Bytes,
  prefix: boolean | undefined,
  rangeEnd: Bytes | undefined,
): { key: Uint8Array; rangeEnd?: Uint8Array } {
  const bytes = toBytes(key);
  if (prefix !== true) {
    return rangeEnd === undefined ? { key: bytes } : { key: bytes, rangeEnd: toBytes(rangeEnd) };
  }
  if (rangeEnd !== undefined) {
    throw new ConfigError("Cannot read or delete with both prefix and rangeEnd: give one");
  }
  return {
    key: bytes.length === 0 ? Uint8Array.of(0) : bytes,
    rangeEnd: prefixRangeEnd(bytes),
  };
}
