/**
 * Minimizes a failing run while it still violates the same invariant, by reducing faults, steps,
 * optional features, nodes and clients.
 *
 * @module
 */

import type { Environment } from "../../../src/sim/world/environment.ts";
import {
  simulate,
  type SimulationOptions,
  type SimulationResult,
} from "../../../src/sim/simulation.ts";

/** A minimized failing run. */
export interface ShrinkResult {
  /** Minimized simulation options that still reproduce the failure. */
  readonly options: SimulationOptions;
  /** Result of running the minimized options. */
  readonly result: SimulationResult;
  /** Number of simulations run while shrinking. */
  readonly runs: number;
}

/** Default limit on simulations run by `shrink`. */
export const SHRINK_RUNS_MAX = 500;

const SIMPLIFICATIONS: readonly Partial<Environment>[] = [
  { lossPerMille: 0 },
  { duplicatePerMille: 0 },
  { inOrder: true },
  { turnMaxUs: 0 },
  { batched: true },
  { limits: {} },
  { encodesMessages: false },
  { usesSessions: false },
  { sessionLimits: null },
];

/**
 * Minimizes a failing run. Returns undefined if the run passes.
 *
 * @param runsMax Maximum number of simulations to run.
 */
export async function shrink(
  options: SimulationOptions,
  runsMax: number = SHRINK_RUNS_MAX,
): Promise<ShrinkResult | undefined> {
  const result = await simulate(options);
  if (result.violation === undefined) return undefined;
  return await new Shrinker(options, result, runsMax).run();
}

class Shrinker {
  #options: SimulationOptions;
  #result: SimulationResult;
  #runs = 1;
  readonly #runsMax: number;
  /** Length of the original run. A simpler world can take longer to fail. */
  readonly #stepsMax: number;

  constructor(options: SimulationOptions, result: SimulationResult, runsMax: number) {
    this.#options = options;
    this.#result = result;
    this.#runsMax = runsMax;
    this.#stepsMax = result.steps;
  }

  async run(): Promise<ShrinkResult> {
    await this.#shortenSteps();
    await this.#dropFaults();
    for (const simplification of SIMPLIFICATIONS) {
      await this.#try({ environment: { ...this.#options.environment, ...simplification } });
    }
    if ((this.#options.regions ?? 1) > 1) await this.#try({ regions: 1 });
    if ((this.#options.nodes ?? 3) > 3) await this.#try({ nodes: 3 });
    for (let clients = (this.#options.clients ?? 4) - 1; clients >= 0; clients--) {
      await this.#try({ clients });
    }
    await this.#dropFaults();
    await this.#shortenSteps();
    return { options: this.#options, result: this.#result, runs: this.#runs };
  }

  /** Tries changed options and adopts them if the same invariant still fails. */
  async #try(change: Partial<SimulationOptions>): Promise<boolean> {
    if (this.#runs >= this.#runsMax) return false;
    this.#runs++;
    const options = { ...this.#options, ...change };
    const result = await simulate(options);
    if (result.violation?.invariant !== this.#result.violation!.invariant) return false;
    if (result.steps > this.#stepsMax) return false;
    this.#options = options;
    this.#result = result;
    return true;
  }

  async #shortenSteps(): Promise<void> {
    let step = this.#options.steps ?? this.#result.steps;
    if (this.#result.steps < step) {
      await this.#try({ steps: this.#result.steps });
      step = this.#result.steps;
    }
    for (let cut = step >> 1; cut >= 8; cut >>= 1) {
      while (step - cut > 0 && await this.#try({ steps: step - cut })) step -= cut;
    }
  }

  /** Removes unnecessary faults in progressively smaller groups (delta debugging). */
  async #dropFaults(): Promise<void> {
    let numbers = this.#result.faults.map((fault) => fault.number);
    if (numbers.length > 0 && await this.#withOnly([])) return;
    for (let size = numbers.length >> 1; size >= 1; size >>= 1) {
      for (let start = 0; start < numbers.length;) {
        const rest = [...numbers.slice(0, start), ...numbers.slice(start + size)];
        if (await this.#withOnly(rest)) numbers = rest;
        else start += size;
      }
    }
  }

  #withOnly(only: readonly number[]): Promise<boolean> {
    return this.#try({ faults: { ...this.#options.faults, only } });
  }
}
