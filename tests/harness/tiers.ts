/** Test tiers: `test` defines a test of the fast tier, `fullTest` one of the full tier. */

import process from "node:process";
import { test, type TestContext, type TestOptions } from "node:test";

type Body = (context: TestContext) => void | Promise<void>;

/** Whether this run includes the full tier. Guards hooks that only slow tests need. */
export const FULL_TIER: boolean = process.env.FLAREDB_TEST_TIER !== "fast";

/**
 * Defines a slow test. `deno task test` omits it unless `--full` is given; a runtime's own test
 * command runs it.
 */
export const fullTest: {
  (name: string, body: Body): void;
  (name: string, options: TestOptions, body: Body): void;
} = FULL_TIER ? test : () => {};
