/**
 * A simulated operator that requests membership changes from any member, keeping permanently lost
 * voters a minority. Requests are not awaited and may be aborted, lost, rejected or superseded.
 *
 * Changes that `Node` supports use its methods. The others (demotions and explicit joint
 * configurations) reach the leader as proposals forwarded by another member, as from raft-rs.
 *
 * @module
 */

import {
  type ConfChange,
  type ConfChangeSingle,
  type ConfChangeTransition,
  type ConfChangeV2,
  type ConfState,
  createEntry,
  createMessage,
  encodeConfChange,
  encodeConfChangeV2,
  type PeerId,
} from "../../raft/mod.ts";
import type { MemberChangeResult, Node, RequestOptions } from "../../node/mod.ts";
import { ConfChangeContext } from "../../proto/generated/raft.ts";
import type { RandomStream } from "../world/random.ts";
import type { Cluster, SimRegion } from "../cluster/cluster.ts";
import type { Host } from "../cluster/host.ts";
import type { RoleChange } from "../checks/membership_oracle.ts";
import type { Pods } from "../cluster/pods.ts";
import type { Replica } from "../cluster/replica.ts";
import { drawCommand, type PodCommand } from "./operator.ts";

const VOTERS_MAX = 6;
const LEARNERS_MAX = 2;
const REQUEST_TIMEOUT_MS = 400;
/** Time for which a request with an unknown outcome may still reach a paused leader. */
const REQUEST_LIFETIME_US = 1_200_000;
const TRANSITIONS: readonly ConfChangeTransition[] = ["auto", "joint-implicit", "joint-explicit"];

const ROLES = { "add-node": "voter", "add-learner": "learner", "remove-node": "removed" } as const;

/** A call of a membership method of `Node`. */
interface MemberCall {
  readonly name: string;
  /** The role changes that the call may cause. It succeeds once the last has taken effect. */
  readonly changes: readonly RoleChange[];
  readonly run: (node: Node, options: RequestOptions) => Promise<MemberChangeResult>;
  readonly signal?: AbortSignal | undefined;
  /** Called if the call fails. */
  readonly failed?: () => void;
}

/** A request that may not have reached the log yet. */
interface OpenRequest {
  readonly until: number;
  /** Whether it would reduce the number of voters. */
  readonly shrinks: boolean;
}

/** Returns no signal, one that is already aborted, or one that aborts soon. */
export function randomSignal(host: Host, random: RandomStream): AbortSignal | undefined {
  if (!random.hits(200)) return undefined;
  return host.abortAfter(random.hits(400) ? 0 : random.skewed(1, 50_000));
}

/** Kinds of membership change that the simulator injects. */
export type MembershipChange = "add-learner" | "promote" | "demote" | "remove" | "replace";

/** Returns the role changes that replacing a voter involves. */
export function replacement(removed: PeerId, added: PeerId): RoleChange[] {
  return [[added, "learner"], [added, "voter"], [removed, "removed"]];
}

/** Changes the members of regions. */
export class Membership {
  readonly #cluster: Cluster;
  readonly #open = new Set<OpenRequest>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    const { pods } = cluster;
    if (pods === undefined) return;
    // An admission is short, so that faults at random times rarely interrupt one.
    pods.onJoined = (host, random) => {
      if (random.hits(600)) return this.#changePods(cluster.region(1), pods, "promote", random);
      if (host.isLost || !this.canLoseDisk(host.id) || !pods.mayLose(host.pod!.name)) return;
      cluster.forget(host);
      host.start();
    };
  }

  /** Whether no earlier request can still reach the log. */
  get isIdle(): boolean {
    return [...this.#open].every(({ until }) => until < this.#cluster.world.now);
  }

  /** Requests a change of this kind, if the current configuration allows it. */
  change(region: SimRegion, kind: MembershipChange, random: RandomStream): void {
    const { pods } = this.#cluster;
    if (pods !== undefined) return this.#changePods(region, pods, kind, random);
    const confState = region.oracle.configuration;
    if (this.#reusesId(region, kind, random)) return;
    const steps = this.#steps(region, confState, kind, random);
    if (steps === undefined) return;
    const through = this.#randomMember(region, random);
    if (through === undefined) return;
    const [{ peerId }] = steps;
    const signal = randomSignal(this.#cluster.hostOf(through), random);
    switch (kind) {
      case "add-learner":
        return this.addLearner(through, peerId, signal);
      case "promote":
        return this.#call(through, {
          name: `promote(${peerId})`,
          changes: [[peerId, "voter"]],
          signal,
          run: (node, options) => node.promote(peerId, options),
        });
      case "demote":
        this.#opened(true);
        return this.#propose(region, steps, random);
      case "remove":
        return this.remove(through, peerId, false, signal);
      case "replace": {
        const [removed, [added = peerId]] = [steps[1].peerId, confState.learners];
        return this.#replaceVoter(through, removed, added, signal, () => {
          const again = this.#randomMember(region, random);
          if (again === undefined || this.#lost(region, region.oracle.configuration).length > 0) {
            return;
          }
          this.#cluster.world.coverage.add("replacements retried");
          this.#replaceVoter(again, removed, added);
        });
      }
    }
  }

  #changePods(region: SimRegion, pods: Pods, kind: MembershipChange, random: RandomStream): void {
    if (random.hits(300)) pods.init(random);
    if (random.hits(200)) pods.failLookups(random);
    if (kind === "replace" && random.hits(600)) return pods.duplicate(random);
    if (kind === "add-learner" && random.hits(600)) return pods.scaleUp(random);
    let command = drawCommand(pods, random);
    do {
      const through = this.#randomMember(region, random);
      if (through === undefined) return;
      // No leader can tell at once that a voter has lost its disk, and the quorum would be gone.
      const { configuration: { voters }, configuration } = region.oracle;
      const isSafe = voters.length >= 3 && !this.#mayLoseState &&
        this.#lost(region, configuration).every((id) => pods.nameOf(id) === command.name);
      if (command.kind !== "remove" || isSafe) {
        this.#command(through, command, randomSignal(this.#cluster.hostOf(through), random));
      }
      if (random.hits(700)) command = drawCommand(pods, random);
    } while (random.hits(500));
  }

  #command(through: Replica, command: PodCommand, signal?: AbortSignal): void {
    const { world, oracle: { roles } } = through;
    const open = this.#opened(command.kind === "remove");
    const issued = { ...command };
    const name = JSON.stringify(command);
    const end = (outcome: string, isSettled: boolean): void => {
      world.log?.(`${name} ${outcome}`);
      if (!isSettled) return;
      this.#open.delete(open);
      roles!.commands.delete(issued);
    };
    world.log?.(`operator calls ${name} on ${through.name}`);
    roles!.commands.add(issued);
    this.#cluster.hostOf(through).call({
      name,
      timeoutMs: REQUEST_TIMEOUT_MS,
      signal,
      run: command.run,
      resolve: () => end("succeeds", true),
      reject: (error) => end(`fails: ${error.message}`, !error.mayHaveTakenEffect),
    });
  }

  /** Returns the leader or, at times, any running replica. */
  #randomMember(region: SimRegion, random: RandomStream): Replica | undefined {
    const live = [...region.replicas.values()].filter((each) => this.#cluster.isLive(each));
    if (live.length > 0 && random.hits(300)) return random.pick(live);
    return this.#cluster.leaderOf(region);
  }

  /** Calls `Node.remove` on a replica's node. */
  remove(through: Replica, peerId: PeerId, force: boolean, signal?: AbortSignal): void {
    const run: MemberCall["run"] = (node, options) => node.remove(peerId, { ...options, force });
    const name = this.#cluster.pods?.nameOf(peerId);
    if (name !== undefined) return this.#command(through, { kind: "remove", name, run }, signal);
    this.#call(through, {
      name: `remove(${peerId})`,
      changes: [[peerId, "removed"]],
      signal,
      run,
    });
  }

  /** Calls `Node.addLearner` on a replica's node. */
  addLearner(through: Replica, peerId: PeerId, signal?: AbortSignal): void {
    const nodeId = this.#cluster.nodeOf(through.regionId, peerId);
    this.#call(through, {
      name: `addLearner(${peerId})`,
      changes: [[peerId, "learner"]],
      signal,
      run: (node, options) => node.addLearner({ peerId, nodeId }, options),
    });
  }

  #replaceVoter(
    through: Replica,
    removed: PeerId,
    peerId: PeerId,
    signal?: AbortSignal,
    failed?: () => void,
  ): void {
    const nodeId = this.#cluster.nodeOf(through.regionId, peerId);
    this.#call(through, {
      name: `replace(${removed}, ${peerId})`,
      changes: replacement(removed, peerId),
      signal,
      failed,
      run: (node, options) => node.replace(removed, { peerId, nodeId }, options),
    });
  }

  /** Proposes replacing a voter with a learner through a joint configuration. */
  swap(region: SimRegion, leader: Replica, removed: PeerId, promoted: PeerId): void {
    const changes: ConfChangeSingle[] = [
      { type: "add-node", peerId: promoted },
      { type: "remove-node", peerId: removed },
    ];
    const context = this.#contextOf(region, changes);
    this.#forward(region, leader, { transition: "auto", changes, context });
  }

  /**
   * Occasionally tries to re-add a removed member's ID, which must fail. Returns whether it tried.
   */
  #reusesId(region: SimRegion, kind: MembershipChange, random: RandomStream): boolean {
    const { world } = this.#cluster;
    const { removed, configuration } = region.oracle;
    if (kind !== "add-learner" || removed.length === 0) return false;
    if (configuration.votersOutgoing.length > 0 || !random.hits(250)) return false;
    world.coverage.add("attempts to reuse a peer id");
    const peerId = random.pick(removed);
    const leader = this.#cluster.leaderOf(region);
    if (leader !== undefined && random.hits(300)) {
      this.addLearner(leader, peerId);
    } else {
      this.#propose(region, [{ type: random.pick(["add-node", "add-learner"]), peerId }], random);
    }
    return true;
  }

  /** Performs operator repairs: leaves explicit joint configurations and replaces lost members. */
  repair(region: SimRegion): void {
    const { pods } = this.#cluster;
    if (pods !== undefined) {
      const leader = this.#cluster.leaderOf(region);
      const learner = leader && pods.unclaimable(leader.peerId);
      if (leader !== undefined && learner !== undefined) this.remove(leader, learner, false);
      return pods.repair((host) => this.canLoseDisk(host.id));
    }
    const { configuration } = region.oracle;
    if (configuration.votersOutgoing.length > 0) {
      if (!configuration.autoLeave) {
        this.#sendToLeader(region, { transition: "auto", changes: [], context: undefined });
      }
      return;
    }
    const [lost] = this.#lost(region, configuration);
    if (lost !== undefined) this.#replace(region, lost);
  }

  #replace(region: SimRegion, lost: PeerId): void {
    const { voters, learners } = region.oracle.configuration;
    const leader = this.#cluster.leaderOf(region);
    if (leader === undefined) return;
    if (!voters.includes(lost)) return this.remove(leader, lost, true);
    this.#cluster.world.coverage.add("replacements of lost voters requested");
    const [learner = this.fresh(region).peerId] = this.#healthy(region, learners);
    this.#replaceVoter(leader, lost, learner);
  }

  /** Whether a node may lose its state machines: all other disks and states must be intact. */
  canLoseState(nodeId: number): boolean {
    return this.canLoseDisk(nodeId) && this.#cluster.regions.every((region) => {
      const { configuration } = region.oracle;
      return configuration.voters.length >= 3 && this.#lost(region, configuration).length === 0;
    });
  }

  get #mayLoseState(): boolean {
    return [...this.#cluster.hosts.values()].some((host) => host.snapshotFaults.mayLoseState);
  }

  /** Whether a node's disk may be lost without endangering the group. */
  canLoseDisk(nodeId: number): boolean {
    const { now } = this.#cluster.world;
    const mayShrink = [...this.#open].some(({ shrinks, until }) => shrinks && until >= now);
    if (mayShrink || this.#mayLoseState) return false;
    return this.#cluster.regions.every((region) => {
      const { configuration } = region.oracle;
      const { voters, votersOutgoing, learners } = configuration;
      const isMember = (id: PeerId): boolean =>
        this.#cluster.nodeOf(region.regionId, id) === nodeId;
      if (votersOutgoing.length > 0 || !this.#isSettled(region)) return false;
      if (!voters.some(isMember) && !learners.some(isMember)) return true;
      const lost = this.#lost(region, configuration).filter((id) => !isMember(id)).length;
      const minority = Math.floor((voters.length - 1) / 2);
      return lost + 1 <= minority;
    });
  }

  /**
   * Whether all members have persisted the latest configuration and no other change is unapplied or
   * can still commit. Superseded changes are ignored: they may stay in a removed peer's log
   * forever, so waiting for them could block progress.
   */
  #isSettled(region: SimRegion): boolean {
    const { oracle } = region;
    const { configuration, configurationIndex } = oracle;
    for (const id of [...configuration.voters, ...configuration.learners]) {
      const replica = region.replicas.get(id);
      if (replica !== undefined && replica.durable.state.confStateIndex < configurationIndex) {
        return false;
      }
    }
    for (const { written, durable, isRetired } of region.replicas.values()) {
      if (isRetired) continue;
      for (const entry of [...written.entries, ...durable.entries]) {
        const isChange = entry.type !== "normal" && entry.index > configurationIndex;
        if (isChange && oracle.committedTerm(entry.index) === entry.term) return false;
      }
    }
    return oracle.changesAreDecided;
  }

  #steps(
    region: SimRegion,
    confState: ConfState,
    kind: MembershipChange,
    random: RandomStream,
  ): ConfChangeSingle[] | undefined {
    const { voters, learners, votersOutgoing } = confState;
    if (votersOutgoing.length > 0) return undefined;
    const mayShrink = voters.length >= 3 && !this.#mayLoseState &&
      this.#lost(region, confState).length === 0;
    switch (kind) {
      case "add-learner":
        if (learners.length >= LEARNERS_MAX || voters.length >= VOTERS_MAX) return undefined;
        return [{ type: "add-learner", peerId: this.fresh(region).peerId }];
      case "promote":
        if (learners.length === 0) return undefined;
        return [{ type: "add-node", peerId: random.pick(learners) }];
      case "demote":
        if (!mayShrink) return undefined;
        return [{ type: "add-learner", peerId: random.pick(voters) }];
      case "remove":
        if (learners.length > 0 && random.hits(300)) {
          return [{ type: "remove-node", peerId: random.pick(learners) }];
        }
        return mayShrink ? [{ type: "remove-node", peerId: random.pick(voters) }] : undefined;
      case "replace":
        if (this.#lost(region, confState).length > 0) return undefined;
        return [
          { type: "add-node", peerId: this.fresh(region).peerId },
          { type: "remove-node", peerId: random.pick(voters) },
        ];
    }
  }

  #propose(region: SimRegion, steps: readonly ConfChangeSingle[], random: RandomStream): void {
    const transition = random.pick(TRANSITIONS);
    const isSimple = steps.length === 1 && random.hits(500);
    const context = this.#contextOf(region, steps);
    this.#sendToLeader(
      region,
      isSimple ? { ...steps[0], context } : { transition, changes: steps, context },
    );
  }

  /** Encodes the peer-to-node mapping that every configuration change carries. */
  #contextOf(region: SimRegion, steps: readonly ConfChangeSingle[]): Uint8Array {
    const { voters, learners } = region.oracle.configuration;
    const ids = new Set([...voters, ...learners, ...steps.map(({ peerId }) => peerId)]);
    const members = [...ids].map((peerId) => ({
      peerId,
      nodeId: this.#cluster.nodeOf(region.regionId, peerId),
    }));
    return ConfChangeContext.encode({ members });
  }

  #opened(shrinks: boolean): OpenRequest {
    const request = { shrinks, until: this.#cluster.world.now + REQUEST_LIFETIME_US };
    this.#open.add(request);
    return request;
  }

  #call(through: Replica, { name, changes, run, signal, failed }: MemberCall): void {
    const open = this.#opened(changes[0][1] === "removed");
    const { regionId, oracle: { requests }, world } = through;
    world.coverage.add("membership changes requested");
    world.log?.(`operator calls ${name} on ${through.name}`);
    requests.requested(changes);
    this.#cluster.hostOf(through).call({
      name,
      regionId,
      timeoutMs: REQUEST_TIMEOUT_MS,
      signal,
      run,
      resolve: ({ index }) => {
        this.#open.delete(open);
        world.coverage.add("membership changes applied");
        requests.checkResponse(changes.at(-1)!, index);
      },
      reject: ({ message, mayHaveTakenEffect }) => {
        world.coverage.add("membership changes rejected");
        world.log?.(`${name} fails: ${message}`);
        if (!mayHaveTakenEffect) {
          this.#open.delete(open);
          requests.dropped(changes);
        }
        failed?.();
      },
    });
  }

  #sendToLeader(region: SimRegion, change: ConfChange | ConfChangeV2): void {
    const leader = this.#cluster.leaderOf(region);
    if (leader === undefined) return;
    if (leader.world.log) {
      const steps = "changes" in change ? change.changes : [change];
      const text = steps.map(({ type, peerId }) => `${type} ${peerId}`).join(", ");
      leader.world.log(`operator request to ${leader.name}: ${text || "leave"}`);
    }
    this.#forward(region, leader, change);
  }

  /** Delivers a configuration change to the leader as a forwarded proposal. */
  #forward(
    { regionId, oracle }: SimRegion,
    leader: Replica,
    change: ConfChange | ConfChangeV2,
  ): void {
    const entry = "changes" in change
      ? createEntry({ type: "conf-change-v2", command: encodeConfChangeV2(change) })
      : createEntry({ type: "conf-change", command: encodeConfChange(change) });
    const { voters, votersOutgoing, learners } = leader.confState;
    const from = [...voters, ...votersOutgoing, ...learners].find((id) => id !== leader.peerId);
    if (from === undefined) return;
    const steps = "changes" in change ? change.changes : [change];
    for (const { peerId, type } of steps) {
      if (type !== "update-node") oracle.requests.requested([[peerId, ROLES[type]]]);
    }
    const message = createMessage({ type: "propose", from, to: leader.peerId, entries: [entry] });
    this.#cluster.hostOf(leader).transport!.deliver((handler) =>
      handler.receive(this.#cluster.nodeOf(regionId, from), [{ regionId, message }])
    );
  }

  /** Members whose disk is lost, voters first. */
  #lost(region: SimRegion, { voters, learners }: ConfState): PeerId[] {
    const members = [...voters, ...learners];
    const healthy = this.#healthy(region, members);
    return members.filter((id) => !healthy.includes(id));
  }

  #healthy(region: SimRegion, members: readonly PeerId[]): PeerId[] {
    return members.filter((id) => {
      const replica = region.replicas.get(id);
      return replica !== undefined && !this.#cluster.hostOf(replica).isCorrupted;
    });
  }

  /** Returns a replica that was never a member, starting a new node if none is waiting to join. */
  fresh(region: SimRegion): Replica {
    const { voters, learners } = region.oracle.configuration;
    for (const replica of region.replicas.values()) {
      const { peerId, durable } = replica;
      if (this.#cluster.hostOf(replica).isCorrupted || region.oracle.isRemoved(peerId)) continue;
      if (durable.lastIndex > 0 || voters.includes(peerId) || learners.includes(peerId)) continue;
      return replica;
    }
    return this.#cluster.join(region);
  }
}
