/**
 * The store's contents in a form that does not depend on its file formats, for conversion to and
 * from other systems. The key history is streamed, and no index is built.
 *
 * @module
 */

import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import type { SnapshotChunks } from "../../../api/transport.ts";
import * as pb from "../../proto/generated/etcd.ts";
import { AuthTable, ROLES, USERS } from "../permissions/table.ts";
import { sequenceHash } from "../index/history_index.ts";
import type { Permission } from "../model/auth_messages.ts";
import type { Alarm, KeyValue } from "../model/types.ts";
import { AlarmTable, LeaseTable } from "../mvcc/lease_table.ts";
import { type Database, withKvErrors } from "../database/database.ts";
import { HistoryTable } from "../database/history_table.ts";
import { KV_FILE } from "../store/kv_store.ts";
import { decodeSnapshot } from "./codec.ts";
import { writeDatabase } from "./restore.ts";

/** Record bytes written per event loop turn. */
const STEP_BYTES = 1024 * 1024;

/** Everything in a store except its key history and client sessions. */
export interface StoreState {
  /** Store revision, which may exceed that of the newest key version. */
  revision: number;
  /** Lowest readable revision, or -1 if the store has never been compacted. */
  compactedRevision: number;
  /** Active leases, with their granted TTLs in seconds. */
  leases: { readonly id: bigint; readonly ttl: number }[];
  /** Active alarms. */
  alarms: Alarm[];
  /** Whether authentication is enabled. */
  isAuthEnabled: boolean;
  /** Auth revision, from 1. */
  authRevision: number;
  /** Users. `password` is a bcrypt hash, or empty for a user without a password. */
  users: { readonly name: string; readonly password: string; readonly roles: readonly string[] }[];
  /** Roles. */
  roles: { readonly name: string; readonly permissions: readonly Permission[] }[];
}

/**
 * Reads a stream from `KvStore.snapshot`. Its checksum is verified only at the end.
 *
 * @param onVersion Receives each key version in write order, as views that are valid during the
 * call. A tombstone has version 0.
 * @throws KvSnapshotError if the stream is corrupt.
 */
export async function readStore(
  chunks: SnapshotChunks,
  onVersion: (pair: KeyValue) => void,
): Promise<StoreState> {
  const state: StoreState = {
    revision: 1,
    compactedRevision: -1,
    leases: [],
    alarms: [],
    isAuthEnabled: false,
    authRevision: 1,
    users: [],
    roles: [],
  };
  for await (const { header, versions, lease, alarm, auth } of decodeSnapshot(chunks)) {
    if (versions !== undefined) versions.pairs.forEach((pair) => onVersion(pair));
    else if (lease !== undefined) state.leases.push({ id: lease.id, ttl: lease.ttl });
    else if (alarm !== undefined) state.alarms.push(alarm);
    else if (auth !== undefined) readAuth(state, auth);
    else if (header !== undefined) {
      state.revision = header.revision;
      state.compactedRevision = header.compactedRevision;
    }
  }
  return state;
}

function readAuth(state: StoreState, { key, value }: pb.NodeState): void {
  if (key.startsWith(USERS)) {
    const { password, roles } = pb.User.decode(value);
    state.users.push({ name: key.slice(USERS.length), password, roles });
  } else if (key.startsWith(ROLES)) {
    const { permissions } = pb.Role.decode(value, { copyBytes: true });
    state.roles.push({ name: key.slice(ROLES.length), permissions });
  } else {
    ({ isEnabled: state.isAuthEnabled, revision: state.authRevision } = pb.AuthState.decode(value));
  }
}

/**
 * Creates and syncs `kv.db` in a directory that has none. After an error, the caller must delete
 * the incomplete file.
 *
 * @param lastApplied Log index that the contents correspond to.
 * @param history Key versions in write order, up to `state.revision`. A tombstone has version 0.
 * @throws KvStorageError if the database cannot be written. Errors of `history` propagate.
 */
export async function createStore(
  directory: string,
  lastApplied: number,
  state: StoreState,
  history: Iterable<KeyValue>,
): Promise<void> {
  const path = join(directory, KV_FILE);
  const write = <Result>(action: () => Result) => withKvErrors("write", path, action);
  await writeDatabase(path, undefined, async (database) => {
    write(() => writeState(database, state));
    const table = write(() => new HistoryTable(database));
    let [sequence, historySum, bytes] = [0, 0, 0];
    for (const pair of history) {
      bytes += write(() => table.append(++sequence, pair)).recordBytes;
      historySum = (historySum + sequenceHash(sequence)) | 0;
      if (bytes >= STEP_BYTES) bytes = await setImmediate(0);
    }
    const { revision, compactedRevision } = state;
    return { meta: { lastApplied, revision, compactedRevision, sequence }, historySum };
  });
}

function writeState(database: Database, state: StoreState): void {
  const leases = new LeaseTable(database);
  for (const { id, ttl } of state.leases) leases.write(id, { ttl, grantedIndex: 0, owner: "" });
  const alarms = new AlarmTable(database);
  for (const alarm of state.alarms) alarms.insert(alarm);
  const auth = new AuthTable(database);
  // The revision of the last password change is unknown, so invalidate all earlier tokens.
  const since = state.authRevision;
  auth.writeState({ isEnabled: state.isAuthEnabled, revision: since, since });
  for (const { name, ...user } of state.users) auth.writeUser(name, { ...user, since });
  for (const { name, ...role } of state.roles) auth.writeRole(name, role);
}
