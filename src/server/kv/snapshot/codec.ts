/**
 * Snapshot stream format (`proto/etcd/snapshot.proto`). A magic string is followed by
 * length-prefixed records: header, node state, users and roles, leases, alarms, key versions in
 * write order, and a trailer with the record count and a CRC-32 of all preceding bytes. The
 * backup format and the peer transport each add a SHA-256. The encoder and decoder each hold about
 * one chunk and one record in memory.
 *
 * @module
 */

import { crc32 } from "node:zlib";
import type { SnapshotChunks } from "../../../api/transport.ts";
import { RaftError } from "../../../api/raft.ts";
import { joinBytes, TOO_NEW_ADVICE } from "../../../api/internal.ts";
import { reasonOf } from "../database/database.ts";
import * as pb from "../../proto/generated/etcd.ts";
import { WireError } from "../../../api/wire.ts";
import { KvSnapshotError } from "../model/errors.ts";
import { NO_BYTES } from "../model/types.ts";
import { compareBytes } from "../model/key_range.ts";

/** Snapshot format version that this build reads and writes. */
export const SNAPSHOT_VERSION = 1;
/** Maximum accepted record size, which exceeds the largest stored value. */
export const SNAPSHOT_RECORD_BYTES_MAX = 512 * 1024 * 1024;

const MAGIC = new TextEncoder().encode("flarekv\n");
/** Size of each encoded snapshot chunk. */
export const SNAPSHOT_CHUNK_BYTES = 64 * 1024;
const LENGTH_BYTES = 4;

/** A snapshot record. Exactly one field is set. */
export type SnapshotRecord = Omit<pb.SnapshotRecord, "end" | "record">;

/** A snapshot record that is already encoded, in parts. */
export type EncodedRecord = Uint8Array[];

/**
 * Encodes records into 64 KiB chunks; the last chunk may differ in size. A record may span chunks.
 *
 * @param spare Pool of chunk buffers to reuse before allocating.
 */
export function* encodeSnapshot(
  records: Iterable<SnapshotRecord | EncodedRecord>,
  spare: Uint8Array[] = [],
): Generator<Uint8Array> {
  let scratch = new Uint8Array(SNAPSHOT_CHUNK_BYTES);
  const allocate = (length: number): Uint8Array => {
    if (length > scratch.length) scratch = new Uint8Array(length);
    return scratch.subarray(0, length);
  };
  const newChunk = () => spare.pop() ?? new Uint8Array(SNAPSHOT_CHUNK_BYTES);
  let chunk = newChunk();
  chunk.set(MAGIC);
  let [filled, count, checksum] = [MAGIC.length, 0, 0];
  for (const record of records) {
    const parts = Array.isArray(record) ? record : [pb.SnapshotRecord.encode(record, allocate)];
    for (let rest of [lengthOf(parts), ...parts]) {
      while (rest.length > 0) {
        const part = rest.subarray(0, SNAPSHOT_CHUNK_BYTES - filled);
        rest = rest.subarray(part.length);
        chunk.set(part, filled);
        filled += part.length;
        if (filled < SNAPSHOT_CHUNK_BYTES) continue;
        checksum = extend(checksum, chunk);
        yield chunk;
        [chunk, filled] = [newChunk(), 0];
      }
    }
    count++;
  }
  const tail = chunk.subarray(0, filled);
  const end = pb.SnapshotRecord.encode({ end: { records: count, crc32: extend(checksum, tail) } });
  yield joinBytes([tail, lengthOf([end]), end]);
}

/** Extends a CRC-32. Skips empty input, for which zlib may return 0 instead of `checksum`. */
function extend(checksum: number, bytes: Uint8Array): number {
  return bytes.length === 0 ? checksum : crc32(bytes, checksum);
}

function lengthOf(record: EncodedRecord): Uint8Array {
  const bytes = new Uint8Array(LENGTH_BYTES);
  new DataView(bytes.buffer).setUint32(0, record.reduce((sum, part) => sum + part.length, 0));
  return bytes;
}

/**
 * Decodes a snapshot stream. A record's bytes are valid only until the next record is requested.
 * The checksum is verified at the end, so commit nothing until iteration completes.
 *
 * @throws KvSnapshotError if the stream is corrupt, truncated or has an unsupported version.
 */
export async function* decodeSnapshot(
  chunks: SnapshotChunks,
): AsyncGenerator<SnapshotRecord> {
  const input = new SnapshotInput(chunks);
  try {
    const magic = await input.take(MAGIC.length);
    if (compareBytes(magic, MAGIC) !== 0) {
      throw new KvSnapshotError("cannot restore: not a snapshot");
    }
    let checksum = extend(0, magic);
    for (let count = 0;; count++) {
      const length = new Uint8Array(await input.take(LENGTH_BYTES));
      const record = await input.take(recordLength(length));
      const decoded = pb.SnapshotRecord.decode(record);
      if (decoded.end !== undefined) {
        checkEnd(decoded.end, count, checksum);
        await input.expectEnd();
        return;
      }
      checksum = extend(extend(checksum, length), record);
      checkHeader(decoded, count === 0);
      yield decoded;
    }
  } catch (cause) {
    if (!(cause instanceof WireError)) throw cause;
    throw new KvSnapshotError(`cannot restore: a record is corrupt (${cause.message})`, { cause });
  } finally {
    await input.close();
  }
}

function checkHeader({ header }: SnapshotRecord, isFirst: boolean): void {
  if ((header !== undefined) !== isFirst) {
    throw new KvSnapshotError("cannot restore: a header must come first, and only once");
  }
  if (header === undefined || header.version === SNAPSHOT_VERSION) return;
  throw new KvSnapshotError(
    `cannot restore: the snapshot is of version ${header.version}, but this release supports ` +
      `only ${SNAPSHOT_VERSION}: ${TOO_NEW_ADVICE}`,
  );
}

function checkEnd(end: pb.SnapshotEnd, count: number, checksum: number): void {
  if (end.records !== count) {
    throw new KvSnapshotError(`cannot restore: expected ${end.records} records, found ${count}`);
  }
  if (end.crc32 !== checksum) {
    throw new KvSnapshotError("cannot restore: the checksum of the snapshot does not match");
  }
}

function recordLength(bytes: Uint8Array): number {
  const length = new DataView(bytes.buffer, bytes.byteOffset, LENGTH_BYTES).getUint32(0);
  if (length <= SNAPSHOT_RECORD_BYTES_MAX) return length;
  throw new KvSnapshotError(
    `cannot restore: a record must have at most ${SNAPSHOT_RECORD_BYTES_MAX} bytes, found ${length}`,
  );
}

function streamFailed(cause: unknown): never {
  if (cause instanceof RaftError) throw cause;
  throw new KvSnapshotError(`cannot restore: the stream failed: ${reasonOf(cause)}`, { cause });
}

/** Reads exact byte counts from a stream of arbitrarily sized chunks. */
class SnapshotInput {
  readonly #source: SnapshotChunks;
  readonly #chunks: AsyncIterator<Uint8Array>;
  #chunk: Uint8Array = NO_BYTES;
  #position = 0;
  /** Reused for records that span chunks, so that a restore creates little garbage. */
  #joined: Uint8Array = NO_BYTES;

  constructor(source: SnapshotChunks) {
    this.#source = source;
    this.#chunks = source[Symbol.asyncIterator]();
  }

  /**
   * Reads `length` bytes, which stay valid until the next call.
   *
   * @throws KvSnapshotError if the stream ends first.
   */
  async take(length: number): Promise<Uint8Array> {
    const start = this.#position;
    if (this.#chunk.length - start >= length) {
      this.#position += length;
      return this.#chunk.subarray(start, this.#position);
    }
    for (let filled = 0; filled < length;) {
      if (this.#position === this.#chunk.length && !(await this.#next())) {
        throw new KvSnapshotError("cannot restore: the snapshot is truncated");
      }
      const part = this.#chunk.subarray(this.#position, this.#position + length - filled);
      // Grow with the bytes received, because a corrupt stream can announce any length.
      if (filled + part.length > this.#joined.length) {
        const grown = new Uint8Array(2 * (filled + part.length));
        grown.set(this.#joined.subarray(0, filled));
        this.#joined = grown;
      }
      this.#joined.set(part, filled);
      this.#position += part.length;
      filled += part.length;
    }
    return this.#joined.subarray(0, length);
  }

  /** Throws `KvSnapshotError` if the stream has trailing bytes. */
  async expectEnd(): Promise<void> {
    while (this.#position === this.#chunk.length) {
      if (!(await this.#next())) return;
    }
    throw new KvSnapshotError("cannot restore: bytes follow the end of the snapshot");
  }

  async close(): Promise<void> {
    await this.#chunks.return?.();
  }

  async #next(): Promise<boolean> {
    if (this.#chunk.length > 0) this.#source.recycle?.(this.#chunk);
    this.#chunk = NO_BYTES;
    this.#position = 0;
    const result = await this.#chunks.next().catch(streamFailed);
    if (result.done === true) return false;
    this.#chunk = result.value;
    return true;
  }
}
