/**
 * Options of `EtcdServer`, and the narrow node and store interfaces that it depends on.
 *
 * @module
 */

import {
  applyOptionTable,
  type Histogram,
  LONGEST_TIMER_MS,
  type raftMetrics,
} from "../../api/internal.ts";
import { ETCD_VERSION, VERSION } from "../base/version.ts";
import { memoryBudget } from "../base/memory.ts";
import type { HttpHandler, ServerTls } from "../client_port/mod.ts";
import type { KvOutcome, KvStore } from "../kv/mod.ts";
import type {
  Divergence,
  Node,
  NodeStatus,
  NodeSummary,
  ProposalOptions,
  ReadOptions,
  RequestOptions,
} from "../../api/node.ts";
import type { RequestLatency } from "./telemetry/call_metrics.ts";
import type { Counters, Member, RebuildRequest, RebuiltReplica } from "./protocol/messages.ts";
import type { Tracing } from "./telemetry/tracing.ts";
import { ETCD_API_OPTIONS, type EtcdApiOptions } from "./api_options.ts";
import type { ServerOptionTable } from "../base/option_table.ts";

/** The node's status. A multi-region node reports only the required fields. */
export type ReplicatedNodeStatus =
  & Pick<NodeStatus, "nodeId" | "peerId" | "leaderNodeId" | "term" | "learners">
  & Pick<NodeStatus, "commitIndex" | "lastIndex" | "lastApplied">
  & Partial<NodeStatus>;

/**
 * Methods that a node may lack. The calls that need them then return `UNIMPLEMENTED`. Without
 * `lineage`, no log can be replayed onto a backup.
 */
type NodeFeatures =
  & Pick<Node, "transferLeader" | "checkReplicas" | "rebuild" | "lineage">
  & Pick<Node, "openSessionId" | "closeSessionId">;

/** A node that replicates the store's commands. `Node` implements this interface. */
export interface ReplicatedNode
  extends Pick<Node, "logEntries" | "request" | "serveRequests">, Partial<NodeFeatures> {
  /** Replicates a command and resolves once the local store has applied it. */
  propose(
    command: Uint8Array,
    options?: ProposalOptions,
  ): Promise<{ readonly index?: number; readonly term: number; readonly result: KvOutcome }>;
  /**
   * Resolves once the local store has applied all writes acknowledged before this call or, if
   * `waitForApply` is false, once a quorum has confirmed the leader.
   */
  read(options?: ReadOptions): Promise<unknown>;
  /** Returns the node's current status. */
  status(): ReplicatedNodeStatus;
}

/**
 * The part of `KvStore` that the server may use. Keys are accessible only through `as(caller)`. This
 * is an allow list, because a new method of the store could bypass the log or the permission checks.
 */
export type ReadableStore = Pick<
  KvStore,
  | "as"
  | "expectReads"
  | "recoveryIndex"
  | "authState"
  | "revision"
  | "size"
  | "counts"
  | "usage"
  | "valueBytes"
  | "isIndexFull"
  | "logBytes"
  | "lastApplied"
  | "compactedRevision"
  | "compacted"
  | "alarms"
  | "leases"
  | "onLeaseChange"
  | "onLogin"
>;

/** A cluster member, as input to `MemberList` responses. By default, it is a voter. */
export type ClusterMember =
  & Pick<Member, "nodeId" | "name" | "peerUrls" | "clientUrls">
  & Partial<Pick<Member, "isLearner" | "votesOnlyAmong">>;

/** A member to add to the cluster. */
export interface NewMember {
  /** The new member's peer URLs, separated by commas. */
  readonly peerAddress: string;
  /** Whether promotion is manual. If false, the member becomes a voter once it has caught up. */
  readonly isLearner: boolean;
  /** ID of the node that the new member replaces once it has caught up, if any. */
  readonly replaces: number | undefined;
  /** The only name under which the new member may join, if any. */
  readonly name?: string;
}

/**
 * Membership changes, callable on any member. Each resolves once the change is in effect, or
 * rejects with a node error whose code determines the client's gRPC status.
 */
export interface ClusterMembership {
  /** Adds a member and resolves with its node ID, which has never been used before. */
  add(member: NewMember, call: RequestOptions): Promise<number>;
  /** Promotes a learner to a voter. */
  promote(nodeId: number, call: RequestOptions): Promise<unknown>;
  /** Removes a member. */
  remove(nodeId: number, call: RequestOptions): Promise<unknown>;
  /** Changes a member's peer URLs, which are separated by commas. */
  update(nodeId: number, peerAddress: string, call: RequestOptions): Promise<unknown>;
  /** Validates a peer URL. Returns the reason to reject it, or undefined if it is allowed. */
  rejectPeer(url: string): string | undefined;
}

/** TLS settings of the client port. */
export interface EtcdServerTls extends Omit<ServerTls, "checkClient"> {
  /**
   * With `"etcd"`, any client certificate from the CA is accepted, or, with `clientNames`, any that
   * is valid for one of these host names or IP addresses.
   *
   * @default {"flaredb"}
   */
  readonly trust?: "flaredb" | "etcd";
  /**
   * Cluster name in client certificates.
   *
   * @default the cluster ID
   */
  readonly cluster?: string;
  /**
   * DNS subject alternative names to accept when client certificates are required. Names are
   * lowercase, and a leading `*.` matches exactly one label. See also `trust`.
   *
   * @default `client-<name>.<cluster>.flaredb` for any name
   */
  readonly clientNames?: readonly string[];
  /**
   * Common names, one of which a required client certificate must also have.
   *
   * @default any common name
   */
  readonly clientCommonNames?: readonly string[];
}

/** The connection to another member, for `/metrics`. Counts are cumulative. */
export interface PeerMetrics {
  /** The other member's node ID. */
  readonly nodeId: number;
  /** Whether this member is connected to it. */
  readonly isActive: boolean;
  /** Bytes of Raft messages and snapshots sent to it. */
  readonly sentBytes: number;
  /** Bytes of Raft messages and snapshots received from it. */
  readonly receivedBytes: number;
  /** Messages that could not be sent to it. */
  readonly sendFailures: number;
  /** Connections to it that were lost. */
  readonly disconnects: number;
  /** Round-trip times in seconds. */
  readonly roundTrips: Histogram;
}

/** The components that `EtcdServer` serves, and its listeners. */
export interface EtcdServerOptions extends EtcdApiOptions {
  /** The Raft node that replicates writes and orders linearizable reads. */
  readonly node: ReplicatedNode;
  /** The local store that serves reads. */
  readonly store: ReadableStore;
  /** Cluster ID, from which the numeric ID in response headers is derived. */
  readonly clusterId: string;
  /** Returns the current cluster members. */
  readonly members: () => readonly ClusterMember[];
  /**
   * Handles the Cluster service's membership calls.
   *
   * @default those calls return `UNIMPLEMENTED`
   */
  readonly membership?: ClusterMembership;
  /**
   * Listen addresses: `host:port`, or `http`, `https`, `unix` or `unixs` URLs. Port 0 selects a
   * free port. An `http` or `unix` URL serves plaintext regardless of `tls`.
   */
  readonly listen: string | readonly string[];
  /**
   * Addresses that serve all HTTP routes and no gRPC. If there are any, `listen` serves only gRPC.
   *
   * @default {[]}
   */
  readonly httpListen?: readonly string[];
  /**
   * Addresses that serve only `/metrics`, `/health`, `/livez` and `/readyz`.
   *
   * @default {[]}
   */
  readonly metricsListen?: readonly string[];
  /** TLS settings, or `"insecure"` for plaintext. */
  readonly tls: EtcdServerTls | "insecure";
  /**
   * Request timeout in milliseconds, unless the client sets an earlier deadline. Time spent reading
   * a large response does not count.
   *
   * @default 7_000
   */
  readonly requestTimeoutMs?: number;
  /**
   * Additional `Host` names to accept in plaintext HTTP requests. IP addresses, `localhost`, the
   * members' client hosts, and this member's name and peer host are always accepted.
   *
   * @default []
   */
  readonly hostNames?: readonly string[];
  /**
   * Time in milliseconds, at most 2^31 - 1, after which a stalled `Maintenance.Snapshot` stream
   * fails with `ABORTED`. Progress is measured in units of 512 KiB. An open snapshot can keep the
   * store's write-ahead log and the Raft log from shrinking.
   *
   * @default 30_000
   */
  readonly snapshotStallMs?: number;
  /**
   * Minimum lease TTL in seconds; shorter TTLs are raised to it. Must outlast a leader election.
   *
   * @default 2, as in etcd
   */
  readonly leaseTtlMin?: number;
  /**
   * Returns a value that all members share and that changes with each bootstrap or restore. A token
   * is valid only while it and `clusterId` are unchanged.
   */
  readonly clusterIdentity: () => string;
  /** Returns the current time on the clock that stamps log entries, in Unix milliseconds. */
  readonly clusterTimeMs: () => number;
  /**
   * Time in milliseconds that calls in flight may continue after `close()`.
   *
   * @default 500
   */
  readonly closeGraceMs?: number;
  /**
   * Replaces `closeGraceMs` for unary calls that are being handled, which may have to outlast an
   * election.
   *
   * @default 5000
   */
  readonly drainMs?: number;
  /** Returns the counters for `Diagnostics.Counters` and `/metrics`. */
  readonly counters: () => Counters;
  /** Returns duration histograms by their names in `/metrics`. */
  readonly durations: () => Parameters<typeof raftMetrics>[2];
  /** Returns the connections to the other members, for `/metrics`. */
  readonly peers: () => readonly PeerMetrics[];
  /**
   * OpenTelemetry tracing of client calls.
   *
   * @default no tracing
   */
  readonly tracing?: Tracing;
  /**
   * Handlers for additional HTTP paths. If authentication is enabled, all but `/` require a user.
   *
   * @default {}
   */
  readonly paths?: Readonly<Record<string, HttpHandler>>;
  /**
   * Returns this member's encoded `DashboardReport`, for the dashboards of other members.
   *
   * @default such requests are refused
   */
  readonly report?: () => Uint8Array;
  /**
   * Records the latency of KV requests.
   *
   * @default no recording
   */
  readonly requestLatency?: RequestLatency;
}

/**
 * The implemented etcd version, with FlareDB's version as semver build metadata. Clients use it to
 * detect features: Kubernetes requires 3.5.13 for watch progress requests. A prerelease such as
 * `3.7.4-flaredb` would sort below 3.7.4, and etcd's client rejects a leading `v`.
 */
export const SERVER_VERSION: string = `${ETCD_VERSION}+flaredb.${VERSION}`;

/** The etcd storage version reported to clients. */
export const STORAGE_VERSION = "3.7.0";

/** Bytes by which a gRPC message may exceed `requestBytesMax`, as in etcd. */
export const FRAME_OVERHEAD_BYTES = 512 * 1024;

/** Validated server options with defaults applied. */
export type CheckedServerOptions =
  & Required<
    Omit<
      EtcdServerOptions,
      "membership" | "autoCompaction" | "tracing" | "requestLatency" | "report"
    >
  >
  & Pick<
    EtcdServerOptions,
    "membership" | "autoCompaction" | "tracing" | "requestLatency" | "report"
  >
  & { readonly version: string };

/** The options of the services that do not depend on the key-value store. */
export type MemberOptions =
  & Pick<CheckedServerOptions, "clusterId" | "members" | "membership" | "version" | "logger">
  & Pick<CheckedServerOptions, "counters" | "durations" | "listen" | "tls">
  & Pick<CheckedServerOptions, "hostNames" | "requestTimeoutMs" | "snapshotStallMs">
  & {
    readonly node: Pick<
      ReplicatedNode,
      "read" | "status" | "transferLeader" | "checkReplicas" | "rebuild"
    >;
    /** The regions of a multi-region node, which has no leader or log of its own. */
    readonly regions?: {
      summary(): NodeSummary;
      divergences(): Divergence[];
      problems(): string[];
      /** Checks every region until `call` is over. Returns the nodes with an unchecked replica. */
      check(timeoutMs: number, call: { readonly isOver: boolean }): Promise<number[]>;
      /** Rebuilds a node's replica of a region, or with 0, all its replicas that have stopped. */
      rebuild(request: RebuildRequest, timeoutMs: number): Promise<RebuiltReplica[]>;
    };
  };

/** The table of `EtcdServerOptions`. */
export const ETCD_SERVER_OPTIONS = {
  ...ETCD_API_OPTIONS,
  node: true,
  store: true,
  clusterId: true,
  members: true,
  membership: true,
  listen: true,
  httpListen: { default: [] },
  metricsListen: { default: [] },
  tls: true,
  requestTimeoutMs: { default: 7_000, min: 1 },
  hostNames: { default: [] },
  snapshotStallMs: { default: 30_000, min: 1, max: LONGEST_TIMER_MS },
  leaseTtlMin: { default: 2, min: 1 },
  clusterIdentity: true,
  clusterTimeMs: true,
  closeGraceMs: { default: 500, min: 1 },
  drainMs: { default: 5_000, min: 0 },
  counters: true,
  durations: true,
  peers: true,
  tracing: true,
  paths: { default: {} },
  report: true,
  requestLatency: true,
} as const satisfies ServerOptionTable<EtcdServerOptions>;

/**
 * Validates server options and applies defaults.
 *
 * @throws ConfigError if a limit is invalid.
 */
export function checkServerOptions(options: EtcdServerOptions): CheckedServerOptions {
  const values = applyOptionTable(options, ETCD_SERVER_OPTIONS);
  return {
    ...options,
    ...values,
    responseBytesMax: options.responseBytesMax ?? memoryBudget(values.responseBytesMax),
    node: options.tracing?.node(options.node) ?? options.node,
    version: SERVER_VERSION,
  };
}
