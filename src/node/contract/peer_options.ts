/**
 * Options for a peer.
 *
 * @module
 */

import type { LogStorage, PeerId } from "../../raft/mod.ts";
import type { Versions } from "../../base/members.ts";
import type { RaftStorage } from "../../storage/contract.ts";
import type { LinkStatus } from "../../transport/contract.ts";
import type { Peer } from "./observer.ts";
import type { NodeOptions } from "./options.ts";

/** The read-only subset of `RaftStorage` that a peer uses. */
export type PeerStorage = LogStorage & Pick<RaftStorage, "confStateIndex" | "members" | "facts">;

/**
 * The state of another node: `up` if it supports quiescence and sent a message within an election
 * timeout, `down` if it was silent for that long, and `unsupported` otherwise.
 */
export type NodeState = "up" | "down" | "unsupported";

/** The liveness of other nodes, which replaces the heartbeats of quiesced regions. */
export interface NodeLiveness {
  /** A positive integer that is different on each start of this node. */
  readonly incarnation: number;
  /** Returns the state of another node. */
  stateOf(nodeId: number): NodeState;
  /** Returns the incarnation of a node that is up, otherwise 0. */
  incarnationOf(nodeId: number): number;
}

/** Options for a `Peer`. */
export interface PeerOptions extends
  Peer,
  Pick<
    NodeOptions,
    "tickMs" | "leaderPriority" | "electionTick" | "heartbeatTick" | "limits" | "logger"
  > {
  /** Read access to the log and Raft state. Writes are returned as effects. */
  readonly storage: PeerStorage;
  /** Formats members in log lines and errors. By default, they appear by ID. */
  readonly describe?: (kind: "peer" | "node", ...ids: number[]) => string;
  /**
   * Last applied index, from `recoverLastApplied`. 0 if the state machine lost the state that
   * precedes the log; see `Peer.lacksState`.
   */
  readonly lastApplied: number;
  /**
   * The versions that this replica supports.
   * @default all 0
   */
  readonly versions?: Versions;
  /**
   * Identifies the node's disk to the other members. With 0, the peer sends no witnesses.
   * @default 0
   */
  readonly disk?: number;
  /** Incarnation ID, from 0 to 2^48-1. Must be different on every start of this peer. */
  readonly epoch: number;
  /** Returns a random integer from 0 to `bound - 1`, for election timeouts. */
  readonly random: (bound: number) => number;
  /**
   * Whether a `SessionMachine` applies the batches. If false, a client session entry stops the
   * peer.
   * @default false
   */
  readonly servesSessions?: boolean;
  /**
   * Returns whether local watchers are waiting for newly applied commands.
   * @default () => false
   */
  readonly isWatched?: () => boolean;
  /**
   * Returns whether a command must be the only one of its batch.
   * @default () => false
   */
  readonly appliesAlone?: ((bytes: Uint8Array, index: number) => boolean) | undefined;
  /**
   * Returns whether the replica is backing off after it failed to take or install a snapshot.
   * @default () => false
   */
  readonly isSnapshotFailing?: () => boolean;
  /**
   * Returns whether the node has begun a planned stop.
   * @default () => false
   */
  readonly isStopping?: () => boolean;
  /**
   * Returns whether another peer relays the probes of `leadership/probe.ts`.
   * @default () => false
   */
  readonly relaysProbes?: (peerId: PeerId) => boolean;
  /**
   * Returns whether this peer, as leader, may now test a member that has a higher priority.
   * @default () => true
   */
  readonly hasTrialSlot?: () => boolean;
  /**
   * Returns whether to drop a periodic heartbeat. `count` numbers those to one follower.
   * @default () => false
   */
  readonly skipsHeartbeat?: (count: number) => boolean;
  /**
   * Returns the time that this peer, as leader, records in entries, in Unix milliseconds.
   * @default () => 0
   */
  readonly wallMs?: () => number;
  /**
   * Returns the node that hosts a peer, or 0. Used for leader hints, status and `liveness`.
   * @default () => 0
   */
  readonly nodeOf?: (peerId: PeerId) => number;
  /**
   * Returns the state of the link to a peer's node, if the transport measures it.
   * @default () => undefined
   */
  readonly linkTo?: (peerId: PeerId) => LinkStatus | undefined;
  /**
   * Enables quiescence. The driver must then send `leader-lost` and `unquiesce` events; see
   * `docs/contributing/regions.md`.
   * @default the replica never quiesces
   */
  readonly liveness?: NodeLiveness | undefined;
}
