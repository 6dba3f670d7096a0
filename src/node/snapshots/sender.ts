/**
 * Streams snapshots to other nodes. Concurrency is limited per receiving node, so that a dead or
 * slow one delays no other. A queued snapshot is opened only when its transfer starts.
 *
 * A stored snapshot is preferred to a new one, which may block the leader past its election
 * timeout. The next leader would then have to take one too.
 *
 * @module
 */

import { createMessage, type Logger, type Message, type PeerId } from "../../raft/mod.ts";
import type { SnapshotMetadata } from "../../raft/mod.ts";
import type { SnapshotChunks, SnapshotTransfer, Transport } from "../../transport/contract.ts";
import type { PeerDirectory } from "../common/peer_directory.ts";
import type { OutgoingSnapshotStatus } from "../contract/status.ts";
import type { Peer } from "../peer/peer.ts";
import { errorMessage } from "../../base/error_message.ts";
import type { Describe, MemberNames } from "../common/member_names.ts";

/** The subset of `Region` that the snapshot sender needs. */
export interface SendingRegion {
  readonly regionId: number;
  readonly peer: Pick<Peer, "state" | "term" | "divergedIndex" | "progress" | "isAlive">;
  /** Describes the stored snapshot, if it is recent enough for the peer and the log continues it. */
  storedSnapshotFor(peerId: PeerId): SnapshotMetadata | undefined;
  /**
   * Opens a snapshot that covers at least `index`, or returns undefined if none is available yet.
   * State machine errors are passed on.
   */
  openSnapshot(index: number):
    | { readonly metadata: SnapshotMetadata; readonly chunks: SnapshotChunks }
    | undefined;
  /** Returns the `SnapshotContext` of an offer to a peer. */
  snapshotContextFor(peerId: PeerId): Uint8Array;
  /** Reports the outcome of a transfer to the Raft core. */
  sent(peerId: PeerId, ok: boolean): void;
}

/** The latest snapshot for one peer. It is queued while it has no `transfer` and no `report`. */
interface Outgoing {
  readonly region: SendingRegion;
  readonly message: Message;
  readonly nodeId: number;
  index: number;
  /** Consecutive failed transfers to the peer. */
  failures: number;
  loggedTicks: number;
  /** Set while the transfer is in flight. */
  transfer?: SnapshotTransfer | undefined;
  /** Set once the transfer has ended. */
  report?: DelayedReport;
}

/** A transfer outcome whose report to the Raft core is delayed. */
interface DelayedReport {
  readonly ok: boolean;
  /** Remaining delay. 0 once the outcome has been reported. */
  ticks: number;
  /** Consecutive ticks for which the recipient has been inactive. */
  silentTicks: number;
}

/** Ticks between progress log lines. */
const LOG_TICKS = 50;

/** Maximum backoff before retrying a failed snapshot. */
const RETRY_TICKS_MAX = 64;

/**
 * Pessimistic install rate, used to delay the success report. The recipient itself responds when
 * done. An early report would make the leader probe it after every heartbeat with megabytes of
 * entries that it can only buffer.
 */
const INSTALLED_BYTES_PER_TICK = 128 * 1024;

/** Maximum wait for an install. A recipient that restarted never reports completion. */
const INSTALL_TICKS_MAX = 600;

/** Ticks of inactivity after which the sender stops waiting for the recipient's install. */
const SILENT_TICKS = 5;

/** Dependencies of a `SnapshotSender`. */
interface SnapshotSenderDeps {
  readonly transport: Transport;
  readonly directory: Pick<PeerDirectory, "nodeOf">;
  /** Maximum concurrent transfers to one node. */
  readonly snapshotSendsMax: number;
  readonly logger: Logger;
  readonly names: MemberNames;
  readonly describe: Describe;
}

/** The outgoing snapshots of a node. */
export class SnapshotSender {
  readonly #deps: SnapshotSenderDeps;
  /** By region and recipient, in the order of their requests. */
  readonly #outgoing = new Map<string, Outgoing>();
  #stopped = false;

  constructor(deps: SnapshotSenderDeps) {
    this.#deps = deps;
  }

  /** Queues a snapshot for a peer, unless one is already queued or in flight in the same term. */
  request(region: SendingRegion, message: Message): void {
    const key = keyOf({ region, message });
    const known = this.#outgoing.get(key);
    if (known?.message.term === message.term && known.report === undefined) return;
    known?.transfer?.abort("the leader's term has changed");
    // A delayed report is about an earlier snapshot, and would end the core's wait for this one.
    this.#outgoing.delete(key);
    this.#outgoing.set(key, {
      region,
      message,
      nodeId: this.#deps.directory.nodeOf(region.regionId, message.to),
      index: message.snapshot!.metadata.index,
      failures: known?.failures ?? 0,
      loggedTicks: 0,
    });
    this.#start();
  }

  /** Starts queued transfers up to each receiving node's concurrency limit. */
  #start(): void {
    if (this.#outgoing.size === 0 || this.#stopped) return;
    for (const toNode of Map.groupBy(this.#outgoing.values(), ({ nodeId }) => nodeId).values()) {
      let free = this.#deps.snapshotSendsMax - toNode.filter(({ transfer }) => transfer).length;
      for (const queued of toNode) {
        if (free > 0 && !queued.transfer && !queued.report && this.#open(queued)) free--;
      }
    }
  }

  /** Cancels obsolete transfers, logs progress and delivers delayed reports. */
  tick(): void {
    for (const outgoing of this.#outgoing.values()) {
      if (outgoing.report?.ticks) this.#reportIfDue(outgoing, outgoing.report);
      else this.#checkTransfer(outgoing);
    }
    this.#start();
  }

  /**
   * Returns the lowest index of a region's snapshots that are in flight or being installed. Later
   * entries must be retained.
   */
  lowestIndex(regionId: number): number {
    let lowest = Infinity;
    for (const { region, index, transfer, report } of this.#outgoing.values()) {
      if (region.regionId === regionId && (transfer || report?.ok)) {
        lowest = Math.min(lowest, index);
      }
    }
    return lowest;
  }

  /** Returns the progress of a region's outgoing snapshots. */
  status(regionId: number): OutgoingSnapshotStatus[] {
    return [...this.#outgoing.values()]
      .filter(({ region, report }) => region.regionId === regionId && report === undefined)
      .map(({ message, nodeId, index, transfer }) => ({
        peerId: message.to,
        nodeId,
        index,
        waiting: transfer === undefined,
        storedBytes: transfer?.progress().storedBytes ?? 0,
        resumptions: transfer?.progress().resumptions ?? 0,
      }));
  }

  /** Cancels the outgoing snapshots of a destroyed region. */
  release(regionId: number): void {
    for (const [key, { region, transfer }] of this.#outgoing) {
      if (region.regionId !== regionId) continue;
      this.#outgoing.delete(key);
      transfer?.abort("the region was destroyed");
    }
  }

  /** Cancels all outgoing snapshots. */
  stop(): void {
    this.#stopped = true;
    for (const { transfer } of this.#outgoing.values()) transfer?.abort("the node is stopping");
    this.#outgoing.clear();
  }

  #open(queued: Outgoing): boolean {
    const { region, message, nodeId } = queued;
    if (nodeId === 0) {
      this.#failed(queued, `the node of ${this.#deps.describe("peer", message.to)} is not known`);
      return false;
    }
    // The recipient may have died while the snapshot was queued. Opening it would cost a snapshot
    // of the state that is never delivered.
    if (!isRecipientAlive(queued)) return false;
    const current = message.snapshot!.metadata;
    const stored = region.storedSnapshotFor(message.to);
    // A voter that lost its data refuses a snapshot only if it lists it as a voter. It would accept
    // one from its time as a learner, and then vote again without its former votes and entries.
    const isUsable = stored && isVoter(stored, message.to) === isVoter(current, message.to);
    let opened: ReturnType<SendingRegion["openSnapshot"]>;
    try {
      opened = region.openSnapshot(isUsable ? stored.index : current.index);
    } catch (error) {
      this.#failed(
        queued,
        `the state machine failed to create the snapshot: ${errorMessage(error)}`,
      );
      return false;
    }
    if (opened === undefined) return false;
    const { chunks } = opened;
    const isOlder = opened.metadata.index < current.index;
    const metadata = isOlder ? including(opened.metadata, message.to) : opened.metadata;
    queued.index = metadata.index;
    const snapshot = { metadata, data: message.snapshot!.data };
    queued.transfer = this.#deps.transport.sendSnapshot(nodeId, {
      regionId: region.regionId,
      message: createMessage({
        ...message,
        snapshot,
        context: region.snapshotContextFor(message.to),
      }),
      chunks,
    });
    this.#deps.logger.info(`${nameOf(queued, this.#deps)} is being sent`);
    void queued.transfer.done.then((outcome) => {
      queued.transfer = undefined;
      if (outcome.ok) this.#arrived(queued, outcome.bytes);
      else this.#failed(queued, outcome.reason);
    });
    return true;
  }

  #arrived(outgoing: Outgoing, bytes: number): void {
    this.#deps.logger.info(`${nameOf(outgoing, this.#deps)} was delivered (${bytes} bytes)`);
    if (this.#outgoing.get(keyOf(outgoing)) !== outgoing) return;
    const { region, index, message } = outgoing;
    // A peer that only lacked its state acknowledges no new index, so its response may not end the
    // leader's wait. Report at once, or it could get no entries until the delay is over.
    const hasEntries = (region.peer.progress?.get(message.to)?.matchIndex ?? 0) >= index;
    const ticks = Math.min(Math.floor(bytes / INSTALLED_BYTES_PER_TICK), INSTALL_TICKS_MAX);
    outgoing.failures = 0;
    outgoing.report = { ok: true, ticks, silentTicks: 0 };
    if (ticks === 0 || hasEntries) this.#report(outgoing, outgoing.report);
    this.#start();
  }

  #failed(outgoing: Outgoing, reason: string): void {
    if (this.#stopped) return;
    this.#deps.logger.warn(`${nameOf(outgoing, this.#deps)} has failed: ${reason}`);
    const ticks = Math.min(2 ** ++outgoing.failures, RETRY_TICKS_MAX);
    outgoing.report = { ok: false, ticks, silentTicks: 0 };
  }

  #reportIfDue(outgoing: Outgoing, report: DelayedReport): void {
    report.silentTicks = isRecipientAlive(outgoing) ? 0 : report.silentTicks + 1;
    const isSilent = report.ok && report.silentTicks >= SILENT_TICKS;
    if (--report.ticks === 0 || isSilent) this.#report(outgoing, report);
  }

  /** Reports an outcome to the Raft core. A failure is kept for the backoff of the next attempt. */
  #report(outgoing: Outgoing, { ok }: DelayedReport): void {
    if (ok) this.#outgoing.delete(keyOf(outgoing));
    outgoing.region.sent(outgoing.message.to, ok);
  }

  #checkTransfer(outgoing: Outgoing): void {
    const { region: { peer }, message, transfer } = outgoing;
    const leads = peer.state === "leader" && peer.term === message.term && peer.divergedIndex === 0;
    if (!leads || !peer.progress?.has(message.to)) {
      if (transfer === undefined) this.#outgoing.delete(keyOf(outgoing));
      else transfer.abort(leads ? "the peer was removed" : "leadership was lost");
    } else if (transfer !== undefined && ++outgoing.loggedTicks % LOG_TICKS === 0) {
      const { storedBytes } = transfer.progress();
      this.#deps.logger.info(`${nameOf(outgoing, this.#deps)}: ${storedBytes} bytes acknowledged`);
    }
  }
}

function isRecipientAlive({ region: { peer }, message: { to } }: Outgoing): boolean {
  return peer.progress?.has(to) === true && peer.isAlive(to);
}

function isVoter({ confState }: SnapshotMetadata, peerId: PeerId): boolean {
  return confState.voters.includes(peerId) || confState.votersOutgoing.includes(peerId);
}

/**
 * Lists a learner in a snapshot that predates it, because a replica rejects a snapshot that omits
 * it. Learners count toward no quorum and IDs are never reused, so the configurations converge when
 * the entry that added the learner is applied.
 */
function including(metadata: SnapshotMetadata, peerId: PeerId): SnapshotMetadata {
  const { confState } = metadata;
  if (isVoter(metadata, peerId) || confState.learners.includes(peerId)) return metadata;
  const learners = [...confState.learners, peerId].sort((a, b) => a - b);
  return { ...metadata, confState: { ...confState, learners } };
}

function keyOf({ region, message }: Pick<Outgoing, "region" | "message">): string {
  return `${region.regionId}/${message.to}`;
}

function nameOf(
  { region, nodeId, index }: Outgoing,
  { names, describe }: SnapshotSenderDeps,
): string {
  return `the snapshot of index ${index}${names.ofRegion(region.regionId)} for ` +
    `${describe("node", nodeId)}`;
}
