/**
 * Leases and alarms as the store keeps them: small tables that are in memory as well. When a lease
 * expires is no matter of the store, as clocks differ between members: the leader decides, and the log
 * tells all.
 *
 * @module
 */

import type { Database, Statement } from "../sqlite/database.ts";
import { KvCorruptError } from "../model/errors.ts";
import { integersChecksum } from "../sqlite/row_checksum.ts";
import { holdsPut } from "./transaction_reads.ts";
import {
  type Alarm,
  AlarmAction,
  AlarmType,
  type KvCommand,
  type KvRequests,
  type Lease,
} from "../model/types.ts";

/** The leases of one database. */
export class LeaseTable {
  readonly #leases: Map<bigint, Lease>;
  readonly #write: Statement;
  readonly #delete: Statement;
  readonly #onChange: (id: bigint) => void;

  /**
   * @param onChange is told of every lease that is granted, renewed or ended.
   * @throws KvCorruptError when a row is damaged
   */
  constructor(database: Database, onChange: (id: bigint) => void = () => {}) {
    this.#leases = readLeases(database);
    this.#write = database.prepare("INSERT OR REPLACE INTO lease VALUES (?, ?, ?, ?)");
    this.#delete = database.prepare("DELETE FROM lease WHERE id = ?");
    this.#onChange = onChange;
  }

  /** All of them, by id. */
  get all(): ReadonlyMap<bigint, Lease> {
    return this.#leases;
  }

  /** Adds one, or replaces it. */
  write(id: bigint, lease: Lease): void {
    this.#write.run(...leaseRow(id, lease));
    this.#leases.set(id, lease);
    this.#onChange(id);
  }

  /** Removes one. */
  delete(id: bigint): void {
    this.#delete.run(id);
    this.#leases.delete(id);
    this.#onChange(id);
  }
}

function leaseRow(id: bigint, { ttl, renewedIndex }: Lease): [bigint, number, number, number] {
  return [id, ttl, renewedIndex, integersChecksum(id, ttl, renewedIndex)];
}

/** Reads all leases. @throws KvCorruptError when a row is damaged */
export function readLeases(database: Database): Map<bigint, Lease> {
  // As text: not every id is an exact number.
  const sql = "SELECT CAST(id AS TEXT), ttl, renewed_index, checksum FROM lease";
  return new Map(
    database.query(sql, ["long", "integer", "integer", "integer"]).all().map((row) => {
      const [text, ttl, renewedIndex, checksum] = row;
      const id = BigInt(text);
      const lease = { ttl, renewedIndex };
      if (leaseRow(id, lease)[3] === checksum) return [id, lease];
      throw new KvCorruptError(database.path, `the row of lease ${id} fails its checksum`);
    }),
  );
}

/** The alarms of one database. */
export class AlarmTable {
  #alarms: readonly Alarm[];
  readonly #insert: Statement;
  readonly #delete: Statement;

  /** @throws KvCorruptError when a row is damaged */
  constructor(database: Database) {
    this.#alarms = readAlarms(database);
    this.#insert = database.prepare("INSERT INTO alarm VALUES (?, ?, ?)");
    this.#delete = database.prepare("DELETE FROM alarm WHERE member = ? AND type = ?");
  }

  /** All of them. */
  get all(): readonly Alarm[] {
    return this.#alarms;
  }

  /** Which alarm forbids a command, as in etcd; undefined when none does. */
  against(command: KvCommand): "corrupt" | "no-space" | undefined {
    if (this.#alarms.length === 0) return undefined;
    const isRaised = (wanted: number) => this.#alarms.some(({ type }) => type === wanted);
    if (isRaised(AlarmType.corrupt) && !ALLOWED_WHEN_CORRUPT.has(command.kind)) return "corrupt";
    return isRaised(AlarmType.noSpace) && takesSpace(command) ? "no-space" : undefined;
  }

  /** Raises one, or clears it. An action that is neither changes nothing. */
  change({ action, ...alarm }: KvRequests["alarm"]): void {
    if (action === AlarmAction.activate) this.insert(alarm);
    else if (action === AlarmAction.deactivate) this.#remove(alarm);
  }

  /** Adds one, unless it is there. */
  insert(alarm: Alarm): void {
    if (this.#alarms.some((one) => isSame(one, alarm))) return;
    this.#insert.run(...alarmRow(alarm));
    this.#alarms = [...this.#alarms, alarm];
  }

  #remove(alarm: Alarm): void {
    this.#delete.run(BigInt.asIntN(64, alarm.memberId), alarm.type);
    this.#alarms = this.#alarms.filter((one) => !isSame(one, alarm));
  }
}

/** What is done even when the members hold different data, as in etcd. */
const ALLOWED_WHEN_CORRUPT: ReadonlySet<KvCommand["kind"]> = new Set<KvCommand["kind"]>([
  "lease-renew",
  "hash",
  "alarm",
  "auth",
  "login",
]);

/** Whether a command may need space: a put counts in either branch of a transaction, as in etcd. */
function takesSpace(command: KvCommand): boolean {
  if (command.kind === "txn") return holdsPut(command.request);
  return command.kind === "put" || command.kind === "lease-grant";
}

function isSame(a: Alarm, b: Alarm): boolean {
  return a.memberId === b.memberId && a.type === b.type;
}

function alarmRow({ memberId, type }: Alarm): [bigint, number, number] {
  const member = BigInt.asIntN(64, memberId);
  return [member, type, integersChecksum(member, type)];
}

/** Reads all alarms. @throws KvCorruptError when a row is damaged */
export function readAlarms(database: Database): Alarm[] {
  const sql = "SELECT CAST(member AS TEXT), type, checksum FROM alarm";
  const rows = database.query(sql, ["long", "integer", "integer"]).all();
  return rows.map(([text, type, checksum]) => {
    const alarm = { memberId: BigInt.asUintN(64, BigInt(text)), type };
    if (alarmRow(alarm)[2] === checksum) return alarm;
    throw new KvCorruptError(database.path, `the row of an alarm of ${text} fails its checksum`);
  });
}
