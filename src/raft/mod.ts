/**
 * The consensus core: Raft as a deterministic state machine with no I/O, clock or randomness of its
 * own. It runs in any ECMAScript runtime.
 *
 * The public entry point, `src/api/raft.ts`, documents its use.
 *
 * @module
 */

export * from "./types.ts";
export * from "./errors.ts";
export * from "./storage.ts";
export * from "./config.ts";
export * from "./logger.ts";
export * from "./events.ts";
export * from "./ready.ts";
export type { BasicStatus, ReplicationStatus, Status } from "./status.ts";
export { entriesSize, entrySize } from "./size.ts";
export { type Proposal, RawNode } from "./raw_node.ts";
export * from "./membership/changer.ts";
export * from "./membership/codec.ts";
export * from "./membership/restore.ts";
export * from "./option_table.ts";
export * from "./quorum/joint.ts";
export * from "./quorum/majority.ts";
export { Inflights } from "./replication/inflights.ts";
export { ReplicationState } from "./replication/replication_state.ts";
