/**
 * Reads an etcd snapshot into a new key-value store.
 *
 * @module
 */

import { Buffer, isUtf8 } from "node:buffer";
import { type FileHandle, open } from "node:fs/promises";
import { type Codec, errorMessage } from "../../../api/internal.ts";
import { type Alarm, createStore, type KeyValue, type StoreState } from "../../kv/mod.ts";
import { BackupError, type BackupProgress, type ProgressOptions } from "../../../api/backup.ts";
import * as pb from "../../proto/generated/etcd.ts";
import { META } from "./bolt_format.ts";
import { BoltReader, isBolt } from "./bolt_reader.ts";
import {
  COMPACTION_MARKS,
  REVISION_KEY_BYTES,
  REVISION_SEPARATOR,
  SHA256_BYTES,
  sha256Of,
  TOMBSTONE_MARK,
} from "./snapshot_format.ts";

/**
 * Highest revision that can be imported. Leaves half of the safe integer range for later writes.
 */
const REVISION_MAX = 2 ** 52;

/** Bytes read between progress reports. */
const PROGRESS_BYTES = 1024 * 1024;

/** Options that apply only to etcd snapshots. */
export interface EtcdImportOptions extends ProgressOptions {
  /**
   * Accepts a file whose SHA-256 is missing or wrong, such as the `member/snap/db` of a stopped
   * etcd. Its structure is still checked, but corrupt keys and values go unnoticed.
   *
   * @default {false}
   */
  readonly skipHashCheck?: boolean;
}

/** Returns whether a file starts like an etcd snapshot. False if it cannot be read. */
export async function isEtcdSnapshot(path: string): Promise<boolean> {
  const file = await open(path, "r").catch(() => undefined);
  const head = Buffer.alloc(META.end);
  await file?.read(head, 0, head.length, 0).catch(() => {}).finally(() => file.close());
  return isBolt(head);
}

/**
 * Creates `kv.db` in `directory` from the etcd snapshot at `path`, as of log index `lastApplied`.
 *
 * @returns The SHA-256 of the snapshot's database in hexadecimal, and its active alarms.
 * @throws BackupError `BACKUP` if the file is truncated, corrupt or from a later etcd version.
 */
export async function importSnapshot(
  path: string,
  directory: string,
  lastApplied: number,
  { skipHashCheck = false, onProgress, signal }: EtcdImportOptions,
): Promise<{ sha256: string; alarms: readonly Alarm[] }> {
  const file = await open(path, "r");
  try {
    const { size } = await file.stat();
    const bolt = new BoltReader(file.fd, path, size);
    const totalBytes = size % 512 === SHA256_BYTES ? size - SHA256_BYTES : size;
    const report = (phase: BackupProgress["phase"]) => (bytes: number): void => {
      signal?.throwIfAborted();
      onProgress?.({ phase, bytes: Math.min(bytes, totalBytes), totalBytes });
    };
    const sha256 = await sha256Of(file, totalBytes, report("verify"));
    if (!skipHashCheck) await checkHash(file, path, totalBytes, sha256);
    checkVersion(bolt, path);
    const state = readState(bolt);
    await createStore(directory, lastApplied, state, readHistory(bolt, report("import")));
    report("import")(totalBytes);
    return { sha256: sha256.toString("hex"), alarms: state.alarms };
  } finally {
    await file.close();
  }
}

async function checkHash(file: FileHandle, path: string, at: number, hash: Buffer): Promise<void> {
  const { buffer, bytesRead } = await file.read(Buffer.alloc(SHA256_BYTES), 0, SHA256_BYTES, at);
  if (buffer.equals(hash)) return;
  const problem = bytesRead === 0
    ? "it has no SHA-256, so it is truncated or was copied from a data directory"
    : "its SHA-256 does not match, so it is corrupt or was modified after it was saved";
  throw new BackupError(
    "BACKUP",
    `cannot read ${path}: ${problem}; use another snapshot, or skip the hash check ` +
      "(--skip-hash-check) if the file is known to be intact",
  );
}

function checkVersion(bolt: BoltReader, path: string): void {
  const version = valuesOf(bolt, "meta").get("storageVersion")?.toString() ?? "3.4.0";
  const problem = !bolt.has("key") || !bolt.has("meta")
    ? "it is a bbolt database, but not an etcd snapshot"
    : !/^3\.[4-7]\./.test(version)
    ? `it has storage version ${JSON.stringify(version)}; use a snapshot of etcd 3.4 to 3.7`
    : undefined;
  if (problem !== undefined) throw new BackupError("BACKUP", `cannot read ${path}: ${problem}`);
}

/** Reads everything except the key history. */
function readState(bolt: BoltReader): StoreState {
  const all = <Message>(bucket: string, codec: Codec<Message>, part: "key" | "value" = "value") =>
    Array.from(bolt.entries(bucket), (entry) => decode(bolt, codec, new Uint8Array(entry[part])));
  const text = (bytes: Uint8Array): string => {
    if (isUtf8(bytes)) return Buffer.from(bytes).toString();
    throw bolt.corrupt("a user or role is not valid UTF-8");
  };
  const meta = valuesOf(bolt, "meta");
  const marks = COMPACTION_MARKS.flatMap((name) => meta.get(name) ?? []);
  const compactedRevision = Math.max(-1, ...marks.map((key) => revisionOf(bolt, key)));
  // A compaction in etcd 3.4 may have deleted the newest record, if that was a tombstone.
  const [newest] = bolt.entries("key", true);
  const auth = valuesOf(bolt, "auth");
  const authRevision = auth.get("authRevision") ?? Buffer.alloc(8);
  if (authRevision.length !== 8) throw bolt.corrupt("the auth revision is malformed");
  return {
    revision: Math.max(1, compactedRevision, newest ? revisionOf(bolt, newest.key) : 0),
    compactedRevision,
    leases: all("lease", pb.StoredLease),
    alarms: all("alarm", pb.AlarmMember, "key"),
    isAuthEnabled: auth.get("authEnabled")?.[0] === 1,
    authRevision: Math.max(1, integerOf(bolt, authRevision)),
    users: all("authUsers", pb.AuthpbUser).map(({ name, password, roles, options }) => ({
      name: text(name),
      password: options?.noPassword ? "" : text(password),
      roles,
    })),
    roles: all("authRoles", pb.AuthpbRole)
      .map(({ name, keyPermission }) => ({ name: text(name), permissions: keyPermission })),
  };
}

/**
 * Yields all key versions. Versions left over from an unfinished compaction are purged after
 * startup.
 */
function* readHistory(bolt: BoltReader, onProgress: (bytes: number) => void): Generator<KeyValue> {
  bolt.bytesRead = 0;
  let reported = 0;
  for (const { key, value } of bolt.entries("key")) {
    if (bolt.bytesRead >= reported + PROGRESS_BYTES) onProgress(reported = bolt.bytesRead);
    const revision = revisionOf(bolt, key);
    if (value.length === 0) continue;
    const pair = decode(bolt, pb.KeyValue, value);
    const isTombstone = key.length > REVISION_KEY_BYTES;
    const isValid = isTombstone
      ? pair.version === 0 && pair.lease === 0n
      : pair.version > 0 && pair.modRevision === revision && pair.createRevision <= revision;
    if (!isValid || pair.key.length === 0 || revision < 1) {
      throw bolt.corrupt(`a record of revision ${revision} is inconsistent`);
    }
    yield isTombstone ? { ...pair, modRevision: revision } : pair;
  }
}

function valuesOf(bolt: BoltReader, bucket: string): Map<string, Buffer> {
  return new Map(
    Array.from(bolt.entries(bucket), ({ key, value }) => [key.toString(), Buffer.from(value)]),
  );
}

function revisionOf(bolt: BoltReader, key: Buffer): number {
  const length = REVISION_KEY_BYTES + Number(key[REVISION_KEY_BYTES] === TOMBSTONE_MARK);
  if (key.length === length && key[8] === REVISION_SEPARATOR) return integerOf(bolt, key);
  throw bolt.corrupt("a revision is malformed");
}

function integerOf(bolt: BoltReader, bytes: Buffer): number {
  const revision = bytes.readUInt32BE(0) * 2 ** 32 + bytes.readUInt32BE(4);
  if (revision <= REVISION_MAX) return revision;
  throw new BackupError(
    "BACKUP",
    `cannot read ${bolt.path}: revision ${bytes.readBigUInt64BE()} exceeds the maximum of ` +
      `${REVISION_MAX}; copy the keys with \`etcdctl make-mirror\` instead`,
  );
}

function decode<Message>(bolt: BoltReader, codec: Codec<Message>, bytes: Uint8Array): Message {
  try {
    return codec.decode(bytes);
  } catch (cause) {
    throw bolt.corrupt(errorMessage(cause), cause);
  }
}
