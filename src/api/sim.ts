/**
 * Deterministic simulation testing. Runs the production node, Raft core and a state machine on a
 * virtual clock, network and disk, and checks invariants at every step. The same seed and options
 * always produce the same run.
 *
 * Use `simulated` or `simulatedDurable` to test your own state machine. Implement `SimStateMachine`
 * and `Workload` to also check its responses against a sequential model.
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

export { InvariantViolation, simulate, simulated, simulatedDurable } from "../sim/mod.ts";

export type {
  ApplyBatch,
  Codec,
  Digestible,
  DurableStateMachine,
  LogCommand,
  MachineDescriptor,
  StateMachine,
} from "../node/mod.ts";
export type { RaftError } from "../raft/mod.ts";
export type {
  FaultOptions,
  Model,
  Operation,
  RandomStream,
  SimContext,
  SimStateMachine,
  SimulatedDurableOptions,
  SimulatedOptions,
  SimulationOptions,
  SimulationResult,
  Workload,
} from "../sim/mod.ts";
export type { SnapshotChunks } from "../transport/mod.ts";
export type { DigestChunk } from "../node/contract/state_machine.ts";
