/**
 * Reports node events to the logger and the observer. Observer exceptions are logged and ignored.
 * Warnings that could repeat for every message are logged once per kind.
 *
 * @module
 */

import type { Logger, RaftError, Role } from "../../raft/mod.ts";
import type { LeaderState } from "../contract/events.ts";
import type { Observer, Peer } from "../contract/observer.ts";
import type { NodeCounters } from "../contract/status.ts";
import type { ApplyBatch } from "../contract/state_machine.ts";

const ONCE_MAX = 1_024;

/** Reports node events to the logger and the observer. */
export class Notifier {
  readonly #nodeId: number;
  readonly #logger: Logger;
  readonly #observer: Observer;
  readonly #counters: NodeCounters;
  readonly #once = new Set<string>();
  /** Role and leader last reported to the observer, by region ID. */
  readonly #roles = new Map<number, Role>();
  readonly #leaders = new Map<number, string>();

  constructor(nodeId: number, logger: Logger, observer: Observer, counters: NodeCounters) {
    this.#nodeId = nodeId;
    this.#logger = logger;
    this.#observer = observer;
    this.#counters = counters;
  }

  /** Logs a warning once per `key`, for up to 1,024 distinct keys. */
  warnOnce(key: string, text: string): void {
    if (this.#once.has(key) || this.#once.size >= ONCE_MAX) return;
    this.#once.add(key);
    this.#logger.warn(`node ${this.#nodeId}: ${text}`);
  }

  messageRejected(peer: Peer, error: RaftError): void {
    this.warnOnce(
      `rejected ${peer.regionId}/${error.code}`,
      `region ${peer.regionId} peer ${peer.id} rejected a message: ${error.message}`,
    );
    this.#notify(() => this.#observer.messageRejected?.(observed(peer), error));
  }

  committed(peer: Peer, { commands }: ApplyBatch): void {
    if (commands.length === 0) return;
    this.#notify(() => this.#observer.committed?.(observed(peer), commands));
  }

  leaderState(peer: Peer, state: LeaderState, leaderNodeId: number): void {
    const { leaderPeerId, role, term } = state;
    if (this.#roles.get(peer.regionId) !== role) {
      this.#roles.set(peer.regionId, role);
      this.#notify(() => this.#observer.roleChanged?.(observed(peer), role, term));
    }
    const leader = `${leaderPeerId}/${leaderPeerId === 0 ? 0 : term}`;
    if (this.#leaders.get(peer.regionId) === leader) return;
    this.#leaders.set(peer.regionId, leader);
    if (leaderPeerId !== 0) this.#counters.leaderChanges++;
    this.#logger.info(
      leaderPeerId === 0
        ? `region ${peer.regionId} peer ${peer.id}: no leader is known in term ${term}`
        : `region ${peer.regionId} peer ${peer.id}: peer ${leaderPeerId} is leader in term ${term}`,
    );
    this.#notify(() =>
      this.#observer.leaderChanged?.(observed(peer), { leaderPeerId, leaderNodeId, term })
    );
  }

  removed(peer: Peer): void {
    this.#logger.warn(
      `region ${peer.regionId} peer ${peer.id}: was removed from its region and is now inactive`,
    );
    this.#notify(() => this.#observer.removed?.(observed(peer)));
  }

  /** Forgets a destroyed region. */
  release(regionId: number): void {
    this.#roles.delete(regionId);
    this.#leaders.delete(regionId);
  }

  failed(error: RaftError): void {
    const text = `node ${this.#nodeId} is stopping: ${error.code}: ${error.message}`;
    // Removal is a deliberate operator action, so it is only a warning.
    if (error.code === "REMOVED") this.#logger.warn(text);
    else this.#logger.error(text);
  }

  stopped(error: RaftError | undefined): void {
    this.#notify(() => this.#observer.stopped?.(this.#nodeId, error));
  }

  #notify(notify: () => void): void {
    try {
      notify();
    } catch (error) {
      this.#logger.error(`node ${this.#nodeId}: an observer threw: ${error}`);
    }
  }
}

/** Copies the IDs, so that an observer cannot reach the replica itself. */
function observed(peer: Peer): Peer {
  return { nodeId: peer.nodeId, regionId: peer.regionId, id: peer.id };
}
