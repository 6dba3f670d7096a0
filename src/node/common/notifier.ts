/**
 * Reports node events to the logger and the observer. Observer exceptions are logged and ignored.
 * Warnings that could repeat for every message are logged once per kind.
 *
 * @module
 */

import type { RaftError } from "../../raft/mod.ts";
import type { LeaderState } from "../contract/events.ts";
import type { Observer, Peer } from "../contract/observer.ts";
import type { NodeCounters } from "../contract/status.ts";
import type { ApplyBatch } from "../contract/state_machine.ts";
import type { MemberNames } from "./member_names.ts";

const ONCE_MAX = 1_024;

/** Reports node events to the logger and the observer. */
export class Notifier {
  readonly #nodeId: number;
  readonly #names: MemberNames;
  readonly #observer: Observer;
  readonly #counters: NodeCounters;
  readonly #once = new Set<string>();
  /** Role and leader last reported to the observer, by region ID. */
  readonly #reported = new Map<number, LeaderState>();

  constructor(nodeId: number, names: MemberNames, observer: Observer, counters: NodeCounters) {
    this.#nodeId = nodeId;
    this.#names = names;
    this.#observer = observer;
    this.#counters = counters;
  }

  /** Logs a warning once per `key`, for up to 1,024 distinct keys. */
  warnOnce(key: string, text: string, regionId?: number): void {
    if (this.#once.has(key) || this.#once.size >= ONCE_MAX) return;
    this.#once.add(key);
    this.#names.logger(regionId).warn(text);
  }

  messageRejected(peer: Peer, error: RaftError): void {
    this.warnOnce(
      `rejected ${peer.regionId}/${error.code}`,
      `rejected a message: ${error.message}`,
      peer.regionId,
    );
  }

  committed(peer: Peer, { commands }: ApplyBatch): void {
    if (commands.length === 0) return;
    this.#notify(() => this.#observer.committed?.(observed(peer), commands));
  }

  leaderState(peer: Peer, state: LeaderState, leaderNodeId: number): void {
    const { leaderPeerId, role, term } = state;
    const before = this.#reported.get(peer.regionId);
    this.#reported.set(peer.regionId, state);
    if (before?.role !== role) {
      this.#notify(() => this.#observer.roleChanged?.(observed(peer), role, term));
    }
    if (before?.leaderPeerId === leaderPeerId && (leaderPeerId === 0 || before.term === term)) {
      return;
    }
    if (leaderPeerId !== 0) this.#counters.leaderChanges++;
    const describe = this.#names.describer(peer.regionId);
    this.#names.logger(peer.regionId).info(
      leaderPeerId === 0
        ? `no leader is known in term ${term}`
        : `${describe("peer", leaderPeerId)} is leader in term ${term}`,
    );
    this.#notify(() =>
      this.#observer.leaderChanged?.(observed(peer), { leaderPeerId, leaderNodeId, term })
    );
  }

  removed(peer: Peer): void {
    this.#names.logger(peer.regionId).warn("was removed and is now inactive");
    this.#notify(() => this.#observer.removed?.(observed(peer)));
  }

  /** Forgets a destroyed region. */
  release(regionId: number): void {
    this.#reported.delete(regionId);
  }

  failed(error: RaftError): void {
    const text = `is stopping: ${error.code}: ${error.message}`;
    // Removal is a deliberate operator action, so it is only a warning.
    this.#names.logger()[error.code === "REMOVED" ? "warn" : "error"](text);
  }

  stopped(error: RaftError | undefined): void {
    this.#notify(() => this.#observer.stopped?.(this.#nodeId, error));
  }

  #notify(notify: () => void): void {
    try {
      notify();
    } catch (error) {
      this.#names.logger().error(`an observer threw: ${error}`);
    }
  }
}

/** Copies the IDs, so that an observer cannot reach the replica itself. */
function observed(peer: Peer): Peer {
  return { nodeId: peer.nodeId, regionId: peer.regionId, id: peer.id };
}
