/**
 * Conformance suite for custom storage implementations. It tests each guarantee of the storage
 * contract and works with any test runner:
 *
 * ```ts ignore
 * import { test } from "node:test";
 * import { storageConformance } from "@flaredb/raft/storage/conformance";
 *
 * for (const { name, skip, run } of storageConformance(makeMyStorage)) test(name, { skip }, run);
 * ```
 *
 * @module
 */

export { storageConformance } from "../storage/conformance/mod.ts";

export type * from "./types/storage.ts";
export type {
  ConformanceCase,
  ConformanceOptions,
  StorageUnderTest,
} from "../storage/conformance/mod.ts";
