/**
 * Conformance suite for custom storage implementations. It tests each guarantee of the storage
 * contract and works with any test runner.
 *
 * The public entry point, `src/api/storage_conformance.ts`, documents its use.
 *
 * @module
 */

import type { ConformanceCase } from "../../base/conformance_case.ts";
import { APPEND_CASES } from "./append_cases.ts";
import { type Cases, type ConformanceOptions, Scenario, type StorageFactory } from "./harness.ts";
import { DISK_CASES, NODE_CASES } from "./node_cases.ts";
import { READ_CASES } from "./read_cases.ts";
import { SNAPSHOT_CASES } from "./snapshot_cases.ts";
import { SNAPSHOT_STORE_CASES } from "./snapshot_store_cases.ts";

export type { ConformanceCase };
export { ConformanceError, type ConformanceOptions, type StorageUnderTest } from "./harness.ts";

/**
 * Returns all conformance cases. Each case calls `makeStorage` for its own storage. Cases that need
 * an unsupported capability have `skip` set, and reject if they are run anyway.
 */
export function storageConformance(
  makeStorage: StorageFactory,
  options: ConformanceOptions = {},
): ConformanceCase[] {
  const { canBreakDisk = true } = options;
  const bind = (cases: Cases, skip: string | false): ConformanceCase[] =>
    Object.entries(cases).map(([name, check]) => (
      { name, skip, run: () => Scenario.run(makeStorage, check) }
    ));
  return [
    ...bind({ ...APPEND_CASES, ...READ_CASES, ...SNAPSHOT_CASES, ...NODE_CASES }, false),
    ...bind(SNAPSHOT_STORE_CASES, false),
    ...bind(DISK_CASES, !canBreakDisk && "the storage does not support fault injection"),
  ];
}
