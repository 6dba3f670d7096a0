/**
 * The key-value store of production as the state machine of a simulated replica. It lives in files of
 * its own, which a crash takes back to what was last made durable.
 *
 * @module
 */

import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  KV_FILE,
  type KvOutcome,
  KvStore,
  MEMBER,
  rangeRequest,
  type WatchLimits,
} from "../../../../src/kv/mod.ts";
import type { ApplyBatch, Clock } from "../../../../src/node/mod.ts";
import { violated } from "../../../../src/sim/errors.ts";
import type { SimStateMachine } from "../../../../src/sim/workload/machine.ts";
import { hashValue, mix } from "../../../../src/sim/world/trace.ts";
import type { StoreWorld } from "./store_world.ts";

/** All pairs are compared at each index that this divides: at all of them it would take too long. */
const COMPARED_INDEXES = 32;

/** How much later it is each time that the store looks, so that long work takes several turns: milliseconds. */
const LOOK_MS = 0.4;

const CACHE_BYTES = 256 * 1024;
const ALL = rangeRequest({ key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) });

/** Bytes before the database in a state that is saved: its digest. */
const DIGEST_BYTES = 4;

/** What the stores of a run share. */
export interface StoreMachineParts {
  /** The folder for all their files. */
  readonly folder: string;
  readonly store: StoreWorld;
}

/** The store of one process. It is opened once the process takes part. */
export class StoreMachine implements SimStateMachine<KvOutcome> {
  static #count = 0;
  readonly #parts: StoreMachineParts;
  readonly #directory: string;
  #store: KvStore | undefined;
  /** What it begins with, and what it is being restored from. */
  #image: Uint8Array | undefined;
  #lastApplied = 0;
  /** How often the store has looked at its clock. */
  #looks = 0;

  constructor(parts: StoreMachineParts) {
    this.#parts = parts;
    this.#directory = join(parts.folder, String(StoreMachine.#count++));
  }

  /** The store, while its process runs. */
  get store(): KvStore {
    return this.#store!;
  }

  /** The process takes part. */
  open(clock: Clock, watchLimits: WatchLimits): KvStore {
    if (this.#image !== undefined) writeImage(this.#directory, this.#image);
    this.#image = undefined;
    const options = {
      directory: this.#directory,
      cacheBytes: CACHE_BYTES,
      clock: {
        now: () => this.#looks++ * LOOK_MS,
        every: (intervalMs, run) => clock.every(intervalMs, run),
        after: (delayMs, run) => clock.after(delayMs, run),
      } satisfies Clock,
      watchLimits,
    };
    return this.#store = KvStore.open(options);
  }

  /** The process is gone. */
  close(): void {
    const store = this.#store;
    if (store === undefined) return;
    this.#store = undefined;
    store.close();
    rmSync(this.#directory, { recursive: true });
  }

  apply(batch: ApplyBatch): KvOutcome[] {
    // The clients of these worlds never change so many keys that it would take pieces.
    const outcomes = this.store.apply(batch) as KvOutcome[];
    this.#lastApplied = batch.lastApplied;
    batch.commands.forEach((command, at) =>
      this.#parts.store.oracle.applied(command, outcomes[at])
    );
    return outcomes;
  }

  lastApplied(): number {
    return this.#lastApplied;
  }

  save(): Uint8Array {
    if (this.#image !== undefined) return this.#image;
    if (this.#store === undefined) return new Uint8Array(DIGEST_BYTES);
    this.store.flush();
    const database = readFileSync(this.store.path);
    const image = new Uint8Array(DIGEST_BYTES + database.length);
    new DataView(image.buffer).setInt32(0, this.digest());
    image.set(database, DIGEST_BYTES);
    return image;
  }

  load(bytes: Uint8Array, lastApplied: number): void | Promise<void> {
    this.#image = bytes.slice();
    this.#lastApplied = lastApplied;
    if (this.#store === undefined) return;
    const restored = this.#restore(this.#store, this.#image);
    this.#parts.store.world.holdFor(restored);
    return restored;
  }

  /** Takes a snapshot of another member, by the way of production. */
  async #restore(store: KvStore, image: Uint8Array): Promise<void> {
    const directory = `${this.#directory}-source`;
    writeImage(directory, image);
    const source = KvStore.open({ directory, cacheBytes: CACHE_BYTES });
    try {
      await store.restore(source.snapshot(), this.#lastApplied);
    } catch (error) {
      // The process ended meanwhile.
      if (this.#store === store) throw error;
      return;
    } finally {
      source.close();
      rmSync(directory, { recursive: true });
    }
    this.#parts.store.count("snapshots installed under watchers");
    const expected = this.digest();
    this.#image = undefined;
    if (this.digest() === expected) return;
    violated("equal-state", `a snapshot brings another state of index ${this.#lastApplied}`);
  }

  digest(): number {
    if (this.#image !== undefined) return new DataView(this.#image.buffer).getInt32(0);
    if (this.#store === undefined) return 0;
    const { revision, compactedRevision, leases } = this.#store;
    const digest = mix(mix(revision, compactedRevision), leases.size);
    if (this.#lastApplied % COMPARED_INDEXES !== 0) return digest;
    const { pairs } = this.#store.as(MEMBER).range(ALL);
    this.#parts.store.oracle.checkPairs(revision, pairs);
    return mix(digest, hashValue([...leases].map(([id, { ttl }]) => [id, ttl]).sort()));
  }
}

function writeImage(directory: string, image: Uint8Array): void {
  mkdirSync(directory);
  writeFileSync(join(directory, KV_FILE), image.subarray(DIGEST_BYTES));
}
