/**
 * Implements `Node.changes` for one region. Applying only appends to each reader's bounded queue.
 * Readers pull from it later, outside the node's event loop.
 *
 * @module
 */

import { errorMessage } from "../../base/error_message.ts";
import { ConfigError } from "../../raft/mod.ts";
import { decodeCommand } from "../common/apply_errors.ts";
import type { Change } from "../contract/changes.ts";
import { CancelledError, RequestError } from "../contract/errors.ts";
import type { Codec, DurableStateMachine, LogCommand } from "../contract/state_machine.ts";
import { DuplicateResult } from "../sessions/machine.ts";
import { decodeSessionEntry } from "../sessions/operation.ts";

/** Maximum length of a reader's queue. An empty queue accepts a command of any size. */
export const QUEUE_ENTRIES_MAX = 10_000;
/** Maximum total size of the commands in a reader's queue. */
export const QUEUE_BYTES_MAX = 16 * 1024 * 1024;

/** Estimated memory of a value, apart from its contents. */
const VALUE_BYTES = 16;

type AnyChange = Change<unknown, unknown>;
type ReloadReason = Extract<AnyChange, { type: "reload" }>["reason"];

/** A private copy of a command and its result, shared by the queues of all readers. */
interface Queued {
  readonly index: number;
  readonly bytes: Uint8Array;
  readonly result: unknown;
  readonly sizeBytes: number;
}

/** The state of one iterator. */
class Reader {
  /** Index of the last command that was queued, or that the reader's loaded state includes. */
  index: number;
  /** Set until a reload is delivered. Nothing is queued meanwhile. */
  reload: ReloadReason | undefined;
  /** Set once nothing follows the queue. `error` is thrown once. */
  end: { readonly error?: unknown } | undefined;
  unwatch = (): void => {};
  #queue: Queued[] = [];
  #queueBytes = 0;
  #waiters: (() => void)[] = [];

  constructor(index: number) {
    this.index = index;
  }

  push(queued: Queued): void {
    const isFull = this.#queue.length >= QUEUE_ENTRIES_MAX ||
      (this.#queue.length > 0 && this.#queueBytes + queued.sizeBytes > QUEUE_BYTES_MAX);
    if (isFull) {
      this.clear();
      this.reload = "overflow";
    } else {
      this.#queue.push(queued);
      this.#queueBytes += queued.sizeBytes;
      this.index = queued.index;
    }
  }

  shift(): Queued | undefined {
    const queued = this.#queue.shift();
    this.#queueBytes -= queued?.sizeBytes ?? 0;
    return queued;
  }

  clear(): void {
    this.#queue = [];
    this.#queueBytes = 0;
  }

  wait(): Promise<void> {
    return new Promise((resolve) => this.#waiters.push(resolve));
  }

  wake(): void {
    for (const resolve of this.#waiters.splice(0)) resolve();
  }
}

/** Distributes a region's applied commands to its readers. */
export class ChangeFeed {
  readonly #machine: Pick<DurableStateMachine, "lastApplied" | "isInternal">;
  readonly #commands: Codec | undefined;
  readonly #readers = new Set<Reader>();
  /** Whether a batch is in flight, so that the state could change before a reader has loaded it. */
  #isApplying = false;

  constructor(machine: Pick<DurableStateMachine, "lastApplied" | "isInternal">, commands?: Codec) {
    this.#machine = machine;
    this.#commands = commands;
  }

  get hasReaders(): boolean {
    return this.#readers.size > 0;
  }

  /** Adds a reader of the commands that the state does not include yet. */
  open(signal: AbortSignal | undefined): AsyncIterableIterator<AnyChange> {
    const reader = new Reader(this.#machine.lastApplied());
    const cancel = () =>
      this.#close(reader, new CancelledError("change feed", false, { cause: signal?.reason }));
    signal?.addEventListener("abort", cancel);
    reader.unwatch = () => signal?.removeEventListener("abort", cancel);
    this.#readers.add(reader);
    if (signal?.aborted) cancel();
    // A generator's `return` waits for a pending `next`, so closing an idle feed would hang until
    // the next change.
    const iterator: AsyncIterableIterator<AnyChange> = {
      [Symbol.asyncIterator]: () => iterator,
      next: () => this.#next(reader),
      return: () => {
        this.#close(reader, undefined);
        return Promise.resolve({ done: true, value: undefined });
      },
    };
    return iterator;
  }

  /** Records that the state machine is about to apply a batch. */
  applying(): void {
    this.#isApplying = true;
  }

  /** Publishes a batch that the state machine has committed. */
  applied(commands: readonly LogCommand[], results: readonly unknown[]): void {
    this.#isApplying = false;
    if (!this.hasReaders) return;
    if (results.length === commands.length) {
      commands.forEach((command, at) => this.add(command, results[at]));
    }
    for (const reader of this.#readers) reader.wake();
  }

  /**
   * Queues a command for the readers that lack it. An in-memory state machine calls this before its
   * next command, which could modify the result.
   */
  add(command: LogCommand, result: unknown): void {
    if (!this.hasReaders) return;
    let queued: Queued | undefined;
    for (const reader of this.#readers) {
      if (reader.reload !== undefined || reader.index >= command.index) continue;
      if (queued === undefined && !this.#isChange(command, result)) return;
      try {
        queued ??= copyOf(command, result);
      } catch (cause) {
        const text = `cannot copy the result at index ${command.index}: ${errorMessage(cause)}; ` +
          "return only values that structuredClone supports from apply";
        this.#end(reader, new ConfigError(text));
        continue;
      }
      reader.push(queued);
    }
  }

  /** Tells the readers to reload, because a snapshot has replaced the state. */
  restored(): void {
    for (const reader of this.#readers) {
      reader.reload = "snapshot";
      reader.wake();
    }
  }

  /** Ends all iterations after their queued commands, with `error` if there is one. */
  stop(error: Error | undefined): void {
    for (const reader of this.#readers) this.#end(reader, error);
  }

  #isChange({ index, bytes, session }: LogCommand, result: unknown): boolean {
    if (result instanceof RequestError || result instanceof DuplicateResult) return false;
    if (session && decodeSessionEntry(index, session).command === undefined) return false;
    return !this.#machine.isInternal?.(bytes);
  }

  async #next(reader: Reader): Promise<IteratorResult<AnyChange, undefined>> {
    try {
      for (;; await reader.wait()) {
        const queued = reader.shift();
        if (queued !== undefined) return { done: false, value: this.#changeOf(queued) };
        if (reader.end !== undefined) break;
        const reason = reader.reload;
        if (reason === undefined || this.#isApplying) continue;
        // If a batch were applied before the reader resumes, it would see those changes twice: in
        // the state and in the feed. That cannot happen, because the next batch starts in a later
        // task.
        reader.index = this.#machine.lastApplied();
        reader.reload = undefined;
        return { done: false, value: { type: "reload", index: reader.index, reason } };
      }
      if (reader.end.error !== undefined) throw reader.end.error;
    } catch (error) {
      this.#close(reader, undefined);
      throw error;
    }
    return { done: true, value: undefined };
  }

  #changeOf({ index, bytes: shared, result }: Queued): AnyChange {
    const bytes = shared.slice();
    const command = this.#commands ? decodeCommand(this.#commands, bytes, index) : bytes;
    const change = { type: "command", index, command, result: structuredClone(result) } as const;
    const commandType = Object(command).type;
    return typeof commandType === "string" ? Object.assign(change, { commandType }) : change;
  }

  /** Ends an iteration at once. */
  #close(reader: Reader, error: Error | undefined): void {
    reader.clear();
    this.#end(reader, error);
  }

  #end(reader: Reader, error: Error | undefined): void {
    this.#readers.delete(reader);
    reader.end = { error };
    reader.unwatch();
    reader.wake();
  }
}

/** Copies a command, whose bytes may be a view of a much larger buffer, and its result. */
function copyOf({ index, bytes }: LogCommand, original: unknown): Queued {
  const result = structuredClone(original);
  return { index, bytes: new Uint8Array(bytes), result, sizeBytes: bytes.length + sizeOf(result) };
}

/** Estimates the memory of a cloned value in bytes. */
function sizeOf(root: unknown): number {
  const seen = new Set<object>();
  const pending = [root];
  let bytes = 0;
  while (pending.length > 0) {
    const value = pending.pop();
    bytes += VALUE_BYTES;
    if (typeof value === "string") bytes += value.length;
    if (typeof value !== "object" || value === null || seen.has(value)) continue;
    seen.add(value);
    if (value instanceof ArrayBuffer) bytes += value.byteLength;
    else if (ArrayBuffer.isView(value)) pending.push(value.buffer);
    else {
      const isCollection = Array.isArray(value) || value instanceof Map || value instanceof Set;
      for (const part of isCollection ? value : Object.entries(value)) pending.push(part);
    }
  }
  return bytes;
}
