/**
 * A simulated operator that requests membership changes from the current leader, keeping
 * permanently lost voters a minority. Requests are not awaited and may be lost, rejected or
 * superseded.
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
  NO_PEER,
  type PeerId,
} from "../../raft/mod.ts";
import type { MemberChangeResult, Node, RequestOptions } from "../../node/mod.ts";
import { encodeChangeContext } from "../../node/simulation.ts";
import type { RandomStream } from "../world/random.ts";
import type { Cluster, SimRegion } from "../cluster/cluster.ts";
import type { RoleChange } from "../checks/membership_oracle.ts";
import { isQuorum } from "../checks/quorums.ts";
import type { Replica } from "../cluster/replica.ts";

const VOTERS_MAX = 6;
const LEARNERS_MAX = 2;
const REQUEST_TIMEOUT_MS = 400;
const TRANSITIONS: readonly ConfChangeTransition[] = ["auto", "joint-implicit", "joint-explicit"];

const ROLES = { "add-node": "voter", "add-learner": "learner", "remove-node": "removed" } as const;

/** A call of a membership method of `Node`. */
interface MemberCall {
  readonly name: string;
  /** The role changes that the call may cause. It succeeds once the last has taken effect. */
  readonly changes: readonly RoleChange[];
  readonly run: (node: Node, options: RequestOptions) => Promise<MemberChangeResult>;
}

/** Kinds of membership change that the simulator injects. */
export type MembershipChange = "add-learner" | "promote" | "demote" | "remove" | "replace";

/** Changes the members of regions. */
export class Membership {
  readonly #cluster: Cluster;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** Requests a change of this kind, if the current configuration allows it. */
  change(region: SimRegion, kind: MembershipChange, random: RandomStream): void {
    const confState = region.oracle.configuration;
    if (this.#reusesId(region, kind, random)) return;
    const steps = this.#steps(region, confState, kind, random);
    if (steps === undefined) return;
    const leader = this.#cluster.leaderOf(region);
    if (leader === undefined) return;
    const [{ peerId }] = steps;
    switch (kind) {
      case "add-learner":
        return this.#addLearner(leader, peerId);
      case "promote":
        return this.#call(leader, {
          name: `promote(${peerId})`,
          changes: [[peerId, "voter"]],
          run: (node, options) => node.promote(peerId, options),
        });
      case "demote":
        return this.#propose(region, steps, random);
      case "remove":
        return this.remove(leader, peerId, false);
      case "replace":
        return this.#replaceVoter(leader, steps[1].peerId, confState.learners[0] ?? peerId);
    }
  }

  /** Calls `Node.remove` on a replica's node. */
  remove(through: Replica, peerId: PeerId, force: boolean): void {
    this.#call(through, {
      name: `remove(${peerId})`,
      changes: [[peerId, "removed"]],
      run: (node, options) => node.remove(peerId, { ...options, force }),
    });
  }

  #addLearner(through: Replica, peerId: PeerId): void {
    const nodeId = this.#cluster.nodeOf(through.regionId, peerId);
    this.#call(through, {
      name: `addLearner(${peerId})`,
      changes: [[peerId, "learner"]],
      run: (node, options) => node.addLearner({ peerId, nodeId }, options),
    });
  }

  #replaceVoter(through: Replica, removed: PeerId, peerId: PeerId): void {
    if (!through.oracle.configuration.learners.includes(peerId)) {
      return this.#addLearner(through, peerId);
    }
    const nodeId = this.#cluster.nodeOf(through.regionId, peerId);
    this.#call(through, {
      name: `replace(${removed}, ${peerId})`,
      changes: [[peerId, "voter"], [removed, "removed"]],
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
      this.#addLearner(leader, peerId);
    } else {
      this.#propose(region, [{ type: random.pick(["add-node", "add-learner"]), peerId }], random);
    }
    return true;
  }

  /**
   * Performs operator repairs: restarts stranded members with the current member list, leaves
   * explicit joint configurations, and replaces lost members.
   */
  repair(region: SimRegion): void {
    const { configuration } = region.oracle;
    for (const id of [...configuration.voters, ...configuration.learners]) {
      const replica = region.replicas.get(id);
      if (replica === undefined || !this.#isStranded(region, replica)) continue;
      const host = this.#cluster.hostOf(replica);
      if (this.#cluster.world.trace.verbose) {
        this.#cluster.world.line(`operator restarts node ${host.id} with the current members`);
      }
      // A restart supplies the current member list, like the `--members` flag.
      host.crash(true);
      replica.isConfigured = true;
      host.start();
    }
    if (configuration.votersOutgoing.length > 0) {
      if (!configuration.autoLeave) {
        this.#sendToLeader(region, { transition: "auto", changes: [], context: undefined });
      }
      return;
    }
    const [lost] = this.#lost(region, configuration);
    if (lost !== undefined) this.#replace(region, lost);
  }

  /**
   * Whether a member has no leader and cannot discover one. This happens if it lagged while others
   * were replaced, so the peers it knows, directly or transitively, no longer form a quorum.
   */
  #isStranded({ oracle, allReplicas }: SimRegion, replica: Replica): boolean {
    if (!this.#cluster.isLive(replica) || replica.peer!.leader !== NO_PEER) return false;
    const found = new Set([replica]);
    for (const each of found) {
      const { voters, learners, votersOutgoing } = each.confState;
      const isLive = this.#cluster.isLive(each);
      const known = isLive ? this.#cluster.hostOf(each).peersKnown(each.regionId) : [];
      for (const id of [...voters, ...learners, ...votersOutgoing, ...known]) {
        const other = allReplicas.get(id);
        if (other === undefined || other.isDestroyed) continue;
        if (!this.#cluster.hostOf(other).isLost) found.add(other);
      }
    }
    return !isQuorum(oracle.configuration, (id) => found.has(allReplicas.get(id)!));
  }

  #replace(region: SimRegion, lost: PeerId): void {
    const { voters, learners } = region.oracle.configuration;
    const leader = this.#cluster.leaderOf(region);
    if (leader === undefined) return;
    if (!voters.includes(lost)) return this.remove(leader, lost, true);
    this.#cluster.world.coverage.add("replacements of lost voters requested");
    const [learner = this.#fresh(region).peerId] = this.#healthy(region, learners);
    this.#replaceVoter(leader, lost, learner);
  }

  /** Whether a node's disk may be lost without endangering the group. */
  canLoseDisk(nodeId: number): boolean {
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
    const mayShrink = voters.length >= 3 && this.#lost(region, confState).length === 0;
    switch (kind) {
      case "add-learner":
        if (learners.length >= LEARNERS_MAX || voters.length >= VOTERS_MAX) return undefined;
        return [{ type: "add-learner", peerId: this.#fresh(region).peerId }];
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
          { type: "add-node", peerId: this.#fresh(region).peerId },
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
    return encodeChangeContext({ id: [0, 0, 0], members });
  }

  #call(through: Replica, { name, changes, run }: MemberCall): void {
    const { regionId, oracle: { requests }, world } = through;
    world.coverage.add("membership changes requested");
    if (world.trace.verbose) world.line(`operator calls ${name} on ${through.name}`);
    requests.requested(changes);
    this.#cluster.hostOf(through).call({
      name,
      regionId,
      deadlineMs: REQUEST_TIMEOUT_MS,
      run,
      resolve: ({ index }) => {
        world.coverage.add("membership changes applied");
        requests.checkResponse(changes.at(-1)!, index);
      },
      reject: ({ message, mayHaveTakenEffect }) => {
        world.coverage.add("membership changes rejected");
        if (world.trace.verbose) world.line(`${name} fails: ${message}`);
        if (!mayHaveTakenEffect) requests.dropped(changes);
      },
    });
  }

  #sendToLeader(region: SimRegion, change: ConfChange | ConfChangeV2): void {
    const leader = this.#cluster.leaderOf(region);
    if (leader === undefined) return;
    if (this.#cluster.world.trace.verbose) {
      const steps = "changes" in change ? change.changes : [change];
      const text = steps.map(({ type, peerId }) => `${type} ${peerId}`).join(", ");
      this.#cluster.world.line(`operator request to ${leader.name}: ${text || "leave"}`);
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
  #fresh(region: SimRegion): Replica {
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
