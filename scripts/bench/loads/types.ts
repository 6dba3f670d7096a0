/**
 * Parameters and results shared by the workloads.
 *
 * @module
 */

/** Workload parameters. */
export interface LoadOptions {
  /** Duration of each throughput measurement. */
  readonly seconds: number;
  /** Number of keys that the `million` workload writes. */
  readonly keys: number;
  /** Number of keys that the `store` workload writes. */
  readonly storeKeys: number;
  /** Steps of the `store` workload to leave out. */
  readonly skip: readonly string[];
  readonly watchers: readonly number[];
  /** Parent of the members' data directories. */
  readonly directory: string;
}

/** Formatted results by row label. */
export type Rows = Readonly<Record<string, string>>;
