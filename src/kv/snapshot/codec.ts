/**
 * The stream form of the whole store (`proto/etcd/snapshot.proto`): a magic word, then records, each
 * with its length before it: a header, the node's state, users and roles, leases, alarms, the versions of `history` in the
 * order of writing, and an end that holds their number and the SHA-256 of everything before it. Memory is
 * bounded by one chunk and one record on either side.
 *
 * @module
 */

import { createHash, type Hash } from "node:crypto";
import type { SnapshotChunks } from "../../node/contract/state_machine.ts";
import { RaftError } from "../../raft/mod.ts";
import { joinBytes } from "../../base/join_bytes.ts";
import { reasonOf } from "../sqlite/database.ts";
import * as pb from "../../proto/generated/etcd.ts";
import { WireError } from "../../proto/mod.ts";
import { KvSnapshotError } from "../model/errors.ts";
import { NO_BYTES } from "../model/types.ts";

/** The version of the stream this build writes, and the newest it reads. */
export const SNAPSHOT_VERSION = 1;
/** The longest record that is read: more than the largest value SQLite is asked to keep. */
export const SNAPSHOT_RECORD_BYTES_MAX = 512 * 1024 * 1024;

const MAGIC = new TextEncoder().encode("flarekv\n");
/** Bytes of a chunk that is written. */
export const SNAPSHOT_CHUNK_BYTES = 64 * 1024;
const LENGTH_BYTES = 4;

/** A snapshot record. Exactly one field is set. */
export type SnapshotRecord = Omit<pb.SnapshotRecord, "end" | "record">;

/**
 * Encodes records into chunks of 64 KiB, the last one shorter; a record may lie in several.
 *
 * @param spare chunks that are filled again before new ones are made.
 */
export function* encodeSnapshot(
  records: Iterable<SnapshotRecord>,
  spare: Uint8Array[] = [],
): Generator<Uint8Array> {
  let scratch = new Uint8Array(SNAPSHOT_CHUNK_BYTES);
  const allocate = (length: number): Uint8Array => {
    if (length > scratch.length) scratch = new Uint8Array(length);
    return scratch.subarray(0, length);
  };
  const output = new SnapshotOutput(spare);
  output.fill(MAGIC, 0);
  let count = 0;
  for (const record of records) {
    const encoded = pb.SnapshotRecord.encode(record, allocate);
    for (const part of [lengthOf(encoded), encoded]) {
      for (let at = 0; at < part.length;) {
        at += output.fill(part, at);
        if (output.isFull) yield output.take();
      }
    }
    count++;
  }
  const end = pb.SnapshotRecord.encode({ end: { records: count, sha256: output.digest() } });
  yield joinBytes([output.take(), lengthOf(end), end]);
}

/** Collects bytes into chunks, and hashes them. */
class SnapshotOutput {
  readonly #hash: Hash = createHash("sha256");
  readonly #spare: Uint8Array[];
  #chunk: Uint8Array;
  #bytes = 0;

  constructor(spare: Uint8Array[]) {
    this.#spare = spare;
    this.#chunk = this.#next();
  }

  get isFull(): boolean {
    return this.#bytes === SNAPSHOT_CHUNK_BYTES;
  }

  /** Copies what fits of `bytes` from `start` on; returns how many bytes that are. */
  fill(bytes: Uint8Array, start: number): number {
    const part = bytes.subarray(start, start + SNAPSHOT_CHUNK_BYTES - this.#bytes);
    this.#chunk.set(part, this.#bytes);
    this.#bytes += part.length;
    return part.length;
  }

  /** What has been collected, perhaps nothing. */
  take(): Uint8Array {
    const taken = this.isFull ? this.#chunk : this.#chunk.subarray(0, this.#bytes);
    this.#hash.update(taken);
    this.#chunk = this.#next();
    this.#bytes = 0;
    return taken;
  }

  /** Of everything taken and collected. */
  digest(): Uint8Array {
    return this.#hash.copy().update(this.#chunk.subarray(0, this.#bytes)).digest();
  }

  #next(): Uint8Array {
    return this.#spare.pop() ?? new Uint8Array(SNAPSHOT_CHUNK_BYTES);
  }
}

function lengthOf(record: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(LENGTH_BYTES);
  new DataView(bytes.buffer).setUint32(0, record.length);
  return bytes;
}

/**
 * Decodes a stream and checks it whole; what a record holds of it is gone when the next is asked for: a consumer that changes anything for good must do so only
 * once the iteration has ended without an error.
 *
 * @throws KvSnapshotError when it is damaged, cut short, or of an unknown version
 */
export async function* decodeSnapshot(
  chunks: SnapshotChunks,
): AsyncGenerator<SnapshotRecord> {
  const input = new SnapshotInput(chunks);
  try {
    const magic = await input.take(MAGIC.length);
    if (!equalBytes(magic, MAGIC)) throw new KvSnapshotError("Cannot restore: not a snapshot");
    input.hash.update(magic);
    for (let count = 0;; count++) {
      const length = new Uint8Array(await input.take(LENGTH_BYTES));
      const record = await input.take(recordLength(length));
      const decoded = pb.SnapshotRecord.decode(record);
      if (decoded.end !== undefined) {
        checkEnd(decoded.end, count, input.hash.digest());
        await input.expectEnd();
        return;
      }
      input.hash.update(length);
      input.hash.update(record);
      checkHeader(decoded, count === 0);
      yield decoded;
    }
  } catch (cause) {
    if (!(cause instanceof WireError)) throw cause;
    throw new KvSnapshotError(`Cannot restore: a record is damaged (${cause.message})`, { cause });
  } finally {
    await input.close();
  }
}

function checkHeader({ header }: SnapshotRecord, isFirst: boolean): void {
  if ((header !== undefined) !== isFirst) {
    throw new KvSnapshotError("Cannot restore: a header must come first, and only once");
  }
  if (header === undefined || header.version === SNAPSHOT_VERSION) return;
  throw new KvSnapshotError(
    `Cannot restore: the snapshot must be of version ${SNAPSHOT_VERSION}, found ${header.version}`,
  );
}

function checkEnd(end: pb.SnapshotEnd, count: number, sha256: Uint8Array): void {
  if (end.records !== count) {
    throw new KvSnapshotError(`Cannot restore: expected ${end.records} records, found ${count}`);
  }
  if (!equalBytes(end.sha256, sha256)) {
    throw new KvSnapshotError("Cannot restore: the checksum of the snapshot does not match");
  }
}

function recordLength(bytes: Uint8Array): number {
  const length = new DataView(bytes.buffer, bytes.byteOffset, LENGTH_BYTES).getUint32(0);
  if (length <= SNAPSHOT_RECORD_BYTES_MAX) return length;
  throw new KvSnapshotError(
    `Cannot restore: a record must have at most ${SNAPSHOT_RECORD_BYTES_MAX} bytes, found ${length}`,
  );
}

function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, i) => byte === b[i]);
}

function streamFailed(cause: unknown): never {
  if (cause instanceof RaftError) throw cause;
  throw new KvSnapshotError(`Cannot restore: the stream failed: ${reasonOf(cause)}`, { cause });
}

/** Cuts a stream of chunks of any size into pieces of the lengths asked for. */
class SnapshotInput {
  /** Over what was accepted so far. */
  readonly hash = createHash("sha256");
  readonly #source: SnapshotChunks;
  readonly #chunks: AsyncIterator<Uint8Array>;
  #chunk: Uint8Array = NO_BYTES;
  #position = 0;

  constructor(source: SnapshotChunks) {
    this.#source = source;
    this.#chunks = source[Symbol.asyncIterator]();
  }

  /**
   * The next `length` bytes; they hold until the next call.
   *
   * @throws KvSnapshotError when the stream ends before
   */
  async take(length: number): Promise<Uint8Array> {
    const start = this.#position;
    if (this.#chunk.length - start >= length) {
      this.#position += length;
      return this.#chunk.subarray(start, this.#position);
    }
    const parts: Uint8Array[] = [];
    for (let missing = length; missing > 0;) {
      if (this.#position === this.#chunk.length && !(await this.#next())) {
        throw new KvSnapshotError("Cannot restore: the snapshot is cut short");
      }
      const part = this.#chunk.subarray(this.#position, this.#position + missing);
      this.#position += part.length;
      missing -= part.length;
      // The chunk is given back when the next one is asked for.
      parts.push(missing > 0 ? new Uint8Array(part) : part);
    }
    return joinBytes(parts);
  }

  /** @throws KvSnapshotError when anything follows */
  async expectEnd(): Promise<void> {
    while (this.#position === this.#chunk.length) {
      if (!(await this.#next())) return;
    }
    throw new KvSnapshotError("Cannot restore: bytes follow the end of the snapshot");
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
