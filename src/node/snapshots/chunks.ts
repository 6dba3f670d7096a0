/**
 * Observation of snapshot streams.
 *
 * @module
 */

import type { SnapshotChunks } from "../../transport/contract.ts";

/** Callbacks of `observeChunks`. */
export interface ChunkObserver {
  /** Called before each read. An exception cancels the source and fails the stream. */
  readonly check?: (() => void) | undefined;
  readonly failed?: (error: unknown) => void;
  /** Called when the stream has been read in full. */
  readonly ended?: () => void;
}

/** Starts the first read of a stream, which is when a generator begins its work. */
export function prefetch(chunks: SnapshotChunks): SnapshotChunks {
  const source = chunks[Symbol.asyncIterator]();
  const first = [source.next()];
  first[0].catch(() => {});
  return {
    [Symbol.asyncIterator]: () => ({
      next: () => first.pop() ?? source.next(),
      return: async () => await source.return?.() ?? { done: true, value: undefined },
    }),
    recycle: (chunk) => chunks.recycle?.(chunk),
  };
}

/** Wraps a stream. Unlike a generator, it cancels the source even before the first read. */
export function observeChunks(chunks: SnapshotChunks, observer: ChunkObserver): SnapshotChunks {
  return {
    [Symbol.asyncIterator]() {
      const source = chunks[Symbol.asyncIterator]();
      return {
        async next() {
          try {
            observer.check?.();
            const result = await source.next();
            if (result.done) observer.ended?.();
            return result;
          } catch (error) {
            observer.failed?.(error);
            await source.return?.();
            throw error;
          }
        },
        return: async () => await source.return?.() ?? { done: true, value: undefined },
      };
    },
    recycle: (chunk) => chunks.recycle?.(chunk),
  };
}
