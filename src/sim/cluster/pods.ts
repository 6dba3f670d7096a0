/**
 * Automatic membership: named replicas that share one configuration, and the operator and oracles
 * for them. A `Host` has one node ID, so a pod moves to a new `Host` whenever it is assigned an ID.
 *
 * @module
 */

import {
  INITIAL_INDEX,
  type NamedReplica,
  type PeerEffects,
  type PeerEvent,
  type Placement,
  requestInit,
} from "../../node/mod.ts";
import { decodeConfChange, type MemberRecord, toConfChangeV2 } from "../../raft/mod.ts";
import type { RegionOracle } from "../checks/region_oracle.ts";
import { violated } from "../errors.ts";
import type { RandomStream } from "../world/random.ts";
import type { World } from "../world/world.ts";
import type { Host, PodHandler } from "./host.ts";
import type { HostTransport } from "./host_transport.ts";
import type { Replica } from "./replica.ts";

/** First ID of the hosts of pods that have no node ID yet. */
const UNASSIGNED_ID = 500;

/** Maximum number of distinct names. */
const NAMES_MAX = 6;

/** Per-mille probability that a pod crashes about when it stores its new ID. */
const CRASH_PER_MILLE = 200;

/** Maximum factor by which a simulated clock runs fast. */
const CLOCK_RATE_MAX = 2;

/** Host name of the pods' headless service. */
const SERVICE = "pods";

function addressOf(name: string): string {
  return `${name}.${SERVICE}:1`;
}

/** Cluster services used by the pods. */
interface PodCluster {
  readonly world: World;
  readonly hosts: ReadonlyMap<number, Host>;
  region(regionId: number): { readonly oracle: RegionOracle };
  /** Returns the leader of a region that `region` returned. */
  leaderOf(region: { readonly oracle: RegionOracle }): Replica | undefined;
  addHost(id: number, pod: NamedReplica): Host;
  lose(host: Host): void;
  diskLost(host: Host): void;
}

/** The pods of a cluster with one region. */
export class Pods implements PodHandler {
  readonly #cluster: PodCluster;
  readonly #initial: readonly MemberRecord[];
  /** Virtual time at which each replica last processed a message from each peer. */
  readonly #heard = new Map<Replica, Map<number, number>>();
  readonly #random: RandomStream;
  #hasFaults: boolean;
  #nextId = UNASSIGNED_ID;
  /** The identity under which an entry was committed. */
  #identity: string | undefined;

  constructor(cluster: PodCluster, initialIds: readonly number[], random: RandomStream) {
    this.#random = random;
    this.#hasFaults = cluster.world.environment.faultIntervalUs !== Infinity;
    this.#cluster = cluster;
    this.#initial = initialIds.map((id) => {
      return { peerId: id, nodeId: id, name: `pod-${id}`, address: addressOf(`pod-${id}`) };
    });
    for (const { nodeId, name } of this.#initial) cluster.hosts.get(nodeId)!.pod = this.#pod(name!);
  }

  /** The hosts of the existing pods, oldest first. */
  get hosts(): Host[] {
    return [...this.#cluster.hosts.values()].filter(({ isLost }) => !isLost);
  }

  /** Whether the cluster has committed an entry. */
  get hasCommitted(): boolean {
    return this.#cluster.region(1).oracle.commitIndex > INITIAL_INDEX;
  }

  /** Ends the crashes of pods that have just been assigned an ID. */
  heal(): void {
    this.#hasFaults = false;
  }

  /** Returns the transport that an address resolves to: that of the newest pod that is running. */
  at(address: string): HostTransport | undefined {
    return this.hosts.findLast((host) => host.pod!.address === address && host.isRunning)
      ?.transport;
  }

  /** Starts a pod with an empty disk, under a name that no pod has. */
  scaleUp(random: RandomStream): void {
    const names = Array.from(
      { length: Math.max(NAMES_MAX, this.#initial.length) },
      (_, at) => `pod-${at + 1}`,
    );
    const free = names.filter((name) => this.#named(name).length === 0);
    if (free.length === 0) return;
    const name = random.pick(free);
    if (this.#isInitial(name) && !this.isAnchoredWithout(name)) return;
    this.#cluster.world.coverage.add("pods added");
    this.#start(this.#pod(name));
  }

  /** Starts a second pod with the name of another, at the same address or its own. */
  duplicate(random: RandomStream): void {
    const { name, address } = random.pick(this.hosts).pod!;
    if (!this.hasCommitted || this.#named(name).length > 1 || !this.isAnchoredWithout(name)) return;
    this.#cluster.world.coverage.add("pods that claim a used name");
    this.#start(this.#pod(name, random.hits(500) ? address : `twin-${this.#nextId}:1`));
  }

  /**
   * Recreates the pods of members that have none, with empty disks. After the faults, also deletes
   * each pod whose name belongs to a healthy voter.
   */
  repair(canLose: (host: Host) => boolean): void {
    if (!this.hasCommitted) this.#init();
    const region = this.#cluster.region(1);
    const records = this.#cluster.leaderOf(region)?.peer?.members.records ?? this.#initial;
    const { voters, learners } = region.oracle.configuration;
    const members = [...voters, ...learners];
    for (const id of members) {
      const name = this.#cluster.hosts.get(id)?.pod?.name ??
        records.find(({ peerId }) => peerId === id)?.name;
      if (name !== undefined && this.#named(name).length === 0) this.#start(this.#pod(name));
    }
    const { removedNames = [] } = this.#cluster.leaderOf(region)?.peer?.members ?? {};
    for (const host of this.hosts) {
      const isWaiting = !host.holdsMember && !members.includes(host.id);
      if (isWaiting && removedNames.includes(host.pod!.name)) this.#cluster.lose(host);
    }
    if (this.#hasFaults) return;
    for (const host of this.hosts) {
      const isSpare = this.#named(host.pod!.name).some((other) =>
        other !== host && other.isUp && voters.includes(other.id)
      );
      if (!isSpare || voters.includes(host.id)) continue;
      // A pod that still waits for an ID has nothing to lose.
      const isWaiting = !host.holdsMember && !members.includes(host.id);
      if (isWaiting || canLose(host)) this.#cluster.lose(host);
    }
  }

  /**
   * Whether an initial member of another name has its data. That prevents a second bootstrap under
   * any network fault.
   */
  isAnchoredWithout(name: string): boolean {
    return this.hosts.some((host) => {
      const other = host.pod!.name;
      return other !== name && this.#isInitial(other) && this.#named(other).length === 1 &&
        host.pod!.address === addressOf(other) && !host.isCorrupted && host.holdsMember;
    });
  }

  /** Moves a pod to the host of the ID that the leader assigned. */
  joined(from: Host, placement: Placement): void {
    const { nodeId, join } = placement;
    if (!join) violated("one-bootstrap", `${from.pod!.name} bootstraps again as node ${nodeId}`);
    if (this.#cluster.hosts.has(nodeId)) violated("unique-peers", `ID ${nodeId} is assigned twice`);
    this.#cluster.world.coverage.add("IDs assigned to pods");
    this.#cluster.lose(from);
    const host = this.#cluster.addHost(nodeId, from.pod!);
    host.release = from.release;
    host.start(placement);
    if (!this.#hasFaults || !this.#random.hits(CRASH_PER_MILLE)) return;
    const { world } = this.#cluster;
    world.schedule(this.#random.below(2 * world.environment.diskMaxUs), () => {
      if (!this.#hasFaults) return;
      host.crash(false);
      host.start();
    });
  }

  /** Checks that only one identity ever commits, even if no node of the first is left running. */
  identified(host: Host, identity: string): void {
    if (!this.hasCommitted) this.#identity = identity;
    if (this.#identity === identity) return;
    violated("one-bootstrap", `node ${host.id} belongs to a second cluster ${identity}`);
  }

  /** Checks that a leader displaces no member that responds, and that learners do not pile up. */
  inspect(replica: Replica, events: readonly PeerEvent[], { appends }: PeerEffects): void {
    const { now, environment: { electionTick, tickUs }, coverage } = this.#cluster.world;
    const heard = this.#heard.get(replica) ?? new Map<number, number>();
    this.#heard.set(replica, heard);
    for (const event of events) {
      if (event.type === "messages") {
        for (const { from } of event.messages) heard.set(from, now);
      }
    }
    const peer = replica.peer!;
    if (peer.state !== "leader") return;
    for (const { type, command, term } of appends.flatMap(({ write }) => write.entries ?? [])) {
      if (type === "normal" || term !== peer.term) continue;
      const names = peer.status().learners.map((id) => peer.recordOf(id)?.name);
      if (new Set(names).size < names.length) {
        violated("unique-peers", `learners pile up: ${names}`);
      }
      const { changes } = toConfChangeV2(decodeConfChange(type, command));
      if (changes.length !== 2) continue;
      coverage.add("voters replaced by their namesake");
      const silentUs = now - (heard.get(changes[0].peerId) ?? -Infinity);
      if (silentUs >= (electionTick >> 1) * tickUs / CLOCK_RATE_MAX) continue;
      violated(
        "unique-peers",
        `${replica.name} displaces ${changes[0].peerId}, heard ${silentUs} µs ago`,
      );
    }
  }

  /** Returns the reason why the pods are not exactly the voters, if they are not. */
  divergence(): string | undefined {
    const { voters, learners } = this.#cluster.region(1).oracle.configuration;
    if (learners.length > 0) return `peer ${learners[0]} is still a learner`;
    // A wiped pod keeps the ID of its former voter until it is assigned another.
    const waiting = this.hosts.find(({ isUp }) => !isUp);
    if (waiting !== undefined) return `${waiting.pod!.name} has not joined`;
    const ids = this.hosts.map(({ id }) => id).sort((a, b) => a - b);
    return `${ids}` === `${voters}` ? undefined : `the pods are ${ids}, but the voters ${voters}`;
  }

  #init(): void {
    const { transport } = this.hosts.find(({ isRunning }) => isRunning) ?? {};
    if (transport !== undefined) void requestInit(transport, this.#initial[0].address!, false);
  }

  #start(pod: NamedReplica): void {
    const host = this.#cluster.addHost(this.#nextId++, pod);
    this.#cluster.diskLost(host);
    host.start();
  }

  #pod(name: string, address = addressOf(name)): NamedReplica {
    return { cluster: "simulated", members: this.#initial, name, address };
  }

  #named(name: string): Host[] {
    return this.hosts.filter(({ pod }) => pod!.name === name);
  }

  #isInitial(name: string): boolean {
    return this.#initial.some((member) => member.name === name);
  }
}
