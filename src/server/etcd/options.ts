/**
 * Options of `EtcdServer`, and the narrow node and store interfaces that it depends on.
 *
 * @module
 */

import {
  checkInteger,
  type Histogram,
  LONGEST_TIMER_MS,
  type raftMetrics,
  SILENT_LOGGER,
} from "../../api/internal.ts";
import { ETCD_VERSION, VERSION } from "../base/version.ts";
import { memoryBudget } from "../base/memory.ts";
import type { GrpcServerLimits, HttpHandler, ServerTls } from "../client_port/mod.ts";
import { IGNORE_VALUE_BYTES_DEFAULT, type KvOutcome, type KvStore } from "../kv/mod.ts";
import type {
  Divergence,
  Node,
  NodeStatus,
  NodeSummary,
  ProposalOptions,
  ReadOptions,
  RequestOptions,
} from "../../api/node.ts";
import type { Logger } from "../../api/raft.ts";
import type { RequestLatency } from "./telemetry/call_metrics.ts";
import type { Counters, Member, RebuildRequest, RebuiltReplica } from "./protocol/messages.ts";
import type { JwtOptions } from "./auth/jwt.ts";
import { SNAPSHOT_LOG_BYTES_DEFAULT } from "./services/snapshot_deadline.ts";
import type { Tracing } from "./telemetry/tracing.ts";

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

/** The part of `KvStore` that the server uses. Keys are accessible only through `as(caller)`. */
export type ReadableStore = Omit<
  KvStore,
  "apply" | "restore" | "snapshot" | "digestChunks" | "sessionRows" | "flush" | "close"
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

/** Retention policy for automatic history compaction. */
export type AutoCompactionOptions =
  /** Retains the revisions written in the last `retentionMs` milliseconds. */
  | { readonly mode: "periodic"; readonly retentionMs: number }
  /** Retains the latest `retentionRevisions` revisions. */
  | { readonly mode: "revision"; readonly retentionRevisions: number };

/** Limits and settings of the etcd API. */
export interface EtcdApiOptions {
  /**
   * Maximum size of a write request in bytes, at most 32 MiB, identical on all members.
   *
   * @default 1.5 MiB, as in etcd
   */
  readonly requestBytesMax?: number;
  /**
   * Maximum size of a response that is built in memory: keys, values and 128 bytes per pair. Watch
   * responses and unfiltered ranges in key order may be larger: they are streamed from the store.
   *
   * @default 64 MiB, or less if the process has less than 2 GiB
   */
  readonly responseBytesMax?: number;
  /**
   * Maximum total size in bytes of the values that one transaction rewrites with `ignoreValue`. The
   * setting of the member that receives the request applies. Every member then blocks for a
   * checkpoint of that size, 2 to 5 ms per MiB, which must stay below the election timeout.
   *
   * @default 32 MiB
   */
  readonly ignoreValueBytesMax?: number;
  /**
   * Size in bytes of the store's write-ahead log at which a client's backup is aborted. The log grows
   * if the history is compacted during the backup. Its checkpoint blocks this member for 2 to 5 ms
   * per MiB.
   *
   * @default 256 MiB
   */
  readonly backupWalBytesMax?: number;
  /**
   * Database size in bytes at which writes are rejected, like etcd's `--quota-backend-bytes`. 0
   * means 2 GiB, and a negative value disables the quota.
   *
   * @default 0
   */
  readonly quotaBackendBytes?: number;
  /**
   * Retention policy for automatic history compaction.
   *
   * @default no automatic compaction
   */
  readonly autoCompaction?: AutoCompactionOptions;
  /**
   * Maximum number of operations in a transaction.
   *
   * @default 128, as in etcd
   */
  readonly txnOperationsMax?: number;
  /**
   * Limits on client connections, concurrent calls, memory and time.
   *
   * @default see `GrpcServerLimits`
   */
  readonly limits?: Omit<GrpcServerLimits, "messageBytesMax">;
  /**
   * Interval between progress notifications to idle watches that requested them, in milliseconds,
   * at most 2^31 - 1.
   *
   * @default 600_000, as in etcd
   */
  readonly watchProgressMs?: number;
  /**
   * Auth token type: `"simple"` for random tokens replicated to all members, or JWT settings.
   *
   * @default "simple", as in etcd
   */
  readonly authToken?: "simple" | JwtOptions;
  /**
   * Idle time after which a simple token expires, in milliseconds.
   *
   * @default 300_000, as in etcd
   */
  readonly authTokenTtlMs?: number;
  /**
   * Destination of log messages.
   *
   * @default a silent logger
   */
  readonly logger?: Logger;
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
   * Returns a value that all members share and that changes with each bootstrap or restore. A JWT
   * is valid only while it and `clusterId` are unchanged.
   */
  readonly clusterIdentity: () => string;
  /**
   * Time in milliseconds that calls in flight may continue after `close()`.
   *
   * @default 500
   */
  readonly closeGraceMs?: number;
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

/** Default of `responseBytesMax` when memory is plentiful. */
export const RESPONSE_BYTES_DEFAULT = 64 * 1024 * 1024;

/** Validated server options with defaults applied. */
export type CheckedServerOptions =
  & Required<
    Omit<EtcdServerOptions, "membership" | "autoCompaction" | "tracing" | "requestLatency">
  >
  & Pick<EtcdServerOptions, "membership" | "autoCompaction" | "tracing" | "requestLatency">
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

/** Default timeouts of the client port and the admin port. */
export const TIMEOUT_DEFAULTS = {
  requestTimeoutMs: 7_000,
  snapshotStallMs: 30_000,
  closeGraceMs: 500,
};

/**
 * Validates server options and applies defaults.
 *
 * @throws ConfigError if a limit is invalid.
 */
export function checkServerOptions(options: EtcdServerOptions): CheckedServerOptions {
  const integers = {
    requestBytesMax: 1.5 * 1024 * 1024,
    responseBytesMax: memoryBudget(RESPONSE_BYTES_DEFAULT),
    ignoreValueBytesMax: IGNORE_VALUE_BYTES_DEFAULT,
    backupWalBytesMax: SNAPSHOT_LOG_BYTES_DEFAULT,
    txnOperationsMax: 128,
    watchProgressMs: 600_000,
    leaseTtlMin: 2,
    authTokenTtlMs: 300_000,
    ...TIMEOUT_DEFAULTS,
  };
  for (const name of Object.keys(integers) as (keyof typeof integers)[]) {
    integers[name] = options[name] ?? integers[name];
    const isTimer = name === "snapshotStallMs" || name === "watchProgressMs";
    checkInteger(name, integers[name], 1, isTimer ? LONGEST_TIMER_MS : undefined);
  }
  return {
    ...options,
    ...integers,
    node: options.tracing?.node(options.node) ?? options.node,
    quotaBackendBytes: options.quotaBackendBytes ?? 0,
    limits: options.limits ?? {},
    hostNames: options.hostNames ?? [],
    httpListen: options.httpListen ?? [],
    metricsListen: options.metricsListen ?? [],
    authToken: options.authToken ?? "simple",
    paths: options.paths ?? {},
    logger: options.logger ?? SILENT_LOGGER,
    version: SERVER_VERSION,
  };
}
