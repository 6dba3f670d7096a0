/**
 * Background membership tasks: promotes learners marked `becomesVoter`, publishes this node's
 * address and versions, raises the agreed versions, and detects that this node was removed or has
 * not been added yet.
 *
 * @module
 */

import type { PeerId } from "../../raft/mod.ts";
import { lostVoterError } from "../lost_state/guard.ts";
import { firstUpgrade, laterUpgrade, mayUpgrade, reportOf } from "./upgrades.ts";
import { BootstrapError } from "../contract/errors.ts";
import type { MemberChange } from "../contract/events.ts";
import type { Ask, StatusExchange } from "./status_exchange.ts";
import type { Region } from "../region/region.ts";
import type { NodeContext } from "../context/node_context.ts";
import type { MemberForwarding } from "./forwarding.ts";
import type { Describe } from "../common/member_names.ts";

/** Election timeouts without a leader before a replica queries another node for its own role. */
const LEADERLESS_TIMEOUTS = 2;

/**
 * Minimum election timeouts that a replica keeps running after its removal, so that a member that
 * was offline can still get the member list from it.
 */
const REMOVED_TIMEOUTS = 2;

/** Timeout of an automatic membership change. */
const CHANGE_MS = 5_000;

/** Dependencies of a `MemberMonitor`. */
interface MemberMonitorDeps extends NodeContext {
  readonly status: StatusExchange;
  readonly forwarding: MemberForwarding;
  /** Destroys a removed replica. If undefined, the node stops once all its replicas are removed. */
  readonly destroy: ((region: Region) => Promise<void>) | undefined;
}

class MonitorState {
  ticks = 0;
  /** True until the replica has a leader and applied entries. */
  isStarting = true;
  /** Ticks since the removal of this replica. */
  removedTicks = 0;
  removalReported = false;
  waitLogged = false;
  /** Whether a background change is in flight. */
  busy = false;
  /** Number of queries sent, for choosing nodes round-robin. */
  queryCount = 0;
  /** Earliest value of `ticks` at which this replica may publish its addresses again. */
  nextUpdateTick = 0;
  /** Number of checks for a learner to promote, for choosing learners round-robin. */
  promotions = 0;
}

/** Runs the background membership tasks of all regions of a node. */
export class MemberMonitor {
  readonly #deps: MemberMonitorDeps;
  readonly #monitored = new WeakMap<Region, MonitorState>();

  constructor(deps: MemberMonitorDeps) {
    this.#deps = deps;
  }

  /** Returns whether a region has a background task, which needs ticks even if it is quiesced. */
  hasWork(region: Region): boolean {
    const { peer } = region;
    return peer.isRemoved(peer.id) || this.#deps.members.ownUpdate(peer) !== undefined ||
      peer.awaitsVersion ||
      (peer.state === "leader" && (promotionOf(region, 0) !== undefined || mayUpgrade(peer)));
  }

  /** Returns whether another member has confirmed that the local replica was removed. */
  isRemovalConfirmed(region: Region): boolean {
    return this.#monitored.get(region)?.removalReported ?? false;
  }

  /** Runs the tasks that are due for a region. */
  tick(region: Region): void {
    const monitored = this.#of(region);
    const { electionTick, status } = this.#deps;
    const pollRole = (intervalTicks: number) =>
      status.poll(
        `region ${region.regionId}: role`,
        intervalTicks,
        (ask) => this.#queryRole(region, monitored, ask),
      );
    monitored.ticks++;
    if (region.peer.hasLeft(region.peerId)) {
      const isDue = ++monitored.removedTicks > REMOVED_TIMEOUTS * electionTick;
      // Other members may need this replica's vote to learn of its removal, so keep running until
      // one of them confirms it.
      if (isDue && !monitored.removalReported) pollRole(1);
      return;
    }
    const { leader, state, lastApplied, awaitsVersion, members, leaderlessTicks } = region.peer;
    const intervalTicks = LEADERLESS_TIMEOUTS * electionTick;
    // A learner never campaigns, so it keeps a leader that has removed it and gone silent: without
    // asking, it would never learn of its removal. A joining replica may be unable to answer a
    // leader whose address it lacks, so it asks immediately.
    const isStranded = leaderlessTicks >= intervalTicks || lastApplied === 0;
    if (leader === 0 || isStranded) {
      if (monitored.isStarting && monitored.ticks % electionTick === electionTick >> 1) {
        this.#announce(region);
      }
      if (isStranded) pollRole(intervalTicks);
      return;
    }
    monitored.isStarting = false;
    if (monitored.busy) return;
    if (awaitsVersion || (state === "leader" && mayUpgrade(region.peer))) {
      const topic = `region ${region.regionId}: upgrade after ${region.peer.confStateIndex}`;
      const isUrgent = awaitsVersion ||
        (members.announced !== undefined &&
          members.records.every(({ peerId }) => region.peer.isAlive(peerId)));
      status.poll(topic, isUrgent ? 1 : electionTick, (ask) => this.#upgrade(region, ask));
    }
    if (awaitsVersion) return;
    const update = monitored.ticks < monitored.nextUpdateTick
      ? undefined
      : this.#deps.members.ownUpdate(region.peer);
    if (update !== undefined) monitored.nextUpdateTick = monitored.ticks + electionTick;
    const change = update ??
      (state === "leader" ? promotionOf(region, monitored.promotions++) : undefined);
    const guarded = change && this.#withoutDisplacing(region, change);
    if (guarded !== undefined) this.#change(region, monitored, guarded);
  }

  /**
   * Keeps an automatic replacement from removing a voter that responds again. The learner waits, or
   * is removed if it is silent itself.
   */
  #withoutDisplacing({ peer }: Region, change: MemberChange): MemberChange | undefined {
    if (change.kind !== "swap") return change;
    const { removed, promoted } = change;
    const [voter, learner] = [peer.recordOf(removed), peer.recordOf(promoted)];
    if (!learner?.isSelfAdded) return change;
    const isReplaceable = () => peer.isSilent(removed, voter?.address === learner.address);
    if (isReplaceable()) return { ...change, precondition: isReplaceable };
    const precondition = () =>
      peer.isSilent(promoted, false) && peer.status().learners.includes(promoted);
    return precondition()
      ? { kind: "remove", peerId: promoted, force: false, precondition }
      : undefined;
  }

  #of(region: Region): MonitorState {
    let monitored = this.#monitored.get(region);
    if (monitored === undefined) {
      this.#monitored.set(region, monitored = new MonitorState());
    }
    return monitored;
  }

  #reportRemoval(region: Region, monitored: MonitorState): void {
    if (monitored.removalReported) return;
    monitored.removalReported = true;
    const { regions, notifier, nodeId, fail, destroy, names } = this.#deps;
    notifier.removed(region.peer);
    if (destroy !== undefined) {
      destroy(region).catch((error) => names.logger(region.regionId).warn(error.message));
      return;
    }
    if (![...regions.values()].every((hosted) => this.#of(hosted).removalReported)) return;
    const text = `${this.#deps.describe("node", nodeId)} was removed from its cluster: ` +
      "its ID and data cannot be used again. To rejoin, add it as a new member, and start it " +
      "with an empty data directory";
    fail(new BootstrapError("REMOVED", text));
  }

  #change(region: Region, monitored: MonitorState, change: MemberChange): void {
    const { forwarding, clock, names, notifier } = this.#deps;
    const { regionId } = region;
    const logger = names.logger(regionId);
    monitored.busy = true;
    forwarding.change({ region, deadline: clock.now() + CHANGE_MS }, change).then(
      () => logger.info(describeChange(change, region.peer.describe)),
      ({ code, message }) => {
        if (code === "QUORUM_AT_RISK") {
          notifier.warnOnce(`${regionId} ${message}`, message, regionId);
        } else logger.debug(message);
      },
    ).finally(() => monitored.busy = false);
  }

  /**
   * Raises the agreed versions to those that all members confirm. A published record is not enough,
   * because its member may have been rolled back since.
   */
  async #upgrade(region: Region, ask: Ask): Promise<void> {
    const { forwarding, members, regions, clock, names } = this.#deps;
    const { peer, regionId, peerId } = region;
    const { confStateIndex, awaitsVersion, leader, term } = peer;
    const query = (id: PeerId) =>
      id === peerId ? peer : reportOf(ask(members.nodeOf(peer, id), { region }));
    if (leader !== peerId) {
      if ((await query(leader))?.isVersioned === false) peer.stopAwaitingVersion(term);
      return;
    }
    const queries = members.list(peer).map(async ({ peerId }) =>
      [peerId, await query(peerId)] as const
    );
    const reports = new Map(await Promise.all(queries));
    const warn = (text: string) =>
      this.#deps.notifier.warnOnce(`build ${regionId}`, text, regionId);
    const step = awaitsVersion
      ? firstUpgrade(peer, reports, regions.values(), warn)
      : laterUpgrade(peer, reports);
    if (step === undefined) return;
    const precondition = () => peer.awaitsVersion === awaitsVersion;
    const change = { kind: "upgrade", ...step, confStateIndex, precondition } as const;
    await forwarding.change({ region, deadline: clock.now() + CHANGE_MS }, change);
    if (step.isFinal) names.logger(regionId).info(describeChange(change, region.peer.describe));
  }

  /**
   * Queries another node for this replica's role and the member list. The query
   * carries this node's address, because a leader with a stale address could never reach it.
   */
  async #queryRole(region: Region, monitored: MonitorState, ask: Ask): Promise<void> {
    const { members, names } = this.#deps;
    const nodes = members.otherNodes(region.peer);
    if (nodes.length === 0) return;
    const nodeId = nodes[monitored.queryCount++ % nodes.length];
    const { regionId, peerId, peer: { describe } } = region;
    const { role } = await ask(nodeId, { region, address: members.ownAddress(region.peer) });
    if (region.isStopped) return;
    if (role === "removed") this.#reportRemoval(region, monitored);
    if (role === "voter" && region.peer.status().lastIndex === 0) {
      const { message } = lostVoterError(
        describe("peer", peerId),
        `${describe("node", nodeId)} lists it as a voter`,
      );
      // Failing stops the whole node. With `replicas`, one replica that was created by mistake
      // would then take down all other regions.
      if (this.#deps.destroy !== undefined) names.logger(regionId).error(message);
      else this.#deps.fail(new BootstrapError("DISK_LOST", message));
    }
    // A node that is itself empty responds `none` for everyone. A replica with a log was already
    // added, so logging that it waits to be added would mislead the operator.
    if (role !== "none" || region.peer.status().lastIndex > 0 || monitored.waitLogged) return;
    monitored.waitLogged = true;
    names.logger(regionId).info(
      `not yet a member according to ${describe("node", nodeId)}: waiting to be added`,
    );
  }

  /** Tells all members where a replica is that hears no leader after its start: it may have moved. */
  #announce(region: Region): void {
    const { members, status } = this.#deps;
    const address = members.ownAddress(region.peer);
    for (const nodeId of address === undefined ? [] : members.otherNodes(region.peer)) {
      status.poll(`node ${nodeId}: address`, 1, async (ask) => {
        await ask(nodeId, { region, address });
      });
    }
  }
}

/**
 * Picks a learner marked `becomesVoter` to promote, round-robin so that a slow learner does not
 * block the others. Its lag is checked when the change is proposed.
 */
function promotionOf({ peer }: Region, round: number): MemberChange | undefined {
  if (!peer.members.records.some((record) => record.becomesVoter)) return undefined;
  const { voters, learners } = peer.status();
  const waiting = learners.filter((id) => peer.recordOf(id)?.becomesVoter === true);
  if (waiting.length === 0) return undefined;
  const peerId = waiting[round % waiting.length];
  const { replaces = 0 } = peer.recordOf(peerId)!;
  return voters.includes(replaces)
    ? { kind: "swap", removed: replaces, promoted: peerId }
    : { kind: "promote", peerId, isAutomatic: true };
}

function describeChange(change: MemberChange, describe: Describe): string {
  switch (change.kind) {
    case "promote":
      return `${describe("peer", change.peerId)} has caught up and was promoted to voter`;
    case "swap":
      return `${describe("peer", change.promoted)} has caught up and replaced ` +
        `${describe("peer", change.removed)}`;
    case "remove":
      return `removed ${describe("peer", change.peerId)}, which is silent while the voter of its ` +
        "name responds";
    case "upgrade":
      return `the cluster is at version ${change.versions.version}, ` +
        `with library version ${change.versions.libraryVersion}`;
    default:
      return "published its addresses and version to the cluster";
  }
}
