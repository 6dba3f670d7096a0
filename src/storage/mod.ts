/**
 * The Raft storage contract and its in-memory implementation. See `sqlite/mod.ts` for durable
 * storage, and `conformance/mod.ts` for testing a custom implementation.
 *
 * @module
 */

export * from "./contract.ts";
export * from "./errors.ts";
export * from "./memory.ts";
export * from "./snapshot_store.ts";
