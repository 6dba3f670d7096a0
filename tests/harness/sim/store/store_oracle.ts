/**
 * Test oracle for the replicated store. Checks every committed command against the reference model.
 *
 * @module
 */

import { isDeepStrictEqual } from "node:util";
import {
  decodeCommand,
  type KeyValue,
  type KvCommand,
  type KvOutcome,
  type KvResult,
} from "../../../../src/server/kv/mod.ts";
import type { LogCommand } from "../../../../src/node/mod.ts";
import { violated } from "../../../../src/sim/errors.ts";
import type { LeaseTimes } from "./lease_times.ts";
import type { Retention } from "./retention.ts";
import { nameOf, Reference } from "./reference.ts";

/** Counts the outcome of a lease expiry command. */
type Count = (event: "leases expired" | "stale expiries from a deposed leader") => void;

/** Holds the expected store state and the expected result of every command. */
export class StoreOracle {
  readonly reference = new Reference();
  readonly times: LeaseTimes;
  readonly retention: Retention;
  readonly #results: KvResult[] = [];
  readonly #count: Count;

  constructor(times: LeaseTimes, retention: Retention, count: Count) {
    this.times = times;
    this.retention = retention;
    this.#count = count;
  }

  /** Returns the expected result of the command at a log index. */
  resultAt(index: number): KvResult {
    return this.#results[index];
  }

  /** Executes a command on the reference model when the first member starts to apply it. */
  applying(entry: LogCommand): void {
    if (entry.index < this.#results.length) return;
    const command = decodeCommand(entry.bytes) as KvCommand;
    const before = new Map(this.reference.leases);
    const result = this.reference.execute(command, entry);
    this.#results[entry.index] = result;
    this.retention.made(this.reference.revision);
    this.#noteLeases(command, before);
  }

  /** Checks a member's outcome of the command at `index`. */
  checkOutcome(index: number, outcome: KvOutcome): void {
    const [expected, found] = [this.#results[index], outcome].map(summaryOf);
    if (expected === found) return;
    violated("store-semantics", `index ${index}: expected ${expected}, found ${found}`);
  }

  /** Checks a member's key-value pairs at a revision against the reference model. */
  checkPairs(revision: number, pairs: readonly KeyValue[]): void {
    const state = this.reference.stateAt(revision) ?? new Map();
    const names = [...state.keys()].sort();
    if (isDeepStrictEqual(pairs, names.map((name) => state.get(name)))) return;
    violated(
      "store-semantics",
      `expected keys ${names.join()} at revision ${revision}: found ${pairs.map(nameOf).join()}`,
    );
  }

  #noteLeases(command: KvCommand, before: ReadonlyMap<bigint, { readonly ttl: number }>): void {
    const { leases } = this.reference;
    if (command.kind === "lease-grant") this.times.granted(command.request.id);
    if (command.kind !== "lease-expire") return;
    const { id, term, index } = command.request;
    const lease = before.get(id);
    if (lease === undefined) return;
    if (leases.has(id)) return this.#count("stale expiries from a deposed leader");
    this.#count("leases expired");
    this.times.ended(id, lease.ttl, term, index);
  }
}

/** Formats the fields shared by `KvResult` and `KvOutcome` for comparison. */
function summaryOf(result: KvResult | KvOutcome): string {
  const { kind } = result;
  const revision = "revision" in result ? result.revision : 0;
  const reason = kind === "failure" ? result.reason : "";
  const deleted = kind === "delete-range" ? result.deleted : "";
  const succeeded = kind === "txn" ? result.succeeded : "";
  return `${kind} ${reason}${deleted}${succeeded} as of revision ${revision}`;
}
