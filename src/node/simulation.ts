/**
 * What the simulator drives a node by, besides what everybody may use: the parts of a node, with a clock, a
 * source of chance, a disk and a network of its own.
 *
 * @module
 */

export { type CheckedNodeOptions, checkNodeOptions } from "./region/resolved_options.ts";
export { encodeChangeContext } from "./common/member_list.ts";
export { createParts, endParts, type NodeParts, openRegions, startTicking } from "./assembly.ts";
export { encodeRows, takeRows } from "./sessions/rows.ts";
export { MemorySnapshotStore } from "./snapshots/memory_store.ts";
export type { SnapshotWriter, StoredSnapshot, StoredSnapshots } from "./snapshots/store.ts";
