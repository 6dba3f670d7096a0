/**
 * The options of the store: what they mean, their limits and defaults.
 *
 * @module
 */

import type { Clock } from "../../node/contract/clock.ts";
import { checkInteger } from "../../raft/mod.ts";
import type { WatchLimits } from "../watch/dispatcher.ts";

/** What a `KvStore` is opened with. */
export interface KvStoreOptions {
  /** The folder that holds `kv.db`; created when absent. One process at a time: the node sees to it. */
  readonly directory: string;
  /** Rows of history after which the open transaction is committed. Default 4,096. */
  readonly commitRows?: number;
  /** Bytes of commands after which it is. Default 4 MiB. */
  readonly commitBytes?: number;
  /** Rows of history after which a checkpoint makes all of it durable. Default 16,384. */
  readonly checkpointRows?: number;
  /** Bytes of commands after which one does. Default 16 MiB. */
  readonly checkpointBytes?: number;
  /** Memory for pages and for the newest versions of keys, half each, in bytes. Default 64 MiB. */
  readonly cacheBytes?: number;
  /**
   * Most bytes of `kv.db`; beyond it writes fail with `KV_STORAGE`, which is final. Rounded down to pages of
   * 4096 bytes. Default 16 TiB, the most that SQLite knows.
   */
  readonly databaseBytesMax?: number;
  /** What the work between commands waits by. Default: the clock of the machine. */
  readonly clock?: Clock;
  /** How much of the history watchers are told at a time. The defaults suit all but simulations. */
  readonly watchLimits?: WatchLimits;
}

/** The limits with every default filled in. */
export type StoreLimits = Required<Omit<KvStoreOptions, "directory" | "clock" | "watchLimits">>;

const DEFAULTS: StoreLimits = {
  commitRows: 4_096,
  commitBytes: 4 * 1024 * 1024,
  checkpointRows: 16_384,
  checkpointBytes: 16 * 1024 * 1024,
  cacheBytes: 64 * 1024 * 1024,
  databaseBytesMax: 0xfffffffe * 4096,
};

/**
 * Checks the options and fills in the defaults.
 *
 * @throws ConfigError naming the option that is wrong.
 */
export function checkStoreOptions(options: KvStoreOptions): StoreLimits {
  const limits: { -readonly [name in keyof StoreLimits]: number } = { ...DEFAULTS };
  for (const name of Object.keys(DEFAULTS) as (keyof StoreLimits)[]) {
    const value = options[name] ?? DEFAULTS[name];
    checkInteger(name, value, 1);
    limits[name] = value;
  }
  return limits;
}
