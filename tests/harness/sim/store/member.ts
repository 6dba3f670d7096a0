/**
 * An etcd server on a simulated process: a Raft node with the production store, lessor and
 * automatic compaction.
 *
 * @module
 */

import { AutoCompaction } from "../../../../src/server/etcd/capacity/auto_compaction.ts";
import { Lessor } from "../../../../src/server/etcd/lease/lessor.ts";
import type { ReplicatedNode, ReplicatedNodeStatus } from "../../../../src/server/etcd/options.ts";
import {
  decodeCommand,
  type KvCommand,
  type KvOutcome,
  type KvStore,
} from "../../../../src/server/kv/mod.ts";
import type { Node } from "../../../../src/node/mod.ts";
import { type RaftLogEntry, SILENT_LOGGER } from "../../../../src/raft/mod.ts";
import type { Host } from "../../../../src/sim/cluster/host.ts";
import type { Network } from "../../../../src/sim/cluster/network.ts";
import { inspectRead } from "../../../../src/sim/checks/effect_checks.ts";
import type { Replica } from "../../../../src/sim/cluster/replica.ts";
import { unmarkCommand } from "../../../../src/sim/cluster/replicated_state.ts";
import type { RandomStream } from "../../../../src/sim/world/random.ts";
import type { World } from "../../../../src/sim/world/world.ts";
import { PACE } from "./lease_times.ts";
import type { MemberClock } from "./member_clock.ts";
import type { StoreEvent } from "./store_events.ts";
import type { StoreOracle } from "./store_oracle.ts";
import { serveServerRequests } from "../../../../src/server/etcd/server_requests.ts";

/** Default request timeout, in milliseconds. */
const TIMEOUT_MS = 5_000;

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
  readonly network: Network;
  readonly world: {
    readonly world: World;
    readonly random: RandomStream;
    readonly oracle: StoreOracle;
    readonly members: ReadonlyMap<number, Member>;
    count(event: StoreEvent): void;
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
  #respond: ((request: Uint8Array) => Promise<Uint8Array>) | undefined;

  constructor(deps: MemberDependencies) {
    const { clock, host, store, world } = deps;
    const { retention } = world.oracle;
    this.#deps = deps;
    this.store = store;
    this.lessor = new Lessor(this, store, clock);
    const compacting: ReplicatedNode = {
      status: () => this.status(),
      read: () => this.read(),
      logEntries: (index, bytesMax) => this.logEntries(index, bytesMax),
      request: (...request) => this.request(...request),
      serveRequests() {},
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
    serveServerRequests(this, this.lessor);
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
    const { peerId, term, commitIndex, lastIndex, lastApplied } = replica.peer!.status();
    const { leader } = replica.peer!;
    const leaderNodeId = leader === 0 ? 0 : nodeOf(leader);
    const indexes = { commitIndex, lastIndex, lastApplied };
    return { nodeId: host.id, peerId, term, leaderNodeId, ...indexes, learners: [] };
  }

  logEntries(index: number, bytesMax: number): readonly RaftLogEntry[] {
    const { replica, world } = this.#deps;
    // Simulated commands are small, so shorten some pages to make scans yield.
    return replica.peer!.logEntries(index, world.random.hits(300) ? 1 : bytesMax)
      .map((entry) => ({ ...entry, command: unmarkCommand(entry.command) }));
  }

  serveRequests(handler: (request: Uint8Array) => Promise<Uint8Array>): void {
    this.#respond = handler;
  }

  request(nodeId: number, request: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const { host, clock, network, world } = this.#deps;
    world.count("lease requests forwarded");
    return new Promise((resolve, reject) => {
      clock.after(timeoutMs, () => reject(new ConnectionLostError()));
      const reply = (response: Uint8Array): void =>
        network.carry(nodeId, host.id, () => clock.after(0, () => resolve(response)));
      network.carry(host.id, nodeId, () => {
        const target = world.members.get(nodeId);
        if (target === undefined) return;
        target.#deps.clock.after(0, () => {
          target.#respond!(request).then(reply, (error) => {
            if (world.members.get(nodeId) === target) world.world.fail(error);
          });
        });
      });
    });
  }

  propose(command: Uint8Array, { timeoutMs = TIMEOUT_MS } = {}): Promise<ProposalResult> {
    const { host, replica, world } = this.#deps;
    const { oracle, regionId } = replica;
    const decoded = decodeCommand(command);
    if (decoded.kind === "lease-expire") {
      const { id, term, index } = decoded.request;
      world.oracle.times.found(id, term, index, host.id);
    }
    const attempt = oracle.propose(command);
    return new Promise((resolve, reject) => {
      const submit = (): void =>
        void host.call({
          name: "propose",
          regionId,
          timeoutMs: timeoutMs / PACE,
          run: (node, options) =>
            (node as Node<Uint8Array, KvOutcome>).propose(attempt.command, options),
          resolve: (value) => {
            oracle.checkResponse(attempt, value.index, value.result);
            replica.world.requestFlush();
            resolve(value);
          },
          reject: (error) => {
            if (!error.mayHaveTakenEffect) oracle.dropped(attempt);
            replica.world.requestFlush();
            reject(error);
          },
        });
      // Widen the race between renewals and an expiry that is not in the log yet.
      if (decoded.kind === "lease-expire" && world.random.hits(300)) {
        this.#deps.clock.after(world.random.below(500), submit);
      } else submit();
    });
  }

  read({ timeoutMs = TIMEOUT_MS, waitForApply = true } = {}): Promise<void> {
    const { host, replica, world } = this.#deps;
    const { regionId, oracle } = replica;
    const floor = oracle.commitIndex;
    return new Promise((resolve, reject) => {
      host.call({
        name: "read",
        regionId,
        timeoutMs: timeoutMs / PACE,
        run: (node, options) => node.read({ ...options, waitForApply }),
        resolve: ({ index }) => {
          if (waitForApply || index < floor) inspectRead(replica, index, floor);
          if (index > this.store.lastApplied()) {
            world.count("leadership checks ahead of the applied index");
          }
          replica.world.requestFlush();
          resolve();
        },
        reject: (error: unknown) => {
          replica.world.requestFlush();
          reject(error);
        },
      });
    });
  }
}
