/**
 * Node internals exported for the simulator, which supplies its own clock, randomness, disk and
 * network.
 *
 * @module
 */

export { type CheckedNodeOptions, checkNodeOptions } from "./region/resolved_options.ts";
export { encodeChangeContext } from "./common/member_list.ts";
export { createComponents, type NodeComponents, startTicking, stopComponents } from "./assembly.ts";
export { encodeRows, takeRows } from "./sessions/rows.ts";
export { MemorySnapshotStore } from "./snapshots/memory_store.ts";
export type { SnapshotWriter, StoredSnapshot, StoredSnapshots } from "./snapshots/store.ts";
