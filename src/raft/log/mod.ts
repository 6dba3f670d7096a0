/**
 * The Raft log: stable storage plus the unstable in-memory tail.
 *
 * @module
 */

export * from "./raft_log.ts";
export * from "./unstable.ts";
