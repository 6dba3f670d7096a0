/**
 * State that the members and clients of one SQL simulation share.
 *
 * @module
 */

import type { RandomStream } from "../../../../src/sim/world/random.ts";
import type { World } from "../../../../src/sim/world/world.ts";
import type { SqlEvent } from "./sql_events.ts";

/** Microtask rounds that carry a transaction from one statement or timer to the next. */
export const STEP_ROUNDS = 40;
/** Microtask rounds after which a function that waits has been parked. */
export const PARKING_ROUNDS = 260;

/** A snapshot of a `SqliteMachine`. */
export interface Image {
  readonly digest: number;
  readonly chunks: Promise<Uint8Array[]>;
}

/** Shared state of one run. */
export interface SqlWorld {
  readonly world: World;
  readonly random: RandomStream;
  /** Holds the files of all processes. */
  readonly directory: string;
  /** The database file with which each member starts. */
  readonly initialFile: Uint8Array;
  /** All snapshots. The virtual disks and network carry only positions in this list. */
  readonly images: Image[];
  /** Factor by which a `Database`'s clock is fast. Simulated elections are also 10 times as fast. */
  readonly pace: number;
  /** Per-mille probability that a `Database` finds that its work has taken a long time. */
  readonly slowPerMille: number;
  /** Per-mille probability that a process is configured for an upgrade of its SQLite build. */
  readonly upgradingPerMille: number;
  count(event: SqlEvent): void;
}
