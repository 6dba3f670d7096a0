/**
 * Test tiers. `test` from `node:test` defines a test of the default tier, which must not start a
 * process or run a Raft node on the system clock. The functions here define the others.
 *
 * Import them in the test file itself: `scripts/test.ts` looks for their names there. A runtime's
 * own test command runs every tier.
 *
 * @module
 */

import process from "node:process";
import { test, type TestContext, type TestOptions } from "node:test";

type Body = (context: TestContext) => void | Promise<void>;

interface DefineTest {
  (name: string, body: Body): void;
  (name: string, options: TestOptions, body: Body): void;
}

/** A run of one tier includes the tiers before it. */
export type Tier = "default" | "integration" | "full";

const TIER = (process.env.FLAREDB_TEST_TIER ?? "full") as Tier;

/** Whether this run includes the full tier. Guards hooks that only its tests need. */
export const FULL_TIER: boolean = TIER === "full";

/** Defines the one test with real processes that every run includes. */
export const smokeTest: DefineTest = test;

/**
 * Defines a test that needs a process, a Raft node on the system clock, a code generator or forced
 * garbage collection. End-to-end tests of the simulator and the SQLite runs of shared suites also
 * belong here. `deno task test --integration` includes it.
 */
export const integrationTest: DefineTest = TIER === "default" ? () => {} : test;

/** Defines a long scenario, sweep or load test. `deno task test --full` includes it. */
export const fullTest: DefineTest = FULL_TIER ? test : () => {};
