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
import type { OutgoingSnapshotStatus } from "../contract/status.ts";
import { errorMessage } from "../../base/error_message.ts";
import { verbatim } from "../../base/verbatim.ts";

/** The subset of `Region` that the snapshot sender needs. */
export interface SendingRegion {
  readonly regionId: number;
  /** Returns whether the local replica is the leader in `term`. */
  leadsIn(term: number): boolean;
  /** Returns whether the peer is in the region's configuration. */
  hasPeer(peerId: PeerId): boolean;
  /** See `Peer.isAlive`. */
  isAlive(peerId: PeerId): boolean;
  /** Returns whether the peer's log is known to reach `index`. */
  hasAcknowledged(peerId: PeerId, index: number): boolean;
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

/** A snapshot transfer to one peer. */
interface QueuedSnapshot {
  readonly region: SendingRegion;
  readonly message: Message;
  readonly nodeId: number;
  /** Set once the transfer has started. */
  transfer: SnapshotTransfer | undefined;
  index: number;
  loggedTicks: number;
}

/** A transfer outcome whose report to the Raft core is delayed. */
interface DelayedReport {
  readonly region: SendingRegion;
  readonly peerId: PeerId;
  readonly ok: boolean;
  /** Index of the snapshot. */
  readonly index: number;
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

/** The outgoing snapshots of a node. */
export class SnapshotSender {
  readonly #transport: Transport;
  readonly #nodeOf: (regionId: number, peerId: PeerId) => number;
  readonly #sendsMax: number;
  readonly #logger: Logger;
  readonly #queue = new Map<string, QueuedSnapshot>();
  readonly #failures = new Map<string, number>();
  #reports: DelayedReport[] = [];
  #stopped = false;

  constructor(
    transport: Transport,
    nodeOf: (regionId: number, peerId: PeerId) => number,
    sendsMax: number,
    logger: Logger,
  ) {
    this.#transport = transport;
    this.#nodeOf = nodeOf;
    this.#sendsMax = sendsMax;
    this.#logger = logger;
  }

  /** Queues a snapshot for a peer, unless one is already queued or in flight in the same term. */
  request(region: SendingRegion, message: Message): void {
    const key = keyOf(region, message.to);
    const known = this.#queue.get(key);
    if (known?.message.term === message.term) return;
    known?.transfer?.abort("the leader's term has changed");
    // Drop any delayed success report, which refers to an earlier snapshot.
    this.#reports = this.#reports.filter((late) =>
      !late.ok || keyOf(late.region, late.peerId) !== key
    );
    const nodeId = this.#nodeOf(region.regionId, message.to);
    this.#queue.set(key, {
      region,
      message,
      nodeId,
      transfer: undefined,
      index: message.snapshot!.metadata.index,
      loggedTicks: 0,
    });
    this.start();
  }

  /** Starts queued transfers up to each receiving node's concurrency limit. */
  start(): void {
    if (this.#queue.size === 0 || this.#stopped) return;
    const inFlight = new Map<number, number>();
    const countOf = (nodeId: number): number => inFlight.get(nodeId) ?? 0;
    for (const { transfer, nodeId } of this.#queue.values()) {
      if (transfer !== undefined) inFlight.set(nodeId, countOf(nodeId) + 1);
    }
    for (const queued of this.#queue.values()) {
      const { transfer, nodeId } = queued;
      if (transfer !== undefined || countOf(nodeId) >= this.#sendsMax) continue;
      if (this.#open(queued)) inFlight.set(nodeId, countOf(nodeId) + 1);
    }
  }

  /** Cancels obsolete transfers, logs progress and delivers delayed reports. */
  tick(): void {
    for (const queued of this.#queue.values()) this.#checkTransfer(queued);
    this.#reports = this.#reports.filter((report) => !this.#reportIfDue(report));
    this.start();
  }

  /**
   * Returns the lowest index of a region's snapshots that are in flight or being installed. Later
   * entries must be retained.
   */
  lowestIndex(regionId: number): number {
    let lowest = Infinity;
    for (const { region, index, transfer } of this.#queue.values()) {
      if (region.regionId === regionId && transfer !== undefined) lowest = Math.min(lowest, index);
    }
    for (const { region, index, ok } of this.#reports) {
      if (region.regionId === regionId && ok) lowest = Math.min(lowest, index);
    }
    return lowest;
  }

  /** Returns the progress of a region's outgoing snapshots. */
  status(regionId: number): OutgoingSnapshotStatus[] {
    return [...this.#queue.values()]
      .filter(({ region }) => region.regionId === regionId)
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
    for (const [key, { region, transfer }] of this.#queue) {
      if (region.regionId !== regionId) continue;
      this.#queue.delete(key);
      transfer?.abort("the region was destroyed");
    }
    for (const key of this.#failures.keys()) {
      if (key.startsWith(`${regionId}/`)) this.#failures.delete(key);
    }
    this.#reports = this.#reports.filter(({ region }) => region.regionId !== regionId);
  }

  /** Cancels all outgoing snapshots. */
  stop(): void {
    this.#stopped = true;
    for (const { transfer } of this.#queue.values()) transfer?.abort("the node is stopping");
    this.#queue.clear();
    this.#reports = [];
  }

  #open(queued: QueuedSnapshot): boolean {
    const { region, message, nodeId } = queued;
    if (nodeId === 0) {
      this.#failed(queued, `the node of peer ${message.to} is not known`);
      return false;
    }
    // The recipient may have died while the snapshot was queued.
    if (!region.isAlive(message.to)) return false;
    const current = message.snapshot!.metadata;
    const stored = region.storedSnapshotFor(message.to);
    // A voter that lost its data refuses a snapshot only if the snapshot lists it as a voter.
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
    queued.transfer = this.#transport.sendSnapshot(nodeId, {
      regionId: region.regionId,
      message: createMessage({
        ...message,
        snapshot,
        context: region.snapshotContextFor(message.to),
      }),
      chunks,
    });
    this.#logger.info(`${nameOf(queued)} is being sent`);
    void queued.transfer.done.then((outcome) => {
      if (outcome.ok) this.#arrived(queued, outcome.bytes);
      else this.#failed(queued, outcome.reason);
    });
    return true;
  }

  #arrived(queued: QueuedSnapshot, bytes: number): void {
    this.#logger.info(`${nameOf(queued)} was delivered (${bytes} bytes)`);
    if (!this.#forget(queued)) return;
    const { region, index, message: { to: peerId } } = queued;
    this.#failures.delete(keyOf(region, peerId));
    const ticks = Math.min(Math.floor(bytes / INSTALLED_BYTES_PER_TICK), INSTALL_TICKS_MAX);
    // The response of a peer that only lacked its state would not end the leader's wait.
    if (ticks === 0 || region.hasAcknowledged(peerId, index)) region.sent(peerId, true);
    else this.#reports.push({ region, peerId, ok: true, index, ticks, silentTicks: 0 });
    this.start();
  }

  #failed(queued: QueuedSnapshot, reason: string): void {
    if (!this.#stopped) this.#logger.warn(`${nameOf(queued)} has failed: ${verbatim(reason)}`);
    if (!this.#forget(queued)) return;
    const { region, index, message } = queued;
    const key = keyOf(region, message.to);
    const failures = (this.#failures.get(key) ?? 0) + 1;
    this.#failures.set(key, failures);
    const ticks = Math.min(2 ** failures, RETRY_TICKS_MAX);
    this.#reports.push({ region, peerId: message.to, ok: false, index, ticks, silentTicks: 0 });
  }

  /** Delivers a delayed report if it is due, and returns whether it did. */
  #reportIfDue(report: DelayedReport): boolean {
    const { region, peerId, ok } = report;
    report.silentTicks = region.isAlive(peerId) ? 0 : report.silentTicks + 1;
    const isSilent = ok && report.silentTicks >= SILENT_TICKS;
    if (--report.ticks > 0 && !isSilent) return false;
    region.sent(peerId, ok);
    return true;
  }

  #forget(queued: QueuedSnapshot): boolean {
    const key = keyOf(queued.region, queued.message.to);
    return this.#queue.get(key) === queued && this.#queue.delete(key) &&
      !this.#stopped;
  }

  #checkTransfer(queued: QueuedSnapshot): void {
    const { region, message, transfer } = queued;
    const cancelReason = !region.leadsIn(message.term)
      ? "leadership was lost"
      : !region.hasPeer(message.to)
      ? "the peer was removed"
      : undefined;
    if (cancelReason !== undefined) {
      if (transfer !== undefined) transfer.abort(cancelReason);
      else this.#forget(queued);
      return;
    }
    if (transfer === undefined || ++queued.loggedTicks % LOG_TICKS !== 0) return;
    this.#logger.info(`${nameOf(queued)}: ${transfer.progress().storedBytes} bytes acknowledged`);
  }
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

function keyOf(region: SendingRegion, peerId: PeerId): string {
  return `${region.regionId}/${peerId}`;
}

function nameOf({ region, nodeId, index }: QueuedSnapshot): string {
  return `the snapshot of index ${index} of region ${region.regionId} for node ${nodeId}`;
}
