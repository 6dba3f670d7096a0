/**
 * Reads and verifies backup files. See `../backup_format.ts` for the format.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { type FileHandle, open } from "node:fs/promises";
import { LIBRARY_VERSION, TOO_NEW_ADVICE } from "../../base/library_version.ts";
import { isName } from "../../base/member_name.ts";
import { BackupError } from "../backup_error.ts";
import { BLOCK_BYTES, LENGTH_BYTES, MAGIC, type OpenBackup, VERSION } from "../backup_format.ts";

const SHA256_BYTES = 32;
const READ_BYTES = 256 * 1024;
const DESCRIPTION_BYTES_MAX = 16 * 1024 * 1024;

/**
 * Opens a backup and verifies its checksum.
 *
 * @param signal Cancels the verification and `state()`, which then fail with its reason.
 * @throws BackupError if the file is unreadable, corrupt or not a FlareDB backup.
 */
export async function openBackup(path: string, signal?: AbortSignal): Promise<OpenBackup> {
  let handle: FileHandle | undefined;
  try {
    handle = await open(path, "r");
    return await readBackup(path, handle, signal);
  } catch (cause) {
    signal?.throwIfAborted();
    if (cause instanceof BackupError) throw cause;
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw new BackupError("BACKUP", `cannot read ${path}: ${reason}`, { cause });
  } finally {
    await handle?.close();
  }
}

async function readBackup(
  path: string,
  handle: FileHandle,
  signal: AbortSignal | undefined,
): Promise<OpenBackup> {
  const { size } = await handle.stat();
  const head = await readAt(path, handle, 0, MAGIC.length + 4);
  if (!head.subarray(0, MAGIC.length).equals(MAGIC)) {
    throw new BackupError(
      "BACKUP",
      `cannot read ${path}: not a FlareDB snapshot`,
    );
  }
  const sha256 = await verifyChecksum(path, handle, size, signal);
  const descriptionBytes = head.readUInt32BE(MAGIC.length);
  if (descriptionBytes > DESCRIPTION_BYTES_MAX) throw corruptionError(path);
  const description = JSON.parse(
    (await readAt(path, handle, head.length, descriptionBytes)).toString(),
  );
  if (description.version !== VERSION) {
    throw new BackupError(
      "BACKUP",
      `cannot read ${path} as its version must be ${VERSION}: found ${description.version}; ` +
        TOO_NEW_ADVICE,
    );
  }
  const length = await readAt(path, handle, size - SHA256_BYTES - LENGTH_BYTES, LENGTH_BYTES);
  const stateBytes = Number(length.readBigUInt64BE());
  const start = head.length + descriptionBytes;
  if (start + stateBytes + LENGTH_BYTES + SHA256_BYTES > size) throw corruptionError(path);
  const { clusterId, index, regionId, format, hasSessions, versions } = description;
  const { term, fingerprint, removedNames } = description;
  const validity = {
    clusterId: typeof clusterId === "string" && clusterId !== "",
    index: Number.isSafeInteger(index) && index >= 0,
    regionId: Number.isSafeInteger(regionId) && regionId >= 1,
    format: typeof format === "string" && format !== "",
    hasSessions: typeof hasSessions === "boolean",
    versions: versions === undefined || (typeof versions?.build === "string" &&
      [versions.version, versions.machineVersion, versions.libraryVersion].every((n) =>
        Number.isSafeInteger(n) && n >= 0
      )),
    removedNames: removedNames === undefined ||
      Array.isArray(removedNames) && removedNames.every(isName),
  };
  for (const [field, isValid] of Object.entries(validity)) {
    if (isValid) continue;
    const found = JSON.stringify(description[field])?.slice(0, 64);
    throw new BackupError("BACKUP", `cannot read ${path}: its ${field} is invalid: found ${found}`);
  }
  if (versions?.libraryVersion > LIBRARY_VERSION) {
    throw new BackupError(
      "BACKUP",
      `cannot read ${path}: it is at library version ${versions.libraryVersion}, but this release ` +
        `supports only ${LIBRARY_VERSION}; ${TOO_NEW_ADVICE}`,
    );
  }
  if (index === 0) {
    throw new BackupError(
      "BACKUP",
      "the backup is empty because its member had not caught up: retry, or back up another member",
    );
  }
  const state = () => readState(path, { size, sha256 }, start, start + stateBytes, signal);
  return {
    clusterId,
    index,
    regionId,
    format,
    hasSessions,
    ...(versions && { versions }),
    term,
    fingerprint,
    removedNames,
    sha256,
    state,
  };
}

/** Verifies the file's checksum and returns it in hexadecimal. */
async function verifyChecksum(
  path: string,
  handle: FileHandle,
  size: number,
  signal: AbortSignal | undefined,
): Promise<string> {
  if (size % BLOCK_BYTES !== SHA256_BYTES) {
    throw new BackupError("BACKUP", `cannot read ${path}: the file is truncated at ${size} bytes`);
  }
  const hash = createHash("sha256");
  const end = size - SHA256_BYTES;
  for (let position = 0; position < end; position += READ_BYTES) {
    signal?.throwIfAborted();
    hash.update(await readAt(path, handle, position, Math.min(READ_BYTES, end - position)));
  }
  const digest = hash.digest();
  if (!digest.equals(await readAt(path, handle, end, SHA256_BYTES))) throw corruptionError(path);
  return digest.toString("hex");
}

/** Streams a byte range. Verifies the checksum again, in case a newer backup replaced the file. */
async function* readState(
  path: string,
  expected: { size: number; sha256: string },
  start: number,
  end: number,
  signal: AbortSignal | undefined,
): AsyncGenerator<Uint8Array> {
  const handle = await open(path, "r");
  try {
    const hash = createHash("sha256").update(await readAt(path, handle, 0, start));
    for (let at = start; at < end; at += READ_BYTES) {
      signal?.throwIfAborted();
      const chunk = await readAt(path, handle, at, Math.min(READ_BYTES, end - at));
      hash.update(chunk);
      yield chunk;
    }
    hash.update(await readAt(path, handle, end, expected.size - SHA256_BYTES - end));
    if (hash.digest("hex") !== expected.sha256) {
      throw new BackupError("BACKUP", `cannot read ${path}: the file changed while it was read`);
    }
  } finally {
    await handle.close();
  }
}

async function readAt(
  path: string,
  handle: FileHandle,
  position: number,
  length: number,
): Promise<Buffer> {
  const bytes = Buffer.alloc(Math.max(0, length));
  for (let done = 0; done < length;) {
    const { bytesRead } = await handle.read(bytes, done, length - done, position + done);
    if (bytesRead === 0) {
      throw new BackupError("BACKUP", `cannot read ${path}: the file is truncated`);
    }
    done += bytesRead;
  }
  return bytes;
}

function corruptionError(path: string): BackupError {
  return new BackupError(
    "BACKUP",
    `cannot read ${path}: the file is corrupt (checksum or length mismatch)`,
  );
}
