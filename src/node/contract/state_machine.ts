/**
 * Interfaces that an application implements to be replicated. A `StateMachine` is in memory, and
 * the node stores its snapshots. A `DurableStateMachine` persists its own state.
 *
 * @module
 */

import type { Logger } from "../../raft/mod.ts";
import type { Clock } from "./clock.ts";

import type { SnapshotChunks } from "../../transport/contract.ts";

export type { SnapshotChunks } from "../../transport/contract.ts";

/** A committed command. Commands are applied exactly once, in log order. */
export interface LogCommand {
  /** Log index of the command. Entries without a command leave gaps. */
  readonly index: number;
  /** Term of the command's log entry. */
  readonly term: number;
  /**
   * The time at which the leader appended the command, in milliseconds since the Unix epoch: its
   * own clock, or the median of the voters' clocks if that differs by more than 2 s. Equal on
   * all members and on every replay, and never less than the previous command's. A durable state
   * machine must implement `lastTimeMs` for the latter.
   */
  readonly timeMs: number;
  /**
   * The cluster's application version at this entry; see `NodeOptions.version`. Equal on all members
   * and on every replay, and never less than the previous command's.
   */
  readonly version: number;
  /** The bytes that were proposed. */
  readonly bytes: Uint8Array;
  /** Encoded client session operation. For use by the node only. */
  readonly session?: Uint8Array;
}

/**
 * Updates to the client session table, as opaque key-value rows for the state machine to store. An
 * `undefined` value deletes the key.
 * @ignore
 */
export type SessionRowChanges = readonly (readonly [key: string, value: Uint8Array | undefined])[];

/** Commands that the state machine must apply in a single transaction. */
export interface ApplyBatch {
  /** Commands in log order. May be empty. */
  readonly commands: readonly LogCommand[];
  /** The new value of `lastApplied`; at least the index of the last command. */
  readonly lastApplied: number;
  /**
   * Set when the batch changes client sessions, which requires a `resultCodec`. Call it once with
   * the results of all commands, and commit the returned rows in the same transaction.
   */
  readonly sessionChanges?: (results: readonly unknown[]) => SessionRowChanges;
}

/** Converts values to and from bytes. */
export interface Codec<Value = unknown> {
  /** Encodes a value; equal values must give equal bytes. The bytes must not change afterwards. */
  encode(value: Value): Uint8Array;
  /**
   * Decodes bytes encoded by this or an earlier application version. If decoding a command throws,
   * the member stops instead of skipping a command that newer members apply.
   */
  decode(bytes: Uint8Array): Value;
}

/**
 * Part of a state's canonical form, or the name of the table that the following chunks belong to. A
 * finding lists the tables that differ.
 */
export type DigestChunk = Uint8Array | string | { readonly table: string };

/**
 * Optional methods with which members compare their state at the same log index. A member whose
 * digest differs from the majority's stops serving, so it must depend on the applied commands alone:
 * not on batching, restarts, snapshots or the runtime. See `docs/library/divergence.md`.
 */
export interface Digestible {
  /**
   * Returns a hash or canonical form of the state. Blocks the event loop. At bootstrap, the initial
   * members compare it, or else their `snapshot()`.
   */
  digest?(): string;
  /**
   * Incremental alternative to `digest`, for large state. Yields a canonical form of the state as of
   * the first chunk, in chunks that each take a few milliseconds at most. A durable state machine
   * applies batches meanwhile; an in-memory one is paused. The node calls `return` to cancel.
   */
  digestChunks?(): Iterable<DigestChunk>;
  /**
   * Name of the digest's format. Members compare only digests of the same format.
   * @default the member's application `version`
   */
  readonly digestFormat?: string | undefined;
}

/**
 * A deterministic in-memory state machine (Raft §2). The same commands in the same order must
 * produce the same state and results on every member, so `apply` must not depend on clocks,
 * randomness or other external input.
 *
 * The node takes a snapshot when the log outgrows the previous one. On startup it restores the
 * newest snapshot and replays the log. No commands are applied while a snapshot is being taken.
 *
 * @typeParam Command Command type: bytes, or the value type of the `commands` codec.
 * @typeParam Result Result of a command, returned to the proposer.
 */
export interface StateMachine<Command = Uint8Array, Result = unknown> extends Digestible {
  /**
   * Applies one command synchronously and returns its result. An exception fails the command with
   * `ApplyError` on every member and rolls nothing back. The member stops instead if the error is
   * certainly local: a `StateMachineError`, or an exhausted or broken disk, memory or stack.
   * `handlers` builds it from one function per command type.
   */
  apply(command: Command, entry: LogCommand): Result;
  /**
   * Serializes the whole state as bytes or as chunks of any size. May be a generator over live
   * state, because no commands are applied until it has been consumed.
   */
  snapshot(): Uint8Array | Iterable<Uint8Array> | AsyncIterable<Uint8Array>;
  /**
   * Replaces the whole state with the concatenated output of any member's `snapshot`. A returned
   * promise is awaited.
   */
  restore(state: Uint8Array): unknown;
  /**
   * Streaming alternative to `restore`, for state too large for one array. Reads may run
   * concurrently, so swap in the new state only after the last chunk.
   */
  restoreChunks?(chunks: AsyncIterable<Uint8Array>): Promise<void>;
  /** Releases resources when the node stops. */
  close?(): void | Promise<void>;
}

/**
 * A deterministic state machine that persists its own state and applies each command exactly once
 * across crashes. It receives commands in batches and takes a snapshot only when a member needs
 * one.
 *
 * @typeParam Command Command type: bytes, or the value type of `commandCodec`.
 * @typeParam Result Result of a command, returned to the proposer.
 */
export interface DurableStateMachine<Command = unknown, Result = unknown> extends Digestible {
  /**
   * Applies a batch and records its `lastApplied` atomically. The write need not be durable on
   * return: after a crash, the log is replayed from `lastApplied()`.
   *
   * Returns one result per command, in order. To fail a command, return an `ApplyError` as its
   * result. The node stops if this method throws, returns the wrong number of results, or leaves
   * `lastApplied()` different from the batch's.
   */
  apply(batch: ApplyBatch): Result[] | Promise<Result[]>;
  /** Returns the index of the last applied entry, initially 0. */
  lastApplied(): number;
  /**
   * Returns the `timeMs` of the last applied command, initially 0. Store it with `lastApplied` and
   * in snapshots. Required if `apply` uses `timeMs`, which could otherwise decrease.
   */
  lastTimeMs?(): number;
  /** Returns the last applied index that would survive a crash. Log compaction never passes it. */
  durableIndex(): number;
  /**
   * Makes as much applied state durable as it can immediately, so that the log can be compacted.
   * Called at most every few seconds, when `durableIndex()` is far behind.
   */
  flush?(): void;
  /**
   * Returns whether local watchers are waiting for newly applied commands. If so, or if it has
   * requests in flight, this member learns of commits immediately. Otherwise it learns of them with
   * the next append or heartbeat.
   * @default () => false
   */
  isWatched?(): boolean;
  /**
   * Returns whether an encoded command is the state machine's own bookkeeping.
   * `Node.changes` omits it.
   * @default () => false
   */
  isInternal?(bytes: Uint8Array): boolean;
  /**
   * Returns whether an encoded command must be the only one of its batch, for example because it
   * runs on another thread.
   * @default () => false
   */
  appliesAlone?(bytes: Uint8Array): boolean;
  /**
   * Describes an encoded command for the log line of a member that died while applying it. Omit
   * confidential values.
   * @default only the command's index is logged
   */
  describeCommand?(bytes: Uint8Array): string;
  /** Returns the rows stored from `ApplyBatch.sessionChanges`. Required with `resultCodec`. */
  sessionRows?(): ReadonlyMap<string, Uint8Array>;
  /**
   * Streams the whole state, including `sessionRows()`, as of `lastApplied()` at the time of the
   * call. Chunks may have any size and must not be modified afterwards. Batches are applied while
   * the stream is read. The node calls `return` to cancel it. If the call or the first read blocks
   * for an election timeout, the snapshot is written to disk and sent in a later term. Later reads
   * must not block that long, because a transfer ends when its sender loses leadership.
   */
  snapshot(): SnapshotChunks;
  /**
   * Replaces the whole state with another member's snapshot. The new state must be durable when the
   * promise resolves. After a failure or crash, the old state must remain.
   */
  restore(chunks: SnapshotChunks, lastApplied: number): Promise<void>;
  /** Codec with which `Node.propose` encodes commands. If omitted, commands are raw bytes. */
  readonly commandCodec?: Codec<Command> | undefined;
  /**
   * Codec for cached results. Setting it enables client sessions, and obliges `apply` to commit the
   * rows returned by `ApplyBatch.sessionChanges`.
   */
  readonly resultCodec?: Codec<Result> | undefined;
  /**
   * The name of the build that computes this member's results. A region starts with a build that a
   * majority accepts, and changes it once all members have another. A member stops with
   * `VersionError` unless the agreed build, `NodeStatus.machineRelease`, is its own or one of its
   * `compatibleBuilds`. An empty name accepts any build.
   * @default { build: "" }
   */
  readonly release?:
    | { readonly build: string; readonly compatibleBuilds?: readonly string[] }
    | undefined;
  /**
   * Description for backups and offline tools.
   * @default { format: "custom" }
   */
  readonly descriptor?: MachineDescriptor | undefined;
  /** @internal Receives the node's services, before the first batch. May be called again. */
  attach?(host: MachineHost): void;
  /** @internal Returns the build that a replay depends on, even if `release` declares none. */
  replayBuild?(): string;
  /** @internal Returns a condition for `NodeStatus.problem`. */
  problem?(): string | undefined;
  /**
   * Returns the cause if something other than the log has changed the state. The replica is then out
   * of service until `restore`. Must be cheap, and must return the same after a restart.
   * @internal
   */
  damage?(): string | undefined;
  /** Releases resources when the node stops. */
  close?(): void | Promise<void>;
}

/**
 * The node's services for the background work of a state machine.
 * @internal
 */
export interface MachineHost {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Stops the node, as an exception of `apply` does. */
  readonly fail: (cause: unknown) => void;
}

/** Identifies a state machine's data to tools that run without the application. */
export interface MachineDescriptor {
  /**
   * Name of the data format. A backup restores only into the same format. `memory`, `sqlite` and
   * `kv` are the built-in formats, which offline verification can read.
   */
  readonly format: string;
  /** File or directory that holds the state. */
  readonly path?: string | undefined;
}
