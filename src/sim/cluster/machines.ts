/**
 * The state machines of a simulated node, as production drives them: one with a disk of its own, and one
 * in memory, whose snapshots the node keeps. Both take their time, and what they do is compared with the
 * other replicas.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import {
  type ApplyBatch,
  type DurableStateMachine,
  MemoryMachine,
  type ResultCodec,
  type SnapshotChunks,
} from "../../node/mod.ts";
import { encodeRows, takeRows } from "../../node/simulation.ts";
import { JSON_RESULTS } from "../checks/retained_results.ts";
import type { Replica } from "./replica.ts";

/** What a state machine has of its process. */
export interface MachineParts {
  readonly replica: Replica;
  /** Makes something durable. */
  readonly write: (commit: () => void) => Promise<void>;
  /** Resolves when the machine gets to its next batch. */
  readonly idle: () => Promise<void>;
}

/** Makes the state machine of a replica, as its disk has it. */
export function createMachine(parts: MachineParts): DurableStateMachine {
  const { inMemory } = parts.replica.world.environment;
  return inMemory ? new InMemory(parts) : new OnDisk(parts);
}

function codecOf({ replica }: MachineParts): ResultCodec | undefined {
  return replica.world.environment.usesSessions ? JSON_RESULTS : undefined;
}

/** All chunks of a state. */
export async function collect(chunks: AsyncIterable<Uint8Array>): Promise<Uint8Array> {
  const parts: Uint8Array[] = [];
  for await (const chunk of chunks) parts.push(chunk);
  return new Uint8Array(Buffer.concat(parts));
}

/** A state as a stream. */
async function* chunksOf(parts: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  for (const part of parts) yield await Promise.resolve(part);
}

/** A state machine with a disk of its own. */
class OnDisk implements DurableStateMachine {
  readonly resultCodec: ResultCodec | undefined;
  readonly #parts: MachineParts;

  constructor(parts: MachineParts) {
    this.#parts = parts;
    this.resultCodec = codecOf(parts);
  }

  lastApplied(): number {
    return this.#parts.replica.state.lastApplied();
  }

  durableIndex(): number {
    return this.#parts.replica.durableIndex;
  }

  sessionRows(): ReadonlyMap<string, Uint8Array> {
    return this.#parts.replica.state.sessionRows;
  }

  async apply(batch: ApplyBatch): Promise<unknown[]> {
    const { replica, idle } = this.#parts;
    await idle();
    const results = await replica.apply(batch, () => replica.state.apply(batch));
    if (replica.chance.hits(replica.world.environment.checkpointPerMille)) this.flush();
    return results;
  }

  flush(): void {
    const { replica, write } = this.#parts;
    const saved = replica.state.save();
    void write(() => replica.keep(saved));
  }

  snapshot(): SnapshotChunks {
    const { sessionRows, machine } = this.#parts.replica.state;
    return chunksOf([encodeRows(sessionRows), machine.save()]);
  }

  async restore(chunks: SnapshotChunks, lastApplied: number): Promise<void> {
    const { replica, write } = this.#parts;
    const { rows, state } = await takeRows(chunks);
    const saved = { index: lastApplied, rows, bytes: await collect(state) };
    await write(() => replica.keep(saved));
    await replica.state.load(saved);
    replica.restored();
  }
}

/** A state machine in memory. */
class InMemory extends MemoryMachine {
  override readonly resultCodec: ResultCodec | undefined;
  readonly #parts: MachineParts;
  /** That of the process which it belongs to. */
  readonly #state: MachineParts["replica"]["state"];
  /** The state that the last restoration has brought. */
  readonly #restored: { bytes: Uint8Array };

  constructor(parts: MachineParts) {
    const { state } = parts.replica;
    const restored = { bytes: new Uint8Array() };
    super({
      apply: (_, command) => state.apply({ commands: [command], lastApplied: command.index })[0],
      snapshot: () => state.machine.save(),
      restore: (bytes) => void (restored.bytes = bytes.slice()),
    });
    this.#restored = restored;
    this.#state = state;
    this.#parts = parts;
    this.resultCodec = codecOf(parts);
  }

  override async apply(batch: ApplyBatch): Promise<unknown[]> {
    const { replica, idle } = this.#parts;
    await idle();
    const { commands, lastApplied, sessionChanges } = batch;
    return await replica.apply(batch, async () => {
      const results = await super.apply({
        commands,
        lastApplied,
        sessionChanges: sessionChanges && ((results) => {
          const changes = sessionChanges(results);
          replica.state.keepRows(changes);
          return changes;
        }),
      });
      replica.state.apply({ commands: [], lastApplied });
      return results;
    });
  }

  override async restore(chunks: SnapshotChunks, lastApplied: number): Promise<void> {
    const { replica } = this.#parts;
    await super.restore(chunks, lastApplied);
    // The process may have ended meanwhile, and another one begun.
    if (replica.state !== this.#state) return;
    // At once: clients read meanwhile.
    const { bytes } = this.#restored;
    await replica.state.load({ index: lastApplied, rows: this.sessionRows(), bytes });
    replica.restored();
  }
}
