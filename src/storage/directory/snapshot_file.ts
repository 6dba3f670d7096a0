/**
 * Snapshot file format. A file is named `region-<id>-<index>-<serial>.arriving` while it is written
 * and renamed to `.snapshot` when sealed. It holds the state, followed by the JSON metadata and the
 * footer that `seal` appends (integers are little-endian):
 *
 * | bytes | field |
 * |---|---|
 * | 8 | `flrsnaps` |
 * | 8 | region ID |
 * | 8 | index |
 * | 8 | term |
 * | 8 | size of the state |
 * | 4 | CRC-32 of the state |
 * | 4 | CRC-32 of the metadata and the preceding footer fields |
 *
 * The metadata is `{ version, metadata }`, and a reader ignores other fields. The footer is the same
 * in all future versions, so that a newer file is never mistaken for a corrupt one.
 *
 * @module
 */

import { fstatSync } from "node:fs";
import { crc32 } from "node:zlib";
import { TOO_NEW_ADVICE } from "../../base/library_version.ts";
import { errorMessage } from "../../base/error_message.ts";
import { readInto, withFile } from "../../base/files.ts";
import type { SnapshotMetadata } from "../../raft/mod.ts";
import { SnapshotStoreError } from "../snapshot_store.ts";
import { metadataFromJson, metadataToJson } from "../metadata_json.ts";

/** Name of the snapshot subdirectory of the data directory. */
export const SNAPSHOT_DIRECTORY = "snapshots";

/** Extension of a complete snapshot file. */
export const SEALED = ".snapshot";

/** Extension of a snapshot file that is still being written. */
export const ARRIVING = ".arriving";

/** Version of the format. */
export const SNAPSHOT_FILE_VERSION = 1;

const FOOTER_BYTES = 48;

/** Sanity limit on the metadata size, far above that of any real region. */
const METADATA_BYTES_MAX = 64 * 1024 * 1024;

const MAGIC = new TextEncoder().encode("flrsnaps");

/** The decoded metadata and footer of a snapshot file. */
export interface Footer {
  readonly regionId: number;
  readonly metadata: SnapshotMetadata;
  /** Size of the serialized state, in bytes. */
  readonly bytes: number;
  /** The CRC-32 of the state. */
  readonly checksum: number;
}

/** The parts of a snapshot's file name. */
export interface SnapshotName {
  readonly name: string;
  readonly regionId: number;
  readonly index: number;
  /** Distinguishes snapshot files with the same index. */
  readonly serial: number;
  readonly isSealed: boolean;
}

/** Parses the file names that belong to snapshots, sealed or not, and skips the others. */
export function parseNames(names: readonly string[]): SnapshotName[] {
  return names.flatMap((name) => {
    const match = /^region-(\d+)-(\d+)-(\d+)\.(?:snapshot|arriving)$/.exec(name);
    if (match === null) return [];
    const [regionId, index, serial] = match.slice(1).map(Number);
    return { name, regionId, index, serial, isSealed: name.endsWith(SEALED) };
  });
}

/** Selects the sealed snapshots of a region, newest first. */
export function sealedNames(names: readonly SnapshotName[], regionId: number): SnapshotName[] {
  return names.filter((it) => it.isSealed && it.regionId === regionId)
    .sort((a, b) => b.index - a.index || (a.name < b.name ? -1 : 1));
}

/** Encodes the metadata and footer that end a snapshot file. */
export function encodeFooter({ regionId, metadata, bytes, checksum }: Footer): Uint8Array {
  const version = SNAPSHOT_FILE_VERSION;
  const text = new TextEncoder().encode(
    JSON.stringify({ version, metadata: metadataToJson(metadata) }),
  );
  const end = new Uint8Array(text.length + FOOTER_BYTES);
  end.set(text);
  end.set(MAGIC, text.length);
  const view = new DataView(end.buffer, text.length);
  view.setBigUint64(8, BigInt(regionId), true);
  view.setBigUint64(16, BigInt(metadata.index), true);
  view.setBigUint64(24, BigInt(metadata.term), true);
  view.setBigUint64(32, BigInt(bytes), true);
  view.setUint32(40, checksum, true);
  view.setUint32(44, crc32(end.subarray(0, -4)), true);
  return end;
}

/**
 * Reads a file's footer. Returns undefined if it is corrupt. Throws on an I/O error or an unsupported
 * version.
 */
export function readFooter(path: string): Footer | undefined {
  return withFile(path, "r", (file) => {
    const { size } = fstatSync(file);
    const footer = readEnd(file, size, FOOTER_BYTES);
    if (footer === undefined || !MAGIC.every((byte, at) => footer[at] === byte)) return undefined;
    const stateBytes = Number(new DataView(footer.buffer).getBigUint64(32, true));
    const metadataBytes = size - FOOTER_BYTES - stateBytes;
    if (metadataBytes < 0 || metadataBytes > METADATA_BYTES_MAX) return undefined;
    const end = readEnd(file, size, metadataBytes + FOOTER_BYTES);
    return end && decodeEnd(end, stateBytes);
  });
}

function readEnd(file: number, size: number, length: number): Uint8Array | undefined {
  if (size < length) return undefined;
  const bytes = readInto(file, new Uint8Array(length), size - length);
  return bytes.length < length ? undefined : bytes;
}

function decodeEnd(end: Uint8Array, bytes: number): Footer | undefined {
  const view = new DataView(end.buffer, end.length - FOOTER_BYTES);
  if (view.getUint32(44, true) !== crc32(end.subarray(0, -4))) return undefined;
  const { version, metadata } = JSON.parse(
    new TextDecoder().decode(end.subarray(0, -FOOTER_BYTES)),
  );
  if (version !== SNAPSHOT_FILE_VERSION) {
    throw new SnapshotStoreError(
      `it has format version ${version}, but only version ${SNAPSHOT_FILE_VERSION} is supported: ` +
        TOO_NEW_ADVICE,
    );
  }
  return {
    regionId: Number(view.getBigUint64(8, true)),
    metadata: metadataFromJson(metadata),
    bytes,
    checksum: view.getUint32(40, true),
  };
}

/** Wraps a file system error in a `SnapshotStoreError`. */
export function fileError(attempt: string, cause: unknown): SnapshotStoreError {
  return new SnapshotStoreError(`cannot ${attempt}: ${errorMessage(cause)}`, { cause });
}
