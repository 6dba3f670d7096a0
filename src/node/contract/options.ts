/**
 * The options of a node, and of a call on it.
 *
 * @module
 */

import type { Logger, PeerId } from "../../raft/mod.ts";
import type { NodeStorage } from "../../storage/contract.ts";
import type { Transport } from "../../transport/contract.ts";
import type { Clock } from "./clock.ts";
import type { CompactionOptions } from "../log_compaction/policy.ts";
import type { PeerLimits } from "./limits.ts";
import type { Observer } from "./observer.ts";
import type { Codec, DurableStateMachine, StateMachine } from "./state_machine.ts";

/** A first member of a region, and where it lives. */
export interface Member {
  /** The replica's id in the region: an integer from 1, never used twice. */
  readonly peerId: PeerId;
  /** The node it lives on. Default: the same number as `peerId`. */
  readonly nodeId?: number;
  /**
   * Where that node listens (`host:port`). Not needed for the node itself, except to tell members that
   * are added later.
   */
  readonly address?: string;
  /** Where that node listens for clients (`host:port`); only told to those who ask for the members. */
  readonly clientAddress?: string;
}

/** A member that is added to a region that runs. */
export interface NewMember extends Member {
  /** The leader makes it a voter as soon as it has caught up. Default false: when it is promoted. */
  readonly becomesVoter?: boolean;
  /** A voter whose place it takes as soon as it has caught up, in one step. Default: none. */
  readonly replaces?: PeerId;
}

/** A member of a region as one node sees it. */
export interface MemberStatus {
  /** The replica. */
  readonly peerId: PeerId;
  /** The node it lives on, or 0 when that is not known. */
  readonly nodeId: number;
  /** Where its node listens for peers, when that is known. */
  readonly address: string | undefined;
  /** Where its node listens for clients, when that is known. */
  readonly clientAddress: string | undefined;
  /** Whether it votes; a learner otherwise. */
  readonly voter: boolean;
  /** Whether it leads, as far as this node knows. */
  readonly leader: boolean;
}

/** A region of which a node hosts one replica. */
export interface RegionOptions {
  /** The region: an integer from 1. Default 1. */
  readonly regionId?: number;
  /** The id of the replica on this node. Default: the member whose node is this one. */
  readonly peerId?: PeerId;
  /** What the region's commands are applied to. The node owns it: it closes it when it stops. */
  // deno-lint-ignore no-explicit-any -- whatever the codecs below make of commands and results
  readonly stateMachine: StateMachine<any, any> | DurableStateMachine;
  /** How commands become bytes, for a `StateMachine`. Default: they are proposed as bytes. */
  // deno-lint-ignore no-explicit-any -- as above
  readonly commands?: Codec<any>;
  /** How results are kept for client sessions, for a `StateMachine`. Default: sessions are refused. */
  // deno-lint-ignore no-explicit-any -- as above
  readonly results?: Codec<any>;
  /**
   * The region's first members, this one included; the same on all of them. They start from a
   * common snapshot of the empty state, at index 1 and term 1, so all state machines must be empty
   * then. Once the region is on disk it only says where they live.
   */
  readonly members: readonly Member[];
  /**
   * This replica joins a region that runs already: it starts without a configuration and waits to
   * be added by its leader (`Node.addLearner`). `members` then says where the others live; `peerId`
   * must be one that was never used. Default false.
   */
  readonly join?: boolean;
}

/** The options of `Node.open`. */
export interface NodeOptions {
  /** This node: an integer from 1. Must be what the storage says. */
  readonly nodeId: number;
  /** The cluster, when it shall be checked against what the storage says. */
  readonly clusterId?: string;
  /** The node's database. The node owns it: it closes it when it stops. */
  readonly storage: NodeStorage;
  /** The node's network. The node owns it: it starts it, and closes it when it stops. */
  readonly transport: Transport;
  /** Reject members beyond this machine, as where nodes talk without TLS. Default false. */
  readonly localOnly?: boolean;
  /** Most snapshots that are streamed to other nodes at a time; others wait. Default 2. */
  readonly snapshotSendsMax?: number;
  /**
   * The nodes that found the cluster together: the same on all of them, which all must run at the first
   * start. Default: those of the first members of `regions`. To be given where not every node is in one
   * region with every other; `Node.addNode` says where those are that no region names.
   */
  readonly founders?: readonly number[];
  /** The regions it hosts, at least one. */
  readonly regions: readonly RegionOptions[];
  /** Length of a tick in milliseconds. Default 100. */
  readonly tickMs?: number;
  /** Ticks without a word from the leader after which a follower campaigns; up to twice as many. Default 10. */
  readonly electionTick?: number;
  /** Ticks between heartbeats. Default 1. */
  readonly heartbeatTick?: number;
  /** How long a proposal or a read may take unless the call says otherwise, in milliseconds. Default 5,000. */
  readonly requestTimeoutMs?: number;
  /**
   * How often a leader lets the clock go on by which client sessions expire, in milliseconds, while there
   * are any: each time costs an entry. Default 10,000.
   */
  readonly sessionClockMs?: number;
  /** When the logs are compacted, and what is kept. */
  readonly compaction?: CompactionOptions;
  /** How much may wait, and how batches are cut. */
  readonly limits?: PeerLimits;
  /** Where to log. Default: nowhere. */
  readonly logger?: Logger | undefined;
  /** Told what happens. Default: nobody. */
  readonly observer?: Observer | undefined;
  /** Seed of the election timeouts: an integer from 0. Default: unpredictable. */
  readonly seed?: number;
  /** The clock. Default: the machine's. */
  readonly clock?: Clock;
}

/** The options of a call on a node. */
export interface RequestOptions {
  /** The region. Default: the first of the node. */
  readonly regionId?: number;
  /** Gives up when aborted, with `CancelledError`. */
  readonly signal?: AbortSignal | undefined;
  /** Gives up after this many milliseconds, with `TimedOutError`. Checked at each tick. */
  readonly deadlineMs?: number | undefined;
}

/** A command's place in a client session, for services that carry the sessions of remote clients. */
export interface SessionPosition {
  /** The session, as `ClientSession.id` or `Node.openSessionId` said. */
  readonly id: string;
  /** Who the client is, as when the session was opened: it is served to nobody else. Default: to all. */
  readonly owner?: number;
  /** Numbers the command in its session: an integer from 1, above `acknowledged`. */
  readonly sequence: number;
  /**
   * The client waits for no result of a number up to this one: an integer from 0. At most 4,096 below
   * `sequence`.
   */
  readonly acknowledged: number;
}

/** The options of a proposal. */
export interface ProposalOptions extends RequestOptions {
  /**
   * The command takes effect once, however often it is proposed with this session and sequence number, by
   * whichever member; each time with the result of that once.
   */
  readonly session?: SessionPosition | undefined;
}

/** The options of a session that is opened. */
export interface SessionOptions extends RequestOptions {
  /**
   * How long it lives unused, in milliseconds, on a clock that stands still while nobody leads and has a
   * resolution of 10 seconds: at most 30 days. Default 300,000.
   */
  readonly timeoutMs?: number;
  /**
   * How long one attempt of a command may take before it is made again, in milliseconds. Default: two
   * election timeouts.
   */
  readonly attemptMs?: number;
  /** Keep it alive while it is not used, until it is closed. Default true. */
  readonly keepsAlive?: boolean;
}

/** The options of a session that is opened for a remote client. */
export interface SessionIdOptions extends RequestOptions {
  /** See `SessionOptions`. */
  readonly timeoutMs?: number;
  /**
   * Who the client is, as an integer from 0 to 2^48-1: where there are too many sessions, one of whoever
   * has most gives way. Default 0.
   */
  readonly owner?: number;
}

/** The options of the end of such a session. */
export interface SessionEndOptions extends RequestOptions {
  /** See `SessionPosition`. */
  readonly owner?: number;
}

/** The options of the removal of a member. */
export interface RemovalOptions extends RequestOptions {
  /** Remove it even when too few of the others seem alive to make a quorum. Default false. */
  readonly force?: boolean;
}

/** The options of `Node.stop`. */
export interface StopOptions {
  /**
   * How long a leader may take to hand leadership over before it stops, in milliseconds; 0: it does not.
   * Default: an election timeout.
   */
  readonly handoverMs?: number;
}
