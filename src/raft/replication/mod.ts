/**
 * Per-peer replication progress, tracked by the leader and used by the logic in `roles/`.
 *
 * @module
 */

export * from "./inflights.ts";
export * from "./replication_state.ts";
export * from "./tracker.ts";
