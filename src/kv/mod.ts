/**
 * The multi-version key-value store: a replicated state machine on SQLite with the semantics of the
 * etcd v3 store, its requests and results, and the codec of its commands.
 *
 * @module
 */

export * from "./model/caller.ts";
export * from "./model/command_codec.ts";
export * from "./store/kv_store.ts";
export * from "./model/mod.ts";
export type { KvStoreOptions } from "./store/options.ts";
export { holdsPut, isReadOnly } from "./mvcc/transaction_reads.ts";
export type { ReportDamage } from "./verify/consistency.ts";
export type { WatchLimits } from "./watch/dispatcher.ts";
export type { Watch, WatchRequest, WatchSink } from "./watch/watcher.ts";
export type { KvEvent } from "./mvcc/event_reader.ts";
export { isPlainRange } from "./mvcc/range.ts";
export type { RangeParts } from "./store/range_chunks.ts";
export { type Standing, StoreView } from "./store/view.ts";
export type { Reading } from "./mvcc/range_cursor.ts";
export { type StoreReport, verifyStore } from "./verify/verify.ts";
