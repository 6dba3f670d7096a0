/**
 * What is true of the replicated store, told by one who sees every command that is committed.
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
} from "../../../../src/kv/mod.ts";
import type { LogCommand } from "../../../../src/node/mod.ts";
import { violated } from "../../../../src/sim/errors.ts";
import type { LeaseTimes } from "./lease_times.ts";
import type { Retention } from "./retention.ts";
import { nameOf, Reference } from "./reference.ts";

/** Counts what becomes of leases whose time was over. */
type Count = (event: "leases ended by time" | "leases renewed in time") => void;

/** The store as it should be, with the result of every command. */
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

  /** What the command at an index comes to. */
  resultAt(index: number): KvResult {
    return this.#results[index];
  }

  /** A member has applied a command. What later ones make of it is compared with this by the simulator. */
  applied(entry: LogCommand, outcome: KvOutcome): void {
    if (entry.index < this.#results.length) return;
    const command = decodeCommand(entry.bytes) as KvCommand;
    const before = new Map(this.reference.leases);
    const result = this.reference.execute(command, entry);
    this.#results[entry.index] = result;
    this.retention.made(this.reference.revision);
    if (summaryOf(result) !== summaryOf(outcome)) {
      const found = `expected ${summaryOf(result)}, found ${summaryOf(outcome)}`;
      violated("store-semantics", `${command.kind} at index ${entry.index}: ${found}`);
    }
    this.#noteLeases(command, before);
  }

  /** A member has these pairs at a revision. */
  checkPairs(revision: number, pairs: readonly KeyValue[]): void {
    const state = this.reference.stateAt(revision) ?? new Map();
    const names = [...state.keys()].sort();
    if (isDeepStrictEqual(pairs, names.map((name) => state.get(name)))) return;
    violated(
      "store-semantics",
      `at revision ${revision} there are ${names.join()}: found ${pairs.map(nameOf).join()}`,
    );
  }

  #noteLeases(command: KvCommand, before: ReadonlyMap<bigint, { readonly ttl: number }>): void {
    const { leases } = this.reference;
    if (command.kind === "lease-grant") this.times.renewed(command.request.id);
    if (command.kind === "lease-renew") {
      for (const id of command.request.ids) if (leases.has(id)) this.times.renewed(id);
    }
    if (command.kind !== "lease-expire") return;
    const { id, term, index } = command.request;
    const lease = before.get(id);
    if (lease === undefined) return;
    if (leases.has(id)) return this.#count("leases renewed in time");
    this.#count("leases ended by time");
    this.times.ended(id, lease.ttl, term, index);
  }
}

/** What a result and an outcome have in common. */
function summaryOf(result: KvResult | KvOutcome): string {
  const { kind } = result;
  const revision = "revision" in result ? result.revision : 0;
  const reason = kind === "failure" ? result.reason : "";
  const deleted = kind === "delete-range" ? result.deleted : "";
  const succeeded = kind === "txn" ? result.succeeded : "";
  return `${kind} ${reason}${deleted}${succeeded} as of revision ${revision}`;
}
