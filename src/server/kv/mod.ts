/**
 * The MVCC key-value store: a replicated state machine on SQLite with etcd v3 semantics. Also
 * exports the request and result types and the command codec.
 *
 * @module
 */

export * from "./model/caller.ts";
export * from "./model/command_codec.ts";
export * from "./store/kv_store.ts";
export * from "./model/mod.ts";
export { IGNORE_VALUE_BYTES_DEFAULT } from "./model/limits.ts";
export { createStore, readStore, type StoreState } from "./snapshot/contents.ts";
export type { KvStoreOptions } from "./store/options.ts";
export { isReadOnly } from "./mvcc/transaction_reads.ts";
export type { ReportCorruption } from "./verify/consistency.ts";
export type { WatchLimits } from "./watch/dispatcher.ts";
export type { LargeRevision, Watch, WatchRequest, WatchSink } from "./watch/watcher.ts";
export type { KvEvent } from "./mvcc/event_reader.ts";
export { isPlainRange } from "./mvcc/range.ts";
export type { EncodedPairs, RangeChunks, RangeSize } from "./store/range_chunks.ts";
export { type Privilege, StoreView } from "./store/view.ts";
export { type IncrementalRead, PAIR_BYTES } from "./mvcc/range_cursor.ts";
export { type StoreReport, verifyStore } from "./verify/verify.ts";
export type { StoreCounts } from "./store/counts.ts";
export { findRange, type KeyRange, mergeRanges, rangeOf } from "./model/key_range.ts";
