/**
 * Adapts the production key-value store to the simulator's state machine interface. Each store uses
 * real files, which a crash rolls back to the last durable state.
 *
 * @module
 */

import { copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  KV_FILE,
  type KvOutcome,
  KvStore,
  MEMBER,
  rangeRequest,
  type WatchLimits,
} from "../../../../src/server/kv/mod.ts";
import type { ApplyBatch, Clock } from "../../../../src/node/mod.ts";
import { violated } from "../../../../src/sim/errors.ts";
import type { SimStateMachine } from "../../../../src/sim/workload/machine.ts";
import { hashValue, mix } from "../../../../src/sim/world/trace.ts";
import type { StoreWorld } from "./store_world.ts";

/** Log indexes between full comparisons with the model. Comparing at every index is too slow. */
const COMPARED_INDEXES = 32;

/** Milliseconds that each clock read adds, so that long operations yield to the event loop. */
const CLOCK_READ_MS = 0.4;

/**
 * Values of `stepBytes`, from one row per step to never yielding. Each process picks one at random.
 */
const STEP_BYTES = [1, 8, 2048, 1024 * 1024];
const STEP_MS_MAX = 40;

const CACHE_BYTES = 256 * 1024;
const ALL = rangeRequest({ key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) });

/** Size of the digest that precedes the database in a saved image. */
const DIGEST_BYTES = 4;

/** Dependencies shared by all stores in a run. */
export interface StoreMachineDependencies {
  /** Parent of the stores' data directories. */
  readonly directory: string;
  readonly store: StoreWorld;
}

/** The state machine of one process. The store is opened when the process starts. */
export class StoreMachine implements SimStateMachine<KvOutcome> {
  static #count = 0;
  readonly #deps: StoreMachineDependencies;
  readonly #directory: string;
  #store: KvStore | undefined;
  /** The database image that is waiting to be opened or being restored. */
  #image: Uint8Array | undefined;
  #lastApplied = 0;
  /** State digest from before the current batch, while that batch is partly applied. */
  #digestBeforeBatch: number | undefined;
  /** Number of times the store has read its clock. */
  #clockReads = 0;

  constructor(deps: StoreMachineDependencies) {
    this.#deps = deps;
    this.#directory = join(deps.directory, String(StoreMachine.#count++));
  }

  /** The open store. Available only while the process is running. */
  get store(): KvStore {
    return this.#store!;
  }

  /** Opens the store, from the loaded image if there is one. */
  open(clock: Clock, watchLimits: WatchLimits): KvStore {
    if (this.#image !== undefined) writeImage(this.#directory, this.#image);
    this.#image = undefined;
    const options = {
      directory: this.#directory,
      cacheBytes: CACHE_BYTES,
      clock: {
        now: () => this.#clockReads++ * CLOCK_READ_MS,
        every: (intervalMs, run) => clock.every(intervalMs, run),
        after: (delayMs, run) => clock.after(delayMs + this.#stepMs(), run),
      } satisfies Clock,
      watchLimits,
      stepBytes: this.#deps.store.random.pick(STEP_BYTES),
    };
    return this.#store = KvStore.open(options);
  }

  /** Draws the duration of an apply step, so that faults and requests also occur mid-batch. */
  #stepMs(): number {
    return this.#digestBeforeBatch === undefined ? 0 : this.#deps.store.random.below(STEP_MS_MAX);
  }

  /** Closes the store and deletes its files. */
  close(): void {
    const store = this.#store;
    if (store === undefined) return;
    this.#store = undefined;
    store.close();
    rmSync(this.#directory, { recursive: true });
  }

  apply(batch: ApplyBatch): KvOutcome[] | Promise<KvOutcome[]> {
    const { oracle } = this.#deps.store;
    const finish = (outcomes: KvOutcome[]): KvOutcome[] => {
      this.#digestBeforeBatch = undefined;
      this.#lastApplied = batch.lastApplied;
      batch.commands.forEach(({ index }, at) => oracle.checkOutcome(index, outcomes[at]));
      return outcomes;
    };
    const digest = this.digest();
    for (const command of batch.commands) oracle.applying(command);
    const outcomes = this.store.apply(batch);
    if (Array.isArray(outcomes)) return finish(outcomes);
    this.#digestBeforeBatch = digest;
    this.#deps.store.count("batches that yielded");
    oracle.checkPairs(this.store.revision, this.store.as(MEMBER).range(ALL).pairs);
    return outcomes.then(finish);
  }

  lastApplied(): number {
    return this.#lastApplied;
  }

  save(): Uint8Array {
    if (this.#image !== undefined) return this.#image;
    if (this.#store === undefined) return new Uint8Array(DIGEST_BYTES);
    this.store.flush();
    const database = this.#digestBeforeBatch === undefined
      ? readFileSync(this.store.path)
      : this.#recoverCopy();
    const image = new Uint8Array(DIGEST_BYTES + database.length);
    new DataView(image.buffer).setInt32(0, this.digest());
    image.set(database, DIGEST_BYTES);
    return image;
  }

  /** Recovers a copy of the files as after a crash. It must hold exactly the completed batches. */
  #recoverCopy(): Uint8Array {
    const directory = `${this.#directory}-copy`;
    mkdirSync(directory);
    for (const name of [KV_FILE, `${KV_FILE}-wal`]) {
      copyFileSync(join(this.#directory, name), join(directory, name));
    }
    const copy = KvStore.open({ directory, cacheBytes: CACHE_BYTES });
    copy.close();
    const database = readFileSync(copy.path);
    rmSync(directory, { recursive: true });
    const [expected, found] = [this.store.lastApplied(), copy.lastApplied()];
    if (found !== expected) violated("equal-state", `recovered index ${found} of ${expected}`);
    this.#deps.store.count("stores recovered from a partly applied batch");
    return database;
  }

  load(bytes: Uint8Array, lastApplied: number): void | Promise<void> {
    this.#image = bytes.slice();
    this.#lastApplied = lastApplied;
    if (this.#store === undefined) return;
    const restored = this.#restore(this.#store, this.#image);
    this.#deps.store.world.holdFor(restored);
    return restored;
  }

  /** Installs another member's snapshot through the production restore path. */
  async #restore(store: KvStore, image: Uint8Array): Promise<void> {
    const directory = `${this.#directory}-source`;
    writeImage(directory, image);
    const source = KvStore.open({ directory, cacheBytes: CACHE_BYTES });
    try {
      await store.restore(source.snapshot(), this.#lastApplied);
    } catch (error) {
      // Ignore the error if the process exited during the restore.
      if (this.#store === store) throw error;
      return;
    } finally {
      source.close();
      rmSync(directory, { recursive: true });
    }
    this.#deps.store.count("store snapshots installed");
    const expected = this.digest();
    this.#image = undefined;
    if (this.digest() === expected) return;
    violated(
      "equal-state",
      `restored state differs from the snapshot at index ${this.#lastApplied}`,
    );
  }

  digest(): number {
    if (this.#image !== undefined) return new DataView(this.#image.buffer).getInt32(0);
    if (this.#store === undefined) return 0;
    if (this.#digestBeforeBatch !== undefined) return this.#digestBeforeBatch;
    const { revision, compactedRevision, leases } = this.#store;
    const digest = mix(mix(revision, compactedRevision), leases.size);
    if (this.#lastApplied % COMPARED_INDEXES !== 0) return digest;
    const { pairs } = this.#store.as(MEMBER).range(ALL);
    this.#deps.store.oracle.checkPairs(revision, pairs);
    return mix(digest, hashValue([...leases].map(([id, { ttl }]) => [id, ttl]).sort()));
  }
}

function writeImage(directory: string, image: Uint8Array): void {
  mkdirSync(directory);
  writeFileSync(join(directory, KV_FILE), image.subarray(DIGEST_BYTES));
}
