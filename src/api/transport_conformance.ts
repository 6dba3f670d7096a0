/**
 * Conformance suite for custom transports. It tests the transport contract and works with any test
 * runner:
 *
 * ```ts ignore
 * import { test } from "node:test";
 * import { transportConformance } from "@flaredb/raft/transport/conformance";
 *
 * for (const { name, skip, run } of transportConformance(makeMyNetwork)) test(name, { skip }, run);
 * ```
 *
 * @module
 */

export { transportConformance } from "../transport/conformance/mod.ts";

export type * from "./types/transport.ts";
export type { ConformanceCase, NetworkUnderTest } from "../transport/conformance/mod.ts";
export type { TransportCounters } from "../transport/mod.ts";
