/**
 * The options of a peer.
 *
 * @module
 */

import type { Logger, LogStorage, MemberList, PeerId } from "../../raft/mod.ts";
import type { PeerLimits } from "./limits.ts";

/** What a peer reads of its storage; a `RaftStorage` is one. */
export interface PeerStorage extends LogStorage {
  /** The index whose application made the stored configuration. */
  confStateIndex(): number;
  /** The members as of that index. */
  members(): MemberList;
  /** The latest term whose leader counted on entries that this log had lost; 0 for none. */
  lostTerm(): number;
}

/** The options of a `Peer`. */
export interface PeerOptions {
  /** This replica in its region. */
  readonly id: PeerId;
  /** The node it lives in. */
  readonly nodeId: number;
  /** The region it is a replica of. */
  readonly regionId: number;
  /** The log and state of the replica, for reading; writes leave as effects. */
  readonly storage: PeerStorage;
  /**
   * The last index the state machine has applied, as `recoverLastApplied` tells it; 0 when the state is
   * gone that the log goes on from: see `Peer.lacksState`.
   */
  readonly lastApplied: number;
  /** Drawn anew at each start: an integer from 0 to 2^48-1 that this peer never used before. */
  readonly epoch: number;
  /** An integer from 0 to `bound - 1`: the source of election timeouts. */
  readonly random: (bound: number) => number;
  /** Default 10. */
  readonly electionTick?: number;
  /** Default 1. */
  readonly heartbeatTick?: number;
  /** Whether a `SessionMachine` applies the batches. Default false: an entry of client sessions ends the peer. */
  readonly servesSessions?: boolean;
  /** Whether somebody waits for what the state machine applies next. Default: nobody does. */
  readonly isWatched?: () => boolean;
  /** How much may wait, and how batches are cut. */
  readonly limits?: PeerLimits;
  /** The node a peer lives on, or 0: only for hints and status. Default: nobody is known. */
  readonly nodeOf?: (peerId: PeerId) => number;
  /** Where to log. Default: nowhere. */
  readonly logger?: Logger;
}
