/**
 * Takes and retains the newest snapshot of an in-memory state machine. A snapshot is taken when the
 * log outgrows the previous one or a follower needs one. It is restored at startup and lets the log
 * be compacted up to its index. If it turns out to be corrupt, a new one is taken.
 *
 * A durable state machine has a stored snapshot only if taking it blocked; see `Region`.
 *
 * @module
 */

import type { Logger, SnapshotMetadata } from "../../raft/mod.ts";
import type { SnapshotChunks } from "../../transport/contract.ts";
import type { DurableStateMachine } from "../contract/state_machine.ts";
import type { Peer } from "../peer/peer.ts";
import { observeChunks } from "./chunks.ts";
import type { SnapshotFailures } from "./failures.ts";
import {
  type SnapshotStore,
  SnapshotStoreError,
  type StoredSnapshot,
} from "../../storage/snapshot_store.ts";

/** Log size that triggers a snapshot even of a larger state, to bound replay time at startup. */
const LOG_BYTES_MAX = 64 * 1024 * 1024;

/** Dependencies of `SnapshotRetention`. */
export interface SnapshotRetentionDeps {
  readonly peer: Peer;
  readonly stateMachine: DurableStateMachine;
  readonly snapshots: SnapshotStore;
  /** Failures to take a snapshot. */
  readonly snapshotFailures: SnapshotFailures;
  readonly logger: Logger;
}

/** Keeps the newest snapshot of one region. */
export class SnapshotRetention {
  readonly #deps: SnapshotRetentionDeps;
  #newest: StoredSnapshot | undefined;
  #making: Promise<{ cause: unknown } | undefined> | undefined;
  /** Whether `#newest` could not be read. It is kept until replaced, as the error may pass. */
  #isCorrupt = false;
  #stopped = false;

  /** @param newest The snapshot restored at startup, if any. */
  constructor(deps: SnapshotRetentionDeps, newest: StoredSnapshot | undefined) {
    this.#deps = deps;
    this.#newest = newest;
  }

  get newest(): StoredSnapshot | undefined {
    return this.#newest;
  }

  /** The snapshot write in progress, if any. Resolves with its failure, or undefined. */
  get saving(): Promise<{ cause: unknown } | undefined> | undefined {
    return this.#making;
  }

  /** Whether a corrupt snapshot has yet to be replaced. */
  get needsTicks(): boolean {
    return this.#isCorrupt;
  }

  /** The index up to which the state would survive a crash. */
  durableIndex(): number {
    return this.#isCorrupt ? 0 : this.#newest?.metadata.index ?? 0;
  }

  /** Replaces a corrupt snapshot from the running state machine. */
  tick(): void {
    if (this.#isCorrupt) this.#make();
  }

  /** Starts a snapshot if the log has outgrown the previous snapshot. */
  flush(logBytes: number): void {
    const enough = Math.min(this.#newest?.bytes ?? 0, LOG_BYTES_MAX);
    if (logBytes >= enough) this.#make();
  }

  /**
   * Opens the newest snapshot if it covers `index`. Otherwise starts one and returns undefined.
   *
   * @throws SnapshotStoreError during the backoff after a failed snapshot.
   */
  open(index: number): { metadata: SnapshotMetadata; chunks: SnapshotChunks } | undefined {
    const newest = this.#newest;
    if (newest !== undefined && !this.#isCorrupt && newest.metadata.index >= index) {
      const failed = (error: unknown) => this.#readFailed(newest, error);
      return { metadata: newest.metadata, chunks: observeChunks(newest.read(), { failed }) };
    }
    const { isBackingOff, problem } = this.#deps.snapshotFailures;
    if (isBackingOff) throw new SnapshotStoreError(problem!);
    this.#make();
    return undefined;
  }

  /** Makes `stored` the newest snapshot and deletes the previous one. */
  replace(stored: StoredSnapshot | undefined): void {
    void this.#newest?.remove();
    this.#newest = stored;
    this.#isCorrupt = false;
  }

  /** Runs `work` while no snapshot is being taken, because a state machine streams one at a time. */
  async exclusively<Result>(work: () => Promise<Result>): Promise<Result> {
    while (this.#making !== undefined) await this.#making;
    if (this.#stopped) throw new SnapshotStoreError("the node is stopping");
    const result = work();
    const ended = () => this.#making = undefined;
    this.#making = result.then(ended, ended);
    return await result;
  }

  /** Cancels any snapshot being written and waits for it to end. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#making;
  }

  #readFailed(stored: StoredSnapshot, error: unknown): void {
    if (stored !== this.#newest || this.#isCorrupt || this.#stopped) return;
    this.#deps.logger.error(`replacing a corrupt snapshot: ${error}`);
    this.#isCorrupt = true;
    // An idle region is not ticked, so waiting for `tick` could leave the corrupt snapshot in place
    // until a restart needs it.
    this.#make();
  }

  #make(): void {
    const { peer, stateMachine, snapshotFailures } = this.#deps;
    if (this.#making !== undefined || this.#stopped || snapshotFailures.isBackingOff) return;
    const metadata = peer.snapshotMetadata(stateMachine.lastApplied());
    if (metadata !== undefined) this.save(metadata, stateMachine.snapshot());
  }

  /** Stores a snapshot in the background. Requires that none is `saving`. */
  save(metadata: SnapshotMetadata, chunks: SnapshotChunks): void {
    const { snapshotFailures: failures, logger } = this.#deps;
    const name = `the snapshot of index ${metadata.index}`;
    this.#making = this.#write(metadata, chunks).then(
      () => {
        failures.succeeded();
        return void logger.debug(`${name} was saved`);
      },
      // The log is compacted only up to a saved snapshot, so a failure loses nothing and need not
      // stop the node.
      (error) => {
        failures.failed(error);
        logger.warn(`${name} could not be saved: ${String(error)}`);
        return { cause: error };
      },
    ).finally(() => this.#making = undefined);
  }

  async #write(metadata: SnapshotMetadata, chunks: SnapshotChunks): Promise<void> {
    const { peer, snapshots } = this.#deps;
    const iterator = chunks[Symbol.asyncIterator]();
    try {
      const writer = await snapshots.create(peer.regionId, metadata);
      try {
        for await (const chunk of { [Symbol.asyncIterator]: () => iterator }) {
          if (this.#stopped) throw new Error("the node is stopping");
          await writer.write(chunk);
        }
        const made = await writer.seal();
        // A newer snapshot from the leader may have been installed meanwhile. Replacing it would
        // delete the only snapshot that the log continues.
        if ((this.#newest?.metadata.index ?? 0) > metadata.index) await made.remove();
        else this.replace(made);
      } catch (error) {
        await writer.discard();
        throw error;
      }
    } finally {
      // A state machine may pause applying while its stream is open, and would never resume after a
      // failed write.
      await iterator.return?.();
    }
  }
}
