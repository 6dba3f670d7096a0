/**
 * An etcd server on a simulated process: a Raft node with the production store, lessor and
 * automatic compaction.
 *
 * @module
 */

import { AutoCompaction } from "../../../../src/etcd/member/auto_compaction.ts";
import { Lessor } from "../../../../src/etcd/member/lease_expiry.ts";
import type { ReplicatedNode, ReplicatedNodeStatus } from "../../../../src/etcd/member/options.ts";
import {
  decodeCommand,
  type KvCommand,
  type KvOutcome,
  type KvStore,
} from "../../../../src/kv/mod.ts";
import { ProposalRequest, ReadRequest } from "../../../../src/node/mod.ts";
import { SILENT_LOGGER } from "../../../../src/raft/mod.ts";
import type { Host } from "../../../../src/sim/cluster/host.ts";
import { inspectRead } from "../../../../src/sim/checks/effect_checks.ts";
import type { Replica } from "../../../../src/sim/cluster/replica.ts";
import { PACE } from "./lease_times.ts";
import type { MemberClock } from "./member_clock.ts";
import type { StoreOracle } from "./store_oracle.ts";

/** Default request timeout, in milliseconds. */
const DEADLINE_MS = 5_000;

/** Thrown when the server process exits during a request. The request may have taken effect. */
export class ConnectionLostError extends Error {}

/** The result of an applied proposal. */
export interface ProposalResult {
  readonly index: number;
  readonly term: number;
  readonly result: KvOutcome;
}

/** Dependencies of a {@link Member}. */
export interface MemberDependencies {
  readonly host: Host;
  readonly replica: Replica;
  readonly nodeOf: (peerId: number) => number;
  readonly store: KvStore;
  readonly clock: MemberClock;
  readonly world: {
    readonly oracle: StoreOracle;
    count(event: "compactions by the leader"): void;
    attempt(action: () => void): void;
  };
}

/** A simulated etcd server process. */
export class Member implements ReplicatedNode {
  readonly store: KvStore;
  readonly lessor: Lessor;
  readonly #deps: MemberDependencies;
  readonly #compaction: AutoCompaction;
  readonly #connections = new Set<() => void>();

  constructor(deps: MemberDependencies) {
    const { clock, host, store, world } = deps;
    const { retention } = world.oracle;
    this.#deps = deps;
    this.store = store;
    this.lessor = new Lessor(this, store, clock);
    const compacting: ReplicatedNode = {
      status: () => this.status(),
      read: () => this.read(),
      propose: (command) => {
        world.count("compactions by the leader");
        const { request } = decodeCommand(command) as KvCommand & { kind: "compact" };
        world.attempt(() => retention.check(request.revision, store.revision, host.id));
        return this.propose(command);
      },
    };
    const options = {
      autoCompaction: retention.options,
      node: compacting,
      store,
      logger: SILENT_LOGGER,
    };
    this.#compaction = new AutoCompaction(options, clock);
    this.lessor.start();
    this.#compaction.start();
  }

  /** Whether this node is a voter or learner in the current configuration. */
  get isMember(): boolean {
    const { peerId, oracle } = this.#deps.replica;
    const { voters, learners } = oracle.configuration;
    return voters.includes(peerId) || learners.includes(peerId);
  }

  /** Whether this member can currently serve requests. */
  get isServing(): boolean {
    return this.#deps.host.isAwake && this.isMember;
  }

  /** Stops lease expiry and automatic compaction. */
  stop(): void {
    this.lessor.stop();
    this.#compaction.stop();
  }

  /** Fails all in-flight client requests after the process has exited. */
  ended(): void {
    for (const lose of [...this.#connections]) lose();
  }

  /** Awaits a response, rejecting with `ConnectionLostError` if the process exits first. */
  connect<T>(response: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const lose = (): void => reject(new ConnectionLostError());
      this.#connections.add(lose);
      const end = (settle: () => void): void => {
        this.#connections.delete(lose);
        settle();
      };
      response.then((value) => end(() => resolve(value)), (error) => end(() => reject(error)));
    });
  }

  status(): ReplicatedNodeStatus {
    const { host, replica, nodeOf } = this.#deps;
    const { id: peerId, term, leader, commitIndex, lastApplied } = replica.peer!;
    const leaderNodeId = leader === 0 ? 0 : nodeOf(leader);
    return { nodeId: host.id, peerId, term, leaderNodeId, commitIndex, lastApplied, learners: [] };
  }

  propose(command: Uint8Array, { deadlineMs = DEADLINE_MS } = {}): Promise<ProposalResult> {
    const { host, replica, world } = this.#deps;
    const { oracle, regionId } = replica;
    const decoded = decodeCommand(command);
    if (decoded.kind === "lease-expire") {
      const { id, term, index } = decoded.request;
      world.oracle.times.found(id, term, index, host.id);
    }
    const attempt = oracle.propose(command);
    const deadline = host.clock.nowMs + deadlineMs / PACE;
    return new Promise((resolve, reject) => {
      const proposal = new ProposalRequest(attempt.command, deadline, undefined, {
        resolve: (value) => {
          oracle.checkResponse(attempt, value.index, value.result);
          replica.world.requestFlush();
          resolve(value as ProposalResult);
        },
        reject: (error) => {
          if (!error.mayHaveTakenEffect) oracle.dropped(attempt);
          replica.world.requestFlush();
          reject(error);
        },
      });
      host.propose(regionId, proposal);
    });
  }

  read(): Promise<void> {
    const { host, replica } = this.#deps;
    const { regionId, oracle } = replica;
    const floor = oracle.commitIndex;
    return new Promise((resolve, reject) => {
      const response = {
        resolve: ({ index }: { index: number }) => {
          inspectRead(replica, index, floor);
          replica.world.requestFlush();
          resolve();
        },
        reject,
      };
      const read = new ReadRequest(host.clock.nowMs + DEADLINE_MS / PACE, response);
      host.read(regionId, read);
    });
  }
}
