/**
 * Persistence of leases and alarms. Both tables are small and cached in memory. The store does not
 * track expiry times, because members' clocks differ: the leader detects expiry and replicates it
 * through the log.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import type { Database, Statement } from "../database/database.ts";
import { KvCorruptError } from "../model/errors.ts";
import { integersChecksum, recordChecksum } from "../database/row_checksum.ts";
import { containsPut } from "./transaction_reads.ts";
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
  readonly #leases = new Map<bigint, Lease>();
  /** Number of leases of each owner. Their leases share one copy of the name. */
  readonly #owners = new Map<string, { readonly name: string; count: number }>();
  readonly #write: Statement;
  readonly #delete: Statement;

  /** @throws KvCorruptError if a row is corrupt. */
  constructor(database: Database) {
    for (const [id, lease] of readLeases(database)) this.#add(id, lease);
    this.#write = database.prepare("INSERT OR REPLACE INTO lease VALUES (?, ?, ?, ?, ?)");
    this.#delete = database.prepare("DELETE FROM lease WHERE id = ?");
  }

  /** Active leases by ID. */
  get all(): ReadonlyMap<bigint, Lease> {
    return this.#leases;
  }

  /** Returns the number of leases of an owner. */
  countOf(owner: string): number {
    return this.#owners.get(owner)?.count ?? 0;
  }

  /** Creates or replaces a lease. */
  write(id: bigint, lease: Lease): void {
    this.#write.run(...leaseRow(id, lease));
    this.#remove(id);
    this.#add(id, lease);
  }

  delete(id: bigint): void {
    this.#delete.run(id);
    this.#remove(id);
  }

  #add(id: bigint, { ttl, grantedIndex, owner: name }: Lease): void {
    const owner = this.#owners.get(name) ?? { name, count: 0 };
    if (owner.count++ === 0) this.#owners.set(name, owner);
    this.#leases.set(id, { ttl, grantedIndex, owner: owner.name });
  }

  #remove(id: bigint): void {
    const name = this.#leases.get(id)?.owner;
    if (name !== undefined && --this.#owners.get(name)!.count === 0) this.#owners.delete(name);
    this.#leases.delete(id);
  }
}

function leaseRow(id: bigint, lease: Lease): [bigint, number, number, Uint8Array, number] {
  const { ttl, grantedIndex } = lease;
  const owner = Buffer.from(lease.owner);
  return [id, ttl, grantedIndex, owner, recordChecksum(`${id} ${ttl} ${grantedIndex}`, owner)];
}

/**
 * Reads all leases.
 *
 * @throws KvCorruptError if a row is corrupt.
 */
export function readLeases(database: Database): Map<bigint, Lease> {
  // Read IDs as text, because a 64-bit ID may not fit in a JavaScript number.
  const sql = "SELECT CAST(id AS TEXT), ttl, granted_index, owner, checksum FROM lease";
  return new Map(
    database.query(sql, ["long", "integer", "integer", "bytes", "integer"]).all().map((row) => {
      const [text, ttl, grantedIndex, owner, checksum] = row;
      const id = BigInt(text);
      const lease = { ttl, grantedIndex, owner: Buffer.from(owner).toString() };
      if (leaseRow(id, lease)[4] === checksum) return [id, lease];
      throw new KvCorruptError(database.path, `the row of lease ${id} fails its checksum`);
    }),
  );
}

/** The alarms of one database. */
export class AlarmTable {
  #alarms: readonly Alarm[];
  readonly #insert: Statement;
  readonly #delete: Statement;

  /** @throws KvCorruptError if a row is corrupt. */
  constructor(database: Database) {
    this.#alarms = readAlarms(database);
    this.#insert = database.prepare("INSERT INTO alarm VALUES (?, ?, ?)");
    this.#delete = database.prepare("DELETE FROM alarm WHERE member = ? AND type = ?");
  }

  /** Active alarms. */
  get all(): readonly Alarm[] {
    return this.#alarms;
  }

  /** Returns the active alarm that blocks `command` under etcd's rules, if any. */
  blocking(command: KvCommand): "corrupt" | "no-space" | undefined {
    if (this.#alarms.length === 0) return undefined;
    const isRaised = (wanted: number) => this.#alarms.some(({ type }) => type === wanted);
    if (isRaised(AlarmType.corrupt) && !ALLOWED_WHEN_CORRUPT.has(command.kind)) return "corrupt";
    return isRaised(AlarmType.noSpace) && takesSpace(command) ? "no-space" : undefined;
  }

  /** Activates or deactivates an alarm. Other actions have no effect. */
  change({ action, ...alarm }: KvRequests["alarm"]): void {
    if (action === AlarmAction.activate) this.insert(alarm);
    else if (action === AlarmAction.deactivate) this.#remove(alarm);
  }

  /** Activates an alarm unless it is already active. */
  insert(alarm: Alarm): void {
    if (this.#alarms.some((active) => isSame(active, alarm))) return;
    this.#insert.run(...alarmRow(alarm));
    this.#alarms = [...this.#alarms, alarm];
  }

  #remove(alarm: Alarm): void {
    this.#delete.run(BigInt.asIntN(64, alarm.memberId), alarm.type);
    this.#alarms = this.#alarms.filter((active) => !isSame(active, alarm));
  }
}

/** Commands that are still applied while the CORRUPT alarm is active, as in etcd. */
const ALLOWED_WHEN_CORRUPT: ReadonlySet<KvCommand["kind"]> = new Set<KvCommand["kind"]>([
  "bump-revision",
  "alarm",
  "auth",
  "login",
]);

/** Whether the NOSPACE alarm blocks a command. As in etcd, a put in either txn branch counts. */
function takesSpace(command: KvCommand): boolean {
  if (command.kind === "txn") return containsPut(command.request);
  return command.kind === "put" || command.kind === "lease-grant";
}

function isSame(a: Alarm, b: Alarm): boolean {
  return a.memberId === b.memberId && a.type === b.type;
}

function alarmRow({ memberId, type }: Alarm): [bigint, number, number] {
  const member = BigInt.asIntN(64, memberId);
  return [member, type, integersChecksum(member, type)];
}

/**
 * Reads all alarms.
 *
 * @throws KvCorruptError if a row is corrupt.
 */
export function readAlarms(database: Database): Alarm[] {
  const sql = "SELECT CAST(member AS TEXT), type, checksum FROM alarm";
  const rows = database.query(sql, ["long", "integer", "integer"]).all();
  return rows.map(([text, type, checksum]) => {
    const alarm = { memberId: BigInt.asUintN(64, BigInt(text)), type };
    if (alarmRow(alarm)[2] === checksum) return alarm;
    throw new KvCorruptError(database.path, `the row of an alarm of ${text} fails its checksum`);
  });
}
