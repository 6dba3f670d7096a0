/**
 * The contract of a replicated state machine: what an application brings to be replicated.
 * `StateMachine` has three methods, and the node keeps its snapshots. `DurableStateMachine` is for one
 * with a disk of its own.
 *
 * @module
 */

import type { SnapshotChunks } from "../../transport/contract.ts";

export type { SnapshotChunks } from "../../transport/contract.ts";

/** One committed command, to be applied exactly once, in the order of its index. */
export interface LogCommand {
  /** The index of its log entry. Gaps are entries that carry no command. */
  readonly index: number;
  /** The term of its log entry. */
  readonly term: number;
  /** The bytes that were proposed. */
  readonly bytes: Uint8Array;
  /** For the node: what the entry does to client sessions. */
  readonly session?: Uint8Array;
}

/**
 * A change of what the node keeps of client sessions: keys and values that the state machine stores
 * without reading them; `undefined` deletes the key.
 */
export type SessionRowChanges = readonly (readonly [key: string, value: Uint8Array | undefined])[];

/** What is applied at once: the machine commits all of it in one transaction, or none of it. */
export interface ApplyBatch {
  /** The commands, in the order of the log; there may be none. */
  readonly commands: readonly LogCommand[];
  /** The new value of `lastApplied`; at least the index of the last command. */
  readonly lastApplied: number;
  /**
   * Present when client sessions change with the batch, for machines with a `resultCodec`: takes the
   * results of all commands and returns the rows to commit in the same transaction, the results that are
   * kept among them. To be called once.
   */
  readonly sessionChanges?: (results: readonly unknown[]) => SessionRowChanges;
}

/** How values become bytes and back. */
export interface Codec<Value = unknown> {
  /** Encodes a value; equal values must give equal bytes. The bytes must not change afterwards. */
  encode(value: Value): Uint8Array;
  /**
   * Decodes what `encode` made, in this version or an earlier one. When it throws for a command, as that is
   * of a later version, the member stops: it must not go on without what the others apply.
   */
  decode(bytes: Uint8Array): Value;
}

const ENCODER = new TextEncoder();
const DECODER = new TextDecoder();

/** A codec for what JSON can say; `undefined` is kept too. */
export function json<Value>(): Codec<Value> {
  return {
    encode: (value) => ENCODER.encode(JSON.stringify(value) ?? ""),
    decode(bytes) {
      return bytes.length === 0 ? undefined : JSON.parse(DECODER.decode(bytes));
    },
  };
}

/** How results of commands are kept for whoever asks for them again. */
export type ResultCodec<Result = unknown> = Codec<Result>;

/**
 * A deterministic state machine in memory (Raft §2). The same commands in the same order must give the
 * same state and results on every member, so `apply` reads no clock, no randomness, nothing but its state.
 *
 * The node keeps the newest snapshot, made when the log has outgrown the last one, and restores from it
 * and the log at a start. Nothing is applied while a snapshot is read.
 *
 * @typeParam Command what is applied: the bytes that were proposed, or what the `commands` codec makes of
 *   them.
 * @typeParam Result what applying one command yields; returned to whoever proposed it.
 */
export interface StateMachine<Command = Uint8Array, Result = unknown> {
  /**
   * Applies one command and returns its result, at once. What it throws fails the command for its caller,
   * with `ApplyError`, on all members alike, and what it had changed by then stays. Errors of disk, memory
   * or stack stop the member instead, as the others may not have them.
   */
  apply(command: Command, entry: LogCommand): Result;
  /**
   * The whole state, as bytes or as chunks of any size. It may be written as a generator, and be a view of
   * what `apply` changes, as nothing is applied until it is read.
   */
  snapshot(): Uint8Array | Iterable<Uint8Array> | AsyncIterable<Uint8Array>;
  /** Replaces the whole state by what `snapshot` of this or another member gave, its chunks joined. A promise is awaited. */
  restore(state: Uint8Array): unknown;
  /**
   * Takes the chunks one by one instead, for a state that is too large for one array. Others may read the
   * state meanwhile: replace it once all of the new one is there.
   */
  restoreChunks?(chunks: AsyncIterable<Uint8Array>): Promise<void>;
  /** Releases what it holds. */
  close?(): void | Promise<void>;
}

/**
 * A deterministic state machine that keeps its state on a disk of its own, and is applied exactly once
 * across crashes. It takes commands in batches, and makes its snapshots only when a member needs one.
 *
 * @typeParam Result what applying one command yields; returned to whoever proposed it.
 */
export interface DurableStateMachine<Result = unknown> {
  /**
   * Applies a batch and records `lastApplied` with it, atomically. It need not be durable when it returns:
   * what is lost in a crash is applied again from the log, from `lastApplied()` on. Returns one result a
   * command, in order. A command that the application refuses is a result, not an exception (an
   * `ApplyError` rejects its caller): an exception, another number of results, or a `lastApplied()` other
   * than the batch's afterwards stops the node.
   */
  apply(batch: ApplyBatch): Result[] | Promise<Result[]>;
  /** The index of the last applied entry; 0 at first. */
  lastApplied(): number;
  /** The index up to which the state would survive a crash now; log compaction never passes it. */
  durableIndex(): number;
  /**
   * Makes what is applied durable, as far as it can at once, so that the log can be compacted; called
   * at most every few seconds, when `durableIndex()` is far behind.
   */
  flush?(): void;
  /**
   * Whether somebody waits here for what is applied next, as watchers do. This member then learns at once
   * of what is committed; else, unless it has calls under way, with the next command or a heartbeat.
   * Default: nobody does.
   */
  isWatched?(): boolean;
  /** The rows that the applied batches left of `sessionChanges`, with `resultCodec`. */
  sessionRows?(): ReadonlyMap<string, Uint8Array>;
  /**
   * The whole state as of `lastApplied()` at the call, `sessionRows()` included, as a stream of chunks
   * of any size, which must not change afterwards. It is read while batches are applied, and closed
   * (`return`) when it is not wanted any more.
   */
  snapshot(): SnapshotChunks;
  /**
   * Replaces the whole state by what `snapshot()` of another member produced, durable when it
   * resolves; on failure or a crash the old state remains.
   */
  restore(chunks: SnapshotChunks, lastApplied: number): Promise<void>;
  /**
   * How its results are kept for client sessions. With it the machine supports sessions: it commits
   * what `sessionChanges` of a batch returns. Without it sessions are refused.
   */
  readonly resultCodec?: ResultCodec<Result> | undefined;
  /** Releases what it holds. */
  close?(): void | Promise<void>;
}
