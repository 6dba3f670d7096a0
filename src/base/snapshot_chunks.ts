/**
 * The stream type that state machines, snapshot stores and transports exchange.
 *
 * @module
 */

/** Snapshot data as chunks of any size. The consumer owns each chunk until it recycles it. */
export interface SnapshotChunks extends AsyncIterable<Uint8Array> {
  /**
   * Returns a consumed chunk so that its memory can be reused. Without recycling, a large snapshot
   * can accumulate about 100 MiB of chunks between garbage collections.
   */
  recycle?(chunk: Uint8Array): void;
}
