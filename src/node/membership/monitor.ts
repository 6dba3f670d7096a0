/**
 * What a node does about members by itself, tick by tick: the leader makes learners voters that were
 * added to become that, a node tells where it lives when that is not what is recorded, and one that was
 * removed, or was not added yet, finds that out.
 *
 * @module
 */

import type { PeerId } from "../../raft/mod.ts";
import { lostVoterError } from "../peer/core_input.ts";
import { BootstrapError } from "../contract/errors.ts";
import type { MemberChange } from "../contract/events.ts";
import { requestStanding } from "./request_codec.ts";
import type { Region } from "../region/region.ts";
import type { NodeMembers } from "../region/node_members.ts";
import type { SharedParts } from "../region/node_context.ts";

/** Election timeouts that a replica without a leader waits before it asks another node. */
const LOST_TIMEOUTS = 2;

/**
 * Election timeouts that a replica goes on at least after its removal: one that was away may ask it who the
 * members are now.
 */
const REMOVED_TIMEOUTS = 2;

/** Ticks between two requests that strangers give cause for. */
const INQUIRY_TICKS = 3;

/** How long a response may take, in milliseconds. */
const REQUEST_MS = 2_000;

/** How long a change that a node makes by itself may take, in milliseconds. */
const CHANGE_MS = 5_000;

/** What a watch is made of. */
export interface MemberWatchParts extends SharedParts {
  readonly regions: ReadonlyMap<number, Region>;
  readonly members: NodeMembers;
  /** Changes the members of a region, wherever its leader is. */
  readonly change: (region: Region, change: MemberChange, deadline: number) => Promise<unknown>;
  /** An election timeout, in ticks. */
  readonly electionTick: number;
}

interface Watched {
  ticks: number;
  /** Ticks without a leader, or without anything from it. */
  lostTicks: number;
  /** Ticks since the removal of this replica. */
  removedTicks: number;
  removalTold: boolean;
  waitTold: boolean;
  /** Whether a change or a request of its own is under way. */
  busy: boolean;
  /** Counts the nodes that were asked. */
  asked: number;
  /** The tick from which on a stranger gives cause for a request again. */
  inquiryTick: number;
}

/** Watches the regions of a node. */
export class MemberWatch {
  readonly #parts: MemberWatchParts;
  readonly #watched = new Map<number, Watched>();

  constructor(parts: MemberWatchParts) {
    this.#parts = parts;
  }

  /** A tick has passed for a region. */
  tick(region: Region): void {
    const watched = this.#of(region);
    const { electionTick } = this.#parts;
    watched.ticks++;
    if (region.peer.hasLeft(region.peerId)) {
      const isTime = ++watched.removedTicks > REMOVED_TIMEOUTS * electionTick;
      // The others may need its vote to learn of that: it ends when one of them knows it.
      if (isTime && !watched.busy && !watched.removalTold) this.#ask(region, watched);
      return;
    }
    const { leader, state, lastApplied } = region.peer;
    watched.lostTicks = leader === 0 || lastApplied === 0 ? watched.lostTicks + 1 : 0;
    if (watched.busy) return;
    if (watched.lostTicks > 0) {
      // Whoever joins may not know where its leader lives, and asks at once.
      const due = lastApplied === 0 ? 1 : 0;
      if (watched.lostTicks % (LOST_TIMEOUTS * electionTick) === due) this.#ask(region, watched);
      return;
    }
    if (watched.ticks % electionTick !== 0) return;
    const round = watched.ticks / electionTick;
    const change = (state === "leader" ? promotionOf(region, round) : undefined) ??
      this.#parts.members.ownUpdate(region.peer);
    if (change !== undefined) this.#change(region, watched, change);
  }

  /**
   * Asks a known member who the others are, because a node speaks for a peer that is not known here: it
   * may have been added while this node was away.
   */
  inquire(region: Region, strangerNodeId: number): void {
    const watched = this.#of(region);
    if (watched.busy || watched.ticks < watched.inquiryTick) return;
    watched.inquiryTick = watched.ticks + INQUIRY_TICKS;
    this.#ask(region, watched, strangerNodeId);
  }

  #of(region: Region): Watched {
    let watched = this.#watched.get(region.regionId);
    if (watched === undefined) {
      watched = {
        ticks: 0,
        lostTicks: 0,
        removedTicks: 0,
        removalTold: false,
        waitTold: false,
        busy: false,
        asked: 0,
        inquiryTick: 0,
      };
      this.#watched.set(region.regionId, watched);
    }
    return watched;
  }

  #tellRemoval(region: Region, watched: Watched): void {
    if (watched.removalTold) return;
    watched.removalTold = true;
    const { regions, notifier, nodeId, fail } = this.#parts;
    notifier.removed(region.peer);
    if (![...regions.values()].every((one) => this.#of(one).removalTold)) return;
    const text = `node ${nodeId} was removed from its cluster, and its id is never used again: ` +
      "its data is of no use any more";
    fail(new BootstrapError("REMOVED", text));
  }

  #change(region: Region, watched: Watched, change: MemberChange): void {
    const { clock, logger } = this.#parts;
    watched.busy = true;
    this.#parts.change(region, change, clock.now() + CHANGE_MS).then(
      () => logger.info(`region ${region.regionId} peer ${region.peerId}: ${describe(change)}`),
      (error) => logger.debug(`region ${region.regionId}: ${error.message}`),
    ).finally(() => watched.busy = false);
  }

  /**
   * Asks another node, but not `exceptNodeId`, what became of this replica, and who the members are. It also
   * says where this node lives: a leader that has an old address could never reach it.
   */
  #ask(region: Region, watched: Watched, exceptNodeId = 0): void {
    const { members, transport, logger } = this.#parts;
    const nodes = members.otherNodes(region.peer).filter((nodeId) => nodeId !== exceptNodeId);
    if (nodes.length === 0) return;
    const nodeId = nodes[watched.asked++ % nodes.length];
    const { regionId, peerId } = region;
    watched.busy = true;
    const address = members.addressOf(region.peer, peerId);
    const standing = requestStanding(transport, nodeId, regionId, peerId, REQUEST_MS, address);
    standing.then(({ role, members: known }) => {
      members.learn(region.peer, known);
      if (role === "removed") this.#tellRemoval(region, watched);
      if (role === "voter" && region.peer.status().lastIndex === 0) {
        const { message } = lostVoterError(peerId, `node ${nodeId} has it as a voter`);
        this.#parts.fail(new BootstrapError("DISK_LOST", message));
      }
      if (role === "none" && region.peer.lastApplied === 0) this.#tellWait(region, watched, nodeId);
    }).catch((error) => logger.debug(`region ${regionId}: ${error.message}`))
      .finally(() => watched.busy = false);
  }

  #tellWait(region: Region, watched: Watched, nodeId: number): void {
    if (watched.waitTold) return;
    watched.waitTold = true;
    this.#parts.logger.info(
      `region ${region.regionId} peer ${region.peerId}: node ${nodeId} knows no such member yet: ` +
        "waits to be added",
    );
  }
}

/**
 * The promotion of a learner that was added to become a voter; of several one after another, as some
 * may be far behind. Whether it has caught up is checked when it is proposed.
 */
function promotionOf({ peer }: Region, round: number): MemberChange | undefined {
  const { voters, learners } = peer.status();
  const waiting = learners.filter((id) => peer.recordOf(id)?.becomesVoter === true);
  if (waiting.length === 0) return undefined;
  const peerId = waiting[round % waiting.length];
  const { replaces = 0 } = peer.recordOf(peerId)!;
  return voters.includes(replaces)
    ? { kind: "swap", removed: replaces, promoted: peerId }
    : { kind: "promote", peerId };
}

function describe(change: MemberChange): string {
  const id = (peerId: PeerId): string => `peer ${peerId}`;
  switch (change.kind) {
    case "promote":
      return `${id(change.peerId)} has caught up and votes from now on`;
    case "swap":
      return `${id(change.promoted)} has caught up and has taken the place of ` +
        `${id(change.removed)}`;
    default:
      return "has told the others where it lives";
  }
}
