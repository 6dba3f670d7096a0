/**
 * Node event hooks for logging, metrics and tracing.
 *
 * @module
 */

import type { PeerId, RaftError, Role } from "../../raft/mod.ts";
import type { LogCommand } from "./state_machine.ts";
import type { OptionNames } from "../../base/option_names.ts";

/** One replica of a region. An `Observer` event names the local one that it refers to. */
export interface Peer {
  /** ID of the node that hosts the replica. */
  readonly nodeId: number;
  /** ID of the replica's region. */
  readonly regionId: number;
  /** ID of the replica within its region. */
  readonly id: PeerId;
}

/**
 * Receives node events synchronously and in order. Methods must return quickly. Exceptions are
 * logged and ignored.
 */
export interface Observer {
  /** The leader changed. Its IDs are 0 if no leader is known. */
  leaderChanged?(
    peer: Peer,
    leader: {
      readonly leaderPeerId: PeerId;
      readonly leaderNodeId: number;
      readonly term: number;
    },
  ): void;
  /** The replica's role changed. */
  roleChanged?(peer: Peer, role: Role, term: number): void;
  /** Commands were committed and are about to be applied. Here, `timeMs` can still decrease. */
  committed?(peer: Peer, commands: readonly LogCommand[]): void;
  /**
   * Called once when the replica learns, from its log or from other members, that it was removed
   * from its region. Its data is no longer usable.
   */
  removed?(peer: Peer): void;
  /** The node stopped. `error` is undefined after a normal `stop()`. */
  stopped?(nodeId: number, error: RaftError | undefined): void;
}

/** The methods of `Observer`. */
export const OBSERVER_METHODS: OptionNames<Observer> = {
  leaderChanged: true,
  roleChanged: true,
  committed: true,
  removed: true,
  stopped: true,
};
