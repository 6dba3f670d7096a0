/**
 * The newest snapshot of a machine in memory, which the node keeps: made when the log has outgrown the
 * last one, or when a member needs one, and restored at a start. What the log holds up to it may be
 * compacted.
 *
 * @module
 */

import type { Logger, SnapshotMetadata } from "../../raft/mod.ts";
import type { SnapshotChunks } from "../../transport/contract.ts";
import type { DurableStateMachine } from "../contract/state_machine.ts";
import type { SnapshotStore, StoredSnapshot } from "./store.ts";

/** A longer log takes long to apply at a start: then even a large state is written anew. */
const LOG_BYTES_MAX = 64 * 1024 * 1024;

/** What the snapshots of one region are made of. */
export interface KeptSnapshotParts {
  readonly regionId: number;
  readonly store: SnapshotStore;
  readonly machine: Pick<DurableStateMachine, "lastApplied" | "snapshot">;
  /** What a snapshot of the state at an index stands for; undefined while that cannot be said. */
  readonly describe: (index: number) => SnapshotMetadata | undefined;
  readonly logger: Logger;
  /** The one that the machine was restored from, if it was. */
  readonly newest: StoredSnapshot | undefined;
}

/** Keeps the newest snapshot of one region. */
export class KeptSnapshots {
  readonly #parts: KeptSnapshotParts;
  #newest: StoredSnapshot | undefined;
  #making: Promise<void> | undefined;
  #stopped = false;

  constructor(parts: KeptSnapshotParts) {
    this.#parts = parts;
    this.#newest = parts.newest;
  }

  /** The newest one, if there is any. */
  get newest(): StoredSnapshot | undefined {
    return this.#newest;
  }

  /** The index up to which the state would survive a crash. */
  durableIndex(): number {
    return this.#parts.store.isDurable ? this.#newest?.metadata.index ?? 0 : 0;
  }

  /**
   * Begins to make a new one when the log since the last one has outgrown it, unless it would not outlive
   * the process.
   */
  flush(logBytes: number): void {
    const { store } = this.#parts;
    const enough = Math.min(this.#newest?.bytes ?? 0, LOG_BYTES_MAX);
    if (store.isDurable && logBytes >= enough) this.#make();
  }

  /** The newest one, if it stands for `index` or more; otherwise one is made, and is there later. */
  open(index: number): { metadata: SnapshotMetadata; chunks: SnapshotChunks } | undefined {
    const newest = this.#newest;
    if (newest !== undefined && newest.metadata.index >= index) {
      return { metadata: newest.metadata, chunks: newest.read() };
    }
    this.#make();
    return undefined;
  }

  /** One that a leader sent was installed: it is the newest now. */
  replace(stored: StoredSnapshot): void {
    void this.#newest?.remove();
    this.#newest = stored;
  }

  /** Ends what is being made. Resolves when it has ended. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#making;
  }

  #make(): void {
    if (this.#making !== undefined || this.#stopped) return;
    const { regionId, machine, describe, logger } = this.#parts;
    const metadata = describe(machine.lastApplied());
    if (metadata === undefined) return;
    const name = `region ${regionId}: the snapshot of index ${metadata.index}`;
    this.#making = this.#write(metadata, machine.snapshot()).then(
      () => logger.debug(`${name} is kept`),
      // The log keeps what it lacks, and the next attempt comes soon.
      (error) => logger.warn(`${name} could not be kept: ${error}`),
    ).finally(() => this.#making = undefined);
  }

  async #write(metadata: SnapshotMetadata, chunks: SnapshotChunks): Promise<void> {
    const { regionId, store } = this.#parts;
    const iterator = chunks[Symbol.asyncIterator]();
    try {
      const writer = await store.create(regionId, metadata);
      try {
        for await (const chunk of { [Symbol.asyncIterator]: () => iterator }) {
          if (this.#stopped) throw new Error("the node stops");
          await writer.write(chunk);
        }
        const made = await writer.seal();
        // A leader may have sent a later one meanwhile.
        if ((this.#newest?.metadata.index ?? 0) > metadata.index) await made.remove();
        else this.replace(made);
      } catch (error) {
        await writer.discard();
        throw error;
      }
    } finally {
      // Whatever happened, the machine goes on.
      await iterator.return?.();
    }
  }
}
