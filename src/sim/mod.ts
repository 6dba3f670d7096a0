/**
 * The simulator: real `Peer`s, core, log and state machine under a virtual clock, network and disk,
 * driven by one seed, and checked at every step. A run is a pure function of its options.
 *
 * `simulated` tests a state machine of your own; bring a `SimStateMachine` and a `Workload` to check its
 * answers against a specification, too.
 *
 * @example
 * ```ts
 * import { simulate } from "@flaredb/raft/sim";
 *
 * const result = await simulate({ seed: 7, nodes: 3, steps: 2_000 });
 * if (result.violation !== undefined) throw result.violation;
 * ```
 *
 * @module
 */

export { Chance } from "./world/random.ts";
export { Coverage, RARE_EVENTS, type RareEvent } from "./world/coverage.ts";
export * from "./world/environment.ts";
export { type Invariant, InvariantViolation } from "./errors.ts";
export type { StruckFault } from "./faults/faults.ts";
export { historyFromJson, type HistoryOperation, historyToJson } from "./checks/history.ts";
export { KvMachine } from "./workload/kv_machine.ts";
export {
  KV_HISTORY_REVISIONS,
  type KvCompare,
  type KvField,
  type KvInput,
  KvModel,
  type KvOperation,
  type KvOutput,
  type KvPair,
  type KvState,
} from "./workload/kv_model.ts";
export { KvWorkload } from "./workload/kv_workload.ts";
export {
  checkLinearizability,
  LINEARIZABILITY_STEPS_MAX,
  type LinearizabilityResult,
} from "./checks/linearizability.ts";
export type { Model, Operation, SimStateMachine, Workload } from "./workload/machine.ts";
export { shrink, SHRINK_RUNS_MAX, type Shrunk } from "./shrink.ts";
export { simulate, type SimulationOptions, type SimulationResult } from "./simulation.ts";
export { simulated, type SimulatedOptions } from "./workload/machine_adapter.ts";
export { STEERED_KINDS, type SteeredKind } from "./faults/targeted/kinds.ts";
export type { TraceSink } from "./world/trace.ts";
