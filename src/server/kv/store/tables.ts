/**
 * Groups the store's tables and their caches.
 *
 * @module
 */

import type { Histogram } from "../../../api/internal.ts";
import { Access } from "../permissions/access.ts";
import { AuthTable } from "../permissions/table.ts";
import type { HistoryIndex } from "../index/history_index.ts";
import type { Database } from "../database/database.ts";
import { AlarmTable, LeaseTable } from "../mvcc/lease_table.ts";
import { Purge } from "../mvcc/purge.ts";
import {
  type Meta,
  readMeta,
  readRecords,
  type RecordWriter,
  recordWriter,
} from "../database/schema.ts";
import type { StoreLimits } from "./options.ts";
import { VersionTable } from "../mvcc/version_table.ts";
import { WorkMeter } from "../mvcc/work_meter.ts";
import { CommitPolicy } from "./commit_policy.ts";

/** The tables of one database. */
export class StoreTables {
  readonly database: Database;
  /** Store counters as of the last fully applied batch. */
  readonly meta: Meta;
  readonly versions: VersionTable;
  readonly leases: LeaseTable;
  readonly alarms: AlarmTable;
  readonly auth: AuthTable;
  readonly access: Access;
  readonly purge: Purge;
  readonly commitPolicy: CommitPolicy;
  /** Client session records, by key. */
  readonly nodeState: Map<string, Uint8Array>;
  readonly #writeNodeState: RecordWriter;

  /**
   * @param index Index of the database's `history` table.
   * @throws KvCorruptError if a row is corrupt.
   */
  constructor(database: Database, index: HistoryIndex, limits: StoreLimits, commits: Histogram) {
    this.database = database;
    this.meta = readMeta(database).meta;
    this.versions = new VersionTable(
      database,
      index,
      limits.cacheBytes / 2,
      new WorkMeter(limits.stepBytes),
    );
    this.leases = new LeaseTable(database);
    this.alarms = new AlarmTable(database);
    this.auth = new AuthTable(database);
    this.access = new Access(this.auth, this.versions);
    this.purge = new Purge(this.versions, this.meta);
    this.commitPolicy = new CommitPolicy(database, this.meta, index, limits, commits);
    this.nodeState = readRecords(database, "node_state");
    this.#writeNodeState = recordWriter(database, "node_state");
  }

  /** Creates or replaces a session record, or deletes it if `value` is undefined. */
  setNodeState(key: string, value: Uint8Array | undefined): void {
    this.#writeNodeState(key, value);
    if (value === undefined) this.nodeState.delete(key);
    else this.nodeState.set(key, value);
  }
}
