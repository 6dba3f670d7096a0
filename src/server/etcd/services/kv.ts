/**
 * The KV service, and the state that all services share. The handlers use callbacks, so that a call
 * on the hot path allocates no promise beyond the node's own.
 *
 * @module
 */

import pLimit from "p-limit";
import { Histogram } from "../../../api/internal.ts";
import {
  AlarmType,
  type Caller,
  type DeleteRangeRequest,
  encodeCommand,
  type IncrementalRead,
  isPlainRange,
  isReadOnly,
  KvAccessError,
  type KvOutcome,
  KvReadError,
  type KvResult,
  type PutRequest,
  type RangeRequest,
  type StoreView,
  type TxnOperation,
  type TxnRequest,
  withCaller,
} from "../../kv/mod.ts";
import { type Call, CallRejection, type Respond, type StatusError } from "../../client_port/mod.ts";
import type { SessionPosition } from "../../../api/node.ts";
import { type Encoded, encodeResponse } from "../protocol/codec.ts";
import { Authenticator } from "../auth/authenticator.ts";
import { CallMetrics } from "../telemetry/call_metrics.ts";
import { CatchUp } from "../reads/catch_up.ts";
import { COMPARED_BYTES_MAX } from "../capacity/command_limits.ts";
import { MemberHandlers } from "../member/handlers.ts";
import { type LargeResponse, measureDeletion, readOrderedRange } from "./large_range.ts";
import type { ResponseHeader, StatusResponse } from "../protocol/messages.ts";
import { Quota } from "../capacity/quota.ts";
import { ReadScheduler } from "../reads/read_scheduler.ts";
import { responseOf } from "./responses.ts";
import type { CheckedServerOptions, ReadableStore } from "../options.ts";
import { EtcdStatus } from "../protocol/statuses.ts";
import { statusOfFailure } from "../rpc/status_errors.ts";
import { COSTLY_WRITES_MAX, isCostly, storedBytes } from "./write_cost.ts";
import { checkDeleteRange, checkPut, checkRange, checkTxn } from "./validation.ts";

/** A KV request that goes through the log. */
type Write = Extract<TxnOperation, { kind: "put" | "delete-range" | "txn" }>;

/** Handlers for the KV methods and `Maintenance.Status`, with helpers for the other services. */
export class EtcdHandlers extends MemberHandlers<CheckedServerOptions> {
  /** Scheduler that interleaves long reads. */
  readonly reads: ReadScheduler = new ReadScheduler(() => this.#awaitingNode > 0);
  /** Number of calls that wait for a read barrier or a proposal. */
  #awaitingNode = 0;
  readonly #costlyWrites = pLimit(COSTLY_WRITES_MAX);
  /** Storage quota that is checked before writes. */
  readonly quota: Quota;
  /** Identifies the user of each call. */
  readonly authenticator: Authenticator;
  /** Bounds the staleness of watches and serializable reads. */
  readonly catchUp: CatchUp;
  /** Number of client proposals that have failed. */
  proposalsFailed = 0;
  /** Durations of all unary calls. */
  readonly calls: CallMetrics = new CallMetrics(this.options.requestLatency);
  /** Defragmentations in progress, and the durations of the completed ones in etcd's buckets. */
  readonly defragments: { inFlight: number; readonly durations: Histogram } = {
    inFlight: 0,
    durations: new Histogram(Array.from({ length: 13 }, (_, i) => 2 ** i / 10)),
  };

  constructor(options: CheckedServerOptions) {
    super(options, options.store);
    this.quota = new Quota(options);
    this.authenticator = new Authenticator(options, (call) => this.barrier(call));
    this.catchUp = new CatchUp(options.node, options.store, options.requestTimeoutMs);
  }

  /** `KV.Range`: linearizable, unless the request sets `serializable`. */
  range(request: RangeRequest, call: Call, respond: Respond<Encoded>): void {
    const rejection = checkRange(request);
    if (rejection !== undefined) return respond(rejection);
    const { store, responseBytesMax } = this.options;
    const isSingle = request.rangeEnd.length === 0;
    const read = (): void => {
      store.counts.ranges++;
      const view = this.storeOf(call);
      if (isSingle || request.countOnly || !isPlainRange(request)) {
        return this.#read(() => view.readRange(request, responseBytesMax), isSingle, call, respond);
      }
      const reading = () => readOrderedRange(request, view, () => this.header(), responseBytesMax);
      this.#readLarge(reading, call, respond);
    };
    if (this.isLocal(request)) read();
    else this.#afterBarrier(call, respond, read);
  }

  /**
   * Responds with a range. A range that is too large for memory is sent in chunks, if the transport
   * supports that.
   */
  #readLarge(
    reading: () => IncrementalRead<Encoded | LargeResponse>,
    call: Call,
    respond: Respond<Encoded>,
  ): void {
    this.reads.read(reading, call, call.deadline, false, (error, response) => {
      if (response === undefined) return respond(this.statusOf(error));
      if (!("parts" in response)) return respond(null, response);
      // A gRPC message has a 32-bit length prefix.
      if (call.sendChunks === undefined || response.bytes >= 2 ** 32) {
        return respond(EtcdStatus.responseTooLarge);
      }
      // The call counts as over once its response has started.
      const sending = { isOver: false, whenCapacity: call.whenCapacity.bind(call) };
      call.sendChunks(response.bytes, this.reads.paced(response.parts, sending));
      respond(null, []);
    });
  }

  /**
   * Whether a range can skip the read barrier. If so, reports the serializable read to the store.
   */
  isLocal({ serializable, revision }: RangeRequest): boolean {
    const { store } = this.options;
    // The STM clients for Go and Node may request a revision that this member has not applied yet.
    if (!serializable || revision > store.revision || !this.catchUp.isRecovered) return false;
    store.expectReads();
    return true;
  }

  /** `KV.Put`: validates the request, checks the quota and proposes the write. */
  put(
    request: PutRequest,
    call: Call,
    respond: Respond<Encoded>,
    session?: SessionPosition,
  ): void {
    const rejection = checkPut(request);
    if (rejection !== undefined) return respond(rejection);
    this.#write({ kind: "put", request }, call, respond, session);
  }

  /** `KV.DeleteRange`. Deletions are exempt from the quota. */
  deleteRange(
    request: DeleteRangeRequest,
    call: Call,
    respond: Respond<Encoded>,
    session?: SessionPosition,
  ): void {
    const rejection = checkDeleteRange(request);
    if (rejection !== undefined) return respond(rejection);
    this.#write({ kind: "delete-range", request }, call, respond, session);
  }

  /** `KV.Txn`. Read-only transactions bypass the Raft log. */
  txn(
    request: TxnRequest,
    call: Call,
    respond: Respond<Encoded>,
    session?: SessionPosition,
  ): void {
    const rejection = checkTxn(request, this.options.txnOperationsMax);
    if (rejection !== undefined) return respond(rejection);
    if (isReadOnly(request)) return this.#readTransaction(request, call, respond);
    this.#write({ kind: "txn", request }, call, respond, session);
  }

  #readTransaction(request: TxnRequest, call: Call, respond: Respond<Encoded>): void {
    const { store, responseBytesMax } = this.options;
    this.#afterBarrier(call, respond, () => {
      store.counts.transactions++;
      const view = this.storeOf(call);
      const reading = () => view.readTransaction(request, responseBytesMax);
      this.#read(reading, false, call, respond);
    });
  }

  /**
   * Authorizes and replicates a command, and returns the response header.
   *
   * @param caller the user to authorize the command as; by default, the call's user.
   * @throws CallRejection if the store rejects the command. Node errors propagate.
   */
  async propose(
    command: Uint8Array,
    call: Call,
    caller: Caller = this.authenticator.of(call),
  ): Promise<ResponseHeader> {
    await this.authorize(command, call, caller);
    const timeoutMs = this.remaining(call);
    const called = withCaller(command, caller);
    const { term, result } = await this.options.node.propose(called, { timeoutMs });
    if (result.kind === "failure") throw new CallRejection(statusOfFailure(result));
    return this.header(term, result.kind === "none" ? undefined : result.revision);
  }

  /** Returns a view of the store that enforces the caller's permissions. */
  storeOf(call: Call): StoreView {
    return this.options.store.as(this.authenticator.of(call));
  }

  /** Runs a chunked read on the read scheduler. Never settles if the call ends first. */
  read<Result>(reading: IncrementalRead<Result>, call: Call): Promise<Result> {
    const until = Date.now() + this.remaining(call);
    return new Promise((resolve, reject) => {
      this.reads.read(reading, call, until, false, (error, result) => {
        if (error === null) resolve(result!);
        else reject(error);
      });
    });
  }

  /** The quota to report. As in etcd, a disabled quota is the negative value that was set. */
  get quotaBytes(): number {
    return this.options.quotaBackendBytes || this.quota.bytesMax;
  }

  /** `Maintenance.Status`, with the store's quota and alarms. */
  override status(): StatusResponse {
    const status = super.status();
    return {
      ...status,
      dbSizeQuotaBytes: this.quotaBytes,
      errors: [...status.errors, ...alarmsOf(this.options.store)],
    };
  }

  /**
   * Reads and encodes a result, then responds. As in etcd, only the client's deadline limits the
   * duration.
   *
   * @param isSingle see {@linkcode ReadScheduler.read}.
   * @param writtenTerm the term of the write, if this is the result of a write.
   */
  #read(
    reading: () => IncrementalRead<KvResult>,
    isSingle: boolean,
    call: Call,
    respond: Respond<Encoded>,
    writtenTerm?: number,
  ): void {
    const encoding = () => this.#encode(reading(), writtenTerm);
    this.reads.read(encoding, call, call.deadline, isSingle, (error, encoded) => {
      if (error === null) respond(null, encoded);
      else if (writtenTerm === undefined) respond(this.statusOf(error));
      else respond(this.#statusAfterWrite(error));
    });
  }

  /** @throws CallRejection if the store rejected the command. */
  *#encode(reading: IncrementalRead<KvResult>, term?: number): IncrementalRead<Encoded> {
    const result = yield* reading;
    if (result.kind === "failure") throw new CallRejection(statusOfFailure(result));
    if (result.kind === "done" || result.kind === "none") {
      throw new Error(`unexpected result ${result.kind}`);
    }
    const header = this.header(term, result.revision);
    return yield* encodeResponse(responseOf(header, result));
  }

  #afterBarrier(call: Call, respond: Respond<Encoded>, action: () => void): void {
    this.barrier(call).then(
      () => {
        this.#awaitingNode--;
        try {
          action();
        } catch (error) {
          // An exception here would crash the process.
          respond(this.statusOf(error));
        }
      },
      (error) => {
        this.#awaitingNode--;
        respond(this.statusOf(error));
      },
    );
    this.#awaitingNode++;
  }

  /** Admits a write in order: size, authorization, quota, proposal. */
  #write(write: Write, call: Call, respond: Respond<Encoded>, session?: SessionPosition): void {
    const limits = write.kind !== "txn" ? undefined : {
      limit: COMPARED_BYTES_MAX,
      ignoreValueLimit: isCostly(write) ? this.options.ignoreValueBytesMax : undefined,
    };
    const command = encodeCommand(write.kind, write.request, limits);
    const pending = this.authorize(command, call);
    if (pending === undefined) return this.#propose(write, command, call, respond, session);
    pending.then(() => this.#propose(write, command, call, respond, session))
      .catch((error) => respond(this.statusOf(error)));
  }

  /**
   * Checks a write's size and permissions, before the quota and the proposal. Permissions are
   * checked again at apply time. Returns undefined if the write may proceed immediately. A denial
   * may stem from stale local state, so it is final only after a read barrier.
   */
  authorize(
    command: Uint8Array,
    call: Call,
    caller: Caller = this.authenticator.of(call),
  ): Promise<void> | undefined {
    const { store, requestBytesMax } = this.options;
    if (command.length > requestBytesMax) {
      return Promise.reject(new CallRejection(EtcdStatus.requestTooLarge));
    }
    if (!store.authState.isEnabled) return undefined;
    const view = store.as(caller);
    try {
      return void view.requireCommand(command);
    } catch {
      return this.barrier(call).then(() => view.requireCommand(command));
    }
  }

  #propose(
    write: Write,
    command: Uint8Array,
    call: Call,
    respond: Respond<Encoded>,
    session: SessionPosition | undefined,
  ): void {
    const { node, store, ignoreValueBytesMax } = this.options;
    const caller = this.authenticator.of(call);
    const called = withCaller(command, caller);
    const propose = (timeoutMs: number) =>
      this.quota.charge(
        storedBytes(write, store, ignoreValueBytesMax),
        () => node.propose(called, { timeoutMs, session }),
      );
    (isCostly(write) ? this.#enqueue(call, propose) : propose(this.remaining(call))).then(
      ({ term, result }) => {
        this.#awaitingNode--;
        this.#readOutcome(result, term, store.as(caller), call, respond);
      },
      (error) => {
        this.#awaitingNode--;
        if (!(error instanceof CallRejection)) this.proposalsFailed++;
        respond(this.statusOf(error));
      },
    );
    this.#awaitingNode++;
  }

  /** Responds to an applied write. Deleted pairs that do not fit in memory are streamed. */
  #readOutcome(
    outcome: KvOutcome,
    term: number,
    view: StoreView,
    call: Call,
    respond: Respond<Encoded>,
  ): void {
    const reading = () => view.readResult(outcome, this.options.responseBytesMax);
    if (outcome.kind !== "delete-range") {
      return this.#read(reading, outcome.kind !== "txn", call, respond, term);
    }
    const { previous, revision, deleted } = outcome;
    this.#read(reading, false, call, (error, encoded) => {
      if (error === null || previous === undefined) return respond(error, encoded);
      const range = { ...previous.request, revision: previous.base };
      const header = this.header(term, revision);
      const large = () => measureDeletion(range, view, { header, deleted });
      // If streaming fails too, keep the first status, which accounts for the applied write.
      this.#readLarge(large, call, (failure, rest) => respond(failure && error, rest));
    }, term);
  }

  /** Proposes a costly write once a slot is free, unless its call has ended by then. */
  #enqueue<Result>(call: Call, propose: (timeoutMs: number) => Promise<Result>): Promise<Result> {
    const until = Date.now() + this.remaining(call);
    return this.#costlyWrites(() => {
      if (call.isOver || Date.now() >= until) throw new CallRejection(EtcdStatus.timedOut);
      // A short client deadline must not free the slot while the entry is still to be applied.
      return propose(this.options.requestTimeoutMs);
    });
  }

  /** Returns the status for a write that was applied but whose result can no longer be read. */
  #statusAfterWrite(error: unknown): StatusError {
    const isGone = error instanceof KvAccessError ||
      error instanceof KvReadError && error.code !== "KV_READ_INTERRUPTED";
    return isGone ? EtcdStatus.resultForgotten : this.statusOf(error);
  }
}

/** Formats the active alarms as etcd does in `StatusResponse.errors`. */
function alarmsOf({ alarms }: Pick<ReadableStore, "alarms">): string[] {
  return alarms.map(({ memberId, type }) => `memberID:${memberId} alarm:${alarmName(type)}`);
}

/** Returns etcd's name for an alarm type. */
export function alarmName(type: number): string {
  return type === AlarmType.noSpace ? "NOSPACE" : "CORRUPT";
}
