/**
 * The simulated cluster: nodes, the regions they host, and the network between them. Nodes come and
 * go; a peer id is used once.
 *
 * @module
 */

import { INITIAL_INDEX, INITIAL_TERM, SESSION_LIMITS } from "../../node/mod.ts";
import { type ConfState, createConfState, type PeerId } from "../../raft/mod.ts";
import { Chance } from "../world/random.ts";
import { Clients } from "../workload/clients.ts";
import { Host, type HostHandler } from "./host.ts";
import { LogImage } from "../../storage/log_image.ts";
import type { SimStateMachine, Workload } from "../workload/machine.ts";
import { Network, type NetworkHandler } from "./network.ts";
import type { Packet } from "./packet.ts";
import { ProbeRead } from "../workload/calls.ts";
import { RegionOracle } from "../checks/region_oracle.ts";
import { Replica } from "./replica.ts";
import { SessionOracle } from "../checks/session_oracle.ts";
import type { World } from "../world/world.ts";

/** Peer ids of region r are node ids plus (r - 1) times this. */
const PEER_ID_STRIDE = 1000;

const PROBE_TIMEOUT_MS = 2_000;

/** The streams of chance of a run. */
export const STREAMS = {
  environment: 0,
  network: 1,
  hosts: 2,
  clients: 3,
  bootstrap: 4,
  faults: 1000,
} as const;

/** A region: its replicas, its clients, and the oracle about it. */
export interface SimRegion {
  readonly regionId: number;
  readonly oracle: RegionOracle;
  /** The replicas by peer id; those on lost disks are missing. */
  readonly replicas: Map<PeerId, Replica>;
  /** All replicas there ever were. */
  readonly everyReplica: Map<PeerId, Replica>;
  readonly clients: Clients;
}

/** What a cluster is made of. */
export interface ClusterParts {
  readonly world: World;
  readonly seed: number;
  readonly nodes: number;
  readonly regions: number;
  readonly clients: number;
  readonly createMachine: () => SimStateMachine;
  readonly createWorkload: () => Workload;
}

/** All nodes and regions of a run. */
export class Cluster implements HostHandler, NetworkHandler {
  readonly world: World;
  readonly network: Network;
  readonly hosts = new Map<number, Host>();
  readonly regions: SimRegion[] = [];
  readonly #parts: ClusterParts;
  readonly #founders: readonly number[];
  #nextHostId = 1;

  constructor(parts: ClusterParts) {
    this.#parts = parts;
    this.world = parts.world;
    this.network = new Network(parts.world, new Chance(parts.seed, STREAMS.network), this);
    this.#founders = Array.from({ length: parts.nodes }, (_, at) => at + 1);
    for (const _ of this.#founders) this.#createHost(this.#founders);
    for (let regionId = 1; regionId <= parts.regions; regionId++) this.#createRegion(regionId);
    // Machines are never switched on at one moment.
    const { startsWithinUs } = parts.world.environment;
    const chance = new Chance(parts.seed, STREAMS.bootstrap);
    for (const host of this.hosts.values()) {
      this.world.schedule(chance.below(startsWithinUs), () => host.start());
    }
  }

  /** The region with this id. */
  region(regionId: number): SimRegion {
    return this.regions[regionId - 1];
  }

  replicasOf(regionId: number): ReadonlyMap<PeerId, Replica> {
    return this.region(regionId).everyReplica;
  }

  /** The replica of a region that lives on a node. */
  peerOn(regionId: number, nodeId: number): PeerId {
    return nodeId + (regionId - 1) * PEER_ID_STRIDE;
  }

  nodeOf(regionId: number, peerId: PeerId): number {
    const nodeId = peerId - (regionId - 1) * PEER_ID_STRIDE;
    return this.hosts.has(nodeId) ? nodeId : 0;
  }

  /** The node that a replica lives on. */
  hostOf(replica: Replica): Host {
    return this.hosts.get(replica.nodeId)!;
  }

  /** Whether a replica's process runs, and it has not left the group for good. */
  isLive(replica: Replica): boolean {
    return this.hostOf(replica).isUp && !replica.isRetired;
  }

  /**
   * The leader of a region with the highest term, if its process is awake. It may be one that came back
   * without its data, as a learner, and was promoted: operators still replace it.
   */
  leaderOf(region: SimRegion): Replica | undefined {
    let leader: Replica | undefined;
    for (const replica of region.everyReplica.values()) {
      if (replica.peer?.state !== "leader" || !this.isLive(replica)) continue;
      if (!this.hostOf(replica).isAwake) continue;
      if (leader === undefined || replica.peer.term > leader.peer!.term) leader = replica;
    }
    return leader;
  }

  /** Asks a member for a linearizable read, apart from all clients. */
  probe(region: SimRegion, replica: Replica): ProbeRead {
    const host = this.hostOf(replica);
    const deadline = host.clock.nowMs + PROBE_TIMEOUT_MS;
    const probe = new ProbeRead(replica, region.oracle.commitIndex, deadline);
    host.read(region.regionId, probe.request);
    return probe;
  }

  /** A new node with an empty replica of a region, which waits to be added. */
  join(region: SimRegion): Replica {
    const host = this.#createHost([]);
    const replica = this.#createReplica(region, host, 0, createConfState());
    host.start();
    return replica;
  }

  /** The disk of a node is lost: its peers are never used again. */
  lose(host: Host): void {
    host.crash(false);
    host.isLost = true;
    this.refused(host);
  }

  /**
   * The disk of a node is lost, and it comes back with an empty one, by the same command line. It counts as
   * lost until it takes part again, as it may where nobody took part before.
   */
  forget(host: Host): void {
    if (!this.isBootstrappedWithout(host)) {
      this.world.coverage.add("disks lost before the cluster was founded");
    }
    host.crash(false);
    this.refused(host);
    host.contents.bootstrap = undefined;
    host.contents.snapshots.clear();
    for (const replica of host.replicas.values()) replica.forget();
  }

  /** Whether another founder than `host` knows that the cluster is founded, and can tell the rest. */
  isBootstrappedWithout(host: Host): boolean {
    return this.#founders.some((id) => {
      const { isLost, isCorrupted, hasBootstrapped } = this.hosts.get(id)!;
      return id !== host.id && !isLost && !isCorrupted && hasBootstrapped;
    });
  }

  /**
   * Whether a cluster that no other founder takes part in can still be founded on another disk: nobody is gone
   * for good, and no node that joins was told of the bootstrap. One that runs may be told just now.
   */
  get mayBeBootstrappedAnew(): boolean {
    const hosts = [...this.hosts.values()];
    const [founders, joining] = [true, false].map((founds) =>
      hosts.filter(({ id }) => this.#founders.includes(id) === founds)
    );
    const isBootstrapped = founders.some(({ hasBootstrapped }) => hasBootstrapped);
    return founders.every(({ isLost }) => !isLost) &&
      joining.every(({ hasBootstrapped, isRunning }) =>
        !hasBootstrapped && !(isBootstrapped && isRunning)
      );
  }

  began(host: Host): void {
    if (!this.#founders.includes(host.id)) return;
    for (const replica of host.replicas.values()) {
      this.region(replica.regionId).replicas.set(replica.peerId, replica);
    }
  }

  deliver(packet: Packet): void {
    this.hosts.get(packet.to)?.transport?.receive(packet);
  }

  unreachable(from: number, to: number): void {
    this.hosts.get(from)?.transport?.deliver((handler) => handler.unreachable(to));
  }

  proposalsUnsent({ from, to, batch }: Packet): void {
    this.hosts.get(from)?.transport?.deliver((handler) => {
      for (const item of batch) handler.proposalUnsent!(to, item);
    });
  }

  ended(host: Host): void {
    for (const region of this.regions) region.clients.hostEnded(host);
  }

  refused(host: Host): void {
    if (this.world.trace.verbose) this.world.line(`node ${host.id} has lost its disk`);
    for (const replica of host.replicas.values()) {
      this.region(replica.regionId).replicas.delete(replica.peerId);
    }
  }

  #createHost(founders: readonly number[]): Host {
    const id = this.#nextHostId++;
    const chance = new Chance(this.#parts.seed, STREAMS.hosts + 16 * id);
    const host = new Host(id, this.world, chance, this, founders);
    this.hosts.set(id, host);
    return host;
  }

  #createRegion(regionId: number): void {
    const ids = [...this.hosts.keys()].map((id) => this.peerOn(regionId, id));
    const confState = createConfState({ voters: ids });
    const { coverage, environment } = this.world;
    const sessions = new SessionOracle(coverage, environment.sessionLimits ?? SESSION_LIMITS);
    const oracle = new RegionOracle(INITIAL_INDEX, confState, sessions);
    const replicas = new Map<PeerId, Replica>();
    const { world, seed, createWorkload, clients: count } = this.#parts;
    const clients = new Clients({
      world,
      oracle,
      regionId,
      chance: new Chance(seed, STREAMS.clients + 16 * regionId),
      workload: createWorkload(),
      count,
      hosts: () => this.#awakeHosts(regionId),
    });
    const region = {
      regionId,
      oracle,
      replicas,
      everyReplica: new Map<PeerId, Replica>(),
      clients,
    };
    this.regions.push(region);
    for (const host of this.hosts.values()) {
      this.#createReplica(region, host, INITIAL_INDEX, confState);
    }
  }

  #awakeHosts(regionId: number): Host[] {
    const hosts: Host[] = [];
    for (const host of this.hosts.values()) {
      const replica = host.replicas.get(regionId);
      if (host.isUp && replica !== undefined && !replica.isRetired) hosts.push(host);
    }
    return hosts;
  }

  #createReplica(region: SimRegion, host: Host, index: number, confState: ConfState): Replica {
    const { regionId, oracle } = region;
    const term = index === 0 ? 0 : INITIAL_TERM;
    const peerId = this.peerOn(regionId, host.id);
    const replica = new Replica({
      world: this.world,
      chance: new Chance(this.#parts.seed, STREAMS.hosts + 16 * peerId + 1),
      oracle,
      regionId,
      nodeId: host.id,
      peerId,
      image: new LogImage({ index, term, confState }),
      createMachine: this.#parts.createMachine,
    });
    host.replicas.set(regionId, replica);
    region.replicas.set(peerId, replica);
    region.everyReplica.set(peerId, replica);
    return replica;
  }
}
