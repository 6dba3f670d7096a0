/**
 * Mutants that violate the contracts of the disk, the storage and the state machine.
 *
 * @module
 */

import { type Mutant, mutantsOf } from "./mutant.ts";

/** Mutants of the components that a node depends on. */
export const WORLD_MUTANTS: readonly Mutant[] = [
  ...mutantsOf("sim/cluster/disk.ts", [
    [
      "the disk reports writes before they are durable",
      "    this.#waiting.push(write);",
      "    this.#waiting.push({ commit: write.commit, done: () => {} });\n    this.#world.schedule(0, write.done);",
    ],
    [
      "a failed write is treated as successful",
      "if (failure !== undefined) return this.#fail(failure);",
      "if (failure !== undefined) this.#inFlight = this.#inFlight!.map(({ done }) => ({ commit: () => {}, done }));",
    ],
    [
      "the last write of a transaction lands without the others",
      "for (const write of lost) write.commit();",
      "lost[lost.length - 1].commit();",
    ],
  ]),
  ...mutantsOf("storage/region_state.ts", [
    [
      "the storage forgets the vote",
      "hardState: withCommit(hardState, old.commitIndex)",
      "hardState: withCommit({ ...hardState, votedFor: NO_PEER }, old.commitIndex)",
    ],
    [
      "the storage forgets the configuration",
      "return { ...state, hardState, confState, confStateIndex: index, members };",
      "return { ...state, hardState, confStateIndex: index, members };",
    ],
  ]),
  ...mutantsOf("storage/log_image.ts", [
    ["the storage keeps overwritten entries", "this.entries.length = kept;", ""],
    [
      "compaction takes one entry too many",
      "this.entries.splice(0, next.truncatedIndex - this.truncatedIndex);",
      "this.entries.splice(0, next.truncatedIndex - this.truncatedIndex + 1);",
    ],
  ]),
  ...mutantsOf("sim/cluster/replica.ts", [
    [
      "disk corruption goes undetected",
      "if (!this.isIntact || !durable.entries.every((entry) => oracle.isIntact(entry))) return false;",
      "",
    ],
  ]),
  ...mutantsOf("sim/workload/kv_machine.ts", [
    [
      "state machine results depend on batch boundaries",
      "this.#lastApplied = batch.lastApplied;\n    return results;",
      "this.#lastApplied = batch.lastApplied;\n    if (batch.commands.length > 2) this.#add(this.#state.pairs, this.#state.revision + 1);\n    return results;",
    ],
    [
      "the state machine loses a field in a snapshot",
      "for (const pair of existing) pairs[pair.key] = pair;",
      "for (const pair of existing) pairs[pair.key] = { ...pair, version: 0 };",
    ],
  ]),
];
