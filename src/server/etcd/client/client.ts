/**
 * A small client for any server of the etcd v3 API. The client uses one endpoint at a time and
 * fails over when that endpoint is unavailable. Without a session, a write is retried only if the
 * server definitely did not accept it.
 *
 * @module
 */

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
import { EtcdAuth } from "./auth.ts";
import { checkOptionNames, ConfigError, NO_BYTES } from "../../../api/internal_client.ts";
import type { ReplicaCheck } from "../../../api/node.ts";
import { METHODS } from "../protocol/methods.ts";
import {
  type Bytes,
  type CallOptions,
  checkCall,
  CLIENT_OPTIONS,
  DELETE_OPTIONS,
  type DeleteOptions,
  type EtcdClientOptions,
  GET_OPTIONS,
  type GetOptions,
  type LeaseGrantOptions,
  type MemberAddOptions,
  PUT_OPTIONS,
  type PutOptions,
  TLS_OPTIONS,
  WATCH_OPTIONS,
  type WatchOptions,
  type WriteOptions,
} from "./options.ts";
import { ClientCalls } from "./calls.ts";
import { throwIfCancelled, unlessCancelled } from "./deadline.ts";
import { toEtcdError } from "./endpoint.ts";
import { EndpointPool } from "./endpoint_pool.ts";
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
  RebuiltReplica,
  StatusResponse,
  TxnResponse,
} from "../protocol/messages.ts";
import {
  acquire,
  EtcdLeadership,
  EtcdLock,
  LOCK_OPTIONS,
  type LockOptions,
  observeLeaders,
  queueStore,
} from "./lock.ts";
import { readFirst } from "../protocol/lock_queue.ts";
import { EtcdWatch } from "./watch.ts";

/** Idle timeout of a snapshot stream. */
const SNAPSHOT_IDLE_TIMEOUT_MS = 30_000;

const textEncoder = new TextEncoder();

/**
 * A client of an etcd v3 API.
 *
 * @example
 * ```ts
 * import { EtcdClient } from "flaredb/etcd";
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
  /** The configured endpoints, in order. */
  readonly endpoints: readonly string[];
  /** API for managing users, roles and permissions. */
  readonly auth: EtcdAuth;
  readonly #endpoints: EndpointPool;
  readonly #calls: ClientCalls;

  /**
   * Creates a client, which connects on first use.
   *
   * @throws ConfigError if `endpoints` is empty or an endpoint is malformed.
   */
  constructor(options: EtcdClientOptions) {
    checkOptionNames(options, CLIENT_OPTIONS);
    checkOptionNames(options.tls, TLS_OPTIONS, "tls");
    checkOptionNames(options.credentials, { user: true, password: true }, "credentials");
    this.endpoints = [...options.endpoints];
    this.#endpoints = new EndpointPool(options.endpoints, options.tls, options.credentials);
    this.#calls = new ClientCalls(this.#endpoints, options);
    this.auth = new EtcdAuth(this.#calls);
  }

  /**
   * Reads a key or a range of keys.
   *
   * @throws EtcdError if the call fails.
   */
  async get(key: Bytes, options: GetOptions = {}): Promise<RangeResponse> {
    checkOptionNames(options, GET_OPTIONS);
    const { prefix, rangeEnd, timeoutMs, endpoint, signal, ...rest } = options;
    const request = rangeRequest({ ...rest, ...keyRange(key, prefix, rangeEnd) });
    return await this.#calls.call(METHODS.range, request, { timeoutMs, endpoint, signal });
  }

  /**
   * Sends a raw `RangeRequest`.
   *
   * @throws EtcdError if the call fails.
   */
  async range(request: RangeRequest, options: CallOptions = {}): Promise<RangeResponse> {
    return await this.#calls.call(METHODS.range, request, options);
  }

  /**
   * Writes a key.
   *
   * @throws EtcdError if the call fails.
   */
  async put(key: Bytes, value: Bytes, options: PutOptions = {}): Promise<PutResponse> {
    checkOptionNames(options, PUT_OPTIONS);
    const { timeoutMs, endpoint, signal, write, ...rest } = options;
    const request = putRequest({ ...rest, key: toBytes(key), value: toBytes(value) });
    const call = { timeoutMs, endpoint, signal, write };
    return await this.#calls.write(METHODS.put, METHODS.sessionPut, request, call);
  }

  /**
   * Deletes a key or a range of keys.
   *
   * @throws EtcdError if the call fails.
   */
  async delete(key: Bytes, options: DeleteOptions = {}): Promise<DeleteRangeResponse> {
    checkOptionNames(options, DELETE_OPTIONS);
    const request = deleteRangeRequest({
      ...keyRange(key, options.prefix, options.rangeEnd),
      prevKv: options.prevKv ?? false,
    });
    return await this.#calls.write(
      METHODS.deleteRange,
      METHODS.sessionDeleteRange,
      request,
      options,
    );
  }

  /**
   * Atomically evaluates the comparisons and executes the success or failure branch.
   *
   * @throws EtcdError if the call fails.
   */
  async txn(request: TxnRequest, options: WriteOptions = {}): Promise<TxnResponse> {
    return await this.#calls.write(
      METHODS.txn,
      METHODS.sessionTxn,
      request,
      checkCall(options, "write"),
    );
  }

  /**
   * Returns the status of the member at `options.endpoint`, or of any member.
   *
   * @throws EtcdError if the call fails.
   */
  async status(options: CallOptions = {}): Promise<StatusResponse> {
    return await this.#calls.call(METHODS.status, {}, options);
  }

  /**
   * Returns the diagnostic counters, since startup, of the member at `options.endpoint` or of any
   * member.
   *
   * @throws EtcdError with code `UNIMPLEMENTED` if the server is not FlareDB.
   */
  async counters(options: CallOptions = {}): Promise<Counters> {
    const { counters } = await this.#calls.call(METHODS.counters, {}, options);
    return Object.fromEntries(counters.map(({ name, value }) => [name, value]));
  }

  /**
   * Compares the state of all members at one log index, which reads all their data. Peer IDs in the
   * result are node IDs. A multi-region node checks each of its regions, and lists the differences
   * in `status().errors` instead.
   *
   * @throws EtcdError if the call fails.
   */
  checkReplicas(options: CallOptions = {}): Promise<ReplicaCheck> {
    return this.#calls.call(METHODS.check, {}, options);
  }

  /**
   * Replaces the state of a member with that of another. Returns each rebuilt replica, with the
   * path of the backup of its former state.
   *
   * @throws EtcdError if the call fails or there is nothing to rebuild. A rebuild that has begun continues.
   */
  async rebuild(
    nodeId: number,
    { regionId = 0, source = 0, ...options }: CallOptions & {
      /**
       * Node ID of the voter that has the correct state.
       * @default a member of the majority that stopped the target. Required for any other target.
       */
      readonly source?: number | undefined;
      /**
       * The region to rebuild, on the admin port of a multi-region node.
       * @default every region in which the member has stopped
       */
      readonly regionId?: number | undefined;
    } = {},
  ): Promise<readonly RebuiltReplica[]> {
    const request = { nodeId, regionId, sourceNodeId: source };
    return (await this.#calls.call(METHODS.rebuild, request, options)).replicas;
  }

  /**
   * Lists the cluster members. The read is linearizable by default.
   *
   * @throws EtcdError if the call fails.
   */
  async memberList(
    options: CallOptions & { readonly linearizable?: boolean } = {},
  ): Promise<MemberListResponse> {
    const { linearizable = true, ...call } = checkCall(options, "linearizable");
    return await this.#calls.call(METHODS.memberList, { linearizable }, call);
  }

  /**
   * Adds a member with the given peer URL. It starts as a learner; the response contains its ID.
   *
   * @throws EtcdError if the call fails.
   */
  async memberAdd(peerUrl: string, options: MemberAddOptions = {}): Promise<MemberAddResponse> {
    const { isLearner = false, replaces = 0n, name = "", ...call } = checkCall(
      options,
      "isLearner",
      "replaces",
      "name",
    );
    return await this.#calls.call(
      METHODS.memberAdd,
      { peerUrls: [peerUrl], isLearner, replaces, name },
      call,
    );
  }

  /**
   * Promotes a learner that has caught up to a voter.
   *
   * @throws EtcdError if the call fails.
   */
  async memberPromote(id: bigint, options: CallOptions = {}): Promise<MemberListResponse> {
    return await this.#calls.call(METHODS.memberPromote, { id }, options);
  }

  /**
   * Permanently removes a member.
   *
   * @throws EtcdError if the call fails.
   */
  async memberRemove(id: bigint, options: CallOptions = {}): Promise<MemberListResponse> {
    return await this.#calls.call(METHODS.memberRemove, { id }, options);
  }

  /**
   * Changes a member's peer URL.
   *
   * @throws EtcdError if the call fails.
   */
  async memberUpdate(
    id: bigint,
    peerUrl: string,
    options: CallOptions = {},
  ): Promise<MemberListResponse> {
    return await this.#calls.call(METHODS.memberUpdate, { id, peerUrls: [peerUrl] }, options);
  }

  /**
   * Transfers leadership to a member. etcd accepts this call only on the leader; FlareDB accepts it
   * on any member.
   *
   * @throws EtcdError if the call fails. After a timeout, the transfer may still complete.
   */
  async moveLeader(id: bigint, options: CallOptions = {}): Promise<void> {
    await this.#calls.call(METHODS.moveLeader, { id }, options);
  }

  /**
   * Compacts the history, so that revisions before `revision` can no longer be read or watched.
   * With `physical`, waits until the called member has deleted them.
   *
   * @throws EtcdError if the call fails.
   */
  async compact(
    revision: number,
    options: CallOptions & { readonly physical?: boolean } = {},
  ): Promise<void> {
    const { physical = false, ...call } = checkCall(options, "physical");
    await this.#calls.call(METHODS.compact, { revision, physical }, call);
  }

  /**
   * Releases a member's free database space to the file system.
   *
   * @throws EtcdError if the call fails.
   */
  async defragment(options: CallOptions = {}): Promise<void> {
    await this.#calls.call(METHODS.defragment, {}, options);
  }

  /**
   * Lists the active alarms.
   *
   * @throws EtcdError if the call fails.
   */
  async alarms(options: CallOptions = {}): Promise<AlarmResponse["alarms"]> {
    const request = { action: AlarmAction.get, memberId: 0n, type: AlarmType.none };
    return (await this.#calls.call(METHODS.alarm, request, options)).alarms;
  }

  /**
   * Clears an alarm and returns the alarms that were cleared.
   *
   * @throws EtcdError if the call fails.
   */
  async clearAlarm(alarm: Alarm, options: CallOptions = {}): Promise<AlarmResponse["alarms"]> {
    const request = { action: AlarmAction.deactivate, ...alarm };
    return (await this.#calls.call(METHODS.alarm, request, options)).alarms;
  }

  /**
   * Hashes a member's key history up to `revision`, where 0 means the latest.
   *
   * @throws EtcdError if the call fails.
   */
  async hashKv(revision = 0, options: CallOptions = {}): Promise<HashKvResponse> {
    return await this.#calls.call(METHODS.hashKv, { revision }, options);
  }

  /**
   * Grants a lease of `ttl` seconds. Unless renewed, it expires and its keys are deleted.
   *
   * @throws EtcdError if the call fails.
   */
  async leaseGrant(ttl: number, options: LeaseGrantOptions = {}): Promise<LeaseGrantResponse> {
    const { id = 0n, ...call } = checkCall(options, "id");
    return await this.#calls.call(METHODS.leaseGrant, { ttl, id }, call);
  }

  /**
   * Revokes a lease and deletes its keys.
   *
   * @throws EtcdError if the call fails.
   */
  async leaseRevoke(id: bigint, options: CallOptions = {}): Promise<void> {
    await this.#calls.call(METHODS.leaseRevoke, { id }, options);
  }

  /**
   * Renews a lease once. Returns its TTL in seconds, or 0 if the lease no longer exists.
   *
   * @throws EtcdError if the call fails.
   */
  async leaseKeepAlive(id: bigint, options: CallOptions = {}): Promise<number> {
    return (await this.#calls.call(METHODS.leaseKeepAlive, { id }, options)).ttl;
  }

  /**
   * Returns a lease's remaining TTL and, optionally, its keys. `ttl` is -1 if the lease no longer
   * exists.
   *
   * @throws EtcdError if the call fails.
   */
  async leaseTimeToLive(
    id: bigint,
    options: CallOptions & { readonly keys?: boolean } = {},
  ): Promise<LeaseTimeToLiveResponse> {
    const { keys = false, ...call } = checkCall(options, "keys");
    return await this.#calls.call(METHODS.leaseTimeToLive, { id, keys }, call);
  }

  /**
   * Lists the IDs of all leases, earliest expiry first.
   *
   * @throws EtcdError if the call fails.
   */
  async leases(options: CallOptions = {}): Promise<bigint[]> {
    return (await this.#calls.call(METHODS.leases, {}, options)).leases.map(({ id }) => id);
  }

  /**
   * Watches a key or a range of keys, starting with this call. Each event is delivered once and in
   * order, despite member failures and partitions: the watch resumes on another endpoint, or waits
   * until one is available.
   *
   * @throws EtcdError during iteration if the watch fails, for example at a compacted revision.
   *
   * @example
   * ```ts
   * import { EtcdClient } from "flaredb/etcd";
   *
   * async function follow(client: EtcdClient) {
   *   for await (const { type, kv } of client.watch("user/", { prefix: true })) {
   *     console.log(type, new TextDecoder().decode(kv.key));
   *   }
   * }
   * ```
   */
  watch(key: Bytes, options: WatchOptions = {}): EtcdWatch {
    checkOptionNames(options, WATCH_OPTIONS);
    const { prefix, rangeEnd, startRevision = 0, signal } = options;
    const { prevKv = false, noPut = false, noDelete = false } = options;
    const range = { rangeEnd: NO_BYTES, ...keyRange(key, prefix, rangeEnd) };
    const request = { ...range, startRevision, prevKv, noPut, noDelete };
    return new EtcdWatch(this.#endpoints, request, this.#calls.timeoutMs, signal);
  }

  /**
   * Acquires a lock, waiting until it is free. The lock is held until it is released or its lease
   * expires.
   *
   * @throws EtcdError if a call fails, or the reason of `options.signal` if it aborts.
   *
   * @example
   * ```ts
   * import { EtcdClient } from "flaredb/etcd";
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
   */
  async lock(name: Bytes, options: LockOptions = {}): Promise<EtcdLock> {
    checkOptionNames(options, LOCK_OPTIONS);
    const { slot, lease } = await acquire(this, toBytes(name), NO_BYTES, options);
    return new EtcdLock(slot, lease);
  }

  /**
   * Waits to win an election and publishes `value` to observers. Leadership lasts until it is
   * released or its lease expires.
   *
   * @throws EtcdError if a call fails, or the reason of `options.signal` if it aborts.
   */
  async campaign(name: Bytes, value: Bytes, options: LockOptions = {}): Promise<EtcdLeadership> {
    checkOptionNames(options, LOCK_OPTIONS);
    const { slot, lease } = await acquire(this, toBytes(name), toBytes(value), options);
    return new EtcdLeadership(slot, lease, this);
  }

  /**
   * Returns the key and value of an election's leader, or undefined if there is no leader.
   *
   * @throws EtcdError if the call fails.
   */
  async leader(name: Bytes): Promise<KeyValue | undefined> {
    return (await readFirst(queueStore(this), toBytes(name))).kvs[0];
  }

  /**
   * Yields an election's current leader, each successor, and each value they proclaim.
   *
   * @throws EtcdError during iteration if a call fails.
   */
  observe(name: Bytes, options: Pick<LockOptions, "signal"> = {}): AsyncGenerator<KeyValue> {
    checkOptionNames(options, { signal: true });
    return observeLeaders(this, toBytes(name), options.signal);
  }

  /**
   * Streams a backup from the member at `options.endpoint`, or from any reachable member. The
   * caller must consume or cancel the stream, or abort `signal`. `timeoutMs` covers the whole
   * transfer.
   *
   * @throws EtcdError during iteration if the transfer fails.
   */
  async *snapshot(
    { regionId = 0, ...options }: CallOptions & {
      /** The region to back up, on the admin port of a multi-region node. */
      readonly regionId?: number | undefined;
    } = {},
  ): AsyncGenerator<Uint8Array> {
    const { signal } = checkCall(options);
    const deadline = this.#calls.deadlineOf(options);
    for (let isRetry = false;; isRetry = true) {
      const endpoint = await this.#endpoints.connected(options.endpoint, deadline, signal);
      const { token } = this.#endpoints;
      const failure = yield* endpoint.channel.stream(
        METHODS.snapshot.path,
        METHODS.snapshot.request.encode({ regionId }),
        (bytes) => METHODS.snapshot.response.decode(bytes).blob,
        { deadline, silenceMs: SNAPSHOT_IDLE_TIMEOUT_MS, signal },
      );
      throwIfCancelled(signal);
      if (failure === undefined) return;
      if (isRetry || !this.#endpoints.needsLogin(failure.details)) {
        // Make a retry use a different endpoint.
        this.#endpoints.leave(endpoint);
        throw this.#calls.errorOf(toEtcdError(failure, endpoint.name, false));
      }
      await unlessCancelled(this.#endpoints.logIn(token, deadline), signal);
    }
  }

  /**
   * Closes the connections; calls in flight fail. Idempotent. grpc-js cannot abort a pending TCP
   * handshake, which keeps the process alive until it completes or the system times it out.
   */
  close(): void {
    this.#endpoints.close();
  }

  /**
   * Closes the client's session, which immediately frees its slot on the servers.
   *
   * @throws EtcdError if the call fails.
   */
  async endSession(options: CallOptions = {}): Promise<void> {
    await this.#calls.endSession(checkCall(options));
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
    throw new ConfigError("cannot use both prefix and rangeEnd: specify only one");
  }
  return {
    key: bytes.length === 0 ? Uint8Array.of(0) : bytes,
    rangeEnd: prefixRangeEnd(bytes),
  };
}
