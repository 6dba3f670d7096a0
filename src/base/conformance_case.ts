/**
 * The test case type of the published conformance suites.
 *
 * @module
 */

/** A test of one guarantee of the storage or transport contract. */
export interface ConformanceCase {
  /** Test name, which states the guarantee. */
  readonly name: string;
  /** Reason to skip the case on this implementation, or false. Pass it to the test runner. */
  readonly skip: string | false;
  /** Runs the case. Rejects if the implementation violates the guarantee. */
  run(): Promise<void>;
}
