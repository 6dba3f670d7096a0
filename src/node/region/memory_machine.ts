/**
 * Runs a `StateMachine`, whose state is in memory, as what the node drives: it applies batches, decodes
 * commands, tells refusals from failures, keeps what client sessions need, and holds back what is to be
 * applied while a snapshot is read, so that a snapshot is the state of the index it is taken at.
 *
 * Its snapshots begin with the rows of the client sessions, see `sessions/rows.ts`.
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

/** Bytes of a chunk: a state comes in one piece, or in very many. */
const CHUNK_BYTES = 256 * 1024;

/** A state machine in memory, as the node drives it. */
export class MemoryMachine implements DurableStateMachine {
  /** How results are kept, refusals among them. */
  readonly resultCodec: ResultCodec | undefined;
  readonly #machine: StateMachine<unknown>;
  readonly #commands: Codec | undefined;
  #lastApplied = 0;
  #rows = new Map<string, Uint8Array>();
  /** Resolves when the snapshot that is being read has ended. */
  #reading: Promise<void> | undefined;

  /**
   * Around a state machine of three methods.
   *
   * @param commands how commands are proposed; absent: as bytes.
   * @param results how results are kept for client sessions; absent: there are none.
   */
  constructor(machine: StateMachine<unknown>, commands?: Codec, results?: Codec) {
    this.#machine = machine;
    this.#commands = commands;
    this.resultCodec = results && codecWithErrors(results);
  }

  /** The last index applied. */
  lastApplied(): number {
    return this.#lastApplied;
  }

  /** Nothing survives here; the node keeps snapshots. */
  durableIndex(): number {
    return 0;
  }

  /** What the node keeps of client sessions. */
  sessionRows(): ReadonlyMap<string, Uint8Array> {
    return this.#rows;
  }

  /** Applies a batch; one result a command. It waits only while a snapshot is read. */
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

  /** The state as of now. Nothing is applied until it is read to its end, or given up. */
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
          // A generator that was never begun does not come to its end.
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

  /** Closes the machine. */
  async close(): Promise<void> {
    await this.#machine.close?.();
  }

  async *#chunks(rows: Uint8Array, ended: () => void): AsyncGenerator<Uint8Array, void> {
    try {
      yield rows;
      const state = this.#machine.snapshot();
      if (!(state instanceof Uint8Array)) return yield* regroup(state);
      for (let start = 0; start < state.length; start += CHUNK_BYTES) {
        yield state.subarray(start, start + CHUNK_BYTES);
      }
    } finally {
      ended();
    }
  }

  /** Others may know a command that this member's program is too old for: to pass it over would part them. */
  #decode(bytes: Uint8Array, index: number): unknown {
    try {
      return this.#commands === undefined ? bytes : this.#commands.decode(bytes);
    } catch (cause) {
      throw new StateMachineError(
        `the codec of the commands cannot decode that of index ${index}: ${errorMessage(cause)}; ` +
          "start a version of the program that knows it",
        { cause },
      );
    }
  }

  #applyOne({ bytes: shared, ...place }: LogCommand): unknown {
    // Others still read these bytes, and on each member they lie elsewhere in a larger buffer.
    const bytes = new Uint8Array(shared);
    const command = this.#decode(bytes, place.index);
    let result: unknown;
    try {
      result = this.#machine.apply(command, { ...place, bytes });
    } catch (error) {
      if (isOfThisMember(error)) throw error;
      const text = `the state machine refused the command: ${errorMessage(error)}`;
      return new ApplyError(text, { cause: error });
    }
    if (!(result instanceof Promise)) return result;
    result.catch(() => {});
    throw new StateMachineError("apply() must return its result at once: it returned a promise");
  }
}

/** What engines say in a `RangeError` when the stack or memory is used up. */
const USED_UP =
  /^(Maximum call stack size exceeded\.?|Array buffer allocation failed|Out of memory)$/;

/**
 * Whether an error comes from what members do not share: the stack, memory, the disk, or a bug of ours. One
 * that the application throws by its own rules must not count: it would end all members, at each start again.
 */
function isOfThisMember(error: unknown): boolean {
  if (error instanceof RaftError) return !(error instanceof ApplyError);
  if (!(error instanceof Error)) return false;
  const code = String((error as { code?: unknown }).code);
  // ENOSPC and its like, and those of SQLite.
  if (Object.hasOwn(constants.errno, code) || code === "ERR_SQLITE_ERROR") return true;
  return error instanceof RangeError && USED_UP.test(error.message);
}

/**
 * A refusal is kept as well as a result: whoever asks again is refused again. So is whoever asks for a result
 * that could not be encoded: it must not end all members, as it would at each start again.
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
        if (isOfThisMember(error)) throw error;
        return writeError(
          `the command took effect, and its result cannot be kept: ${errorMessage(error)}`,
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

/** The same bytes in chunks of one size. */
async function* regroup(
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
