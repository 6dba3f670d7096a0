/**
 * An in-process cluster for testing applications. See `docs/library/testing.md`.
 *
 * @module
 */

export {
  type MemberContext,
  TestCluster,
  type TestClusterOptions,
  type TestMachine,
  type TestMember,
} from "./cluster.ts";
