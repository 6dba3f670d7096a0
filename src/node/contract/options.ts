/**
 * Options for a node and its requests.
 *
 * @module
 */

import {
  CONFIG_OPTIONS,
  type Logger,
  type OptionTable,
  type PeerId,
  SILENT_LOGGER,
} from "../../raft/mod.ts";
import type { MemberRecord } from "../../base/members.ts";
import { LONGEST_TIMER_MS } from "../../base/timers.ts";
import type { NodeStorage } from "../../storage/contract.ts";
import type { Transport } from "../../transport/contract.ts";
import { type Clock, SYSTEM_CLOCK } from "./clock.ts";
import type { CompactionOptions, PeerLimits } from "./limits.ts";
import type { Observer } from "./observer.ts";
import type { Codec, DurableStateMachine, StateMachine } from "./state_machine.ts";
import type { OptionNames } from "../../base/option_names.ts";

/** The IDs and addresses of a region member. */
export interface Member {
  /** ID of the replica within its region: a positive integer that is never reused. */
  readonly peerId: PeerId;
  /**
   * ID of the node that hosts the replica.
   * @default `peerId`
   */
  readonly nodeId?: number;
  /**
   * Peer address (`host:port`). For the local node, needed only to advertise it to members added
   * later.
   */
  readonly address?: string;
  /** Client address (`host:port`). Only reported in member lists. */
  readonly clientAddress?: string;
  /** Name of up to 253 characters, which outlasts the member's IDs. */
  readonly name?: string;
}

/**
 * The configuration that all replicas share under automatic membership.
 * @ignore
 */
export interface AutoJoin {
  /** Configured cluster name. A restore may have given the storage another. */
  readonly cluster: string;
  /** The initial members, with names and addresses. */
  readonly members: readonly MemberRecord[];
}

/** A member to add to a running region. */
export interface NewMember extends Omit<Member, "peerId"> {
  /**
   * ID of the replica. Required without `name`.
   * @default `Node.nextPeerId()`
   */
  readonly peerId?: PeerId;
  /**
   * Whether the leader promotes the learner automatically once it catches up.
   * @default false
   */
  readonly becomesVoter?: boolean;
  /** A voter that the learner atomically replaces once it catches up. */
  readonly replaces?: PeerId;
}

/** The table of `NewMember`. */
export const NEW_MEMBER_OPTIONS: OptionNames<NewMember> = {
  peerId: true,
  nodeId: true,
  address: true,
  clientAddress: true,
  name: true,
  becomesVoter: true,
  replaces: true,
};

/** A member of a region as one node sees it. */
export interface MemberStatus {
  /** ID of the replica within its region. */
  readonly peerId: PeerId;
  /** ID of the node that hosts the replica, or 0 if unknown. */
  readonly nodeId: number;
  /** Peer address, if known. */
  readonly address: string | undefined;
  /** Client address, if known. */
  readonly clientAddress: string | undefined;
  /** The member's name, if it has one. */
  readonly name?: string;
  /** Peer ID of the voter that this learner replaces once it has caught up. */
  readonly replaces?: PeerId;
  /** The `version` that the member has published, if any. */
  readonly version?: number;
  /** Set if the member has published `holdVersion`. */
  readonly holdVersion?: true;
  /** True for a voter, false for a learner. */
  readonly voter: boolean;
  /** Whether this node believes the member is the leader. */
  readonly leader: boolean;
}

/** The keys of `Member`, and of `MemberStatus` so that `members` can be `node.members()`. */
export const MEMBER_OPTIONS: OptionNames<Member & MemberStatus> = {
  peerId: true,
  nodeId: true,
  address: true,
  clientAddress: true,
  name: true,
  replaces: true,
  version: true,
  holdVersion: true,
  voter: true,
  leader: true,
};

/** Options for a node's replica of one region (Raft group). */
export interface RegionOptions {
  /**
   * Region ID, from 1 to 2^53-2.
   * @default 1
   */
  readonly regionId?: number;
  /**
   * ID of the local replica.
   * @default the peer ID of this node's entry in `members`
   */
  readonly peerId?: PeerId;
  /** The state machine to replicate. The node closes it on shutdown. */
  // deno-lint-ignore no-explicit-any -- the codecs determine the command and result types
  readonly machine: StateMachine<any, any> | DurableStateMachine;
  /**
   * Command codec for a `StateMachine`.
   * @default commands are raw bytes
   */
  // deno-lint-ignore no-explicit-any -- as above
  readonly commands?: Codec<any>;
  /**
   * Result codec for a `StateMachine`.
   * @default client sessions are disabled
   */
  // deno-lint-ignore no-explicit-any -- as above
  readonly results?: Codec<any>;
  /**
   * Initial members, including this node. Must be the same on all of them. They start from an empty
   * snapshot at index 1 and term 1, so their state machines must be empty. After the first start,
   * only the addresses are used.
   */
  readonly members: readonly Member[];
  /**
   * Joins a running region. The replica starts without a configuration and waits to be added with
   * `Node.addLearner`. `members` supplies the addresses of existing members, and `peerId` must be
   * unused.
   * @default false
   */
  readonly join?: boolean;
}

/** The table of `RegionOptions`. */
export const REGION_OPTIONS = {
  machine: true,
  commands: true,
  results: true,
  regionId: { default: 1, min: 1 },
  peerId: true,
  members: true,
  join: { default: false },
} satisfies OptionTable<RegionOptions>;

/** Identifies a replica. */
export interface ReplicaId {
  /** ID of the region. */
  readonly regionId: number;
  /** ID of the replica within its region. */
  readonly peerId: PeerId;
}

/** A replica's state machine and codecs. */
export type ReplicaMachine = Pick<RegionOptions, "machine" | "commands" | "results">;

/** Supplies the state machines of regions that are created at run time. */
export interface ReplicaFactory {
  /**
   * Opens a replica's state machine, for `Node.createRegion` and again at each start. It must be
   * empty the first time. An exception fails that call. At a start, it leaves the replica
   * closed and listed in `NodeSummary.failures`.
   */
  open(replica: ReplicaId): ReplicaMachine | Promise<ReplicaMachine>;
  /**
   * Deletes a destroyed replica's data, after its state machine was closed. Needed only for state
   * machines that persist their own state. Called again at each start, so it must be idempotent.
   */
  readonly destroy?: ((replica: ReplicaId) => void | Promise<void>) | undefined;
}

/** The options of `Node.open`. */
export interface NodeOptions {
  /** Node ID, a positive integer. Must match the ID in the storage. */
  readonly id: number;
  /**
   * Cluster name. If set, it must match the name in the storage.
   * @default the name in the storage
   */
  readonly cluster?: string;
  /**
   * The highest application version that this node supports, a non-negative integer. A region's
   * version rises once all its members are running and support a higher one, and never falls. A
   * node with a lower one stops with `VERSION_UNSUPPORTED`. See `docs/library/upgrades.md`.
   * @default 0
   */
  readonly version?: number | undefined;
  /**
   * Keeps the cluster at its current version, so that members can still be rolled back.
   * A new cluster starts at its members' common version regardless.
   * @default false
   */
  readonly holdVersion?: boolean | undefined;
  /** Log storage. The node closes it on shutdown. */
  readonly storage: NodeStorage;
  /** Peer transport. The node starts it, and closes it on shutdown. */
  readonly transport: Transport;
  /**
   * Rejects members with non-loopback addresses. Intended for transports without TLS.
   * @default false
   */
  readonly localOnly?: boolean;
  /**
   * Makes a sole initial member, new or restored, listen for 2.5 election timeouts before it
   * bootstraps. If a running cluster lists it as a member, `Node.open` then rejects with `DISK_LOST`
   * before a second cluster can acknowledge a write. Later starts do not wait.
   * @default false
   */
  readonly awaitsClaims?: boolean;
  /**
   * Maximum concurrent outgoing snapshots per receiving node. Further snapshots are queued.
   * @default 2
   */
  readonly snapshotSendsMax?: number;
  /**
   * IDs of the nodes that bootstrap the cluster. The list must be the same on all of them, and all
   * must be running at the first start. Required if some nodes share no region; supply their
   * addresses in `nodes`. A node that is not listed and has no regions joins through these nodes.
   * @default the nodes of the initial members of `regions` or, without regions, the keys of `nodes`
   */
  readonly initialNodes?: readonly number[];
  /**
   * Peer addresses (`host:port`) by node ID. They are the default for members without an address,
   * and stay known while no region is shared with the node. These nodes may call `Node.request`.
   * @default {}
   */
  readonly nodes?: Readonly<Record<number, string>>;
  /**
   * Admits empty replicas to the only region. Set by `open` and the server.
   * @internal
   */
  readonly autoJoin?: AutoJoin | undefined;
  /** Regions to host. At least one is required, unless `replicas` is set. */
  readonly regions: readonly RegionOptions[];
  /**
   * Enables `Node.createRegion`, and reopens the regions created earlier. The node then destroys
   * replicas that were removed from their region, and keeps running without any.
   * @default only `regions` are hosted
   */
  readonly replicas?: ReplicaFactory | undefined;
  /**
   * Whether idle regions stop their timers and heartbeats, and elections are paced. A region
   * quiesces only if the nodes of all its members enable this.
   * @default true with `replicas` or several `regions`
   */
  readonly quiesce?: boolean | undefined;
  /**
   * Tick interval in milliseconds.
   * @default 100
   */
  readonly tickMs?: number;
  /**
   * Election timeout in ticks. The actual timeout is randomized up to twice this value.
   * @default 10
   */
  readonly electionTick?: number;
  /**
   * Ticks between heartbeats.
   * @default 1
   */
  readonly heartbeatTick?: number;
  /**
   * This member's claim to the leadership, from 0 to 1,000,000. A leader transfers leadership to a
   * voter with a higher priority once that is healthy and caught up. Elections ignore it, and it may
   * change at every start. See `docs/library/leadership.md`.
   * @default 0
   */
  readonly leaderPriority?: number | undefined;
  /**
   * Default timeout of proposals and reads, in milliseconds.
   * @default 5000
   */
  readonly requestTimeoutMs?: number;
  /**
   * Interval in milliseconds at which the leader advances the session expiry clock while sessions
   * exist. Each advance appends a log entry.
   * @default 10000
   */
  readonly sessionClockMs?: number;
  /**
   * Interval at which the members compare their state machines' digests, in milliseconds; 0 disables
   * periodic checks. Extended as needed to keep hashing below 1% of the time.
   * @default 3600000
   */
  readonly checkIntervalMs?: number;
  /**
   * Log compaction thresholds and retention.
   * @default see `CompactionOptions`
   */
  readonly compaction?: CompactionOptions;
  /**
   * Backpressure and batching limits.
   * @default see `PeerLimits`
   */
  readonly limits?: PeerLimits;
  /**
   * Log destination.
   * @default no logging
   */
  readonly logger?: Logger | undefined;
  /** Receives node events, such as leader changes. */
  readonly observer?: Observer | undefined;
  /**
   * Closes services that depend on the node. Awaited when the node stops or fails, after requests
   * are rejected and before the state machines and storage close. Must not wait for `stop()`.
   */
  readonly onStop?: (() => void | Promise<void>) | undefined;
  /**
   * Seed for randomized election timeouts, a non-negative integer.
   * @default a random seed
   */
  readonly seed?: number;
  /**
   * Source of time and timers.
   * @default the system clock
   */
  readonly clock?: Clock;
}

/** The options of `Node.open` that `open` also has. */
export const SHARED_OPTIONS = {
  id: { required: true, min: 1 },
  cluster: true,
  version: { default: 0, min: 0 },
  holdVersion: { default: false },
  snapshotSendsMax: { default: 2, min: 1 },
  initialNodes: true,
  quiesce: true,
  tickMs: { default: 100, min: 1 },
  electionTick: CONFIG_OPTIONS.electionTick,
  heartbeatTick: CONFIG_OPTIONS.heartbeatTick,
  leaderPriority: { default: 0, min: 0, max: 1_000_000 },
  requestTimeoutMs: { default: 5_000, min: 1 },
  sessionClockMs: { default: 10_000, min: 1 },
  checkIntervalMs: { default: 3_600_000, min: 0 },
  compaction: true,
  limits: true,
  logger: { default: SILENT_LOGGER },
  observer: true,
  onStop: true,
  seed: { min: 0 },
  clock: { default: SYSTEM_CLOCK },
} satisfies Partial<OptionTable<NodeOptions>>;

/** The table of `NodeOptions`. */
export const NODE_OPTIONS = {
  ...SHARED_OPTIONS,
  storage: true,
  transport: true,
  localOnly: true,
  awaitsClaims: true,
  autoJoin: true,
  nodes: true,
  regions: true,
  replicas: true,
} satisfies OptionTable<NodeOptions>;

/** Options common to all requests. */
export interface RequestOptions {
  /**
   * Target region.
   * @default the first of `NodeOptions.regions`
   */
  readonly regionId?: number;
  /** Fails the request with `CancelledError` when aborted. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Milliseconds until the request fails with `TimedOutError`. Checked once per tick.
   * @default `NodeOptions.requestTimeoutMs`
   */
  readonly timeoutMs?: number | undefined;
}

/** The table of `RequestOptions`. */
export const REQUEST_OPTIONS: OptionNames<RequestOptions> = {
  regionId: true,
  signal: true,
  timeoutMs: true,
};

/** Options for `Node.createRegion`. `timeoutMs` and `signal` limit only the wait for bootstrap. */
export interface CreateRegionOptions
  extends Pick<RegionOptions, "peerId" | "members" | "join">, RequestOptions {
  /** Region ID, from 1 to 2^53-2. */
  readonly regionId: number;
  /**
   * Path of a backup file to start from, of any region or cluster. `members` must list only this
   * node, which must not host the region. Client sessions in the backup expire.
   * @default the region starts empty
   */
  readonly backup?: string | undefined;
}

/** The table of `CreateRegionOptions`. */
export const CREATE_REGION_OPTIONS: OptionNames<CreateRegionOptions> = {
  ...REQUEST_OPTIONS,
  peerId: true,
  members: true,
  join: true,
  backup: true,
};

/** Options of `Node.read`. */
export interface ReadOptions extends RequestOptions {
  /**
   * If false, the call resolves as soon as a quorum has confirmed the read index, and the local
   * state machine may still be stale. Such calls are admitted up to twice `pendingReadsMax`, so
   * that reads waiting for a slow state machine cannot starve them.
   * @default true
   */
  readonly waitForApply?: boolean;
}

/** The table of `ReadOptions`. */
export const READ_OPTIONS: OptionNames<ReadOptions> = {
  ...REQUEST_OPTIONS,
  waitForApply: true,
};

/** A command's position in a client session, for services that proxy remote clients. */
export interface SessionPosition {
  /** Session ID, from `ClientSession.id` or `Node.openSessionId`. */
  readonly id: string;
  /** Client identity. If set, it must match the owner that opened the session. */
  readonly owner?: number;
  /** Sequence number of the command: a positive integer greater than `acknowledged`. */
  readonly sequence: number;
  /**
   * Sequence number up to which the client no longer needs results. Non-negative, and at most 4,096
   * below `sequence`.
   */
  readonly acknowledged: number;
}

/** Options for a proposal. */
export interface ProposalOptions extends RequestOptions {
  /**
   * Deduplicates the command: it is applied once per session and sequence number. Retries through
   * any member return the first result.
   * @default no deduplication
   */
  readonly session?: SessionPosition | undefined;
  /**
   * Rejects the command without effect, with `VERSION_UNSUPPORTED`, unless the cluster has reached
   * this application version.
   * @default 0
   */
  readonly requires?: number | undefined;
}

/** The table of `ProposalOptions`. */
export const PROPOSAL_OPTIONS: OptionNames<ProposalOptions> = {
  ...REQUEST_OPTIONS,
  session: true,
  requires: true,
};

/** The `ProposalOptions` that a `ClientSession` accepts. */
export const SESSION_PROPOSAL_OPTIONS: OptionNames<Omit<ProposalOptions, "session">> = {
  ...REQUEST_OPTIONS,
  requires: true,
};

/** Options for opening a client session. */
export interface SessionOptions extends RequestOptions {
  /**
   * Idle timeout in milliseconds, up to 30 days. The session clock advances every `sessionClockMs`
   * and pauses while there is no leader.
   * @default 300000
   */
  readonly idleTimeoutMs?: number;
}

/** The table of `SessionOptions`. */
export const SESSION_OPTIONS = {
  ...REQUEST_OPTIONS,
  idleTimeoutMs: { default: 300_000, min: 1, max: 30 * 24 * 3_600_000 },
} satisfies OptionTable<SessionOptions>;

/** Options for opening a session on behalf of a remote client. */
export interface SessionIdOptions extends SessionOptions {
  /**
   * Client identity, from 0 to 2^48-1. When the session table is full, the owner with the most
   * sessions has one evicted.
   * @default 0
   */
  readonly owner?: number;
}

/** The table of `SessionIdOptions`. */
export const SESSION_ID_OPTIONS = {
  ...SESSION_OPTIONS,
  owner: true,
} satisfies OptionTable<SessionIdOptions>;

/** Options for closing a remote client's session. */
export interface SessionEndOptions extends RequestOptions {
  /** Client identity. If set, it must match the owner that opened the session. */
  readonly owner?: number;
}

/** The table of `SessionEndOptions`. */
export const SESSION_END_OPTIONS: OptionNames<SessionEndOptions> = {
  ...REQUEST_OPTIONS,
  owner: true,
};

/** Options for removing a member. */
export interface RemovalOptions extends RequestOptions {
  /**
   * Removes the member even if too few remaining voters are active to form a quorum.
   * @default false
   */
  readonly force?: boolean;
}

/** The table of `RemovalOptions`. */
export const REMOVAL_OPTIONS: OptionNames<RemovalOptions> = {
  ...REQUEST_OPTIONS,
  force: true,
};

/**
 * Options for rebuilding a member.
 * @ignore
 */
export interface RebuildOptions extends RequestOptions {
  /**
   * Name or peer ID of the voter that has the correct state. It becomes the leader and, if it was
   * stopped, serves again.
   * @default a member of the majority that stopped the target. Required for any other target.
   */
  readonly source?: PeerId | string | undefined;
}

/** The table of `RebuildOptions`. */
export const REBUILD_OPTIONS: OptionNames<RebuildOptions> = { ...REQUEST_OPTIONS, source: true };

/** The options of `Node.stop`. */
export interface StopOptions {
  /**
   * Milliseconds that accepted requests have to finish. The rest then fail with `StoppedError`.
   * @default 5000, or 0 if `handoverMs` is 0
   */
  readonly drainMs?: number;
  /**
   * Milliseconds that a leader may spend waiting for its leader tasks, and then again transferring
   * leadership, before it stops. 0 disables the transfer.
   * @default one election timeout
   */
  readonly handoverMs?: number;
}

/** The table of `StopOptions`. */
export const STOP_OPTIONS = {
  drainMs: { default: 5_000, min: 0, max: LONGEST_TIMER_MS },
  handoverMs: true,
} satisfies OptionTable<StopOptions>;

/**
 * Options for `Node.backup`. `timeoutMs` limits the wait to catch up, not the stream. Unless it is
 * set, a backup waits without limit for an entry that is being applied, such as a SQL migration.
 */
export interface BackupOptions extends RequestOptions {
  /**
   * Backs up the local state without contacting the leader. Works without a quorum, but may miss
   * acknowledged writes.
   * @default false
   */
  readonly stale?: boolean;
}

/** The table of `BackupOptions`. */
export const BACKUP_OPTIONS: OptionNames<BackupOptions> = {
  ...REQUEST_OPTIONS,
  stale: true,
};
