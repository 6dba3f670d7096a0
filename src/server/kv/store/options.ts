/**
 * Options of the key-value store, with their defaults and validation.
 *
 * @module
 */

import { memoryBudget, processMemory } from "../../base/memory.ts";
import type { Clock } from "../../../api/node.ts";
import { applyOptionTable, type OptionTable } from "../../../api/internal.ts";
import type { WatchLimits } from "../watch/dispatcher.ts";

/** Options for `KvStore.open`. */
export interface KvStoreOptions {
  /**
   * Directory for `kv.db`, created if missing. The node's storage lock ensures exclusive access.
   */
  readonly directory: string;
  /**
   * Number of written rows that triggers a commit.
   *
   * @default {4096}
   */
  readonly commitRows?: number;
  /**
   * Written bytes that trigger a commit.
   *
   * @default 1 MiB
   */
  readonly commitBytes?: number;
  /**
   * Number of written rows that triggers a checkpoint, which makes commits durable.
   *
   * @default {16384}
   */
  readonly checkpointRows?: number;
  /**
   * Written bytes that trigger a checkpoint.
   *
   * @default 4 MiB
   */
  readonly checkpointBytes?: number;
  /**
   * Cache size in bytes, split evenly between SQLite pages and recently read values.
   *
   * @default 64 MiB, or less if the process has less than 2 GiB
   */
  readonly cacheBytes?: number;
  /**
   * Work after which a long read or apply yields the event loop: the bytes of the keys and values
   * that it visits, plus 1 KiB per row. Never affects results.
   *
   * @default 1 MiB
   */
  readonly stepBytes?: number;
  /**
   * Maximum size of `kv.db` in bytes, rounded down to 4096-byte pages. Exceeding it permanently
   * fails the store with `KV_STORAGE`.
   *
   * @default 16 TiB, SQLite's maximum
   */
  readonly databaseBytesMax?: number;
  /**
   * Maximum memory of the key index in bytes: 80 per key version, and 24 plus its length per key.
   * The index is outside the JavaScript heap. Exceeding the limit permanently fails the store with
   * `KV_STORAGE`, so stop proposing puts once `KvStore.isIndexFull` is true. During a restore, the
   * old and the new index together may use 1.5 times the limit.
   *
   * @default half of the machine's memory or of the cgroup limit
   */
  readonly indexBytesMax?: number;
  /**
   * Clock that schedules maintenance and watch delivery.
   *
   * @default the system clock
   */
  readonly clock?: Clock;
  /**
   * Batch sizes for watchers that catch up from history. Intended for simulations.
   *
   * @default 1,000 revisions or 1 MiB per batch
   */
  readonly watchLimits?: WatchLimits;
}

/** The store's numeric options, with defaults applied. */
export type StoreLimits = Required<Omit<KvStoreOptions, "directory" | "clock" | "watchLimits">>;

/** Default of {@linkcode KvStoreOptions.indexBytesMax}. */
export const INDEX_BYTES_MAX: number = Math.min(
  Math.floor(processMemory() / 2),
  Number.MAX_SAFE_INTEGER,
);

const STORE_OPTIONS = {
  directory: true,
  commitRows: { default: 4_096, min: 1 },
  commitBytes: { default: 1024 * 1024, min: 1 },
  checkpointRows: { default: 16_384, min: 1 },
  checkpointBytes: { default: 4 * 1024 * 1024, min: 1 },
  stepBytes: { default: 1024 * 1024, min: 1 },
  cacheBytes: { default: memoryBudget(64) * 1024 * 1024, min: 1 },
  databaseBytesMax: { default: 0xfffffffe * 4096, min: 1 },
  indexBytesMax: { default: INDEX_BYTES_MAX, min: 1 },
  clock: true,
  watchLimits: true,
} satisfies OptionTable<KvStoreOptions>;

/**
 * Validates the options and applies defaults.
 *
 * @throws ConfigError naming the invalid option.
 */
export function checkStoreOptions(options: KvStoreOptions): StoreLimits {
  return applyOptionTable(options, STORE_OPTIONS);
}
