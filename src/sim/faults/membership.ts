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
  createEntry,
  createMessage,
  encodeConfChange,
  encodeConfChangeV2,
  majorityOf,
  type PeerId,
} from "../../raft/mod.ts";
import { ConfChangeContext } from "../../proto/generated/raft.ts";
import type { MemberChangeResult, RequestOptions } from "../../node/mod.ts";
import type { RandomStream } from "../world/random.ts";
import type { Cluster, SimRegion } from "../cluster/cluster.ts";
import type { Host, NodeCall, Outcome } from "../cluster/host.ts";
import type { RoleChange } from "../checks/membership_oracle.ts";
import type { Command } from "../checks/role_oracle.ts";
import { DiskCopy } from "../cluster/disk_copy.ts";
import type { Pods } from "../cluster/pods.ts";
import type { Replica } from "../cluster/replica.ts";
import { drawCommand } from "./operator.ts";

const VOTERS_MAX = 6;
const LEARNERS_MAX = 2;
const REQUEST_TIMEOUT_MS = 400;
/** Time for which a request with an unknown outcome may still reach a paused leader. */
const REQUEST_LIFETIME_US = 1_200_000;
const TRANSITIONS: readonly ConfChangeTransition[] = ["auto", "joint-implicit", "joint-explicit"];

const ROLES = { "add-node": "voter", "add-learner": "learner", "remove-node": "removed" } as const;

type MemberCall = NodeCall<MemberChangeResult>;
type MemberOutcome = Outcome<MemberChangeResult>;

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

/** Changes the members of regions. */
export class Membership {
  /** The disk of a sole initial member just before its cluster grew. */
  firstCopy: DiskCopy | undefined;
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
    const { voters, learners, votersOutgoing } = region.oracle.configuration;
    if (votersOutgoing.length > 0 || this.#reusesId(region, kind, random)) return;
    const isComplete = this.#lost(region).length === 0;
    const mayShrink = voters.length >= 3 && !this.#mayLoseState && isComplete;
    const request = (send: (through: Replica, options: RequestOptions) => void): void => {
      const through = this.#randomMember(region, random);
      if (through) send(through, { signal: randomSignal(this.#cluster.hostOf(through), random) });
    };
    switch (kind) {
      case "add-learner": {
        if (learners.length >= LEARNERS_MAX || voters.length >= VOTERS_MAX) return;
        const { peerId } = this.fresh(region);
        return request((through, options) => this.addLearner(through, peerId, options));
      }
      case "promote": {
        if (learners.length === 0) return;
        const peerId = random.pick(learners);
        return request((through, options) => this.promote(through, peerId, options));
      }
      case "demote": {
        if (!mayShrink) return;
        const peerId = random.pick(voters);
        return request(() => {
          this.#opened(true);
          this.#propose(region, { type: "add-learner", peerId }, random);
        });
      }
      case "remove": {
        const isLearner = learners.length > 0 && random.hits(300);
        if (!isLearner && !mayShrink) return;
        const peerId = random.pick(isLearner ? learners : voters);
        return request((through, options) => this.remove(through, peerId, false, options));
      }
      case "replace": {
        if (!isComplete) return;
        const { peerId } = this.fresh(region);
        const [removed, added] = [random.pick(voters), learners[0] ?? peerId];
        const retry = (): void => {
          const again = this.#randomMember(region, random);
          if (again === undefined || this.#lost(region).length > 0) return;
          this.#cluster.world.coverage.add("replacements retried");
          this.replace(again, removed, added);
        };
        return request((through, options) => this.replace(through, removed, added, options, retry));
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
      const isSafe = region.oracle.configuration.voters.length >= 3 && !this.#mayLoseState &&
        this.#lost(region).every((id) => pods.nameOf(id) === command.name);
      if (command.kind !== "remove" || isSafe) {
        const signal = randomSignal(this.#cluster.hostOf(through), random);
        this.#command(through, command, command.run, { signal });
      }
      if (random.hits(700)) command = drawCommand(pods, random);
    } while (random.hits(500));
  }

  /** Issues a command of the pods' operator, which `RoleOracle` checks. */
  #command<Value>(
    through: Replica,
    command: Command,
    run: NodeCall<Value>["run"],
    options: RequestOptions,
  ): Outcome<Value> {
    const { commands } = through.oracle.roles!;
    const issued = { ...command };
    commands.add(issued);
    return this.#request(through, command.kind === "remove", {
      ...options,
      name: JSON.stringify(command),
      run,
      resolve: () => commands.delete(issued),
      reject: ({ mayHaveTakenEffect }) => mayHaveTakenEffect || commands.delete(issued),
    });
  }

  /** Returns the leader or, at times, any running replica. */
  #randomMember(region: SimRegion, random: RandomStream): Replica | undefined {
    const live = this.#cluster.liveReplicas(region);
    if (live.length > 0 && random.hits(300)) return random.pick(live);
    return this.#cluster.leaderOf(region);
  }

  /** Calls `Node.remove` on a replica's node. */
  remove(through: Replica, peerId: PeerId, force: boolean, options: RequestOptions = {}) {
    const run: MemberCall["run"] = (node, options) => node.remove(peerId, { ...options, force });
    const name = this.#cluster.pods?.nameOf(peerId);
    if (name !== undefined) return this.#command(through, { kind: "remove", name }, run, options);
    return this.#call(through, [[peerId, "removed"]], {
      ...options,
      name: `remove(${peerId})`,
      run,
    });
  }

  /** Calls `Node.addLearner` on a replica's node. */
  addLearner(through: Replica, peerId: PeerId, options?: RequestOptions): MemberOutcome {
    const nodeId = this.#cluster.nodeOf(through.regionId, peerId);
    return this.#call(through, [[peerId, "learner"]], {
      ...options,
      name: `addLearner(${peerId})`,
      run: (node, options) => node.addLearner({ peerId, nodeId }, options),
    });
  }

  /** Calls `Node.promote` on a replica's node. */
  promote(through: Replica, peerId: PeerId, options: RequestOptions): MemberOutcome {
    return this.#call(through, [[peerId, "voter"]], {
      ...options,
      name: `promote(${peerId})`,
      run: (node, options) => node.promote(peerId, options),
    });
  }

  /** Calls `Node.replace` on a replica's node, and `reject` if that fails. */
  replace(
    through: Replica,
    removed: PeerId,
    peerId: PeerId,
    options?: RequestOptions,
    reject?: () => void,
  ): MemberOutcome {
    const nodeId = this.#cluster.nodeOf(through.regionId, peerId);
    return this.#call(through, [[peerId, "learner"], [peerId, "voter"], [removed, "removed"]], {
      ...options,
      name: `replace(${removed}, ${peerId})`,
      reject,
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
    this.#forward(leader, { transition: "auto", changes, context });
  }

  /**
   * Occasionally tries to re-add a removed member's ID, which must fail. Returns whether it tried.
   */
  #reusesId(region: SimRegion, kind: MembershipChange, random: RandomStream): boolean {
    const { world } = this.#cluster;
    const { removed } = region.oracle;
    if (kind !== "add-learner" || removed.size === 0 || !random.hits(250)) return false;
    world.coverage.add("attempts to reuse a peer id");
    const peerId = random.pick([...removed]);
    const leader = this.#cluster.leaderOf(region);
    if (leader !== undefined && random.hits(300)) {
      this.addLearner(leader, peerId);
    } else {
      this.#propose(region, { type: random.pick(["add-node", "add-learner"]), peerId }, random);
    }
    return true;
  }

  /** Performs operator repairs: leaves explicit joint configurations and replaces lost members. */
  repair(region: SimRegion): void {
    const { pods } = this.#cluster;
    const leader = this.#cluster.leaderOf(region);
    if (pods !== undefined) {
      const learner = leader && pods.unclaimable(leader.peerId);
      if (leader !== undefined && learner !== undefined) this.remove(leader, learner, false);
      return pods.repair((host) => this.canLoseDisk(host.id));
    }
    if (leader === undefined) return;
    const { voters, votersOutgoing, learners, autoLeave } = region.oracle.configuration;
    if (votersOutgoing.length > 0) {
      if (!autoLeave) {
        this.#forward(leader, { transition: "auto", changes: [], context: undefined });
      }
      return;
    }
    const lost = this.#lost(region);
    if (lost.length === 0) return;
    if (!voters.includes(lost[0])) return void this.remove(leader, lost[0], true);
    this.#cluster.world.coverage.add("replacements of lost voters requested");
    const learner = learners.find((id) => !lost.includes(id)) ?? this.fresh(region).peerId;
    this.replace(leader, lost[0], learner);
  }

  /** Takes the next step toward three voters in each region. Returns false once they have them. */
  grow(): boolean {
    const cluster = this.#cluster;
    const small = cluster.regions.filter(({ oracle }) => oracle.configuration.voters.length < 3);
    if (cluster.hosts.size === 1) {
      if (!small.every((region) => cluster.leaderOf(region))) return true;
      this.firstCopy = new DiskCopy(cluster.hosts.get(1)!);
    }
    for (const region of small) {
      const leader = cluster.leaderOf(region);
      if (!leader || region.oracle.hasOpenChange || this.#lost(region).length > 0) continue;
      const [learner] = region.oracle.configuration.learners;
      if (learner === undefined) this.addLearner(leader, this.fresh(region).peerId);
      else this.promote(leader, learner, {});
    }
    return small.length > 0;
  }

  /** Whether a node may lose its state machines: all other disks and states must be intact. */
  canLoseState(nodeId: number): boolean {
    return this.canLoseDisk(nodeId) &&
      this.#cluster.regions.every((region) =>
        region.oracle.configuration.voters.length >= 3 && this.#lost(region).length === 0
      );
  }

  get #mayLoseState(): boolean {
    return [...this.#cluster.hosts.values()].some((host) => host.snapshotFaults.mayLoseState) ||
      this.#cluster.regions.some(({ replicas, oracle }) =>
        [...replicas.values()].some(({ isBehind, peerId }) =>
          isBehind && !oracle.removed.has(peerId)
        )
      );
  }

  /** Whether a node's disk may be lost without endangering the group. */
  canLoseDisk(nodeId: number): boolean {
    const { now } = this.#cluster.world;
    const mayShrink = [...this.#open].some(({ shrinks, until }) => shrinks && until >= now);
    if (mayShrink || this.#mayLoseState) return false;
    return this.#cluster.regions.every((region) => {
      const { voters, votersOutgoing, learners } = region.oracle.configuration;
      const isMember = (id: PeerId): boolean =>
        this.#cluster.nodeOf(region.regionId, id) === nodeId;
      if (votersOutgoing.length > 0 || !this.#isSettled(region)) return false;
      if (!voters.some(isMember) && !learners.some(isMember)) return true;
      const lost = this.#lost(region).filter((id) => !isMember(id)).length;
      const minority = voters.length - majorityOf(voters.length);
      return lost + 1 <= minority;
    });
  }

  /**
   * Whether all members have persisted the latest configuration and no other change is unapplied or
   * can still commit. Superseded changes are ignored: they may stay in a removed peer's log
   * forever, so waiting for them could block progress.
   */
  #isSettled({ oracle, replicas }: SimRegion): boolean {
    const { configuration: { voters, learners }, configurationIndex } = oracle;
    return !oracle.hasOpenChange &&
      [...voters, ...learners].every((id) =>
        (replicas.get(id)?.durable.state.confStateIndex ?? Infinity) >= configurationIndex
      );
  }

  #propose(region: SimRegion, step: ConfChangeSingle, random: RandomStream): void {
    const transition = random.pick(TRANSITIONS);
    const context = this.#contextOf(region, [step]);
    const change = random.hits(500)
      ? { ...step, context }
      : { transition, changes: [step], context };
    const leader = this.#cluster.leaderOf(region);
    if (leader !== undefined) this.#forward(leader, change);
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

  /**
   * Makes a call that `RequestOracle` checks.
   *
   * @param changes The role changes that it may cause. It succeeds once the last has taken effect.
   */
  #call(through: Replica, changes: readonly RoleChange[], call: MemberCall): MemberOutcome {
    const { regionId, oracle: { requests }, world: { coverage } } = through;
    coverage.add("membership changes requested");
    requests.requested(changes);
    return this.#request(through, changes[0][1] === "removed", {
      ...call,
      regionId,
      resolve: ({ index }) => {
        coverage.add("membership changes applied");
        requests.checkResponse(changes.at(-1)!, index);
      },
      reject: (error) => {
        coverage.add("membership changes rejected");
        if (!error.mayHaveTakenEffect) requests.dropped(changes);
        call.reject?.(error);
      },
    });
  }

  /** Makes a call that stays open until its outcome is known. */
  #request<Value>(through: Replica, shrinks: boolean, call: NodeCall<Value>): Outcome<Value> {
    const open = this.#opened(shrinks);
    const { log } = through.world;
    log?.(`operator calls ${call.name} on ${through.name}`);
    return this.#cluster.hostOf(through).call({
      timeoutMs: REQUEST_TIMEOUT_MS,
      ...call,
      resolve: (value) => {
        log?.(`${call.name} succeeds`);
        this.#open.delete(open);
        call.resolve?.(value);
      },
      reject: (error) => {
        log?.(`${call.name} fails: ${error.message}`);
        if (!error.mayHaveTakenEffect) this.#open.delete(open);
        call.reject?.(error);
      },
    });
  }

  /** Delivers a configuration change to the leader as a forwarded proposal. */
  #forward(leader: Replica, change: ConfChange | ConfChangeV2): void {
    const { regionId, oracle, world, name } = leader;
    const entry = "changes" in change
      ? createEntry({ type: "conf-change-v2", command: encodeConfChangeV2(change) })
      : createEntry({ type: "conf-change", command: encodeConfChange(change) });
    const { voters, votersOutgoing, learners } = leader.confState;
    const from = [...voters, ...votersOutgoing, ...learners].find((id) => id !== leader.peerId);
    if (from === undefined) return;
    const steps = "changes" in change ? change.changes : [change];
    const text = steps.map(({ type, peerId }) => `${type} ${peerId}`).join(", ");
    world.log?.(`operator request to ${name}: ${text || "leave"}`);
    for (const { peerId, type } of steps) {
      if (type !== "update-node") oracle.requests.requested([[peerId, ROLES[type]]]);
    }
    const message = createMessage({ type: "propose", from, to: leader.peerId, entries: [entry] });
    this.#cluster.hostOf(leader).transport!.deliver((handler) =>
      handler.receive(this.#cluster.nodeOf(regionId, from), [{ regionId, message }])
    );
  }

  /** Members whose disk is lost, voters first. */
  #lost({ oracle, replicas }: SimRegion): PeerId[] {
    const { voters, learners } = oracle.configuration;
    return [...voters, ...learners].filter((id) => {
      const replica = replicas.get(id);
      return replica === undefined || this.#cluster.hostOf(replica).isCorrupted;
    });
  }

  /** Returns a replica that was never a member, starting a new node if none is waiting to join. */
  fresh(region: SimRegion): Replica {
    const { voters, learners } = region.oracle.configuration;
    for (const replica of region.replicas.values()) {
      const { peerId, durable } = replica;
      if (this.#cluster.hostOf(replica).isCorrupted || region.oracle.removed.has(peerId)) continue;
      if (durable.lastIndex > 0 || voters.includes(peerId) || learners.includes(peerId)) continue;
      return replica;
    }
    return this.#cluster.join(region);
  }
}
