/**
 * What the API's methods do, without gRPC: a request goes in, a response or a status comes out
 * through a callback, so that a call costs no promise beyond the node's own.
 *
 * @module
 */

import pLimit, { type LimitFunction } from "p-limit";
import { createHash } from "node:crypto";
import {
  AlarmType,
  type DeleteRangeRequest,
  encodeCommand,
  holdsPut,
  isPlainRange,
  isReadOnly,
  KvAccessError,
  KvReadError,
  type KvResult,
  type PutRequest,
  type RangeRequest,
  type Reading,
  type StoreView,
  type TxnRequest,
  withCaller,
} from "../../kv/mod.ts";
import { type Call, CallRejection, type Respond, type StatusError } from "../../grpc/mod.ts";
import type { SessionPosition } from "../../node/mod.ts";
import { type Encoded, encodeResponse } from "../api/codec.ts";
import { Callers } from "../auth/authenticator.ts";
import { knowsLeader } from "../member/leader_lookup.ts";
import { measureRange } from "./large_range.ts";
import { memberIdOf } from "../api/member_id.ts";
import type { Member, ResponseHeader, StatusResponse } from "../api/messages.ts";
import { Quota } from "../member/quota.ts";
import { ReadScheduler } from "../member/read_scheduler.ts";
import { responseOf } from "./responses.ts";
import {
  type CheckedServerOptions,
  type ClusterMember,
  type ReadableStore,
  type ReplicatedNodeStatus,
  STORAGE_VERSION,
} from "../member/options.ts";
import { EtcdStatus } from "../api/statuses.ts";
import { InternalErrors, statusOfError, statusOfFailure } from "../member/status_errors.ts";
import { comparesRange, RANGE_COMPARISONS_MAX } from "./range_comparisons.ts";
import { checkDeleteRange, checkPut, checkRange, checkTxn } from "./validation.ts";

/** For how long the term in headers of reads may be out of date. */
const TERM_AGE_MS_MAX = 100;

/** The methods that are served. */
export class EtcdHandlers {
  readonly #options: CheckedServerOptions;
  readonly #clusterId: bigint;
  readonly #memberId: bigint;
  readonly #internalErrors: InternalErrors;
  /** Reads that may take longer. */
  readonly reads: ReadScheduler = new ReadScheduler();
  readonly #comparisons = pLimit(RANGE_COMPARISONS_MAX);
  /** What writes must have room in. */
  readonly quota: Quota;
  /** Whose calls are. */
  readonly callers: Callers;
  /** How many proposals of clients the node has failed. */
  proposalsFailed = 0;
  #term = 0;
  #termReadAt = Number.NEGATIVE_INFINITY;

  constructor(options: CheckedServerOptions) {
    this.#options = options;
    this.#internalErrors = new InternalErrors(options.logger);
    this.quota = new Quota(options);
    this.callers = new Callers(options, (error) => this.statusOf(error));
    this.#clusterId = clusterIdNumber(options.clusterId);
    this.#memberId = memberIdOf(options.clusterId, options.node.status().nodeId);
  }

  /** `KV.Range`: linearizable, unless the request says otherwise. */
  range(request: RangeRequest, call: Call, respond: Respond<Encoded>): void {
    const refused = checkRange(request);
    if (refused !== undefined) return respond(refused);
    const { store, responseBytesMax } = this.#options;
    const isSingle = request.rangeEnd.length === 0;
    const read = (): void => {
      const view = store.as(this.callers.of(call));
      const answer: Respond<Encoded> = isSingle ? respond : (error, encoded) => {
        const isTooLong = error === EtcdStatus.responseTooLarge;
        if (isTooLong && isPlainRange(request)) this.#readLong(request, view, call, respond);
        else respond(error, encoded);
      };
      this.#read(view.readRange(request, responseBytesMax), isSingle, call, answer);
    };
    if (this.isLocal(request)) read();
    else this.#afterBarrier(call, respond, read);
  }

  /** Answers with what is too large to be in memory, where the call can take it in parts. */
  #readLong(
    request: RangeRequest,
    store: StoreView,
    call: Call,
    respond: Respond<Encoded>,
  ): void {
    if (call.sendParts === undefined) return respond(EtcdStatus.responseTooLarge);
    const reading = measureRange(request, store, () => this.header());
    this.reads.read(reading, call, call.deadline, false, (error, response) => {
      if (error !== null) return respond(this.statusOf(error));
      // The length of a message has four bytes.
      if (response!.bytes >= 2 ** 32) return respond(EtcdStatus.responseTooLarge);
      call.sendParts!(response!.bytes, response!.parts);
      respond(null, []);
    });
  }

  /** Whether a read is answered with what this member has, without asking the leader. The store takes note. */
  isLocal({ serializable, revision }: RangeRequest): boolean {
    const { store } = this.#options;
    // Transactional memory of Go and Node reads at the revision that another member has answered with.
    if (!serializable || revision > store.revision) return false;
    store.expectReads();
    return true;
  }

  /** `KV.Put`. */
  put(
    request: PutRequest,
    call: Call,
    respond: Respond<Encoded>,
    session?: SessionPosition,
  ): void {
    const refused = checkPut(request);
    if (refused !== undefined) return respond(refused);
    const command = encodeCommand("put", request);
    if (!this.quota.hasRoom(command.length)) return respond(EtcdStatus.noSpace);
    this.#propose(command, call, respond, session);
  }

  /** `KV.DeleteRange`. */
  deleteRange(
    request: DeleteRangeRequest,
    call: Call,
    respond: Respond<Encoded>,
    session?: SessionPosition,
  ): void {
    const refused = checkDeleteRange(request);
    if (refused !== undefined) return respond(refused);
    this.#propose(
      encodeCommand("delete-range", request),
      call,
      respond,
      session,
    );
  }

  /** `KV.Txn`: through the log, unless it only reads. */
  txn(
    request: TxnRequest,
    call: Call,
    respond: Respond<Encoded>,
    session?: SessionPosition,
  ): void {
    const refused = checkTxn(request, this.#options.txnOperationsMax);
    if (refused !== undefined) return respond(refused);
    if (isReadOnly(request)) return this.#readTransaction(request, call, respond);
    const command = encodeCommand("txn", request);
    if (holdsPut(request) && !this.quota.hasRoom(command.length)) {
      return respond(EtcdStatus.noSpace);
    }
    const limit = comparesRange(request) ? this.#comparisons : undefined;
    this.#propose(command, call, respond, session, limit);
  }

  #readTransaction(request: TxnRequest, call: Call, respond: Respond<Encoded>): void {
    const { store, responseBytesMax } = this.#options;
    this.#afterBarrier(call, respond, () => {
      const reading = store.as(this.callers.of(call)).readTransaction(request, responseBytesMax);
      this.#read(reading, false, call, respond);
    });
  }

  /** `Maintenance.Status`: this member's own view. */
  status(): StatusResponse {
    const status = this.#options.node.status();
    const size = this.#options.store.size();
    return {
      header: this.header(status.term),
      version: this.#options.version,
      dbSizeBytes: size.bytes,
      dbSizeInUseBytes: size.inUseBytes,
      dbSizeQuotaBytes: this.quota.bytesMax === Infinity ? 0 : this.quota.bytesMax,
      leader: status.leaderNodeId === 0
        ? 0n
        : memberIdOf(this.#options.clusterId, status.leaderNodeId),
      raftIndex: status.commitIndex,
      raftTerm: status.term,
      raftAppliedIndex: status.lastApplied,
      errors: [...errorsOf(status), ...alarmsOf(this.#options.store)],
      isLearner: status.learners.includes(status.peerId),
      storageVersion: STORAGE_VERSION,
      // No downgrade is under way; clients look for the message itself.
      downgradeInfo: { enabled: false, targetVersion: "" },
      nodeId: status.nodeId,
      leaderNodeId: status.leaderNodeId,
    };
  }

  /**
   * Answers with what is read, once all of it is read and encoded: as in etcd that may take as long as the
   * client waits.
   *
   * @param isSingle see {@linkcode ReadScheduler.read}.
   * @param writtenTerm the term of the write that it is the result of.
   */
  #read(
    reading: Reading<KvResult>,
    isSingle: boolean,
    call: Call,
    respond: Respond<Encoded>,
    writtenTerm?: number,
  ): void {
    const encoding = this.#encode(reading, writtenTerm);
    this.reads.read(encoding, call, call.deadline, isSingle, (error, encoded) => {
      if (error === null) respond(null, encoded);
      else {respond(
          writtenTerm === undefined ? this.statusOf(error) : this.#statusAfterWrite(error),
        );}
    });
  }

  /** @throws CallRejection when the command was refused. */
  *#encode(reading: Reading<KvResult>, term?: number): Reading<Encoded> {
    const result = yield* reading;
    if (result.kind === "failure") throw new CallRejection(statusOfFailure(result));
    if (result.kind === "done" || result.kind === "none") {
      throw new Error(`unexpected result ${result.kind}`);
    }
    const header = this.header(term, result.revision);
    return yield* encodeResponse(responseOf(header, result));
  }

  /** Answers with what `action` throws: an exception would end the process. */
  #guard<Response>(respond: Respond<Response>, action: () => void): void {
    try {
      action();
    } catch (error) {
      respond(this.statusOf(error));
    }
  }

  #afterBarrier<Response>(
    call: Call,
    respond: Respond<Response>,
    action: () => void,
  ): void {
    this.#options.node.read({ deadlineMs: this.remaining(call) }).then(
      () => this.#guard(respond, action),
      (error) => respond(this.statusOf(error)),
    );
  }

  #propose(
    command: Uint8Array,
    call: Call,
    respond: Respond<Encoded>,
    session: SessionPosition | undefined,
    limit?: LimitFunction,
  ): void {
    const { node, store, responseBytesMax, requestBytesMax } = this.#options;
    if (command.length > requestBytesMax) return respond(EtcdStatus.requestTooLarge);
    const caller = this.callers.of(call);
    const called = withCaller(command, caller);
    const until = Date.now() + this.remaining(call);
    const propose = () => {
      return node.propose(called, { deadlineMs: Math.max(0, until - Date.now()), session });
    };
    const proposeWithin = (limit: LimitFunction) =>
      limit(() => {
        if (call.isOver || Date.now() >= until) throw new CallRejection(EtcdStatus.timedOut);
        return propose();
      });
    (limit === undefined ? propose() : proposeWithin(limit)).then(
      ({ term, result }) => {
        const isSingle = result.kind !== "txn" && result.kind !== "delete-range";
        const reading = store.as(caller).readResult(result, responseBytesMax);
        this.#read(reading, isSingle, call, respond, term);
      },
      (error) => {
        this.proposalsFailed++;
        respond(this.statusOf(error));
      },
    );
  }

  /** A write took effect, and the pairs that it asked for cannot be answered with. */
  #statusAfterWrite(error: unknown): StatusError {
    const isGone = error instanceof KvAccessError ||
      error instanceof KvReadError && error.code !== "KV_READ_INTERRUPTED";
    return isGone ? EtcdStatus.resultForgotten : this.statusOf(error);
  }

  /** What a call is answered with that failed with this error. */
  statusOf(error: unknown): StatusError {
    if (error instanceof CallRejection) return error.status;
    return statusOfError(error, () => knowsLeader(this.#options.node)) ??
      this.#internalErrors.status(error);
  }

  /** Milliseconds left for a call, at most the server's own limit. */
  remaining({ deadline }: Pick<Call, "deadline">): number {
    return Math.max(0, Math.min(deadline - Date.now(), this.#options.requestTimeoutMs));
  }

  /** The header of a response as of now. */
  header(
    raftTerm: number = this.#recentTerm(),
    revision: number = this.#options.store.revision,
  ): ResponseHeader {
    return { clusterId: this.#clusterId, memberId: this.#memberId, revision, raftTerm };
  }

  /** The header of a response about members: without the revision of the store, as in etcd. */
  memberHeader(): ResponseHeader {
    return this.header(undefined, 0);
  }

  /** A node's whole status is too much to ask for with every read. */
  #recentTerm(): number {
    const now = Date.now();
    if (Math.abs(now - this.#termReadAt) > TERM_AGE_MS_MAX) {
      this.#term = this.#options.node.status().term;
      this.#termReadAt = now;
    }
    return this.#term;
  }
}

/** The number a cluster's id has in headers: 53 bits of its SHA-256, the same on every member. */
export function clusterIdNumber(clusterId: string): bigint {
  return createHash("sha256").update(clusterId).digest().readBigUInt64BE(0) >> 11n;
}

/** The members as they are now, by the ascending ids of their nodes. */
export function listMembers({ clusterId, members }: CheckedServerOptions): Member[] {
  return members().map((member) => toMember(clusterId, member)).sort((a, b) => a.nodeId - b.nodeId);
}

function toMember(clusterId: string, member: ClusterMember): Member {
  return {
    id: memberIdOf(clusterId, member.nodeId),
    name: member.name,
    peerUrls: member.peerUrls,
    clientUrls: member.clientUrls,
    isLearner: member.isLearner ?? false,
    nodeId: member.nodeId,
    votesOnlyAmong: member.votesOnlyAmong ?? "",
  };
}

/** The alarms, in etcd's words. */
function alarmsOf({ alarms }: Pick<ReadableStore, "alarms">): string[] {
  return alarms.map(({ memberId, type }) => `memberID:${memberId} alarm:${alarmName(type)}`);
}

/** What etcd calls a type of alarm. */
export function alarmName(type: number): string {
  return type === AlarmType.noSpace ? "NOSPACE" : "CORRUPT";
}

/** What keeps a member from serving, if anything. */
function errorsOf({ waitsFor, problem, leaderNodeId }: ReplicatedNodeStatus) {
  if (waitsFor !== undefined) return [`flaredb: the cluster is not founded: ${waitsFor}`];
  return [
    ...(leaderNodeId === 0 ? [EtcdStatus.noLeader.details] : []),
    ...(problem === undefined ? [] : [`flaredb: ${problem}`]),
  ];
}
