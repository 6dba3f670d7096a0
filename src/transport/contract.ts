/**
 * The transport interface for Raft messages between nodes. A transport never blocks the Raft core.
 * It may drop, delay, duplicate or reorder messages, and reports nodes that it finds unreachable.
 *
 * Use `transportConformance` to test a custom implementation.
 *
 * @module
 */

import type { Message } from "../raft/mod.ts";
import type { RegionMessage } from "./wire/mod.ts";
import type { TransportCounters } from "./counters.ts";
import type { LinkStatus } from "./lanes.ts";
import type { SnapshotChunks } from "../base/snapshot_chunks.ts";

export { NO_WAITERS, NODE_REGION_ID, nodeHeartbeat, type RegionMessage } from "./wire/mod.ts";
export { type Lane, laneOf } from "./lanes.ts";
export type { LinkStatus, SnapshotChunks };
export { NoResponseError } from "./errors.ts";

/**
 * Callbacks for incoming traffic and delivery failures. They are never called from within a
 * `Transport` method. They must not throw; exceptions are logged and counted.
 */
export interface TransportHandler {
  /**
   * Optional features to advertise in the handshake: at most 64 names of at most 128 bytes each.
   *
   * @default []
   */
  readonly features?: readonly string[];
  /** Receives a batch of messages from one node, in send order. */
  receive(fromNodeId: number, batch: readonly RegionMessage[]): void;
  /** Reports a lost connection or a full send queue for `nodeId`, at most once per incident. */
  unreachable(nodeId: number): void;
  /**
   * Reports that a node's process has probably ended: its connections have closed, and a new one has
   * failed. Its followers then elect a leader at once. A wrong or missing report is safe.
   */
  gone?(nodeId: number): void;
  /**
   * Reports that a `propose` message was certainly not sent, so the proposal had no effect. Called
   * at most once per message.
   */
  proposalUnsent?(nodeId: number, item: RegionMessage): void;
  /**
   * Accepts an incoming snapshot by returning a sink, or rejects it by returning a reason. Without
   * this method, all snapshots are rejected.
   */
  receiveSnapshot?(fromNodeId: number, snapshot: IncomingSnapshot): SnapshotSink | string;
  /**
   * Handles another node's `Transport.request`. If the promise rejects, the caller receives the
   * error message. Without this method, all requests fail.
   */
  respond?(fromNodeId: number, request: Uint8Array): Promise<Uint8Array>;
  /**
   * Handles another transport's `discover` call. Without this method, all such calls fail.
   *
   * @param mayClaim Returns whether the caller's credentials allow it to use a member name.
   */
  describe?(request: Uint8Array, mayClaim: (name: string) => boolean): Promise<Uint8Array>;
  /**
   * Receives a member's `request` that the transport rejects because this node has another ID,
   * cluster or cluster identity, or none yet. The caller has valid credentials, and gets no response
   * from the handler. A wiped or restored member learns from it that its cluster still runs.
   */
  misdirected?(request: Uint8Array): void;
  /**
   * Returns whether a node is a member of the cluster. A transport may accept only small messages
   * from a node that is neither a member nor registered with `addNode`.
   *
   * @default every node is a member
   */
  isMember?(nodeId: number): boolean;
  /**
   * Formats a node for log lines: by its member's name, if it has one.
   *
   * @default `node 3`
   */
  describeNode?(nodeId: number): string;
}

/** A snapshot that is streamed to another node. */
export interface OutgoingSnapshot {
  /** ID of the region (Raft group). At least 1. */
  readonly regionId: number;
  /** The `snapshot` message, without data. The receiver processes it after the last chunk. */
  readonly message: Message;
  /**
   * Snapshot data, read only as fast as the receiver stores it. If the transfer ends early, the
   * iterator's `return` is called.
   */
  readonly chunks: SnapshotChunks;
}

/** A snapshot that another node streams to this one. */
export interface IncomingSnapshot {
  /** ID of the region (Raft group). */
  readonly regionId: number;
  /** The `snapshot` message, with metadata but no data. */
  readonly message: Message;
}

/** Destination of an incoming snapshot. Calls never overlap, and `finish` or `abort` is last. */
export interface SnapshotSink {
  /**
   * Stores the next chunk. `bytes` may be a view of a larger buffer and is valid only until the
   * promise resolves. A rejection fails the transfer.
   */
  write(bytes: Uint8Array): Promise<void>;
  /**
   * Called after all chunks are written and the checksum is verified. Resolves once the snapshot
   * has been handed over for installation. A rejection fails the transfer.
   */
  finish(): Promise<void>;
  /** Discards the partial snapshot after a failed or cancelled transfer. */
  abort(reason: string): void;
}

/** Result of a snapshot transfer. */
export type SnapshotOutcome =
  /** The receiver has the complete snapshot, but may still be installing it. */
  | { readonly ok: true; readonly bytes: number }
  /** The transfer was rejected, was aborted or could not be resumed. */
  | { readonly ok: false; readonly reason: string };

/** Progress of a snapshot transfer. */
export interface SnapshotProgress {
  /** Bytes the receiver is known to have stored. */
  readonly storedBytes: number;
  /** Number of times the transfer resumed after losing its connection. */
  readonly resumptions: number;
}

/** Handle of an outgoing snapshot transfer. */
export interface SnapshotTransfer {
  /** Resolves with the transfer's result. Never rejects. */
  readonly done: Promise<SnapshotOutcome>;
  /** Returns the transfer's current progress. */
  progress(): SnapshotProgress;
  /** Aborts the transfer on both sides and resolves `done` with `reason`, unless it has ended. */
  abort(reason: string): void;
}

/** Carries Raft messages, snapshots and requests between nodes. */
export interface Transport {
  /** Starts listening and delivering to `handler`. Called once, before anything is sent. */
  start(handler: TransportHandler): Promise<void>;
  /**
   * Sets the cluster identity from bootstrap for all future handshakes. Only nodes with equal
   * identities exchange messages, but a node without an identity may still send requests. May be
   * called before `start`.
   *
   * Once identified, the transport connects to all known nodes eagerly, so that peers notice a
   * restarted node quickly.
   */
  identify(identity: string): void;
  /** Adds a node, or updates its `host:port` address. */
  addNode(nodeId: number, address: string): void;
  /** Removes a node, closes its connection and drops its queued messages. */
  removeNode(nodeId: number): void;
  /**
   * Queues messages for a node without blocking or throwing. If the queue is full, the newest
   * messages are dropped and the node is reported unreachable. Local-only messages, oversized
   * messages and messages for unknown nodes are dropped and counted.
   *
   * Other messages may overtake `append` and `propose` messages, if `linkStatus` is implemented.
   */
  send(nodeId: number, batch: readonly RegionMessage[]): void;
  /**
   * Streams a snapshot of any size with bounded memory, independently of Raft messages. Resumes
   * after a lost connection. Failures, such as an unknown node, are reported through `done` instead
   * of thrown.
   */
  sendSnapshot(nodeId: number, snapshot: OutgoingSnapshot): SnapshotTransfer;
  /**
   * Sends a non-Raft request. Request and response are limited to 64 KiB each. The
   * receiver's `respond` is called at most once.
   *
   * @param timeoutMs Timeout for the response, in milliseconds.
   * @param options `reuseConnection` is a hint for frequent requests. On a reused connection, an
   * unreachable node may be reported as an unknown outcome.
   * @throws NoResponseError on failure. Its `mayHaveArrived` is true if the outcome is unknown.
   */
  request(
    nodeId: number,
    request: Uint8Array,
    timeoutMs: number,
    options?: { readonly reuseConnection?: boolean },
  ): Promise<Uint8Array>;
  /**
   * Like `request`, but to the `describe` handler of whichever node listens at `address`. Names no
   * cluster or node ID, and works before `start`. Needed only for members that join by name.
   */
  discover?(
    address: string,
    request: Uint8Array,
    timeoutMs: number,
    options?: { readonly reuseConnection?: boolean },
  ): Promise<Uint8Array>;
  /** Returns the age of the connection to a node in milliseconds, or undefined if there is none. */
  connectedMs?(nodeId: number): number | undefined;
  /**
   * Returns the state of the link to a node, or undefined if it is not measured. A leader needs it to
   * tell a slow link from one that passes only heartbeats.
   */
  linkStatus?(nodeId: number): LinkStatus | undefined;
  /** Returns the features from a node's latest handshake; undefined if it never connected. */
  featuresOf(nodeId: number): readonly string[] | undefined;
  /** Returns a copy of the transport's counters. */
  counters(): TransportCounters;
  /** Stops listening and closes all connections. Later messages are dropped. Idempotent. */
  close(): Promise<void>;
}
