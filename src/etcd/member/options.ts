/**
 * What an etcd server is made of, and what it asks of the node and of the store: small enough for a
 * test to stand in for either.
 *
 * @module
 */

import type { Histogram } from "../../base/histogram.ts";
import type { GrpcServerLimits, HttpHandler, ServerTls } from "../../grpc/mod.ts";
import type { KvOutcome, KvStore } from "../../kv/mod.ts";
import type { SessionPosition } from "../../node/mod.ts";
import { checkInteger, ConfigError, type Logger, SILENT_LOGGER } from "../../raft/mod.ts";
import type { CallTimes } from "./request_latency.ts";
import type { Counters } from "../api/messages.ts";
import type { JwtOptions } from "../auth/jwt.ts";
import type { Tracing } from "./tracing.ts";

/** What the server reads of a node's state. */
export interface ReplicatedNodeStatus {
  /** Whom the node waits for before it takes part in its cluster; undefined once it does. */
  readonly waitsFor?: string;
  /** Why the node can never catch up with its leader; undefined when it can. */
  readonly problem?: string;
  /** The node. */
  readonly nodeId: number;
  /** Its replica. */
  readonly peerId: number;
  /** The node of the leader, or 0 when none is known. */
  readonly leaderNodeId: number;
  /** Its term. */
  readonly term: number;
  /** The highest index it knows to be committed. */
  readonly commitIndex: number;
  /** The last index its store has applied. */
  readonly lastApplied: number;
  /** The peers without a vote. */
  readonly learners: readonly number[];
  /** Proposals that are not settled. Default: unknown. */
  readonly pendingProposals?: number;
}

/** How long a call on the node may take. */
export interface ReplicatedNodeCall {
  /** How long it may take, in milliseconds. */
  readonly deadlineMs?: number;
}

/** A node that replicates the store's commands; `Node` is one. */
export interface ReplicatedNode {
  /** Replicates a command and resolves once the local store has applied it. */
  propose(
    command: Uint8Array,
    options?: ReplicatedNodeCall & { readonly session?: SessionPosition },
  ): Promise<{ readonly index?: number; readonly term: number; readonly result: KvOutcome }>;
  /** Resolves once the local store holds everything acknowledged before the call. */
  read(options?: ReplicatedNodeCall): Promise<unknown>;
  /**
   * Hands leadership to a node and resolves once this one sees it lead; without it
   * `Maintenance.MoveLeader` is not served.
   */
  transferLeader?(nodeId: number, options?: ReplicatedNodeCall): Promise<void>;
  /** The node's state. */
  status(): ReplicatedNodeStatus;
  /** Opens a client session of the client `owner`; without it sessions are not served. */
  openSessionId?(
    options?: ReplicatedNodeCall & { readonly timeoutMs?: number; readonly owner?: number },
  ): Promise<string>;
  /** Closes a client session, if it is of the client `owner`. */
  closeSessionId?(
    id: string,
    options?: ReplicatedNodeCall & { readonly owner?: number },
  ): Promise<void>;
}

/** What a server asks of the local store; `KvStore` is one. Keys and values are behind `as`. */
export type ReadableStore = Pick<
  KvStore,
  | "as"
  | "expectReads"
  | "authState"
  | "revision"
  | "size"
  | "logBytes"
  | "lastApplied"
  | "compactedRevision"
  | "compacted"
  | "alarms"
  | "leases"
  | "onLeaseChange"
  | "onLogin"
  | "onHash"
>;

/** A member, from which the API makes what it shows. */
export interface ClusterMember {
  /** The node. */
  readonly nodeId: number;
  /** Its name for people. */
  readonly name: string;
  /** Where it listens for other members. */
  readonly peerUrls: readonly string[];
  /** Where it listens for clients. */
  readonly clientUrls: readonly string[];
  /** Whether it receives the log without a vote. Default false. */
  readonly isLearner?: boolean;
  /** See `Member.votesOnlyAmong`. */
  readonly votesOnlyAmong?: "old" | "new";
}

/** A member that shall be added. */
export interface NewMember {
  /** Where it will listen for other members, `host:port`. */
  readonly peerAddress: string;
  /** It stays a learner until it is promoted; otherwise it becomes a voter once it has caught up. */
  readonly isLearner: boolean;
  /** The node whose place it takes once it has caught up; undefined: of none. */
  readonly replaces: number | undefined;
}

/**
 * Changes the members, called on any member. Each resolves once the change is in force, or rejects
 * with the error of the node, whose code decides what the caller is told.
 */
export interface ClusterMembership {
  /** Adds a member, and resolves with the id chosen for it: one that was never used. */
  add(member: NewMember, call: ReplicatedNodeCall): Promise<number>;
  /** Makes a learner a voter. */
  promote(nodeId: number, call: ReplicatedNodeCall): Promise<unknown>;
  /** Removes a member. */
  remove(nodeId: number, call: ReplicatedNodeCall): Promise<unknown>;
  /** Says where a member listens for others from now on, `host:port`. */
  update(nodeId: number, peerAddress: string, call: ReplicatedNodeCall): Promise<unknown>;
  /** Why a member must not listen there; undefined when it may. */
  rejectPeer(scheme: "http" | "https", peerAddress: string): string | undefined;
}

/** How a server serves over TLS. */
export interface EtcdServerTls extends Omit<ServerTls, "checkClient"> {
  /**
   * The names that clients' certificates may have where they are required, among their alternative ones
   * of type DNS: in lower case, where `*.` at the beginning stands for any one label. Default: those of
   * the cluster's clients, `client-<name>.<clusterId>.flaredb`.
   */
  readonly clientNames?: readonly string[];
}

/** What a node may tell the durations of. */
export type DurationName =
  | "etcd_disk_wal_fsync_duration_seconds"
  | "etcd_disk_backend_commit_duration_seconds";

/** How much of the history is kept. */
export type AutoCompactionOptions =
  /** What was written within this time, in milliseconds. */
  | { readonly mode: "periodic"; readonly retentionMs: number }
  /** So many revisions. */
  | { readonly mode: "revision"; readonly retentionRevisions: number };

/** What an `EtcdServer` is made of. */
export interface EtcdServerOptions {
  /** What commands and reads go through. */
  readonly node: ReplicatedNode;
  /** What reads are answered from. */
  readonly store: ReadableStore;
  /** The cluster's id; the number in response headers is derived from it. */
  readonly clusterId: string;
  /** The members, as they are now. */
  readonly members: () => readonly ClusterMember[];
  /** Changes the members; without it such calls answer `UNIMPLEMENTED`. */
  readonly membership?: ClusterMembership;
  /** `host:port` to listen on; port 0 for any free one. */
  readonly listen: string;
  /** Certificates, or plaintext, which must be asked for. */
  readonly tls: EtcdServerTls | "insecure";
  /** The longest request that is replicated, in bytes. Default 1.5 MiB, as etcd. */
  readonly requestBytesMax?: number;
  /**
   * The most bytes of keys and values in a response that is made in memory. Default 64 MiB. Only a range in
   * the order of its keys may have more: it is read again while it is sent.
   */
  readonly responseBytesMax?: number;
  /**
   * How many bytes the store may have before writes are refused, as etcd's option of this name: 0 for
   * 2 GiB, negative for any number. Default 0.
   */
  readonly quotaBackendBytes?: number;
  /** How much of the history is kept. Default: all, until a client compacts it. */
  readonly autoCompaction?: AutoCompactionOptions;
  /** Most watches at a time; further ones are refused. Each takes about a kilobyte. Default 250,000. */
  readonly watchesMax?: number;
  /**
   * How often the members compare their data, in milliseconds; each reads all of it then. At most
   * 2^31 - 1. Default 0: never, as etcd.
   */
  readonly corruptCheckMs?: number;
  /**
   * How long a request may take when its client sets no earlier deadline, in milliseconds. Reading a large
   * response is not counted. Default 7,000.
   */
  readonly requestTimeoutMs?: number;
  /** How many operations a transaction may have. Default 128, as etcd. */
  readonly txnOperationsMax?: number;
  /** What clients may take: connections, calls, bytes and time. */
  readonly limits?: Omit<GrpcServerLimits, "messageBytesMax">;
  /**
   * Names of this server, besides those in the members' client URLs and those of the machine, that
   * requests of HTTP in plaintext may address it by.
   */
  readonly hostNames?: readonly string[];
  /**
   * How long a client of `Maintenance.Snapshot` may take nothing before its call is ended with
   * `ABORTED`, in milliseconds: until the end of it neither the store nor the log gets smaller. What
   * counts is half a mebibyte. At most 2^31 - 1. Default 30,000.
   */
  readonly snapshotStallMs?: number;
  /**
   * How often watches that asked for it are told the revision while nothing happens, in milliseconds. At
   * most 2^31 - 1. Default 600,000, as etcd.
   */
  readonly watchProgressMs?: number;
  /**
   * The shortest time to live of a lease, in seconds; shorter ones become it. It must outlast an election.
   * Default 2, as etcd.
   */
  readonly leaseTtlMin?: number;
  /**
   * What users get when they log in: a random token that all members know, or a signed one. Default
   * `"simple"`, as etcd.
   */
  readonly authToken?: "simple" | JwtOptions;
  /** When a random token ends that is not used, in milliseconds. Default 300,000, as etcd. */
  readonly authTokenTtlMs?: number;
  /** How long calls under way may go on when the server closes. Default 500. */
  readonly closeGraceMs?: number;
  /** What `Diagnostics.Counters` answers with. Default: nothing. */
  readonly counters?: () => Counters;
  /** How long things took, by the names they have in `/metrics`. Default: nothing. */
  readonly durations?: () => Partial<Readonly<Record<DurationName, Histogram>>>;
  /** Traces the calls of clients. Default: nothing is traced. */
  readonly tracing?: Tracing;
  /** Answers further paths of HTTP, such as `/`. Default: none. */
  readonly paths?: Readonly<Record<string, HttpHandler>>;
  /** Times the calls of clients, while somebody looks. Default: nobody does. */
  readonly callTimes?: CallTimes;
  /** Where to log. Default: nowhere. */
  readonly logger?: Logger;
  /** What `Status` reports. Default {@linkcode SERVER_VERSION}. */
  readonly version?: string;
}

/**
 * The version of etcd that is served, with our own behind it. Clients decide by it what they may ask for:
 * Kubernetes wants 3.5.13 for progress on request, where `3.7.4-flaredb` would count as less than 3.7.4,
 * and etcd's own client fails on a leading `v`.
 */
export const SERVER_VERSION = "3.7.4+flaredb.0.1.0";

/** The version of etcd whose storage this one is like. */
export const STORAGE_VERSION = "3.7.0";

/** Frames may be this much longer than the longest request, as in etcd. */
export const FRAME_OVERHEAD_BYTES = 512 * 1024;

/** The longest that a timer waits, in milliseconds. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/** The options with their defaults. */
export type CheckedServerOptions =
  & Required<
    Omit<EtcdServerOptions, "membership" | "autoCompaction" | "tracing" | "callTimes">
  >
  & Pick<EtcdServerOptions, "membership" | "autoCompaction" | "tracing" | "callTimes">;

/** Fills in defaults. @throws ConfigError when a limit is not a positive integer */
export function checkServerOptions(options: EtcdServerOptions): CheckedServerOptions {
  const checked: CheckedServerOptions = {
    ...options,
    node: options.tracing?.node(options.node) ?? options.node,
    requestBytesMax: options.requestBytesMax ?? 1.5 * 1024 * 1024,
    responseBytesMax: options.responseBytesMax ?? 64 * 1024 * 1024,
    quotaBackendBytes: options.quotaBackendBytes ?? 0,
    requestTimeoutMs: options.requestTimeoutMs ?? 7_000,
    txnOperationsMax: options.txnOperationsMax ?? 128,
    limits: options.limits ?? {},
    hostNames: options.hostNames ?? [],
    snapshotStallMs: options.snapshotStallMs ?? 30_000,
    watchesMax: options.watchesMax ?? 250_000,
    corruptCheckMs: options.corruptCheckMs ?? 0,
    watchProgressMs: options.watchProgressMs ?? 600_000,
    leaseTtlMin: options.leaseTtlMin ?? 2,
    authToken: options.authToken ?? "simple",
    authTokenTtlMs: options.authTokenTtlMs ?? 300_000,
    closeGraceMs: options.closeGraceMs ?? 500,
    counters: options.counters ?? (() => ({})),
    durations: options.durations ?? (() => ({})),
    paths: options.paths ?? {},
    logger: options.logger ?? SILENT_LOGGER,
    version: options.version ?? SERVER_VERSION,
  };
  const limits = [
    "requestBytesMax",
    "responseBytesMax",
    "requestTimeoutMs",
    "txnOperationsMax",
    "watchesMax",
    "leaseTtlMin",
    "authTokenTtlMs",
    "closeGraceMs",
  ] as const;
  for (const name of limits) checkInteger(name, checked[name], 1);
  checkInteger("snapshotStallMs", checked.snapshotStallMs, 1, TIMER_MS_MAX);
  checkInteger("watchProgressMs", checked.watchProgressMs, 1, TIMER_MS_MAX);
  checkInteger("corruptCheckMs", checked.corruptCheckMs, 0, TIMER_MS_MAX);
  if (!/:\d+$/.test(options.listen)) {
    throw new ConfigError(
      `Cannot create server as listen must be host:port: found ${JSON.stringify(options.listen)}`,
    );
  }
  return checked;
}
