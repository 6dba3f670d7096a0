/**
 * The backup file format of all state machines. `Node.backup` and `Maintenance.Snapshot` stream it.
 *
 * To pass etcdctl's checks, the content is padded to a multiple of 512 bytes and followed by its
 * SHA-256. The content itself is specific to FlareDB:
 *
 * | bytes | field |
 * |---|---|
 * | 8 | `flarebak` |
 * | 4 | length of the description (big-endian) |
 * | … | description: JSON with `version` and the fields of `BackupDescription` |
 * | … | state machine snapshot |
 * | … | zero padding, up to 8 bytes before a multiple of 512 |
 * | 8 | length of the state machine snapshot (big-endian) |
 * | 32 | SHA-256 |
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import type { Versions } from "../base/members.ts";
import type { SnapshotChunks } from "../base/snapshot_chunks.ts";

/** Metadata in the header of a backup. */
export interface BackupDescription {
  /** ID of the source cluster. */
  readonly clusterId: string;
  /** Index of the last Raft log entry that the backup includes. */
  readonly index: number;
  /** ID of the region that was backed up. */
  readonly regionId: number;
  /** Format of the state machine. See `MachineDescriptor`. */
  readonly format: string;
  /** Whether the state may contain client sessions, which a restore must expire. */
  readonly hasSessions: boolean;
  /** The agreed versions at `index`, if there are any. */
  readonly versions?: Versions | undefined;
  /** Term of the entry at `index`, if known. */
  readonly term?: number | undefined;
  /** Tells the source cluster from others of the same name. See `fingerprintOf`. */
  readonly fingerprint?: string | undefined;
  /** Names that the operator has removed, which a restore keeps barred. */
  readonly removedNames?: readonly string[] | undefined;
}

/** First bytes of a backup file. */
export const MAGIC: Buffer = Buffer.from("flarebak");

/** Version of the format. */
export const VERSION = 3;

/** The content is padded to a multiple of this size. */
export const BLOCK_BYTES = 512;

/** Size of the field that holds the length of the snapshot. */
export const LENGTH_BYTES = 8;

/** A chunk of a backup stream. */
export interface BackupChunk {
  /** The next bytes of the file. */
  readonly bytes: Uint8Array;
  /** True for the last two chunks: the trailer and the checksum. */
  readonly isEnd: boolean;
}

/**
 * Encodes a backup as a stream of chunks. The last chunk is the checksum. Once started, the stream
 * closes `state` however it ends.
 */
export async function* backupChunks(
  description: BackupDescription,
  state: AsyncIterable<Uint8Array>,
): AsyncGenerator<BackupChunk> {
  const hash = createHash("sha256");
  const text = Buffer.from(JSON.stringify({ version: VERSION, ...description }));
  const head = Buffer.alloc(MAGIC.length + 4);
  MAGIC.copy(head);
  head.writeUInt32BE(text.length, MAGIC.length);
  const start = Buffer.concat([head, text]);
  hash.update(start);
  let stateBytes = 0;
  const chunks = state[Symbol.asyncIterator]();
  try {
    // Read before yielding, so that a snapshot file is open before a newer one can replace it.
    let next = await chunks.next();
    yield { bytes: start, isEnd: false };
    for (; next.done !== true; next = await chunks.next()) {
      stateBytes += next.value.length;
      hash.update(next.value);
      yield { bytes: next.value, isEnd: false };
    }
  } finally {
    await chunks.return?.();
  }
  const used = start.length + stateBytes + LENGTH_BYTES;
  const tail = Buffer.alloc((BLOCK_BYTES - used % BLOCK_BYTES) % BLOCK_BYTES + LENGTH_BYTES);
  tail.writeBigUInt64BE(BigInt(stateBytes), tail.length - LENGTH_BYTES);
  hash.update(tail);
  yield { bytes: tail, isEnd: true };
  yield { bytes: hash.digest(), isEnd: true };
}

/** A backup file whose checksum has been verified. */
export interface OpenBackup extends BackupDescription {
  /** SHA-256 checksum stored in the file, in hexadecimal. */
  readonly sha256: string;
  /** Streams the state machine snapshot that the file contains. */
  state(): SnapshotChunks;
}
