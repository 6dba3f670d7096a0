/**
 * `Maintenance.Snapshot`: streams a backup of the local store at the client's rate. It can keep
 * the store's write-ahead log and the Raft log from shrinking, so stalled streams are aborted.
 *
 * @module
 */

import { clearInterval, setInterval } from "node:timers";
import { setImmediate as nextTurn } from "node:timers/promises";
import { type BackupChunk, backupChunks, freeBytes } from "../../../api/internal.ts";
import { CallRejection, GrpcStatus, type StreamCall } from "../../client_port/mod.ts";
import type { MemberHandlers } from "../member/handlers.ts";
import { RAW } from "../rpc/grpc_methods.ts";
import type { StoreView } from "../../kv/mod.ts";
import { METHODS, type RequestOf } from "../protocol/methods.ts";
import { type LogLimit, Slots, SnapshotMonitor } from "./snapshot_deadline.ts";
import { type CheckedServerOptions, type MemberOptions, STORAGE_VERSION } from "../options.ts";

type SnapshotCall = StreamCall<RequestOf<"snapshot">, Uint8Array>;

/** A backup to stream to one client. */
export interface BackupSource {
  readonly chunks: AsyncIterable<BackupChunk>;
  /** Approximate size of the backup, for progress reports. */
  readonly estimatedBytes: number;
  /** Returns the size of the write-ahead log that grows while the backup is open. */
  readonly logBytes: () => number;
  /** Configured limit on that size, and the option that sets it. */
  readonly logLimit?: LogLimit;
  /** Recycles the buffer of a chunk that has been sent. */
  readonly recycle?: (bytes: Uint8Array) => void;
}

/** Opens a backup of the key-value store through a caller's view. */
export function storeBackup(
  { store, node, clusterId, backupWalBytesMax }: CheckedServerOptions,
  view: StoreView,
): BackupSource {
  const description = {
    clusterId,
    index: store.lastApplied(),
    regionId: 1,
    format: "kv",
    hasSessions: true,
    ...node.lineage?.(store.lastApplied()),
  };
  const snapshot = view.snapshot();
  return {
    chunks: backupChunks(description, snapshot),
    recycle: (bytes) => snapshot.recycle?.(bytes),
    estimatedBytes: store.size().inUseBytes,
    logBytes: () => store.logBytes(),
    logLimit: { bytes: backupWalBytesMax, option: "--max-backup-wal-bytes (backupWalBytesMax)" },
  };
}

/** Registers `Maintenance.Snapshot`. `regionId` is 0 if the request names no region. */
export function addSnapshotMethod(
  handlers: MemberHandlers,
  open: (call: SnapshotCall, regionId: number) => BackupSource,
): void {
  const slots = new Slots();
  handlers.addStream({ ...METHODS.snapshot, response: RAW }, async ({ regionId }, call) => {
    if (!await slots.take(call.signal)) return;
    try {
      await serveSnapshot(call, handlers.options, open(call, regionId), slots);
    } finally {
      slots.release();
    }
  });
}

async function serveSnapshot(
  call: SnapshotCall,
  { snapshotStallMs, logger }: MemberOptions,
  { chunks, estimatedBytes, logBytes, logLimit, recycle }: BackupSource,
  slots: Slots,
): Promise<void> {
  const monitor = new SnapshotMonitor(logBytes, performance.now(), logLimit);
  const abort = (reason: string): never => {
    logger.warn(`aborted the snapshot for ${call.peer} after ${sentBytes} bytes: ${reason}`);
    const details = `snapshot aborted: ${reason}`;
    throw new CallRejection({ code: GrpcStatus.ABORTED, details });
  };
  let sentBytes = 0;
  // Any exit from this loop closes the store snapshot and releases its resources.
  for await (const { bytes, isEnd } of chunks) {
    if (call.signal.aborted) return;
    sentBytes += bytes.length;
    // Estimate the remainder from the database size, but report 0 only at the end: some clients
    // read until `remainingBytes` is 0 and then expect the checksum.
    const remainingBytes = isEnd ? 0 : Math.max(1, estimatedBytes - sentBytes);
    // The response has no header, because its revision would be meaningless.
    const response = { remainingBytes, blob: bytes, version: STORAGE_VERSION };
    const encoded = METHODS.snapshot.response.encode(response);
    const drained = call.send(encoded);
    // `send` has copied the message. Garbage of this size would cause frequent full collections.
    freeBytes(encoded);
    recycle?.(bytes);
    if (drained !== undefined && await isStalled(drained, snapshotStallMs)) {
      abort(`the client read nothing for ${snapshotStallMs} ms`);
    }
    const tooSlow = monitor.record(sentBytes, performance.now(), slots.isContended);
    if (tooSlow !== undefined) abort(tooSlow);
    await nextTurn();
  }
}

/**
 * Number of timer ticks that make up the stall timeout. A pause of the server process then costs
 * the client only one tick.
 */
const STALL_TICKS = 4;

/** Resolves with true if `drained` is still pending after `stallMs`. */
function isStalled(drained: Promise<void>, stallMs: number): Promise<boolean> {
  return new Promise((resolve) => {
    let ticks = 0;
    const end = (stalled: boolean): void => {
      clearInterval(timer);
      resolve(stalled);
    };
    const timer = setInterval(() => {
      ticks++;
      if (ticks === STALL_TICKS) end(true);
    }, stallMs / STALL_TICKS);
    void drained.then(() => end(false));
  });
}
