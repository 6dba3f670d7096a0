/**
 * One simulation of a service: a production state machine with its own clients and checks.
 *
 * @module
 */

import type { InvariantViolation } from "../../../src/sim/errors.ts";
import type { InjectedFault } from "../../../src/sim/faults/faults.ts";

/** Options for one run. */
export interface ServiceRunOptions {
  /** An integer from 0 to 2^53-1. */
  readonly seed: number;
  /** Injects only the faults with these numbers. */
  readonly only?: readonly number[];
  /** Receives a readable trace. */
  readonly trace?: (line: string) => void;
}

/** The result of one run. */
export interface ServiceRunResult {
  /** The violated invariant, or undefined if the run passed. */
  readonly violation: InvariantViolation | undefined;
  /** Hash of all events in the run. */
  readonly traceHash: string;
  readonly steps: number;
  /** Occurrences of the service's events. */
  readonly counts: Readonly<Partial<Record<string, number>>>;
  readonly faults: readonly InjectedFault[];
}
