/**
 * Adapts an in-memory `StateMachine` to the `DurableStateMachine` interface. The adapter decodes
 * commands, separates application errors from fatal ones, and stores client session rows. It pauses
 * applies while a snapshot is read, so that the snapshot matches one log index.
 *
 * Snapshots start with the session rows and the last timestamp; see `sessions/rows.ts`.
 *
 * @module
 */

import { CodecWithErrors, decodeCommand, toApplyError } from "../common/apply_errors.ts";
import type { Versions } from "../../base/members.ts";
import { handles, NO_VERSIONS, unhandledError } from "../common/versions.ts";
import { ApplyError, StateMachineError } from "../contract/errors.ts";
import { handledTypes, noHandlerError, typeOf } from "../contract/handlers.ts";
import { EncodedResult } from "../sessions/machine.ts";
import { encodeRows, takeRows } from "../sessions/rows.ts";
import type {
  ApplyBatch,
  Codec,
  DigestChunk,
  DurableStateMachine,
  LogCommand,
  MachineDescriptor,
  SnapshotChunks,
  StateMachine,
} from "../contract/state_machine.ts";
import { joinBytes } from "../../base/join_bytes.ts";

/** Snapshot chunk size. The application's output is split or merged to this size. */
const CHUNK_BYTES = 256 * 1024;

/** Adapts an in-memory `StateMachine` to the `DurableStateMachine` interface. */
export class MemoryMachine implements DurableStateMachine {
  /** Codec for cached results, including `ApplyError`s. */
  readonly resultCodec: Codec | undefined;
  /** Description for backups and offline tools. */
  readonly descriptor: MachineDescriptor = { format: "memory" };
  /** The wrapped state machine's `digest`, if it has one. */
  readonly digest?: () => string;
  /** The wrapped state machine's `digestChunks`, if it has one. Applies are paused meanwhile. */
  readonly digestChunks?: () => Iterable<DigestChunk>;
  /** The wrapped state machine's `digestFormat`. */
  readonly digestFormat: string | undefined;
  /** Receives each result before the next command is applied. Set by the node. */
  feed: { add(command: LogCommand, result: unknown): void } | undefined;
  /** The sorted command types, if `handlers` has built the wrapped `apply`. */
  readonly types: ReadonlySet<string> | undefined;
  /** Returns the region's versions at a log index. Set by the node. */
  agreedAt: (index: number) => Versions = () => NO_VERSIONS;
  /** Index of the latest command that `apply` began, which names the one that it threw for. */
  applyingIndex = 0;
  readonly #machine: StateMachine<unknown>;
  readonly #commands: Codec | undefined;
  #lastApplied = 0;
  #timeMs = 0;
  #rows = new Map<string, Uint8Array>();
  /** One promise for each snapshot or digest that is being read. It resolves when that has ended. */
  readonly #readers = new Set<Promise<void>>();

  /**
   * Wraps a state machine.
   *
   * @param commands Command codec. If omitted, commands are raw bytes.
   * @param results Result codec. If omitted, client sessions are disabled.
   */
  constructor(machine: StateMachine<unknown>, commands?: Codec, results?: Codec) {
    this.#machine = machine;
    if (machine.digest !== undefined) this.digest = machine.digest.bind(machine);
    if (machine.digestChunks !== undefined) this.digestChunks = () => this.#digestChunks();
    this.digestFormat = machine.digestFormat;
    this.#commands = commands;
    this.types = commands && handledTypes(machine.apply);
    this.resultCodec = results && new CodecWithErrors(results);
  }

  /** Returns the index of the last applied entry. */
  lastApplied(): number {
    return this.#lastApplied;
  }

  /** Returns the timestamp of the last applied command. */
  lastTimeMs(): number {
    return this.#timeMs;
  }

  /** Always 0: durability comes from the snapshots that the node stores. */
  durableIndex(): number {
    return 0;
  }

  /** Returns the rows of the client session table. */
  sessionRows(): ReadonlyMap<string, Uint8Array> {
    return this.#rows;
  }

  /** Applies a batch and returns one result per command. Async only while the state is read. */
  apply(batch: ApplyBatch): unknown[] | Promise<unknown[]> {
    if (this.#readers.size > 0) return Promise.all(this.#readers).then(() => this.apply(batch));
    const cached: unknown[] = [];
    const results = batch.commands.map((command) => {
      this.applyingIndex = command.index;
      const result = this.#applyOne(command);
      this.feed?.add(command, result);
      // A result may refer to state that later commands modify. Members batch differently, so if it
      // were encoded after the batch, their session tables would diverge.
      const codec = command.session && this.resultCodec;
      const encoded = codec && new EncodedResult(codec.encode(result));
      cached.push(encoded ?? result);
      return codec && encoded ? copyOf(result, encoded, codec) : result;
    });
    for (const [key, value] of batch.sessionChanges?.(cached) ?? []) {
      if (value === undefined) this.#rows.delete(key);
      else this.#rows.set(key, value);
    }
    this.#lastApplied = batch.lastApplied;
    this.#timeMs = batch.commands.at(-1)?.timeMs ?? this.#timeMs;
    return results;
  }

  /** Streams the current state. Applies are paused until the stream ends or is cancelled. */
  snapshot(): SnapshotChunks {
    const ended = this.#pause();
    const rows = encodeRows(this.#rows, this.#timeMs);
    const chunks = this.#chunks(rows, ended);
    return {
      [Symbol.asyncIterator]: () => ({
        next: () => chunks.next(),
        return: async () => {
          // A generator that was never started does not run its `finally` block, so applying would
          // stay paused forever.
          ended();
          return await chunks.return(undefined);
        },
      }),
    };
  }

  /** Replaces the whole state. */
  async restore(chunks: SnapshotChunks, lastApplied: number): Promise<void> {
    await Promise.all(this.#readers);
    const { rows, timeMs, state } = await takeRows(chunks);
    if (this.#machine.restoreChunks !== undefined) await this.#machine.restoreChunks(state);
    else {
      const parts: Uint8Array[] = [];
      for await (const part of state) parts.push(part);
      await this.#machine.restore(joinBytes(parts));
    }
    this.#rows = rows;
    this.#timeMs = timeMs;
    this.#lastApplied = lastApplied;
  }

  /** Closes the wrapped state machine. */
  async close(): Promise<void> {
    await this.#machine.close?.();
  }

  /** Pauses applies until the returned function is called. */
  #pause(): () => void {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#readers.add(promise);
    return () => {
      this.#readers.delete(promise);
      resolve();
    };
  }

  *#digestChunks(): Generator<DigestChunk> {
    const ended = this.#pause();
    try {
      yield* this.#machine.digestChunks!();
    } finally {
      ended();
    }
  }

  async *#chunks(rows: Uint8Array, ended: () => void): AsyncGenerator<Uint8Array, void> {
    try {
      yield rows;
      const state = this.#machine.snapshot();
      if (!(state instanceof Uint8Array)) return yield* rechunk(state);
      for (let start = 0; start < state.length; start += CHUNK_BYTES) {
        yield state.subarray(start, start + CHUNK_BYTES);
      }
    } finally {
      ended();
    }
  }

  #applyOne({ index, term, timeMs, version, bytes: shared }: LogCommand): unknown {
    // The bytes are shared with the log, and their offset in the buffer differs between members.
    // Without a copy, a machine that modifies them or reads their `buffer` would diverge.
    const bytes = new Uint8Array(shared);
    const command = this.#commands ? decodeCommand(this.#commands, bytes, index) : bytes;
    const agreed = this.agreedAt(index);
    // The proposer's member list may have been outdated, so only the log can decide this.
    if (agreed.handlers && !handles(agreed, typeOf(command))) {
      return toApplyError(unhandledError(typeOf(command)));
    }
    // Rejecting a command that the other members apply would make this one diverge.
    if (this.types?.has(typeOf(command)) === false) {
      throw new StateMachineError(
        `${noHandlerError(command).message}, which the log holds: run a release that has one`,
      );
    }
    let result: unknown;
    try {
      result = this.#machine.apply(command, { index, term, timeMs, version, bytes });
    } catch (error) {
      return toApplyError(error);
    }
    if (typeof (result as PromiseLike<unknown> | undefined)?.then !== "function") return result;
    // Nothing awaits the promise, so its rejection would crash the process. Other thenables are
    // left alone, because calling their methods could start their work.
    if (result instanceof Promise) result.catch(() => {});
    return toApplyError(new TypeError("apply() must be synchronous, but it returned a promise"));
  }
}

/** Returns a result as a retry will see it, unaffected by later commands, if the codec can. */
function copyOf(result: unknown, { bytes }: EncodedResult, codec: Codec): unknown {
  if (typeof result !== "object" || result instanceof ApplyError) return result;
  try {
    const copy = codec.decode(bytes.slice());
    return copy instanceof ApplyError ? result : copy;
  } catch {
    // The command has been applied, so a codec failure must not fail the batch. Only a retry needs
    // the decoded copy, and it gets `RESULT_FORGOTTEN`.
    return result;
  }
}

/** Splits and merges a byte stream into chunks of `CHUNK_BYTES`. */
async function* rechunk(
  chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  let group = new Uint8Array(CHUNK_BYTES);
  let used = 0;
  for await (const chunk of chunks) {
    for (let start = 0; start < chunk.length;) {
      const part = chunk.subarray(start, start + CHUNK_BYTES - used);
      group.set(part, used);
      used += part.length;
      start += part.length;
      if (used < CHUNK_BYTES) continue;
      yield group;
      group = new Uint8Array(CHUNK_BYTES);
      used = 0;
    }
  }
  if (used > 0) yield group.subarray(0, used);
}
