/**
 * Writes the key-value store as an etcd snapshot.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { type FileHandle, open, rm } from "node:fs/promises";
import {
  BACKUP_OPTIONS,
  checkOptionNames,
  openBackup,
  replaceFile,
} from "../../../api/internal.ts";
import { type KeyValue, readStore, type StoreState } from "../../kv/mod.ts";
import { checkStoreVersion } from "../verify.ts";
import { BackupError, saveBackup } from "../../../api/backup.ts";
import type { BackupOptions } from "../../../api/node.ts";
import * as pb from "../../proto/generated/etcd.ts";
import { BoltWriter } from "./bolt_writer.ts";
import { COMPACTION_MARKS, revisionKey, SHA256_BYTES, sha256Of } from "./snapshot_format.ts";

/** Maximum size of a bbolt key, and therefore of a role name. */
const KEY_BYTES_MAX = 32_768;

const EMPTY = new Uint8Array();

/** Result of {@linkcode exportEtcdSnapshot}. */
export interface ExportedSnapshot {
  /** File size in bytes. */
  readonly bytes: number;
  /** Store revision. */
  readonly revision: number;
}

/**
 * Writes a file that `etcdutl snapshot restore` accepts (etcd 3.4 to 3.7), with the store's
 * revisions, history, compacted revision, leases, alarms, users and roles. `file` is created or
 * replaced only once it is complete and synced.
 *
 * @param source Path of a backup, or a node or client whose backup is first saved next to `file`.
 * @param options As for `saveBackup`.
 * @throws BackupError `BACKUP` if the backup is corrupt or is not one of the key-value store.
 * @throws The errors of `saveBackup`.
 */
export async function exportEtcdSnapshot(
  source: string | Parameters<typeof saveBackup>[0],
  file: string,
  options: BackupOptions = {},
): Promise<ExportedSnapshot> {
  checkOptionNames(options, BACKUP_OPTIONS);
  return await replaceFile(file, async (partial) => {
    const saved = `${partial}.backup`;
    try {
      if (typeof source !== "string") await saveBackup(source, saved, options);
      const backup = await openBackup(typeof source === "string" ? source : saved, options.signal);
      if (backup.format !== "kv") {
        throw new BackupError(
          "BACKUP",
          `cannot export a backup of format "${backup.format}": etcd reads only the key-value store`,
        );
      }
      checkStoreVersion(backup.format, backup.versions?.version);
      const output = await open(partial, "wx+", 0o600);
      return await writeSnapshot(backup.state(), output, options.signal).finally(() =>
        output.close()
      );
    } finally {
      await rm(saved, { force: true });
    }
  }, options.signal);
}

async function writeSnapshot(
  chunks: AsyncIterable<Uint8Array>,
  output: FileHandle,
  signal: AbortSignal | undefined,
): Promise<ExportedSnapshot> {
  const bolt = new BoltWriter(output.fd);
  const history = bolt.bucket("key");
  let [newest, position] = [1, -1];
  const state = await readStore(chunks, (pair: KeyValue) => {
    signal?.throwIfAborted();
    position = pair.modRevision === newest ? position + 1 : 0;
    newest = pair.modRevision;
    const isTombstone = pair.version === 0;
    const value = pb.KeyValue.encode(isTombstone ? { key: pair.key } : pair);
    history.add(revisionKey(newest, position, isTombstone), value);
  });
  // etcdutl derives the store revision from the newest record, so add a marker record as
  // `--bump-revision` does.
  if (state.revision > newest) history.add(revisionKey(state.revision), EMPTY);
  for (const [name, entries] of Object.entries(bucketsOf(state))) {
    const bucket = bolt.bucket(name);
    for (const [key, value] of entries.sort(([a], [b]) => Buffer.compare(a, b))) {
      if (key.length > KEY_BYTES_MAX) {
        throw new BackupError(
          "BACKUP",
          `cannot export a role name of ${key.length} bytes: etcd allows ${KEY_BYTES_MAX}; ` +
            "delete the role",
        );
      }
      bucket.add(key, value);
    }
  }
  const bytes = bolt.finish();
  await output.write(
    await sha256Of(output, bytes, () => signal?.throwIfAborted()),
    0,
    SHA256_BYTES,
    bytes,
  );
  await output.sync();
  return { bytes: bytes + SHA256_BYTES, revision: state.revision };
}

/** Returns the entries of all buckets except `key`, unsorted. */
function bucketsOf(state: StoreState): Record<string, [key: Uint8Array, value: Uint8Array][]> {
  const { compactedRevision } = state;
  const marks = compactedRevision < 0 ? [] : COMPACTION_MARKS;
  return {
    meta: marks.map((name) => [Buffer.from(name), revisionKey(compactedRevision)]),
    lease: state.leases.map((lease) => [int64(lease.id), pb.StoredLease.encode(lease)]),
    alarm: state.alarms.map((alarm) => [pb.AlarmMember.encode(alarm), EMPTY]),
    auth: [
      [Buffer.from("authEnabled"), Uint8Array.of(Number(state.isAuthEnabled))],
      [Buffer.from("authRevision"), int64(BigInt(state.authRevision))],
    ],
    authUsers: state.users.map((user) => {
      const [name, password] = [Buffer.from(user.name), Buffer.from(user.password)];
      const options = { noPassword: password.length === 0 };
      return [name, pb.AuthpbUser.encode({ name, password, roles: user.roles, options })];
    }),
    authRoles: state.roles.map((role) => {
      const name = Buffer.from(role.name);
      return [name, pb.AuthpbRole.encode({ name, keyPermission: role.permissions })];
    }),
    members: [],
    members_removed: [],
    cluster: [],
  };
}

function int64(value: bigint): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigInt64BE(value);
  return bytes;
}
