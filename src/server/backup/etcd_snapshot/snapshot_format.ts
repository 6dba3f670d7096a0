/**
 * The snapshot file of etcd 3.4 to 3.7: a bbolt database followed by its SHA-256. Integers inside
 * the buckets are big-endian. Membership is in further buckets, which every restore replaces.
 *
 * | bucket | key | value |
 * |---|---|---|
 * | `key` | revision key, followed by `t` for a deletion | `mvccpb.KeyValue` |
 * | `meta` | `scheduledCompactRev`, `finishedCompactRev` | revision key |
 * | | `storageVersion` | version text, since 3.6 |
 * | `lease` | ID | `leasepb.Lease` |
 * | `auth` | `authRevision`, `authEnabled` | 8 bytes, 1 byte |
 * | `authUsers`, `authRoles` | name | `authpb.User`, `authpb.Role` |
 * | `alarm` | `etcdserverpb.AlarmMember` | empty |
 *
 * A revision key is the revision (8 bytes), `_`, and the position in the transaction (8 bytes). A
 * deletion stores only its key. A record without a key marks the revision of a `--bump-revision`.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import type { FileHandle } from "node:fs/promises";

/** Size of a revision key without the tombstone mark. */
export const REVISION_KEY_BYTES = 17;
/** The `_` in a revision key. */
export const REVISION_SEPARATOR = 0x5f;
/** The `t` after the revision key of a deletion. */
export const TOMBSTONE_MARK = 0x74;
/** Size of the hash at the end of the file. */
export const SHA256_BYTES = 32;

/** The `meta` keys that store the compacted revision, sorted. The higher revision applies. */
export const COMPACTION_MARKS = ["finishedCompactRev", "scheduledCompactRev"] as const;

const READ_BYTES = 1024 * 1024;

/** Encodes the key of a `key` record. */
export function revisionKey(revision: number, position = 0, isTombstone = false): Buffer {
  const key = Buffer.allocUnsafe(REVISION_KEY_BYTES + Number(isTombstone)).fill(TOMBSTONE_MARK);
  key.writeBigUInt64BE(BigInt(revision));
  key[8] = REVISION_SEPARATOR;
  key.writeBigUInt64BE(BigInt(position), 9);
  return key;
}

/**
 * Returns the SHA-256 of the first `length` bytes of a file, or of all if it is shorter.
 *
 * @param onProgress Receives the number of bytes read so far. May throw to cancel.
 */
export async function sha256Of(
  file: FileHandle,
  length: number,
  onProgress?: (bytes: number) => void,
): Promise<Buffer> {
  const hash = createHash("sha256");
  const buffer = Buffer.alloc(Math.min(READ_BYTES, length));
  for (let done = 0; done < length;) {
    const { bytesRead } = await file.read(buffer, 0, Math.min(READ_BYTES, length - done), done);
    if (bytesRead === 0) break;
    hash.update(buffer.subarray(0, bytesRead));
    done += bytesRead;
    onProgress?.(done);
  }
  return hash.digest();
}
