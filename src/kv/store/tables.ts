/**
 * What one database of a store holds: its tables, with what is read again and again in memory, and how a
 * batch changes them.
 *
 * @module
 */

import type { Histogram } from "../../base/histogram.ts";
import type { ApplyBatch } from "../../node/contract/state_machine.ts";
import { Access, type AccessListener } from "../auth/access.ts";
import { AuthTable } from "../auth/table.ts";
import type { CalledCommand, CommandRejection } from "../model/command_codec.ts";
import type { Database, Statement } from "../sqlite/database.ts";
import { type Execution, Executor } from "./executor.ts";
import { AlarmTable, LeaseTable } from "../mvcc/lease_table.ts";
import { Purge } from "../mvcc/purge.ts";
import { type Meta, readMeta, readRecords, recordRow, WRITE_RECORD } from "../sqlite/schema.ts";
import type { StoreLimits } from "./options.ts";
import type { KvHash, KvOutcome } from "../model/types.ts";
import { VersionTable } from "../mvcc/version_table.ts";
import { WritePace } from "./commit_policy.ts";

/** Who is told of what is applied. None of it may throw. */
export interface StoreListener extends AccessListener {
  /** A lease was granted, renewed or ended. */
  leaseChanged(id: bigint): void;
  /** The leader's history hashed to this. */
  hashed(expected: KvHash): void;
}

/** The tables of one database. */
export class StoreTables {
  readonly database: Database;
  /** The counters, as of the last batch that was applied whole. */
  readonly meta: Meta;
  readonly versions: VersionTable;
  readonly leases: LeaseTable;
  readonly alarms: AlarmTable;
  readonly auth: AuthTable;
  readonly access: Access;
  readonly purge: Purge;
  readonly pace: WritePace;
  /** What the node keeps in the store, by key. */
  readonly nodeState: Map<string, Uint8Array>;
  readonly #setNodeState: Statement;
  readonly #deleteNodeState: Statement;
  /** The counters as the batch under way sees them. */
  readonly #nextMeta: Meta;
  readonly #executor: Executor;

  /** @throws KvCorruptError when a row is damaged */
  constructor(database: Database, limits: StoreLimits, commits: Histogram, told: StoreListener) {
    this.database = database;
    this.meta = readMeta(database);
    this.versions = new VersionTable(database, limits.cacheBytes / 2);
    this.leases = new LeaseTable(database, told.leaseChanged);
    this.alarms = new AlarmTable(database);
    this.auth = new AuthTable(database);
    this.access = new Access(this.auth, this.versions, told);
    this.purge = new Purge(database, this.meta);
    this.pace = new WritePace(database, this.meta, limits, commits);
    this.nodeState = readRecords(database, "node_state");
    this.#setNodeState = database.prepare(WRITE_RECORD.node_state);
    this.#deleteNodeState = database.prepare("DELETE FROM node_state WHERE key = ?");
    this.#nextMeta = { ...this.meta };
    this.#executor = new Executor(
      this.versions,
      this.#nextMeta,
      this.leases,
      this.alarms,
      this.access,
      told.hashed,
    );
  }

  /** Carries out a batch, a piece at a time. The counters move at its end. */
  *execute(
    batch: ApplyBatch,
    commands: readonly (CalledCommand | CommandRejection)[],
  ): Execution<KvOutcome[]> {
    const meta = Object.assign(this.#nextMeta, this.meta);
    const results: KvOutcome[] = [];
    let bytes = 0;
    for (const [at, command] of commands.entries()) {
      const entry = batch.commands[at];
      bytes += entry.bytes.length;
      results.push(yield* this.#executor.execute(command, entry));
    }
    for (const [key, value] of batch.sessionChanges?.(results) ?? []) {
      this.#writeNodeState(key, value);
      bytes += value?.length ?? 0;
    }
    meta.lastApplied = batch.lastApplied;
    Object.assign(this.meta, meta);
    this.pace.add(bytes);
    return results;
  }

  #writeNodeState(key: string, value: Uint8Array | undefined): void {
    if (value === undefined) {
      this.#deleteNodeState.run(key);
      this.nodeState.delete(key);
    } else {
      this.#setNodeState.run(...recordRow(key, value));
      this.nodeState.set(key, value);
    }
  }
}
