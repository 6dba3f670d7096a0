/**
 * Watch responses for revisions that are too large to buffer. gRPC sends a message's length first,
 * so the events are read twice: once to measure them, and once while sending them.
 *
 * @module
 */

import { CallRejection, GrpcStatus, type StreamCall } from "../../client_port/mod.ts";
import { KvReadError, type LargeRevision } from "../../kv/mod.ts";
import {
  encodeEvent,
  encodeWatchResponse,
  type WatchResponseHead,
} from "../protocol/watch_codec.ts";
import type { ReadScheduler } from "../reads/read_scheduler.ts";

/** Number and encoded size of the events in one response. */
interface Fragment {
  events: number;
  bytes: number;
}

/** A measurement in progress. All identical watches advance it together. */
interface Measurement {
  readonly fragments: Fragment[];
  readonly events: Iterator<Uint8Array | undefined>;
  failure?: unknown;
}

/** Sends large revisions in constant memory. */
export class LargeRevisionSender {
  readonly #reads: ReadScheduler;
  readonly #measuring = new Map<string, Measurement>();

  constructor(reads: ReadScheduler) {
    this.#reads = reads;
  }

  /**
   * Sends a revision in fragments below `bytesMax`, which may be `Infinity`. If a compaction or a
   * restore intervenes before anything is sent, the revision stays undelivered and is retried.
   */
  async send(
    call: StreamCall<unknown, Uint8Array>,
    large: LargeRevision,
    head: Partial<WatchResponseHead>,
    bytesMax: number,
  ): Promise<void> {
    const fragments = await this.#measure(call, large, bytesMax);
    if (fragments === undefined) return;
    const events = encodedEvents(large);
    for (const fragment of fragments) {
      const first = encodeWatchResponse({ ...head, fragment: fragment !== fragments.at(-1) });
      const bytes = first.length + fragment.bytes;
      if (bytes >= 2 ** 32) throw new CallRejection(TOO_LARGE);
      const chunks = chunksOf(first, events, fragment.events);
      await call.sendChunks(bytes, this.#reads.paced(chunks, call));
    }
    large.delivered();
  }

  async #measure(
    call: StreamCall<unknown, Uint8Array>,
    large: LargeRevision,
    bytesMax: number,
  ): Promise<Fragment[] | undefined> {
    const id = `${bytesMax} ${large.id}`;
    const measurement = this.#measuring.get(id) ?? { fragments: [], events: encodedEvents(large) };
    this.#measuring.set(id, measurement);
    try {
      while (await this.#reads.step(() => measureChunk(measurement, bytesMax), call));
      return measurement.fragments;
    } catch (error) {
      if (error instanceof KvReadError) return undefined;
      throw error;
    } finally {
      if (this.#measuring.get(id) === measurement) this.#measuring.delete(id);
    }
  }
}

const TOO_LARGE = {
  code: GrpcStatus.RESOURCE_EXHAUSTED,
  details: "flaredb: a revision exceeds gRPC's 4 GiB message limit: set fragment on the watch",
};

function* encodedEvents(large: LargeRevision): Generator<Uint8Array | undefined> {
  for (const event of large.events()) yield event && encodeEvent(event, true);
}

/** Measures the next chunk of events. Returns false at the end of the revision. */
function measureChunk(measurement: Measurement, bytesMax: number): boolean {
  const { events, fragments, failure } = measurement;
  if (failure !== undefined) throw failure;
  try {
    for (let next = events.next(); next.done !== true; next = events.next()) {
      if (next.value === undefined) return true;
      const { length } = next.value;
      // A one-byte field tag and a varint length precede each event.
      const bytes = 1 + Math.ceil((32 - Math.clz32(length)) / 7) + length;
      const last = fragments.at(-1);
      if (last === undefined || last.bytes + bytes >= bytesMax) {
        fragments.push({ events: 1, bytes });
      } else {
        last.events++;
        last.bytes += bytes;
      }
    }
    return false;
  } catch (error) {
    throw measurement.failure = error;
  }
}

/** Yields `first`, and then the next `count` events as chunks of the same message. */
function* chunksOf(
  first: Uint8Array,
  events: Iterator<Uint8Array | undefined>,
  count: number,
): Generator<Uint8Array> {
  yield first;
  while (count > 0) {
    const chunk: Uint8Array[] = [];
    for (; count > 0; count--) {
      const { done, value } = events.next();
      if (done) throw new Error(`a revision has ${count} fewer events than were measured`);
      if (value === undefined) break;
      chunk.push(value);
    }
    yield encodeWatchResponse({}, chunk.splice(0));
  }
}
