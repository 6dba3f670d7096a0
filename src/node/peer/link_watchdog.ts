/**
 * Detects a leader whose heartbeats arrive but whose entries do not, which CheckQuorum cannot. It
 * judges the links and not the acknowledgements, so that a large entry or a follower's slow disk
 * causes no election. See `docs/contributing/links.md`.
 *
 * @module
 */

import type { PeerId } from "../../raft/mod.ts";
import { isMajority } from "../common/quorum.ts";
import type { PeerContext } from "./context.ts";

/** Election timeouts in which a link must deliver a byte. Allows for repeated TCP retransmissions. */
const STALL_TIMEOUTS = 3;

/** Lost connections after which an entry counts as undeliverable, although parts of it arrive. */
const DISCONNECTS_MAX = 3;

/** A leader's wait for a follower's next acknowledgement. */
interface Wait {
  readonly matchIndex: number;
  /** `LinkStatus.disconnects` when the wait began. */
  readonly disconnects: number;
  deliveredBytes: number;
  stalledTicks: number;
}

/** Watches the links over which a leader's uncommitted entries must travel. */
export class LinkWatchdog {
  readonly #deps: PeerContext;
  #waits: Map<PeerId, Wait> | undefined;

  constructor(deps: PeerContext) {
    this.#deps = deps;
  }

  /** Counts a tick. Returns true, and logs why, if this leader's entries cannot reach a quorum. */
  tick(): boolean {
    const { id, core, peer, logger, describe } = this.#deps;
    const { softState, hardState: { commitIndex }, lastIndex } = core.basicStatus();
    if (softState.role !== "leader" || commitIndex === lastIndex) {
      this.#waits = undefined;
      return false;
    }
    const { progress, confState } = core.status();
    const [reached, stalled]: PeerId[][] = [[id], []];
    for (const [peerId, { matchIndex, learner }] of progress!) {
      if (peerId === id || learner) continue;
      if (!peer.isAlive(peerId)) this.#waits?.delete(peerId);
      else if (matchIndex < lastIndex && this.#isStalled(peerId, matchIndex)) stalled.push(peerId);
      else reached.push(peerId);
    }
    if (stalled.length === 0 || isMajority(confState, reached)) return false;
    this.#waits = undefined;
    logger.warn(
      `is stepping down: heartbeats reach ${describe("peer", ...stalled)}, but entries do not. ` +
        "Check the network's MTU, and the body size limit of any proxy",
    );
    return true;
  }

  #isStalled(peerId: PeerId, matchIndex: number): boolean {
    const link = this.#deps.linkTo(peerId);
    if (link === undefined) return false;
    const { deliveredBytes, disconnects } = link;
    const waits = this.#waits ??= new Map<PeerId, Wait>();
    const wait = waits.get(peerId);
    if (wait?.matchIndex !== matchIndex) {
      waits.set(peerId, { matchIndex, disconnects, deliveredBytes, stalledTicks: 0 });
      return false;
    }
    if (deliveredBytes !== wait.deliveredBytes) wait.stalledTicks = 0;
    else if (link.queuedBytes > 0 || !link.isConnected) wait.stalledTicks++;
    wait.deliveredBytes = deliveredBytes;
    return wait.stalledTicks >= STALL_TIMEOUTS * this.#deps.electionTick ||
      disconnects - wait.disconnects >= DISCONNECTS_MAX;
  }
}
