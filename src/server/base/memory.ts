/**
 * Scales memory budgets to the memory that the process may use.
 *
 * @module
 */

import { totalmem } from "node:os";
import process from "node:process";
import { getHeapStatistics } from "node:v8";

const MIB = 2 ** 20;

/** Available memory at which budgets have their full size. */
const FULL_BYTES = 2048 * MIB;

/** Available memory below which budgets stop shrinking, so that the largest request still fits. */
const AVAILABLE_BYTES_MIN = 128 * MIB;

/** Upper bound of V8's young generation, which the heap limit includes but which retains no data. */
let youngGenerationBytes = 192 * MIB;

let detectedBytes: number | undefined;

/** Records the `--max-semi-space-size` of this process. Must precede the first budget. */
export function declareSemiSpace(mebibytes: number): void {
  // Two semi-spaces, and as much again as one for large objects.
  youngGenerationBytes = 3 * mebibytes * MIB;
}

/** Returns the smaller of the JavaScript heap limit and half of the cgroup memory limit. */
function availableMemory(): number {
  // Bun has no heap limit: the value that it reports follows the current heap size.
  const heap = process.versions.bun === undefined
    ? getHeapStatistics().heap_size_limit - youngGenerationBytes
    : Infinity;
  // The other half is left for the runtime and for garbage that has not been collected yet.
  return Math.min(heap, cgroupLimit() / 2);
}

function cgroupLimit(): number {
  try {
    return process.constrainedMemory() || Infinity;
  } catch {
    // Deno may lack the permission to read the cgroup limit.
    return Infinity;
  }
}

/** Returns the smaller of the machine's memory and the cgroup limit, or `Infinity` if unknown. */
export function processMemory(): number {
  // Without this permission, Deno would prompt or throw.
  const permission = { name: "sys", kind: "systemMemoryInfo" };
  const state = (globalThis as unknown as DenoGlobals).Deno?.permissions.querySync(permission)
    .state;
  const machine = state === undefined || state === "granted" ? totalmem() : 0;
  return Math.min(cgroupLimit(), machine || Infinity);
}

interface DenoGlobals {
  readonly Deno?: { readonly permissions: { querySync(permission: object): { state: string } } };
}

/** Returns `fullBytes`, reduced proportionally if less than 2 GiB of memory is available. */
export function memoryBudget(
  fullBytes: number,
  availableBytes: number = detectedBytes ??= availableMemory(),
): number {
  const scale = Math.min(1, Math.max(availableBytes, AVAILABLE_BYTES_MIN) / FULL_BYTES);
  return Math.ceil(fullBytes * scale);
}
