/**
 * Deterministic simulation testing. Runs the production node, Raft core and a state machine on a
 * virtual clock, network and disk, and checks invariants at every step. The same seed and options
 * always produce the same run.
 *
 * The public entry point, `src/api/sim.ts`, documents its use.
 *
 * @module
 */

export { RandomStream } from "./world/random.ts";
export { Coverage, RARE_EVENTS, type RareEvent } from "./world/coverage.ts";
export * from "./world/environment.ts";
export { InvariantViolation } from "./errors.ts";
export type { HistoryOperation } from "./checks/history.ts";
export { KvMachine } from "./workload/kv_machine.ts";
export {
  KV_HISTORY_REVISIONS,
  type KvInput,
  KvModel,
  type KvOperation,
  type KvOutput,
} from "./workload/kv_model.ts";
export { KvWorkload } from "./workload/kv_workload.ts";
export { checkLinearizability } from "./checks/linearizability.ts";
export type {
  Model,
  Operation,
  SimContext,
  SimStateMachine,
  Workload,
} from "./workload/machine.ts";
export { simulate, type SimulationOptions, type SimulationResult } from "./simulation.ts";
export { simulated, type SimulatedOptions } from "./workload/machine_adapter.ts";
export { simulatedDurable, type SimulatedDurableOptions } from "./workload/durable_adapter.ts";
