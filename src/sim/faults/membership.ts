/**
 * Changes of the membership, as an operator would ask for them: through the leader of the moment, and
 * so that the group can stay alive: what is lost for good stays a minority. Whatever is asked for may
 * be lost, refused or overtaken; nothing here waits.
 *
 * Changes are requests as those of `Node`. Those that `Node` does not know (demotions, explicit joint
 * configurations) come to the leader as another member would forward them.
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
import type { MemberChange } from "../../node/mod.ts";
import { encodeChangeContext } from "../../node/simulation.ts";
import type { Chance } from "../world/random.ts";
import type { Cluster, SimRegion } from "../cluster/cluster.ts";
import { operatorRequest } from "../cluster/member_requests.ts";
import { isQuorum } from "../checks/quorums.ts";
import type { Replica } from "../cluster/replica.ts";

const VOTERS_MAX = 6;
const LEARNERS_MAX = 2;
const REQUEST_TIMEOUT_MS = 400;
const TRANSITIONS: readonly ConfChangeTransition[] = ["auto", "joint-implicit", "joint-explicit"];

/** The kinds of changes. */
export type MembershipChange = "add-learner" | "promote" | "demote" | "remove" | "replace";

/** Changes the members of regions. */
export class Membership {
  readonly #cluster: Cluster;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** Asks for a change of this kind, if there is one that makes sense. */
  change(region: SimRegion, kind: MembershipChange, chance: Chance): void {
    const confState = region.oracle.configuration;
    if (this.#reusesId(region, kind, chance)) return;
    const steps = this.#steps(region, confState, kind, chance);
    if (steps === undefined) return;
    const wish = this.#wish(region, confState, kind, steps);
    if (wish === undefined) this.#propose(region, steps, chance);
    else this.#request(region, wish);
  }

  /** Asks a leader to put a learner into the place of a voter, by a joint configuration. */
  swap(region: SimRegion, leader: Replica, removed: PeerId, promoted: PeerId): void {
    const changes: ConfChangeSingle[] = [
      { type: "add-node", peerId: promoted },
      { type: "remove-node", peerId: removed },
    ];
    const context = this.#contextOf(region, changes);
    this.#forward(region, leader, { transition: "auto", changes, context });
  }

  /** Offers the id of a member that was removed, in vain. */
  #reusesId(region: SimRegion, kind: MembershipChange, chance: Chance): boolean {
    const { world } = this.#cluster;
    const { removed, configuration } = region.oracle;
    if (kind !== "add-learner" || removed.length === 0) return false;
    if (configuration.votersOutgoing.length > 0 || !chance.hits(250)) return false;
    world.coverage.add("used peer ids offered again");
    const peerId = chance.pick(removed);
    if (chance.hits(300)) {
      const nodeId = this.#cluster.nodeOf(region.regionId, peerId);
      this.#request(region, { kind: "add-learner", member: { peerId, nodeId } });
    } else {
      this.#propose(region, [{ type: chance.pick(["add-node", "add-learner"]), peerId }], chance);
    }
    return true;
  }

  /** What a request says that comes to these steps, or to the first of them; undefined: there is none. */
  #wish(
    region: SimRegion,
    { voters, learners }: ConfState,
    kind: MembershipChange,
    steps: readonly ConfChangeSingle[],
  ): MemberChange | undefined {
    const [{ peerId }] = steps;
    const nodeId = this.#cluster.nodeOf(region.regionId, peerId);
    switch (kind) {
      case "add-learner":
        return { kind, member: { peerId, nodeId } };
      case "promote":
        return { kind, peerId };
      case "remove":
        return { kind, peerId, force: false };
      case "demote":
        return undefined;
      case "replace": {
        const removed = steps[steps.length - 1].peerId;
        const [promoted] = learners;
        if (promoted === undefined) return { kind: "add-learner", member: { peerId, nodeId } };
        return voters.includes(removed)
          ? { kind: "swap", removed, promoted }
          : { kind: "remove", peerId: removed, force: true };
      }
    }
  }

  /**
   * What an operator does in the end: tells members who the others are, replaces voters that are lost
   * for good, and leaves joint configurations.
   */
  tend(region: SimRegion, chance: Chance): void {
    const { configuration } = region.oracle;
    for (const id of [...configuration.voters, ...configuration.learners]) {
      const replica = region.replicas.get(id);
      if (replica === undefined || !this.#isAlone(region, replica)) continue;
      const host = this.#cluster.hostOf(replica);
      if (this.#cluster.world.trace.verbose) {
        this.#cluster.world.line(`operator tells node ${host.id} the members`);
      }
      // As `--members` does: whoever starts is told who they are now.
      host.crash(true);
      host.start();
    }
    if (configuration.votersOutgoing.length > 0) {
      if (!configuration.autoLeave) {
        this.#ask(region, { transition: "auto", changes: [], context: undefined });
      }
      return;
    }
    const [lost] = this.#lost(region, configuration);
    if (lost !== undefined) this.#replace(region, lost, chance);
  }

  /**
   * Whether a member has no leader and finds none by itself: it lagged while others were replaced, and
   * those that it knows, or that these know, are no majority any more.
   */
  #isAlone({ oracle, everyReplica }: SimRegion, replica: Replica): boolean {
    if (!this.#cluster.isLive(replica) || replica.peer!.leader !== NO_PEER) return false;
    const found = new Set([replica]);
    for (const each of found) {
      const { voters, learners, votersOutgoing } = each.confState;
      const told = this.#cluster.hostOf(each).peersKnown(each.regionId);
      for (const id of [...voters, ...learners, ...votersOutgoing, ...told]) {
        const other = everyReplica.get(id);
        if (other !== undefined && !this.#cluster.hostOf(other).isLost) found.add(other);
      }
    }
    return !isQuorum(oracle.configuration, (id) => found.has(everyReplica.get(id)!));
  }

  #replace(region: SimRegion, lost: PeerId, chance: Chance): void {
    const { configuration } = region.oracle;
    const steps: ConfChangeSingle[] = [{ type: "remove-node", peerId: lost }];
    if (configuration.voters.includes(lost)) {
      steps.unshift({ type: "add-node", peerId: this.#fresh(region).peerId });
    }
    this.#cluster.world.coverage.add("replacements of lost voters asked for");
    const living = { ...configuration, learners: this.#living(region, configuration.learners) };
    const wish = this.#wish(region, living, "replace", steps);
    if (wish === undefined) this.#propose(region, steps, chance);
    else this.#request(region, wish);
  }

  /** Whether a node's disk may be lost without endangering the group. */
  maySpare(nodeId: number): boolean {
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
   * Whether everybody has the newest configuration durably, and no other is on its way: none is
   * committed and not applied, and none may be committed yet. A change that was replaced may stay in
   * the log of a removed peer for ever, and does not count: where removed leaders go on leading, this
   * here is what ends them, and nothing else is committed until then.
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
    chance: Chance,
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
        return [{ type: "add-node", peerId: chance.pick(learners) }];
      case "demote":
        if (!mayShrink) return undefined;
        return [{ type: "add-learner", peerId: chance.pick(voters) }];
      case "remove":
        if (learners.length > 0 && chance.hits(300)) {
          return [{ type: "remove-node", peerId: chance.pick(learners) }];
        }
        return mayShrink ? [{ type: "remove-node", peerId: chance.pick(voters) }] : undefined;
      case "replace":
        if (this.#lost(region, confState).length > 0) return undefined;
        return [
          { type: "add-node", peerId: this.#fresh(region).peerId },
          { type: "remove-node", peerId: chance.pick(voters) },
        ];
    }
  }

  #propose(region: SimRegion, steps: readonly ConfChangeSingle[], chance: Chance): void {
    const transition = chance.pick(TRANSITIONS);
    const isSimple = steps.length === 1 && chance.hits(500);
    const context = this.#contextOf(region, steps);
    this.#ask(
      region,
      isSimple ? { ...steps[0], context } : { transition, changes: steps, context },
    );
  }

  /** Where the members live, as every change says. */
  #contextOf(region: SimRegion, steps: readonly ConfChangeSingle[]): Uint8Array {
    const { voters, learners } = region.oracle.configuration;
    const ids = new Set([...voters, ...learners, ...steps.map(({ peerId }) => peerId)]);
    const members = [...ids].map((peerId) => ({
      peerId,
      nodeId: this.#cluster.nodeOf(region.regionId, peerId),
    }));
    return encodeChangeContext({ id: [0, 0, 0], members });
  }

  #request(region: SimRegion, change: MemberChange): void {
    const leader = this.#cluster.leaderOf(region);
    if (leader === undefined) return;
    const { world } = this.#cluster;
    const host = this.#cluster.hostOf(leader);
    world.coverage.add("requests to change members");
    if (world.trace.verbose) world.line(`operator asks ${leader.name}: ${JSON.stringify(change)}`);
    const nodeOf = (peerId: PeerId): number => this.#cluster.nodeOf(region.regionId, peerId);
    const deadline = host.clock.nowMs + REQUEST_TIMEOUT_MS;
    const request = operatorRequest(change, region.oracle, world.coverage, nodeOf, deadline);
    host.push(region.regionId, { type: "change-members", request });
  }

  #ask(region: SimRegion, change: ConfChange | ConfChangeV2): void {
    const leader = this.#cluster.leaderOf(region);
    if (leader === undefined) return;
    if (this.#cluster.world.trace.verbose) {
      const steps = "changes" in change ? change.changes : [change];
      const text = steps.map(({ type, peerId }) => `${type} ${peerId}`).join(", ");
      this.#cluster.world.line(`operator asks ${leader.name}: ${text || "leave"}`);
    }
    this.#forward(region, leader, change);
  }

  /** Hands a change to a leader as another member would forward it. */
  #forward({ regionId }: SimRegion, leader: Replica, change: ConfChange | ConfChangeV2): void {
    const entry = "changes" in change
      ? createEntry({ type: "conf-change-v2", command: encodeConfChangeV2(change) })
      : createEntry({ type: "conf-change", command: encodeConfChange(change) });
    const message = createMessage({ type: "propose", to: leader.peerId, entries: [entry] });
    this.#cluster.hostOf(leader).push(regionId, { type: "messages", messages: [message] });
  }

  /** Members whose disk is lost, voters first. */
  #lost(region: SimRegion, { voters, learners }: ConfState): PeerId[] {
    const members = [...voters, ...learners];
    const living = this.#living(region, members);
    return members.filter((id) => !living.includes(id));
  }

  #living(region: SimRegion, members: readonly PeerId[]): PeerId[] {
    return members.filter((id) => {
      const replica = region.replicas.get(id);
      return replica !== undefined && !this.#cluster.hostOf(replica).isCorrupted;
    });
  }

  /** A replica that was never a member: one that waits already, or a new one. */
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
