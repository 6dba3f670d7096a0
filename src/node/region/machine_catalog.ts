/**
 * Records the state machine of each replica of a multi-region node, so that offline tools can
 * verify it. The file has one JSON line per change and is not synced: the node never depends on it,
 * and each start adds what a crash lost.
 *
 * @module
 */

import { appendFileSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ReplicaId } from "../contract/options.ts";
import type { MachineDescriptor } from "../contract/state_machine.ts";

const CATALOG_FILE = "machines.jsonl";

type Entry = ReplicaId & MachineDescriptor;

/** Returns the last entry of each region, by region ID. Skips torn lines. */
export function readMachineCatalog(directory: string): Map<number, Entry> {
  const path = join(directory, CATALOG_FILE);
  const entries = new Map<number, Entry>();
  for (const line of existsSync(path) ? readFileSync(path, "utf8").split("\n") : []) {
    try {
      const entry: Entry = JSON.parse(line);
      if (typeof entry.format === "string") entries.set(entry.regionId, entry);
    } catch {
      // The region counts as unrecorded.
    }
  }
  return entries;
}

/** Writes the catalog of a running node. File system errors propagate. */
export class MachineCatalog {
  readonly #path: string;
  readonly #entries: Map<number, Entry>;

  /** Opens the catalog, and drops the entries of regions that are no longer stored. */
  constructor(directory: string, regionIds: readonly number[]) {
    const stored = readMachineCatalog(directory);
    const kept = regionIds.flatMap((regionId) => stored.get(regionId) ?? []);
    this.#path = join(directory, CATALOG_FILE);
    this.#entries = new Map(kept.map((entry) => [entry.regionId, entry]));
    writeFileSync(this.#path, kept.map(lineOf).join(""), { mode: 0o600 });
  }

  /** Records a replica's state machine, unless it was already recorded at the start. */
  record(entry: Entry): void {
    const known = this.#entries.get(entry.regionId);
    this.#entries.delete(entry.regionId);
    if (known === undefined || lineOf(known) !== lineOf(entry)) {
      appendFileSync(this.#path, lineOf(entry));
    }
  }
}

function lineOf(entry: Entry): string {
  return `${JSON.stringify(entry)}\n`;
}
