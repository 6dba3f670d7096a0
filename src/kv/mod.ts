/**
 * The multi-version key-value store: a replicated state machine on SQLite with the semantics of the
 * etcd v3 store, its requests and results, and the codec of its commands.
 *
 * @module
 */

export * from "./caller.ts";
export * from "./command_codec.ts";
export * from "./kv_store.ts";
export * from "./messages.ts";
export type { KvStoreOptions } from "./store_options.ts";
export { holdsPut, isReadOnly } from "./transaction_reads.ts";
export type { ReportDamage } from "./check.ts";
export type { WatchLimits } from "./watch_hub.ts";
export type { Watch, WatchRequest, WatchSink } from "./watcher.ts";
export type { KvEvent } from "./event_reader.ts";
export { isPlainRange } from "./range.ts";
export type { RangeParts } from "./range_parts.ts";
export { type Standing, StoreView } from "./store_view.ts";
export type { Reading } from "./reading.ts";
export { type StoreReport, verifyStore } from "./verify.ts";
