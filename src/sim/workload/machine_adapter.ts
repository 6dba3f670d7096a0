/**
 * Adapts an application `StateMachine` for the simulator. Commands and rejections are handled as on
 * a real node, and replicas are compared by their snapshots.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { checkOptionNames, type OptionNames } from "../../base/option_names.ts";
import { ApplyError, type Codec, MemoryMachine, type StateMachine } from "../../node/mod.ts";
import { ConfigError } from "../../raft/mod.ts";
import type { RandomStream } from "../world/random.ts";
import type { SimStateMachine, Workload } from "./machine.ts";
import type { SimulationOptions } from "../simulation.ts";
import { hashBytes } from "../world/trace.ts";

/** Per-mille probability that a client operation is a read. */
const READS_PER_MILLE = 300;

/**
 * Options for `simulated`.
 *
 * @typeParam Command The state machine's command type.
 */
export interface SimulatedOptions<Command = Uint8Array> {
  /**
   * Creates an empty state machine. `snapshot` must be synchronous and return equal bytes for equal
   * states.
   */
  readonly machine: () => StateMachine<Command>;
  /**
   * Command codec, as for `open`.
   *
   * @default commands must be `Uint8Array`s
   */
  readonly commands?: Codec<Command>;
  /**
   * Generates a client's next command. Must use no randomness but `random`, so runs are
   * reproducible.
   */
  readonly next: (random: RandomStream) => Command;
}

const OPTION_NAMES: OptionNames<SimulatedOptions> = { machine: true, commands: true, next: true };

/**
 * Returns `simulate` options that test a state machine written for `open`. A run fails if replicas
 * differ in state or results, a snapshot restores incomplete state, or a command is lost or applied
 * twice.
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
 *   next: (random) => Uint8Array.of(random.below(10)),
 * });
 * for (let seed = 0; seed < 10; seed++) {
 *   const { violation } = await simulate({ seed, ...counter });
 *   if (violation !== undefined) throw violation;
 * }
 * ```
 */
export function simulated<Command = Uint8Array>(
  options: SimulatedOptions<Command>,
): Required<Pick<SimulationOptions, "machine" | "workload">> {
  checkOptionNames(options, OPTION_NAMES);
  const { machine, commands, next } = options;
  const workload = commandWorkload(next, commands);
  return {
    machine: () => new MachineAdapter(machine(), commands),
    workload: () => workload,
  };
}

/** Returns a workload of generated commands and of reads that are not checked against a model. */
export function commandWorkload<Command>(
  next: (random: RandomStream) => Command,
  commands: Codec<Command> | undefined,
): Workload {
  const workload: Workload<Command> = {
    next: (random) => ({
      kind: random.hits(READS_PER_MILLE) ? "read" : "write",
      input: next(random),
    }),
    encode(command) {
      if (commands !== undefined) return commands.encode(command);
      if (command instanceof Uint8Array) return command.slice();
      throw new ConfigError(
        `next() must return a Uint8Array unless commands is set: it returned a ${typeof command}`,
      );
    },
    read: () => undefined,
    output: (result) => result,
  };
  return workload as Workload;
}

/** Converts a command's result to plain data that can be compared and cached as JSON. */
export function plainResult(result: unknown): unknown {
  return result instanceof ApplyError ? { refused: result.message } : result ?? null;
}

/** Adapts a `StateMachine` to `SimStateMachine`. */
class MachineAdapter implements SimStateMachine {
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
    return results.map(plainResult);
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
