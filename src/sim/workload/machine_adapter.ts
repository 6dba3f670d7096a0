/**
 * State machines as `open` takes them, for the simulator: with the node's own treatment of commands and
 * refusals, their snapshots as the state to compare, and clients that propose what the test draws.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { ApplyError, type Codec, MemoryMachine, type StateMachine } from "../../node/mod.ts";
import { ConfigError } from "../../raft/mod.ts";
import type { Chance } from "../world/random.ts";
import type { SimStateMachine, Workload } from "./machine.ts";
import type { SimulationOptions } from "../simulation.ts";
import { hashBytes } from "../world/trace.ts";

/** Of a thousand operations of clients, how many are reads. */
const READS_PER_MILLE = 300;

/**
 * What `simulated` needs.
 *
 * @typeParam Command what the machine applies.
 */
export interface SimulatedOptions<Command = Uint8Array> {
  /** Makes an empty state machine. Its snapshots must be synchronous, and equal for equal states. */
  readonly machine: () => StateMachine<Command>;
  /** How commands become bytes, as for `open`. Default: they are bytes. */
  readonly commands?: Codec<Command>;
  /** The next command of a client, drawn from `chance` alone, so that a seed repeats it. */
  readonly next: (chance: Chance) => Command;
}

/**
 * The options with which `simulate` runs a state machine that is made for `open`. A run fails when members
 * differ in their state or in a result, when a snapshot does not bring the whole state back, or when a
 * command is lost or applied twice.
 *
 * @example
 * ```ts
 * import { simulate, simulated } from "@flaredb/raft/sim";
 *
 * class Counter {
 *   sum = 0;
 *   apply = (command: Uint8Array) => this.sum += command[0];
 *   snapshot = () => new TextEncoder().encode(String(this.sum));
 *   restore = (state: Uint8Array) => void (this.sum = Number(new TextDecoder().decode(state)));
 * }
 * const counter = simulated({
 *   machine: () => new Counter(),
 *   next: (chance) => Uint8Array.of(chance.below(10)),
 * });
 * for (let seed = 0; seed < 10; seed++) {
 *   const { violation } = await simulate({ seed, ...counter });
 *   if (violation !== undefined) throw violation;
 * }
 * ```
 */
export function simulated<Command = Uint8Array>(
  options: SimulatedOptions<Command>,
): Required<Pick<SimulationOptions, "stateMachine" | "workload">> {
  const { machine, commands, next } = options;
  const workload: Workload<Command> = {
    next: (chance) => ({
      kind: chance.hits(READS_PER_MILLE) ? "read" : "write",
      input: next(chance),
    }),
    encode: (command) => commands?.encode(command) ?? (command as Uint8Array).slice(),
    read: () => undefined,
    output: (result) => result,
  };
  return {
    stateMachine: () => new Simulated(machine(), commands),
    workload: () => workload as Workload,
  };
}

/** A state machine of three methods under simulation. */
class Simulated implements SimStateMachine {
  readonly #machine: StateMachine<unknown>;
  readonly #applied: MemoryMachine;
  #lastApplied = 0;

  constructor(machine: StateMachine<unknown>, commands: Codec | undefined) {
    this.#machine = machine;
    this.#applied = new MemoryMachine(machine, commands);
  }

  apply({ commands, lastApplied }: Parameters<SimStateMachine["apply"]>[0]): unknown[] {
    this.#lastApplied = lastApplied;
    const results = this.#applied.apply({ commands, lastApplied }) as unknown[];
    return results.map((one) => one instanceof ApplyError ? { refused: one.message } : one ?? null);
  }

  lastApplied(): number {
    return this.#lastApplied;
  }

  save(): Uint8Array {
    const state = this.#machine.snapshot();
    if (state instanceof Uint8Array) return state.slice();
    if (Symbol.iterator in state) return Uint8Array.from(Buffer.concat([...state]));
    throw new ConfigError("snapshot() must be synchronous to be simulated");
  }

  load(bytes: Uint8Array, lastApplied: number): void {
    this.#machine.restore(bytes.slice());
    this.#lastApplied = lastApplied;
  }

  digest(): number {
    return hashBytes(this.save());
  }
}
