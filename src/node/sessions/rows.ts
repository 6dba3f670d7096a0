/**
 * Session state at the start of an in-memory state machine's snapshot: a length (4 bytes,
 * little-endian), then `SessionRows` (`proto/session_state.proto`).
 *
 * @module
 */

import { joinBytes } from "../../base/join_bytes.ts";
import * as pb from "../../proto/generated/raft.ts";

const LENGTH_BYTES = 4;
const ROWS = pb.SessionRows.with({ strict: true, rejectUnknown: true, copyBytes: true });

/** Encodes the rows and the last timestamp with their length prefix. */
export function encodeRows(rows: ReadonlyMap<string, Uint8Array>, timeMs = 0): Uint8Array {
  const encoded = ROWS.encode({ rows: [...rows].map(([key, value]) => ({ key, value })), timeMs });
  const bytes = new Uint8Array(LENGTH_BYTES + encoded.length);
  new DataView(bytes.buffer).setUint32(0, encoded.length, true);
  bytes.set(encoded, LENGTH_BYTES);
  return bytes;
}

/**
 * Splits a snapshot stream into the session rows and the application state.
 *
 * @throws RangeError if the rows are truncated.
 */
export async function takeRows(
  chunks: AsyncIterable<Uint8Array>,
): Promise<{ rows: Map<string, Uint8Array>; timeMs: number; state: AsyncIterable<Uint8Array> }> {
  const iterator = chunks[Symbol.asyncIterator]();
  let head: Uint8Array = new Uint8Array(0);
  const fill = async (length: number): Promise<void> => {
    while (head.length < length) {
      const { done, value } = await iterator.next();
      if (done === true) throw new RangeError("the snapshot's session rows are truncated");
      head = joinBytes([head, value]);
    }
  };
  await fill(LENGTH_BYTES);
  const end = LENGTH_BYTES + new DataView(head.buffer).getUint32(0, true);
  await fill(end);
  const rest = head.subarray(end);
  async function* state(): AsyncGenerator<Uint8Array> {
    if (rest.length > 0) yield rest;
    yield* { [Symbol.asyncIterator]: () => iterator };
  }
  const { rows, timeMs } = ROWS.decode(head.subarray(LENGTH_BYTES, end));
  return { rows: new Map(rows.map(({ key, value }) => [key, value])), timeMs, state: state() };
}
