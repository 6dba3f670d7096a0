/**
 * Revisions with too many events to buffer, such as mass deletions. A sink reads them from history
 * under backpressure.
 *
 * @module
 */

import { createHash } from "node:crypto";
import { KvReadError } from "../model/errors.ts";
import type { EventReader, KvEvent } from "../mvcc/event_reader.ts";
import type { Meta } from "../database/schema.ts";
import type { LargeRevision, RowSpan, Watcher } from "./watcher.ts";

/** Maximum rows per chunk. */
const CHUNK_ROWS = 256;

/** Total record size at which a chunk ends. */
const CHUNK_BYTES = 128 * 1024;

/**
 * Creates a lazy view of a watcher's events in `span`.
 *
 * @param attempt Runs a database read. Returns false if the database has failed or been replaced.
 */
export function largeRevision(
  watcher: Watcher,
  { revision, first, last }: RowSpan,
  reader: EventReader,
  meta: Meta,
  attempt: (read: () => void) => boolean,
): LargeRevision {
  const { key, rangeEnd, prevKv, noPut, noDelete } = watcher.request;
  const withPrevious = prevKv && revision > meta.compactedRevision;
  const oldest = withPrevious ? revision - 1 : revision;

  /** Appends one chunk to `events` and returns the next row to read. */
  function readChunk(sequence: number, events: KvEvent[]): number {
    // The rows of one revision are consecutive.
    const count = Math.min(last + 1 - sequence, CHUNK_ROWS);
    const chunk = reader.eventsFrom(sequence, count, CHUNK_BYTES, withPrevious);
    events.push(...chunk.filter((event) => watcher.covers(event.pair.key) && watcher.wants(event)));
    return sequence + chunk.length;
  }

  const keys = createHash("sha256").update(key).update(rangeEnd).digest("base64");
  return {
    revision,
    id: [revision, withPrevious, noPut, noDelete, key.length, keys].join(),
    *events() {
      for (let sequence = first; sequence <= last;) {
        const events: KvEvent[] = [];
        const isRead = meta.compactedRevision <= oldest &&
          attempt(() => sequence = readChunk(sequence, events));
        if (!isRead) throw new KvReadError("KV_READ_INTERRUPTED");
        yield* events.splice(0);
        yield undefined;
      }
    },
    delivered() {
      watcher.revision = revision + 1;
      watcher.resetPosition();
    },
  };
}
