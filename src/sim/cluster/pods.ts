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
import { decodeConfChange, toConfChangeV2 } from "../../raft/mod.ts";
import type { MemberRecord } from "../../base/members.ts";
import type { RegionOracle } from "../checks/region_oracle.ts";
import { nameOf, RoleOracle } from "../checks/role_oracle.ts";
import { InvariantViolation, violated } from "../errors.ts";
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

/** Ticks after which an `init` has ended, because each of its requests has timed out. */
const INIT_TICKS = 30;

/** Returns the peer address of the pod with a name. */
export function addressOf(name: string): string {
  return `${name}.pods:1`;
}

/** Cluster services used by the pods. */
interface PodCluster {
  readonly world: World;
  readonly hosts: ReadonlyMap<number, Host>;
  region(regionId: number): { readonly oracle: RegionOracle };
  addHost(id: number, pod: NamedReplica): Host;
  lose(host: Host): void;
  diskLost(host: Host): void;
}

/** The pods of a cluster with one region. */
export class Pods implements PodHandler {
  readonly roles: RoleOracle;
  /** The names that pods may have. */
  readonly names: readonly string[];
  /** Called at times while faults last, when a pod has just begun to run as a learner. */
  onJoined: (host: Host, random: RandomStream) => void = () => {};
  readonly #cluster: PodCluster;
  readonly #initial: readonly MemberRecord[];
  /** Each replica's ticks, and when it last processed a message from each peer. */
  readonly #heard = new Map<
    Replica,
    { ticks: number; peers: Map<number, { timeUs: number; ticks: number }> }
  >();
  /** Addresses that do not resolve, for all callers or for those listed. */
  readonly #outages = new Set<{ address: string; callers?: readonly string[] }>();
  readonly #random: RandomStream;
  #hasFaults: boolean;
  /** Virtual time until which an `init` may be in progress. */
  #initUntil = 0;
  #nextId = UNASSIGNED_ID;
  /** The identity under which an entry was committed. */
  #identity: string | undefined;

  constructor(cluster: PodCluster, initialIds: readonly number[], random: RandomStream) {
    this.#random = random;
    this.#hasFaults = cluster.world.hasFaults;
    this.#cluster = cluster;
    this.#initial = initialIds.map((id) => {
      return { peerId: id, nodeId: id, name: `pod-${id}`, address: addressOf(`pod-${id}`) };
    });
    for (const { nodeId, name } of this.#initial) cluster.hosts.get(nodeId)!.pod = this.#pod(name!);
    const length = Math.max(NAMES_MAX, initialIds.length);
    this.names = Array.from({ length }, (_, at) => `pod-${at + 1}`);
    this.roles = cluster.region(1).oracle.roles = new RoleOracle(this.#initial);
  }

  /** The hosts of the existing pods, oldest first. */
  get hosts(): Host[] {
    return [...this.#cluster.hosts.values()].filter(({ isLost }) => !isLost);
  }

  /** Whether the cluster has committed an entry. */
  get hasCommitted(): boolean {
    return this.#cluster.region(1).oracle.commitIndex > INITIAL_INDEX;
  }

  /** Ends the crashes of pods that have just been assigned an ID, and the failing lookups. */
  heal(): void {
    this.#outages.clear();
    this.#hasFaults = false;
  }

  /** Returns the transport that an address resolves to: that of the newest pod that is running. */
  at(address: string, from: Host): HostTransport | undefined {
    for (const outage of this.#outages) {
      if (outage.address !== address || outage.callers?.includes(from.pod!.name) === false) {
        continue;
      }
      return void this.#cluster.world.coverage.add("failed lookups");
    }
    return this.hosts.findLast((host) => host.pod!.address === address && host.isRunning)
      ?.transport;
  }

  /** Returns the name of a current member. */
  nameOf(id: number): string | undefined {
    const member = this.roles.members.find(({ peerId }) => peerId === id);
    return member && nameOf(member);
  }

  /** Returns a learner that the operator has added, but that no pod can claim. */
  unclaimable(leader: number): number | undefined {
    const { members } = this.roles;
    const { hosts } = this.#cluster;
    return members.find((learner) => {
      const name = nameOf(learner);
      const other = members.find((each) => each !== learner && each.name === name);
      if (other === undefined || hosts.has(learner.peerId)) return false;
      // The pod at the learner's address has a name that is in use elsewhere.
      if (other.peerId !== learner.replaces) {
        return !learner.name && (hosts.get(other.peerId)?.pod ?? other).address !== learner.address;
      }
      // The pod knows no address but its own, which it has taken from the leader.
      return other.peerId === leader && !this.#isAnchoredWithout(name);
    })?.peerId;
  }

  /** Makes the lookups of a pod's address fail for a while. */
  failLookups(random: RandomStream): void {
    const callers = random.hits(500) ? this.names.filter(() => random.hits(500)) : undefined;
    const outage = { address: random.pick(this.hosts).pod!.address, callers };
    this.#outages.add(outage);
    this.#cluster.world.schedule(
      random.between(30_000, 400_000),
      () => this.#outages.delete(outage),
    );
  }

  /** Runs `init` on random pods at once, unless no initial member could know of the cluster. */
  init(random: RandomStream): void {
    const { world } = this.#cluster;
    const isLate = this.hasCommitted;
    const running = this.hosts.filter(({ isRunning }) => isRunning);
    if (running.length === 0 || (isLate && !this.#isAnchoredWithout(""))) return;
    this.#initUntil = world.now + INIT_TICKS * world.environment.tickUs;
    do {
      const { address } = random.pick(running).pod!;
      requestInit(random.pick(running).transport!, address, false).then(({ refusal }) => {
        if (!isLate) return;
        if (refusal === "") violated("one-bootstrap", `${address} accepted a second init`);
        world.coverage.add("late inits refused");
      }).catch((error) => world.fail(error));
    } while (random.hits(500));
  }

  /** Starts a pod with an empty disk, under a name that no pod has. */
  scaleUp(random: RandomStream): void {
    const free = this.names.filter((name) => this.#named(name).length === 0);
    if (free.length === 0) return;
    const name = random.pick(free);
    if (!this.mayLose(name)) return;
    this.#cluster.world.coverage.add("pods added");
    this.#start(this.#pod(name));
  }

  /** Starts a second pod with the name of another, at the same address or its own. */
  duplicate(random: RandomStream): void {
    const { name, address } = random.pick(this.hosts).pod!;
    if (!this.hasCommitted || this.#named(name).length > 1 || !this.mayLose(name)) return;
    this.#cluster.world.coverage.add("pods that claim a used name");
    this.#start(this.#pod(name, random.hits(500) ? address : `twin-${this.#nextId}:1`));
  }

  /**
   * Creates the cluster, and the pods of members that have none. After the faults, also starts the
   * pods that replace a running namesake, and deletes those that cannot become members.
   */
  repair(canLose: (host: Host) => boolean): void {
    if (!this.hasCommitted) this.init(this.#random);
    const { members } = this.roles;
    const isMember = ({ id }: Host) => members.some(({ peerId }) => peerId === id);
    const awaited = members.filter((member) => member.replaces && !member.isSelfAdded).map(nameOf);
    for (const member of members) {
      const name = nameOf(member);
      const pods = this.#named(name);
      // Only the newest pod at an address is reachable there, so an older one cannot join.
      const newest = pods.findLast(({ pod }) => pod!.address === addressOf(name));
      const isAwaited = !this.#hasFaults && member.replaces && awaited.includes(name) &&
        newest?.isUp !== false && !pods.some(({ id }) => id === member.peerId);
      if (pods.length === 0 || isAwaited) this.#start(this.#pod(name));
    }
    if (this.#hasFaults) return this.#restartRemoved();
    const { voters } = this.#cluster.region(1).oracle.configuration;
    // A new name knows only the addresses of the initial members.
    const isReachable = this.#initial.some(({ address }) =>
      this.hosts.some((host) => host.pod!.address === address && isMember(host))
    );
    for (const host of this.hosts) {
      const { name } = host.pod!;
      const own = members.filter((member) => nameOf(member) === name);
      const others = this.#named(name).filter((other) => other !== host);
      // A learner that was added by its address does not admit a removed name at another.
      const isElsewhere = !host.isUp &&
        own.every((member) => !member.name && member.address !== host.pod!.address);
      // A removed replica runs until a member that it knows confirms its removal. If all of those
      // have been replaced since, only the operator can stop it.
      const known = host.isUp ? host.replicas.get(1)?.peer?.members.records : undefined;
      const isOrphaned = known !== undefined && known.length > 0 &&
        !known.some(({ peerId }) => members.some((member) => member.peerId === peerId));
      const isSpare = own.length === 0
        ? isOrphaned || (!host.isUp && (this.roles.isBarred(name) || !isReachable))
        : isElsewhere ||
          others.some((other) =>
            other.isUp && other.id === own.at(awaited.includes(name) ? -1 : 0)!.peerId
          );
      if (!isSpare || voters.includes(host.id)) continue;
      // A pod that still waits for an ID has nothing to lose, and a twin is never promoted.
      const isTwin = own.some((it) => it.peerId === host.id && it.isSelfAdded && it.replaces);
      if (
        (!host.holdsMember && !isMember(host)) || canLose(host) || (isTwin && voters.length < 3)
      ) {
        this.#cluster.lose(host);
      }
    }
  }

  /** Whether a pod may be empty without letting an `init` create a second cluster. */
  mayLose(name: string): boolean {
    const isInitOver = this.hasCommitted && this.#cluster.world.now > this.#initUntil;
    return isInitOver || this.#isAnchoredWithout(name);
  }

  /** Whether an initial member of another name has its data, and so makes every `init` fail. */
  #isAnchoredWithout(name: string): boolean {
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
    if (this.roles.members.some((each) => each.peerId === nodeId && !each.isSelfAdded)) {
      this.#cluster.world.coverage.add("added learners claimed by pods");
    }
    this.#cluster.lose(from);
    const host = this.#cluster.addHost(nodeId, from.pod!);
    host.release = from.release;
    host.start(placement);
    if (!this.#hasFaults) return;
    const { world } = this.#cluster;
    world.schedule(this.#random.below(3 * world.environment.tickUs), () => {
      if (this.#hasFaults && this.#random.hits(500)) this.onJoined(host, this.#random);
    });
    if (!this.#random.hits(CRASH_PER_MILLE)) return;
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
    const text = `node ${host.id} belongs to a second cluster ${identity}`;
    this.#cluster.world.fail(new InvariantViolation("one-bootstrap", text));
  }

  /**
   * Checks that a leader displaces no voter that responds, and adds none beside a dead one. The
   * operator's promotion needs only a live majority of the new voters.
   */
  inspect(replica: Replica, events: readonly PeerEvent[], { appends }: PeerEffects): void {
    const { now, environment: { electionTick, tickUs }, coverage } = this.#cluster.world;
    const heard = this.#heard.get(replica) ?? { ticks: 0, peers: new Map() };
    this.#heard.set(replica, heard);
    for (const event of events) {
      if (event.type === "tick") heard.ticks++;
      if (event.type !== "messages") continue;
      for (const { from } of event.messages) {
        heard.peers.set(from, { timeUs: now, ticks: heard.ticks });
      }
    }
    const peer = replica.peer!;
    if (peer.state !== "leader") return;
    for (const { type, command, term } of appends.flatMap(({ write }) => write.entries ?? [])) {
      if (type === "normal" || term !== peer.term) continue;
      const [first, second] = toConfChangeV2(decodeConfChange(type, command)).changes;
      const { voters } = replica.confState;
      if (first?.type === "add-node" && !voters.includes(first.peerId)) {
        const dead = voters.filter((id) =>
          id !== peer.id &&
          heard.ticks - (heard.peers.get(id)?.ticks ?? -Infinity) > 2 * electionTick
        );
        const learner = this.roles.members.find(({ peerId }) => peerId === first.peerId);
        const isRequested = learner !== undefined && [...this.roles.commands]
          .some(({ kind, name }) => kind === "promote" && name === nameOf(learner));
        if (dead.length > (isRequested ? voters.length / 2 : 0)) {
          violated("roles", `${replica.name} promotes ${first.peerId} while ${dead} is dead`);
        }
      }
      if (second?.type === "add-learner") coverage.add("learners succeeded by their namesake");
      if (second?.type !== "add-node") continue;
      const name = this.#cluster.hosts.get(second.peerId)!.pod!.name;
      if ([...this.roles.commands].some((command) => command.replaces && command.name === name)) {
        coverage.add("voters replaced by the operator");
        continue;
      }
      coverage.add("voters replaced by their namesake");
      const silentUs = now - (heard.peers.get(first.peerId)?.timeUs ?? -Infinity);
      if (silentUs >= (electionTick >> 1) * tickUs / CLOCK_RATE_MAX) continue;
      violated(
        "unique-peers",
        `${replica.name} displaces ${first.peerId}, heard ${silentUs} µs ago`,
      );
    }
  }

  /** Returns the reason why the pods are not exactly the members in their final roles, if so. */
  divergence(): string | undefined {
    const { members } = this.roles;
    const learner = members.find(({ becomesVoter }) => becomesVoter);
    if (learner !== undefined) return `peer ${learner.peerId} is still a learner`;
    // A wiped pod keeps the ID of its former voter until it is assigned another.
    const waiting = this.hosts.find(({ isUp }) => !isUp);
    if (waiting !== undefined) return `${waiting.pod!.name} has not joined`;
    const [pods, ids] = [this.hosts.map(({ id }) => id), members.map(({ peerId }) => peerId)]
      .map((list) => `${list.sort((a, b) => a - b)}`);
    return pods === ids ? undefined : `the pods are ${pods}, but the members ${ids}`;
  }

  /** Restarts the pods of removed names with empty disks, as an orchestrator would. */
  #restartRemoved(): void {
    for (const name of this.names) {
      if (!this.roles.isBarred(name) || this.#named(name).length > 0 || !this.mayLose(name)) {
        continue;
      }
      this.#cluster.world.coverage.add("pods of removed names started");
      this.#start(this.#pod(name));
    }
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
