/**
 * Lease renewals and TTL queries on any member. They are batched, sent to the leader (see
 * `lease_leader.ts`) and retried across leader changes.
 *
 * @module
 */

import { CallRejection } from "../../client_port/mod.ts";
import { type Clock, RequestError, TimedOutError } from "../../../api/node.ts";
import { SYSTEM_CLOCK } from "../../../api/internal.ts";
import * as pb from "../../proto/generated/etcd.ts";
import { EtcdStatus } from "../protocol/statuses.ts";
import { knowsLeader, leaderOf } from "../member/leader_lookup.ts";
import { LeaseExpiry, type LeaseStore } from "./lease_expiry.ts";
import { LeaseLeader } from "./lease_leader.ts";
import type { ReplicatedNode } from "../options.ts";

/** Maximum number of pending keep-alives and TTL queries per member. Further ones are rejected. */
export const RENEWALS_MAX = 100_000;

/** Maximum queries per request, so that the response fits in the 64 KiB of a peer request. */
const BATCH_SIZE = 2_000;

/** Default time after which a query is no longer retried. */
const TIMEOUT_MS = 7_000;

/** Timeout of one request to the leader. */
const ATTEMPT_MS = 2_000;

/** Delay before a retry, and interval between checks for a new leader during a request. */
const RETRY_MS = 50;

/**
 * Maximum time that a batch waits for the previous batch. The previous request may have been lost,
 * and clients abandon a lease after one TTL without a response.
 */
const BATCH_WAIT_MS_MAX = 500;

/** A pending keep-alive or TTL query. */
interface Query extends pb.LeaseQuery {
  readonly deadline: number;
  readonly resolve: (report: pb.LeaseReport) => void;
  readonly reject: (error: unknown) => void;
}

/** The lease subsystem of one member. */
export class Lessor {
  /** Local lease deadlines, which are authoritative only on the leader. */
  readonly expiry: LeaseExpiry;
  readonly #node: ReplicatedNode;
  readonly #store: LeaseStore;
  readonly #clock: Clock;
  readonly #leader: LeaseLeader;
  readonly #queued: Query[] = [];
  /** Number of queries that are queued, in flight or waiting for a retry. */
  #pending = 0;
  /** Resolves when the next batch may be sent. */
  #sending = Promise.resolve();

  constructor(node: ReplicatedNode, store: LeaseStore, clock: Clock = SYSTEM_CLOCK) {
    this.#node = node;
    this.#store = store;
    this.#clock = clock;
    this.expiry = new LeaseExpiry(node, store, clock);
    this.#leader = new LeaseLeader(node, store, this.expiry, clock);
  }

  /** Whether half of `RENEWALS_MAX` is in use. Streams then send one keep-alive at a time. */
  get isBusy(): boolean {
    return this.#pending >= RENEWALS_MAX / 2;
  }

  /** Starts expiring leases. */
  start(): void {
    this.expiry.start();
  }

  /** Stops expiring leases. Queries are served until the node stops, as it may still be leader. */
  stop(): void {
    this.expiry.stop();
  }

  /**
   * Renews a lease and resolves with its TTL in seconds, or with 0 if it does not exist.
   *
   * @throws the node's error if no leader confirms the renewal. It may still have taken effect.
   */
  async renew(id: bigint): Promise<number> {
    return (await this.#query(id, true, TIMEOUT_MS)).ttl;
  }

  /** Returns a lease's remaining and granted TTL in seconds: -1 and 0 if it does not exist. */
  async timeToLive(
    id: bigint,
    timeoutMs = TIMEOUT_MS,
  ): Promise<{ ttl: number; grantedTtl: number }> {
    const { ttl, remaining } = await this.#query(id, false, timeoutMs);
    return { ttl: ttl === 0 ? -1 : remaining, grantedTtl: ttl };
  }

  async #query(id: bigint, renew: boolean, timeoutMs: number): Promise<pb.LeaseReport> {
    if (this.#pending === RENEWALS_MAX) throw new CallRejection(EtcdStatus.tooManyRequests);
    const deadline = this.#clock.now() + timeoutMs;
    this.#pending++;
    try {
      return await new Promise((resolve, reject) => {
        this.#enqueue({ id, renew, deadline, resolve, reject });
      });
    } finally {
      this.#pending--;
    }
  }

  #enqueue(query: Query): void {
    // The first query of a batch schedules the request, which thus joins that call's trace.
    if (this.#queued.push(query) > 1) return;
    this.#sending = this.#sending.then(() =>
      new Promise((resolve) => {
        const cancel = this.#clock.after(BATCH_WAIT_MS_MAX, resolve);
        void this.#sendQueued().then(cancel).then(resolve);
      })
    );
  }

  async #sendQueued(): Promise<void> {
    await new Promise<void>((resolve) => void this.#clock.after(0, resolve));
    const requests: Promise<void>[] = [];
    const queued = this.#queued.splice(0);
    while (queued.length > 0) requests.push(this.#send(queued.splice(0, BATCH_SIZE)));
    await Promise.all(requests);
  }

  async #send(queries: readonly Query[]): Promise<void> {
    try {
      const reports = await this.#askLeader(queries);
      const open = queries.filter((query, at) => !this.#settle(query, reports[at]));
      if (open.length > 0) this.#clock.after(RETRY_MS, () => this.#retry(open));
    } catch (error) {
      for (const { reject } of queries) reject(error);
    }
  }

  /** Resolves a lease query if the leader's response is conclusive, and returns whether it did. */
  #settle({ id, renew, resolve }: Query, report: pb.LeaseReport | undefined): boolean {
    if (report === undefined || report.isExpiring) return false;
    if (report.pendingIndex === 0) resolve(report);
    else if (renew && this.#store.lastApplied() >= report.pendingIndex) {
      // This member is ahead of the leader, and knows the outcome of the pending entry.
      resolve({ ...report, ttl: this.#store.leases.get(id)?.ttl ?? 0 });
    } else return false;
    return true;
  }

  #retry(queries: readonly Query[]): void {
    let timeout: TimedOutError | undefined;
    for (const query of queries) {
      if (this.#clock.now() < query.deadline) this.#enqueue(query);
      else query.reject(timeout ??= new TimedOutError("lease request", knowsLeader(this.#node)));
    }
  }

  /** Returns the leader's reports, or none if the request should be retried. */
  async #askLeader(queries: readonly pb.LeaseQuery[]): Promise<readonly pb.LeaseReport[]> {
    const { nodeId, leaderNodeId } = this.#node.status();
    if (leaderNodeId === 0) return [];
    if (leaderNodeId === nodeId) return await this.serve(queries);
    const request = pb.ServerRequest.encode({ leases: { queries } });
    let cancel = (): void => {};
    const response = await new Promise<Uint8Array | undefined>((resolve) => {
      const abandon = (): void => resolve(undefined);
      this.#node.request(leaderNodeId, request, ATTEMPT_MS).then(resolve, abandon);
      cancel = this.#clock.every(RETRY_MS, () => {
        if (leaderOf(this.#node) !== leaderNodeId) abandon();
      });
    });
    cancel();
    return response === undefined ? [] : pb.LeaseReports.decode(response).reports;
  }

  /** Answers the queries of any member. Returns no reports unless this is the confirmed leader. */
  async serve(queries: readonly pb.LeaseQuery[]): Promise<pb.LeaseReport[]> {
    try {
      return await this.#leader.serve(queries, ATTEMPT_MS);
    } catch (error) {
      if (error instanceof RequestError) return [];
      throw error;
    }
  }
}
