/**
 * On-disk and in-memory state machine wrappers for simulated nodes. Both add apply latency and
 * check their results against the other replicas.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import {
  type ApplyBatch,
  type Clock,
  type Codec,
  type DurableStateMachine,
  MemoryMachine,
  type SnapshotChunks,
} from "../../node/mod.ts";
import { encodeRows, takeRows } from "../../node/simulation.ts";
import { JSON_RESULTS } from "../checks/retained_results.ts";
import type { Replica } from "./replica.ts";
import { parseSnapshot } from "./replicated_state.ts";

/** Dependencies of a simulated state machine. */
export interface MachineOptions {
  readonly replica: Replica;
  /** The clock of the process. */
  readonly clock: Clock;
  /** Submits a write to the virtual disk. */
  readonly write: (commit: () => void) => Promise<void>;
  /** Resolves after the simulated apply delay. */
  readonly idle: () => Promise<void>;
  /** Called before a snapshot is taken. Throws if it is to fail. */
  readonly snapshotting: () => void;
}

/** Creates a replica's state machine from its recovered state. */
export function createMachine(options: MachineOptions): DurableStateMachine {
  const { inMemory } = options.replica.world.environment;
  return inMemory ? new InMemory(options) : onDisk(options);
}

function codecOf({ world }: Replica): Codec | undefined {
  return world.environment.usesSessions ? JSON_RESULTS : undefined;
}

/** Concatenates a stream of snapshot chunks. */
export async function collect(chunks: AsyncIterable<Uint8Array>): Promise<Uint8Array> {
  const buffers: Uint8Array[] = [];
  for await (const chunk of chunks) buffers.push(chunk);
  return new Uint8Array(Buffer.concat(buffers));
}

/** Streams buffers as snapshot chunks. */
export async function* chunksOf(buffers: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  for (const buffer of buffers) yield await Promise.resolve(buffer);
}

/** Creates a state machine that persists its own state. */
function onDisk({ replica, write, idle, snapshotting }: MachineOptions): DurableStateMachine {
  const flush = (): void => {
    const saved = replica.state.save();
    void write(() => replica.keep(saved));
  };
  return {
    resultCodec: codecOf(replica),
    lastApplied: () => replica.state.lastApplied(),
    durableIndex: () => replica.durableIndex,
    sessionRows: () => replica.state.sessionRows,
    digestChunks: () => replica.digestChunks(),
    flush,
    async apply(batch) {
      await idle();
      const results = await replica.apply(batch, () => replica.state.apply(batch));
      if (replica.random.hits(replica.world.environment.checkpointPerMille)) flush();
      return results;
    },
    snapshot() {
      snapshotting();
      const { state, peerId } = replica;
      return chunksOf([encodeRows(state.sessionRows), state.snapshot(peerId)]);
    },
    async restore(chunks, lastApplied) {
      const { rows, state } = await takeRows(chunks);
      const saved = { index: lastApplied, rows, ...parseSnapshot(await collect(state)) };
      await write(() => replica.keep(saved));
      await replica.restore(saved, saved.takenBy);
    },
  };
}

/** An in-memory state machine whose snapshots the node persists. */
class InMemory extends MemoryMachine {
  override readonly resultCodec: Codec | undefined;
  readonly #options: MachineOptions;
  /** State owned by the process that created this machine. A restart replaces `replica.state`. */
  readonly #state: MachineOptions["replica"]["state"];
  /** Bytes of the most recently restored snapshot. */
  readonly #restored: { bytes: Uint8Array };

  constructor(options: MachineOptions) {
    const { state } = options.replica;
    const restored = { bytes: new Uint8Array() };
    super({
      apply: (_, command) => {
        const results = state.apply({ commands: [command], lastApplied: command.index });
        if (Array.isArray(results)) return results[0];
        throw new TypeError("apply() returned a promise: set inMemory to false in the environment");
      },
      snapshot: () => {
        if (options.replica.state === state) options.snapshotting();
        return state.snapshot(options.replica.peerId);
      },
      digestChunks: () => options.replica.digestChunks(),
      restore: (bytes) => void (restored.bytes = bytes.slice()),
    });
    this.#restored = restored;
    this.#state = state;
    this.#options = options;
    this.resultCodec = codecOf(options.replica);
  }

  override async apply(batch: ApplyBatch): Promise<unknown[]> {
    const { replica, idle } = this.#options;
    await idle();
    const { commands, lastApplied, sessionChanges } = batch;
    return await replica.apply(batch, async () => {
      const results = await super.apply({
        commands,
        lastApplied,
        sessionChanges: sessionChanges && ((results) => {
          const changes = sessionChanges(results);
          replica.state.updateRows(changes);
          return changes;
        }),
      });
      replica.state.apply({ commands: [], lastApplied });
      return results;
    });
  }

  override async restore(chunks: SnapshotChunks, lastApplied: number): Promise<void> {
    const { replica } = this.#options;
    await super.restore(chunks, lastApplied);
    // The node may have restarted during the restore.
    if (replica.state !== this.#state) return;
    // Load the data and its index in one step, because clients read concurrently.
    const parsed = parseSnapshot(this.#restored.bytes);
    const saved = { index: lastApplied, rows: this.sessionRows(), ...parsed };
    await replica.restore(saved, saved.takenBy);
  }
}
