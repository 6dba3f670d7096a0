/**
 * What a server of the etcd API has on one simulated process: the node that replicates its commands, the
 * store, the time of leases and automatic compaction, all as in production.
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

/** How long a request may take that says nothing of it, in milliseconds. */
const DEADLINE_MS = 5_000;

/** The process that a client was connected to has ended: what it asked for may have taken effect. */
export class ConnectionLostError extends Error {}

/** What a proposal came to. */
export interface Answer {
  readonly index: number;
  readonly term: number;
  readonly result: KvOutcome;
}

/** What a member is made of. */
export interface MemberParts {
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

/** One process. */
export class Member implements ReplicatedNode {
  readonly store: KvStore;
  readonly lessor: Lessor;
  readonly #parts: MemberParts;
  readonly #compaction: AutoCompaction;
  readonly #connections = new Set<() => void>();

  constructor(parts: MemberParts) {
    const { clock, host, store, world } = parts;
    const { retention } = world.oracle;
    this.#parts = parts;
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

  /** Whether it belongs to the cluster: a new node waits to be added, and one that was removed ends. */
  get isMember(): boolean {
    const { peerId, oracle } = this.#parts.replica;
    const { voters, learners } = oracle.configuration;
    return voters.includes(peerId) || learners.includes(peerId);
  }

  /** Whether it answers now. */
  get isServing(): boolean {
    return this.#parts.host.isAwake && this.isMember;
  }

  /** Ends what it does by itself. */
  stop(): void {
    this.lessor.stop();
    this.#compaction.stop();
  }

  /** The process has ended. */
  ended(): void {
    for (const lose of [...this.#connections]) lose();
  }

  /** Waits for an answer as a client does, who hears of the process's end. */
  connect<T>(answer: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const lose = (): void => reject(new ConnectionLostError());
      this.#connections.add(lose);
      const end = (settle: () => void): void => {
        this.#connections.delete(lose);
        settle();
      };
      answer.then((value) => end(() => resolve(value)), (error) => end(() => reject(error)));
    });
  }

  status(): ReplicatedNodeStatus {
    const { host, replica, nodeOf } = this.#parts;
    const { id: peerId, term, leader, commitIndex, lastApplied } = replica.peer!;
    const leaderNodeId = leader === 0 ? 0 : nodeOf(leader);
    return { nodeId: host.id, peerId, term, leaderNodeId, commitIndex, lastApplied, learners: [] };
  }

  propose(command: Uint8Array, { deadlineMs = DEADLINE_MS } = {}): Promise<Answer> {
    const { host, replica, world } = this.#parts;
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
          resolve(value as Answer);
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
    const { host, replica } = this.#parts;
    const { regionId, oracle } = replica;
    const floor = oracle.commitIndex;
    return new Promise((resolve, reject) => {
      const answer = {
        resolve: ({ index }: { index: number }) => {
          inspectRead(replica, index, floor);
          replica.world.requestFlush();
          resolve();
        },
        reject,
      };
      const read = new ReadRequest(host.clock.nowMs + DEADLINE_MS / PACE, answer);
      host.read(regionId, read);
    });
  }
}
