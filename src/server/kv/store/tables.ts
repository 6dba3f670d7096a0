/**
 * Groups the store's tables and their caches, and applies command batches to them.
 *
 * @module
 */

import type { Histogram } from "../../../api/internal.ts";
import type { ApplyBatch } from "../../../api/node.ts";
import { Access } from "../permissions/access.ts";
import { AuthTable } from "../permissions/table.ts";
import {
  type CommandRejection,
  type CommandWithCaller,
  decodeCommand,
  STORE_VERSION,
} from "../model/command_codec.ts";
import type { HistoryIndex } from "../index/history_index.ts";
import type { Database } from "../database/database.ts";
import { type Execution, Executor, type StoreListener } from "./executor.ts";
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
import type { KvOutcome } from "../model/types.ts";
import { VersionTable } from "../mvcc/version_table.ts";
import { WorkMeter } from "../mvcc/work_meter.ts";
import type { StoreCounts } from "./counts.ts";
import { CommitPolicy } from "./commit_policy.ts";
import { KvUsageError } from "../model/errors.ts";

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
  /** Working copy of the store counters for the batch in progress. */
  readonly #nextMeta: Meta;
  readonly #executor: Executor;

  /**
   * @param index Index of the database's `history` table.
   * @throws KvCorruptError if a row is corrupt.
   */
  constructor(
    database: Database,
    index: HistoryIndex,
    limits: StoreLimits,
    commits: Histogram,
    listener: StoreListener,
    counts: StoreCounts,
  ) {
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
    this.#nextMeta = { ...this.meta };
    this.#executor = new Executor(
      this.versions,
      this.#nextMeta,
      this.leases,
      this.alarms,
      this.access,
      listener,
      counts,
    );
  }

  /**
   * Executes a batch incrementally. `meta` is updated only when the batch completes.
   *
   * @param decoded The leading commands of the batch that are already decoded.
   */
  *execute(
    batch: ApplyBatch,
    decoded: readonly (CommandWithCaller | CommandRejection)[],
  ): Execution<KvOutcome[]> {
    const meta = Object.assign(this.#nextMeta, this.meta);
    const results: KvOutcome[] = [];
    let bytes = 0;
    const { meter, appendedBytes } = this.versions;
    for (const [at, entry] of batch.commands.entries()) {
      if (meter.isSpent) yield;
      // Newer members can apply this entry, so rejecting it would diverge.
      if (entry.version > STORE_VERSION) {
        throw new KvUsageError(`cannot apply store version ${entry.version}: upgrade this member`);
      }
      meter.add(1, entry.bytes.length);
      bytes += entry.bytes.length;
      const { compactedRevision } = meta;
      const command = decoded[at] ?? decodeCommand(entry.bytes, entry.version);
      results.push(yield* this.#executor.execute(command, entry));
      if (meta.compactedRevision !== compactedRevision) {
        this.purge.previousRevision = compactedRevision;
      }
    }
    // Deletions and `ignoreValue` puts can write far more than their commands contain.
    bytes = Math.max(bytes, this.versions.appendedBytes - appendedBytes);
    for (const [key, value] of batch.sessionChanges?.(results) ?? []) {
      this.#writeNodeState(key, value);
      if (value === undefined) this.nodeState.delete(key);
      else this.nodeState.set(key, value);
      bytes += value?.length ?? 0;
    }
    meta.lastApplied = batch.lastApplied;
    Object.assign(this.meta, meta);
    this.commitPolicy.add(bytes);
    return results;
  }
}
