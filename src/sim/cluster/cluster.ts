/**
 * The simulated cluster: nodes, their regions and the network. Peer IDs are never reused.
 *
 * @module
 */

import {
  type DurableStateMachine,
  INITIAL_INDEX,
  INITIAL_TERM,
  type NamedReplica,
  SESSION_LIMITS,
} from "../../node/mod.ts";
import { createConfState, type PeerId } from "../../raft/mod.ts";
import { FAULT_KINDS } from "../world/environment.ts";
import { RandomStream } from "../world/random.ts";
import { Clients } from "../workload/clients.ts";
import { Host, type HostHandler, type NodeCall, type Outcome } from "./host.ts";
import { LogImage } from "../../storage/log_image.ts";
import type { SimStateMachine, Workload } from "../workload/machine.ts";
import { createMachine, type MachineOptions } from "./machines.ts";
import { cutLinks, Network } from "./network.ts";
import { Pods } from "./pods.ts";
import { inspectRead } from "../checks/effect_checks.ts";
import { type Attempt, RegionOracle } from "../checks/region_oracle.ts";
import { Replica } from "./replica.ts";
import { SessionOracle } from "../checks/session_oracle.ts";
import type { World } from "../world/world.ts";

/** The peer ID of a region's first replica on a node is `nodeId + (regionId - 1) * PEER_ID_STRIDE`. */
const PEER_ID_STRIDE = 1000;

/** Difference between the peer IDs of a destroyed replica and its successor on the same node. */
const SUCCESSOR_STRIDE = 2 * PEER_ID_STRIDE;

const PROBE_TIMEOUT_MS = 2_000;

/** IDs of a run's independent random streams. */
export const STREAMS = {
  environment: 0,
  network: 1,
  hosts: 2,
  clients: 3,
  bootstrap: 4,
  lifecycle: 5,
  drills: 6,
  majority: 7,
  divergence: 20,
  releases: 8,
  earlyCrash: 9,
  lostState: 10,
  leadership: 30,
  faults: 1000,
} as const;

/** A simulated Raft group with its replicas, clients and oracle. */
export interface SimRegion {
  readonly regionId: number;
  readonly oracle: RegionOracle;
  /** Replicas by peer ID, excluding those whose disk was lost. */
  readonly replicas: Map<PeerId, Replica>;
  /** All past and present replicas, by peer ID. */
  readonly allReplicas: Map<PeerId, Replica>;
  readonly clients: Clients;
}

/** Options for a simulated cluster. */
export interface ClusterOptions {
  readonly world: World;
  readonly seed: number;
  readonly nodes: number;
  readonly regions: number;
  readonly clients: number;
  readonly autoJoin?: boolean | undefined;
  /** Returns the leader priority of a node that is starting. By default, none has one. */
  readonly leaderPriorityOf?: (nodeId: number) => number;
  readonly createMachine: () => SimStateMachine;
  readonly createWorkload: () => Workload;
}

/** All nodes and regions of a run. */
export class Cluster implements HostHandler {
  readonly world: World;
  readonly network: Network;
  readonly hosts = new Map<number, Host>();
  readonly regions: SimRegion[] = [];
  readonly isMultiRegion: boolean;
  leaderPriorityOf: (nodeId: number) => number;
  readonly pods: Pods | undefined;
  readonly #options: ClusterOptions;
  readonly #initialMembers: readonly number[];
  readonly #releases: RandomStream;
  #nextHostId = 1;

  constructor(options: ClusterOptions) {
    this.#options = options;
    this.world = options.world;
    this.leaderPriorityOf = options.leaderPriorityOf ?? (() => 0);
    this.isMultiRegion = options.regions > 1;
    this.#releases = new RandomStream(options.seed, STREAMS.releases);
    this.network = new Network(
      options.world,
      new RandomStream(options.seed, STREAMS.network),
      (nodeId) => this.hosts.get(nodeId)?.transport,
    );
    this.#initialMembers = Array.from({ length: options.nodes }, (_, at) => at + 1);
    for (const _ of this.#initialMembers) this.#createHost(this.#initialMembers);
    for (let regionId = 1; regionId <= options.regions; regionId++) this.#createRegion(regionId);
    this.pods = options.autoJoin
      ? new Pods(this, this.#initialMembers, new RandomStream(options.seed, STREAMS.lifecycle))
      : undefined;
    if (options.autoJoin) this.region(1).oracle.requests.isEnabled = false;
    // Stagger node startup, as in a real deployment.
    const { startsWithinUs } = options.world.environment;
    const random = new RandomStream(options.seed, STREAMS.bootstrap);
    for (const host of this.hosts.values()) {
      this.world.schedule(random.below(startsWithinUs), () => host.start());
    }
  }

  /** The highest application version that is deployed. */
  get newestVersion(): number {
    return Math.max(0, ...[...this.hosts.values()].map(({ release }) => release.version));
  }

  /** Whether the cluster has a sole initial member. */
  get beganAlone(): boolean {
    return this.#initialMembers.length === 1;
  }

  region(regionId: number): SimRegion {
    return this.regions[regionId - 1];
  }

  /** Returns the peer ID of a region's first or latest replica on a node. */
  peerOn(regionId: number, nodeId: number, isFirst = true): PeerId {
    const latest = isFirst ? undefined : this.hosts.get(nodeId)?.replicas.get(regionId);
    return latest?.peerId ?? nodeId + (regionId - 1) * PEER_ID_STRIDE;
  }

  nodeOf(regionId: number, peerId: PeerId): number {
    const nodeId = peerId % SUCCESSOR_STRIDE - (regionId - 1) * PEER_ID_STRIDE;
    return this.hosts.has(nodeId) ? nodeId : 0;
  }

  /** Returns the node that hosts a replica. */
  hostOf(replica: Replica): Host {
    return this.hosts.get(replica.nodeId)!;
  }

  /** Whether a replica is running and has not been removed. */
  isLive(replica: Replica): boolean {
    return this.hostOf(replica).isUp && replica.peer !== undefined && !replica.isRetired;
  }

  /**
   * Returns the unpaused leader with the highest term. This includes replicas awaiting replacement
   * after disk loss, since a learner that lost its disk may have been promoted and elected.
   */
  leaderOf(region: SimRegion): Replica | undefined {
    let leader: Replica | undefined;
    for (const replica of region.allReplicas.values()) {
      if (replica.peer?.state !== "leader" || !this.isLive(replica)) continue;
      if (!this.hostOf(replica).isAwake) continue;
      if (leader === undefined || replica.peer.term > leader.peer!.term) leader = replica;
    }
    return leader;
  }

  /** Heals the network, and repairs and starts every node that is not lost. */
  heal(): void {
    this.network.heal();
    this.pods?.heal();
    for (const host of this.hosts.values()) {
      host.crashPoint = undefined;
      host.clock.rate = 1;
      host.disk.repair();
      host.snapshotFaults.repair();
      host.start();
    }
  }

  /** Returns a region's running replicas that have their disks. */
  liveReplicas({ replicas }: SimRegion): Replica[] {
    return [...replicas.values()].filter((replica) => this.isLive(replica));
  }

  /** Calls a method of a replica's node, in the replica's region. */
  call<Value>(through: Replica, call: NodeCall<Value>): Outcome<Value> {
    return this.hostOf(through).call({ regionId: through.regionId, ...call });
  }

  /** Issues a linearizable read that is not recorded in the client history. */
  probe(replica: Replica, timeoutMs: number = PROBE_TIMEOUT_MS): Outcome<unknown> {
    const floor = replica.oracle.commitIndex;
    return this.call(replica, {
      name: "read",
      timeoutMs,
      run: (node, options) => node.read(options),
      resolve: ({ index }) => inspectRead(replica, index, floor),
    });
  }

  /** Proposes a command that is not recorded in the client history. */
  propose(replica: Replica, command: Uint8Array, timeoutMs: number): Attempt {
    const attempt = replica.oracle.propose(command);
    this.call(replica, {
      name: "propose",
      timeoutMs,
      run: (node, options) => node.propose(attempt.command, options),
    });
    return attempt;
  }

  /** Asks a replica to transfer the leadership. */
  transfer(through: Replica, to: PeerId, signal?: AbortSignal): void {
    this.call(through, {
      name: `transferLeader(${to})`,
      signal,
      run: (node, options) => node.transferLeader(to, options),
    });
  }

  /**
   * Creates an empty replica that waits to be added to the region: on a running node that has none,
   * or else on a new node.
   */
  join(region: SimRegion): Replica {
    const free = this.isMultiRegion ? this.#freeHost(region) : undefined;
    const host = free ?? this.#createHost([]);
    const replica = this.#createReplica(region, host, free === undefined);
    if (free === undefined) host.start();
    else host.reconcile();
    return replica;
  }

  /** Creates a pod's host, with an empty replica. */
  addHost(id: number, pod: NamedReplica): Host {
    const host = this.#createHost([], id);
    host.pod = pod;
    this.#createReplica(this.region(1), host, true);
    return host;
  }

  /** Destroys a member's replica. The operator repeats the request if the node crashes. */
  doom(replica: Replica): void {
    replica.isDoomed = true;
    this.region(replica.regionId).replicas.delete(replica.peerId);
    this.hostOf(replica).reconcile();
  }

  #freeHost({ regionId, oracle }: SimRegion): Host | undefined {
    return [...this.hosts.values()].find((host) => {
      if (!host.isUp || host.isCorrupted || host.isWiped || host.isChanging) return false;
      const replica = host.replicas.get(regionId);
      return replica === undefined || (replica.isDestroyed && oracle.removed.has(replica.peerId));
    });
  }

  /** Permanently destroys a node and its disk. */
  lose(host: Host): void {
    host.crash(false);
    host.isLost = true;
    this.diskLost(host);
  }

  /**
   * Crashes a node and erases its disk, keeping its startup options. The node counts as lost until
   * it is readmitted, which is possible if the cluster was not yet bootstrapped.
   */
  forget(host: Host): void {
    if (!this.isBootstrappedWithout(host)) {
      this.world.coverage.add("disks lost before bootstrap");
    }
    host.crash(false);
    this.diskLost(host);
    host.contents.bootstrap = undefined;
    host.contents.snapshots.clear();
    host.contents.tombstones.clear();
    host.isWiped = true;
    for (const replica of host.replicas.values()) replica.forget();
  }

  /** Whether a healthy initial member other than `host` has completed bootstrap. */
  isBootstrappedWithout(host: Host): boolean {
    if (this.pods !== undefined) return this.pods.mayLose(host.pod!.name);
    return this.#initialMembers.some((id) => {
      const { isLost, isCorrupted, hasBootstrapped } = this.hosts.get(id)!;
      return id !== host.id && !isLost && !isCorrupted && hasBootstrapped;
    });
  }

  /**
   * Whether bootstrap can be repeated if the only bootstrapped member loses its disk. Requires that
   * no initial member is lost and that no joining node has learned, or may be learning, the cluster
   * identity.
   */
  get canBootstrapAgain(): boolean {
    if (this.pods?.hasCommitted || this.beganAlone) return false;
    const hosts = [...this.hosts.values()];
    const [initialMembers, joining] = [true, false].map((isInitial) =>
      hosts.filter(({ id }) => this.#initialMembers.includes(id) === isInitial)
    );
    const isBootstrapped = initialMembers.some(({ hasBootstrapped }) => hasBootstrapped);
    return initialMembers.every(({ isLost }) => !isLost) &&
      joining.every(({ hasBootstrapped, isRunning }) =>
        !hasBootstrapped && !(isBootstrapped && isRunning)
      );
  }

  hostedMachine(options: MachineOptions): DurableStateMachine {
    return createMachine(options);
  }

  started(host: Host): void {
    if (!this.#initialMembers.includes(host.id)) return;
    for (const replica of host.replicas.values()) {
      if (!replica.isDoomed) this.region(replica.regionId).replicas.set(replica.peerId, replica);
    }
  }

  /** Ends a process while its OS stays up, so that the other nodes find it gone. */
  kill(host: Host): void {
    if (!host.isRunning) return;
    host.crash(true);
    const links = cutLinks([...this.hosts.keys()].filter((id) => id !== host.id), [host.id], "out");
    this.network.refuse(links.filter(([from, to]) => this.network.link(to, from).cuts === 0));
  }

  stopped(host: Host): void {
    for (const region of this.regions) region.clients.hostEnded(host);
  }

  diskLost(host: Host): void {
    this.world.log?.(`node ${host.id} has lost its disk`);
    for (const replica of host.replicas.values()) {
      this.region(replica.regionId).replicas.delete(replica.peerId);
    }
  }

  #createHost(initialMembers: readonly number[], id = this.#nextHostId++): Host {
    const random = new RandomStream(this.#options.seed, STREAMS.hosts + 16 * id);
    const host = new Host(id, this.world, random, this, initialMembers);
    // In runs with upgrades, nodes start at mixed versions, so a new one may be too old.
    if (this.world.environment.faultWeights[FAULT_KINDS.indexOf("upgrade")] > 0) {
      const newest = Math.max(1, this.newestVersion);
      host.release.version = this.#releases.hits(200) ? newest - 1 : newest;
    }
    this.hosts.set(id, host);
    return host;
  }

  #createRegion(regionId: number): void {
    const ids = [...this.hosts.keys()].map((id) => this.peerOn(regionId, id));
    const confState = createConfState({ voters: ids });
    const { coverage, environment } = this.world;
    const sessions = new SessionOracle(coverage, environment.sessionLimits ?? SESSION_LIMITS);
    const oracle = new RegionOracle(INITIAL_INDEX, confState, sessions);
    const { world, seed, createWorkload, clients: count } = this.#options;
    const clients = new Clients({
      world,
      oracle,
      regionId,
      random: new RandomStream(seed, STREAMS.clients + 16 * regionId),
      workload: createWorkload(),
      count,
      pauses: this.isMultiRegion,
      hosts: () => this.#liveHosts(regionId),
    });
    const region = { regionId, oracle, clients, replicas: new Map(), allReplicas: new Map() };
    this.regions.push(region);
    const initial = { index: INITIAL_INDEX, term: INITIAL_TERM, confState };
    for (const host of this.hosts.values()) {
      this.#createReplica(region, host, regionId === 1, initial);
    }
  }

  #liveHosts(regionId: number): Host[] {
    return [...this.hosts.values()].filter(({ replicas }) => {
      const replica = replicas.get(regionId);
      return replica !== undefined && this.isLive(replica);
    });
  }

  #createReplica(
    region: SimRegion,
    host: Host,
    isConfigured: boolean,
    initial = { index: 0, term: 0, confState: createConfState() },
  ): Replica {
    const { regionId, oracle } = region;
    const previous = host.replicas.get(regionId)?.peerId;
    const peerId = previous === undefined
      ? this.peerOn(regionId, host.id)
      : previous + SUCCESSOR_STRIDE;
    const replica = new Replica({
      world: this.world,
      random: new RandomStream(this.#options.seed, STREAMS.hosts + 16 * peerId + 1),
      oracle,
      regionId,
      nodeId: host.id,
      peerId,
      image: new LogImage(initial),
      isConfigured,
      createMachine: this.#options.createMachine,
    });
    host.replicas.set(regionId, replica);
    region.replicas.set(peerId, replica);
    region.allReplicas.set(peerId, replica);
    return replica;
  }
}
