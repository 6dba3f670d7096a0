/**
 * Reads and verifies backup files. See `../backup_format.ts` for the format.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { type FileHandle, open } from "node:fs/promises";
import { errorMessage } from "../../base/error_message.ts";
import { trackIo } from "../../base/pending_io.ts";
import { readExactly } from "../../base/files.ts";
import { LIBRARY_VERSION, TOO_NEW_ADVICE } from "../../base/library_version.ts";
import { isName } from "../../base/member_name.ts";
import { pickOptions } from "../../base/option_names.ts";
import type { ProgressOptions } from "../../base/progress.ts";
import { BackupError } from "../backup_error.ts";
import {
  type BackupDescription,
  BLOCK_BYTES,
  LENGTH_BYTES,
  MAGIC,
  type OpenBackup,
  VERSION,
} from "../backup_format.ts";

const SHA256_BYTES = 32;
/** A restore syncs after each chunk, so smaller ones would make it wait for the disk more often. */
const READ_BYTES = 4 * 1024 * 1024;
const DESCRIPTION_BYTES_MAX = 16 * 1024 * 1024;
const CHANGED = "the file changed while it was read";
const CORRUPT = "the file is corrupt (checksum or length mismatch)";

/**
 * Opens a backup and verifies its checksum.
 *
 * @param signal Cancels the verification and `state()`, which then fail with its reason.
 * @param onProgress Reports the verification as `verify`, and `state()` as `restore`.
 * @throws BackupError if the file is unreadable, corrupt or not a FlareDB backup.
 */
export async function openBackup(
  path: string,
  signal?: AbortSignal,
  onProgress?: ProgressOptions["onProgress"],
): Promise<OpenBackup> {
  let handle: FileHandle | undefined;
  try {
    handle = await trackIo(open(path, "r"));
    return await readBackup(path, handle, { signal, onProgress });
  } catch (cause) {
    throw readError(path, cause, signal);
  } finally {
    if (handle !== undefined) await trackIo(handle.close());
  }
}

async function readBackup(
  path: string,
  handle: FileHandle,
  { signal, onProgress }: ProgressOptions,
): Promise<OpenBackup> {
  const { size } = await trackIo(handle.stat());
  const readAt = (at: number, length: number) => readExactly(handle, Buffer.alloc(length), at);
  const head = await readAt(0, MAGIC.length + 4);
  if (!head.subarray(0, MAGIC.length).equals(MAGIC)) throw new Error("not a FlareDB snapshot");
  if (size % BLOCK_BYTES !== SHA256_BYTES) {
    throw new Error(`the file is truncated at ${size} bytes`);
  }
  const end = size - SHA256_BYTES;
  const sha256 = (await readAt(end, SHA256_BYTES)).toString("hex");

  // Allocating a buffer for each chunk takes longer than hashing it.
  let spare: ArrayBufferLike | undefined;
  const recycle = ({ buffer }: Uint8Array): void => {
    if (buffer.byteLength === READ_BYTES) spare = buffer;
  };

  /** Streams the content of the file, and then throws `mismatch` unless it has the checksum. */
  async function* verified(file: FileHandle, phase: "verify" | "restore", mismatch: string) {
    const hash = createHash("sha256");
    for (let at = 0; at < end; at += READ_BYTES) {
      signal?.throwIfAborted();
      const length = Math.min(READ_BYTES, end - at);
      const buffer = spare ?? new ArrayBuffer(length);
      spare = undefined;
      const chunk = await readExactly(file, new Uint8Array(buffer, 0, length), at);
      hash.update(chunk);
      onProgress?.({ phase, bytes: at + length, totalBytes: end });
      yield { at, chunk };
    }
    if (hash.digest("hex") !== sha256) throw new Error(mismatch);
  }

  for await (const { chunk } of verified(handle, "verify", CORRUPT)) recycle(chunk);
  const descriptionBytes = head.readUInt32BE(MAGIC.length);
  if (descriptionBytes > DESCRIPTION_BYTES_MAX) throw new Error(CORRUPT);
  const description = parseDescription((await readAt(head.length, descriptionBytes)).toString());
  const stateStart = head.length + descriptionBytes;
  const stateEnd = stateStart +
    Number((await readAt(end - LENGTH_BYTES, LENGTH_BYTES)).readBigUInt64BE());
  if (stateEnd + LENGTH_BYTES > end) throw new Error(CORRUPT);

  /** Verifies the checksum again, in case a newer backup replaced the file. */
  async function* state(): AsyncGenerator<Uint8Array> {
    const file = await trackIo(open(path, "r"));
    try {
      for await (const { at, chunk } of verified(file, "restore", CHANGED)) {
        const part = chunk.subarray(Math.max(0, stateStart - at), Math.max(0, stateEnd - at));
        if (part.length > 0) yield part;
      }
    } catch (cause) {
      throw readError(path, cause, signal);
    } finally {
      await trackIo(file.close());
    }
  }

  return { ...description, sha256, state: () => Object.assign(state(), { recycle }) };
}

/** Validates a description, and returns its known fields. */
function parseDescription(text: string): BackupDescription {
  const description = JSON.parse(text);
  if (description.version !== VERSION) {
    throw new Error(
      `its version must be ${VERSION}: found ${description.version}; ${TOO_NEW_ADVICE}`,
    );
  }
  const { clusterId, index, regionId, format, hasSessions, versions } = description;
  const { term, fingerprint, removedNames } = description;
  const validity = {
    clusterId: typeof clusterId === "string" && clusterId !== "",
    index: Number.isSafeInteger(index) && index >= 0,
    regionId: Number.isSafeInteger(regionId) && regionId >= 1,
    format: typeof format === "string" && format !== "",
    hasSessions: typeof hasSessions === "boolean",
    versions: versions === undefined || (typeof versions?.build === "string" &&
      [versions.version, versions.libraryVersion].every((n) => Number.isSafeInteger(n) && n >= 0)),
    removedNames: removedNames === undefined ||
      Array.isArray(removedNames) && removedNames.every(isName),
  };
  for (const [field, isValid] of Object.entries(validity)) {
    if (isValid) continue;
    const found = JSON.stringify(description[field])?.slice(0, 64);
    throw new Error(`its ${field} is invalid: found ${found}`);
  }
  if (versions?.libraryVersion > LIBRARY_VERSION) {
    throw new Error(
      `it is at library version ${versions.libraryVersion}, but this release supports only ` +
        `${LIBRARY_VERSION}; ${TOO_NEW_ADVICE}`,
    );
  }
  if (index === 0) {
    throw new BackupError(
      "BACKUP",
      "the backup is empty because its member had not caught up: retry, or back up another member",
    );
  }
  return { ...pickOptions(description, validity), term, fingerprint } as BackupDescription;
}

/** Returns the reason of an aborted `signal`, or else `cause` as a `BackupError`. */
function readError(path: string, cause: unknown, signal: AbortSignal | undefined): unknown {
  if (signal?.aborted) return signal.reason;
  if (cause instanceof BackupError) return cause;
  return new BackupError("BACKUP", `cannot read ${path}: ${errorMessage(cause)}`, { cause });
}
