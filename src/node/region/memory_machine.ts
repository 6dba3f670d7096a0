/**
 * Adapts an in-memory `StateMachine` to the `DurableStateMachine` interface. The adapter decodes
 * commands, separates application errors from fatal ones, and stores client session rows. It pauses
 * applies while a snapshot is read, so that the snapshot matches one log index.
 *
 * Snapshots start with the session rows; see `sessions/rows.ts`.
 *
 * @module
 */

import { constants } from "node:os";
import { RaftError } from "../../raft/mod.ts";
import { ApplyError, StateMachineError } from "../contract/errors.ts";
import { encodeRows, takeRows } from "../sessions/rows.ts";
import type {
  ApplyBatch,
  Codec,
  DurableStateMachine,
  LogCommand,
  ResultCodec,
  SnapshotChunks,
  StateMachine,
} from "../contract/state_machine.ts";
import { joinBytes } from "../../base/join_bytes.ts";
import { errorMessage } from "../../base/error_message.ts";

/** Snapshot chunk size. The application's output is split or merged to this size. */
const CHUNK_BYTES = 256 * 1024;

/** Adapts an in-memory `StateMachine` to the `DurableStateMachine` interface. */
export class MemoryMachine implements DurableStateMachine {
  /** Codec for cached results, including `ApplyError`s. */
  readonly resultCodec: ResultCodec | undefined;
  readonly #machine: StateMachine<unknown>;
  readonly #commands: Codec | undefined;
  #lastApplied = 0;
  #rows = new Map<string, Uint8Array>();
  /** Resolves when the snapshot that is being read has ended. */
  #reading: Promise<void> | undefined;

  /**
   * Wraps a state machine.
   *
   * @param commands Command codec. If omitted, commands are raw bytes.
   * @param results Result codec. If omitted, client sessions are disabled.
   */
  constructor(machine: StateMachine<unknown>, commands?: Codec, results?: Codec) {
    this.#machine = machine;
    this.#commands = commands;
    this.resultCodec = results && codecWithErrors(results);
  }

  /** Returns the index of the last applied entry. */
  lastApplied(): number {
    return this.#lastApplied;
  }

  /** Always 0: durability comes from the snapshots that the node stores. */
  durableIndex(): number {
    return 0;
  }

  /** Returns the rows of the client session table. */
  sessionRows(): ReadonlyMap<string, Uint8Array> {
    return this.#rows;
  }

  /** Applies a batch and returns one result per command. Async only while a snapshot is read. */
  apply(batch: ApplyBatch): unknown[] | Promise<unknown[]> {
    if (this.#reading !== undefined) return this.#reading.then(() => this.apply(batch));
    const results = batch.commands.map((command) => this.#applyOne(command));
    for (const [key, value] of batch.sessionChanges?.(results) ?? []) {
      if (value === undefined) this.#rows.delete(key);
      else this.#rows.set(key, value);
    }
    this.#lastApplied = batch.lastApplied;
    return results;
  }

  /** Streams the current state. Applies are paused until the stream ends or is cancelled. */
  snapshot(): SnapshotChunks {
    let ended = (): void => {};
    this.#reading = new Promise((resolve) => {
      ended = () => {
        this.#reading = undefined;
        resolve();
      };
    });
    const rows = encodeRows(this.#rows);
    const chunks = this.#chunks(rows, ended);
    return {
      [Symbol.asyncIterator]: () => ({
        next: () => chunks.next(),
        return: async () => {
          // A generator that was never started does not run its `finally` block.
          ended();
          return await chunks.return(undefined);
        },
      }),
    };
  }

  /** Replaces the whole state. */
  async restore(chunks: SnapshotChunks, lastApplied: number): Promise<void> {
    await this.#reading;
    const { rows, state } = await takeRows(chunks);
    if (this.#machine.restoreChunks !== undefined) await this.#machine.restoreChunks(state);
    else {
      const parts: Uint8Array[] = [];
      for await (const part of state) parts.push(part);
      await this.#machine.restore(joinBytes(parts));
    }
    this.#rows = rows;
    this.#lastApplied = lastApplied;
  }

  /** Closes the wrapped state machine. */
  async close(): Promise<void> {
    await this.#machine.close?.();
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

  /**
   * Decodes a command. Failure is fatal: skipping a command that newer members apply would make the
   * replicas diverge.
   */
  #decode(bytes: Uint8Array, index: number): unknown {
    try {
      return this.#commands === undefined ? bytes : this.#commands.decode(bytes);
    } catch (cause) {
      throw new StateMachineError(
        `cannot decode the command at index ${index}: ${errorMessage(cause)}; ` +
          "run an application version whose codec supports it",
        { cause },
      );
    }
  }

  #applyOne({ bytes: shared, ...position }: LogCommand): unknown {
    // Copy the bytes: they are shared, and their offset in the buffer differs between members.
    const bytes = new Uint8Array(shared);
    const command = this.#decode(bytes, position.index);
    let result: unknown;
    try {
      result = this.#machine.apply(command, { ...position, bytes });
    } catch (error) {
      if (isLocalFailure(error)) throw error;
      const text = `the state machine rejected the command: ${errorMessage(error)}`;
      return new ApplyError(text, { cause: error });
    }
    if (!(result instanceof Promise)) return result;
    result.catch(() => {});
    throw new StateMachineError("apply() must be synchronous, but it returned a promise");
  }
}

/** `RangeError` messages of JavaScript engines for stack or memory exhaustion. */
const RESOURCE_EXHAUSTED =
  /^(Maximum call stack size exceeded\.?|Array buffer allocation failed|Out of memory)$/;

/**
 * Returns whether an error is specific to this member: stack, memory, disk or a library bug.
 * Deterministic application errors must not match, or every member would crash on every replay.
 */
function isLocalFailure(error: unknown): boolean {
  if (error instanceof RaftError) return !(error instanceof ApplyError);
  if (!(error instanceof Error)) return false;
  const code = String((error as { code?: unknown }).code);
  // System errors such as ENOSPC, and SQLite errors.
  if (Object.hasOwn(constants.errno, code) || code === "ERR_SQLITE_ERROR") return true;
  return error instanceof RangeError && RESOURCE_EXHAUSTED.test(error.message);
}

/**
 * Extends a result codec to cache `ApplyError`s, so that a retry fails the same way. A result that
 * cannot be encoded is cached as an error too; throwing would crash every member on every replay.
 */
function codecWithErrors(codec: Codec): Codec {
  const [isResult, isError] = [0, 1];
  const write = (kind: number, body: Uint8Array): Uint8Array => {
    const bytes = new Uint8Array(1 + body.length);
    bytes[0] = kind;
    bytes.set(body, 1);
    return bytes;
  };
  const writeError = (text: string) => write(isError, new TextEncoder().encode(text));
  return {
    encode(value) {
      if (value instanceof ApplyError) return writeError(value.message);
      try {
        return write(isResult, codec.encode(value));
      } catch (error) {
        if (isLocalFailure(error)) throw error;
        return writeError(
          `the command took effect, but its result cannot be encoded: ${errorMessage(error)}`,
        );
      }
    },
    decode(bytes) {
      const body = bytes.subarray(1);
      return bytes[0] === isError
        ? new ApplyError(new TextDecoder().decode(body))
        : codec.decode(body);
    },
  };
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
