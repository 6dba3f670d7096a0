/**
 * Streams a backup of a running node. An in-memory state machine is read from its stored snapshot,
 * so that a slow consumer does not pause applies.
 *
 * @module
 */

import { abortable } from "../../base/abortable.ts";
import { errorMessage } from "../../base/error_message.ts";
import type { SnapshotChunks } from "../../base/snapshot_chunks.ts";
import { CancelledError, TimedOutError } from "../contract/errors.ts";
import type { BackupOptions } from "../contract/options.ts";
import type { Region } from "../region/region.ts";
import { BackupError } from "../../storage/backup_error.ts";
import { backupChunks } from "../../storage/backup_format.ts";
import type { BootstrapCoordinator } from "../bootstrap/coordinator.ts";
import type { NodeContext } from "../context/node_context.ts";
import type { Calls } from "./calls.ts";
import { snapshotMembers } from "../../base/members.ts";

/** Interval between attempts while a region cannot take a snapshot. */
const POLL_MS = 20;

/** The parts of a node that a backup uses. */
export interface BackupDeps extends NodeContext {
  readonly bootstrap: BootstrapCoordinator;
  readonly calls: Calls;
}

/** Implements `Node.backup`. The stream lets `saveBackup` recycle the state machine's chunks. */
export function streamBackup(
  deps: BackupDeps,
  options: BackupOptions,
  encode: typeof backupChunks = backupChunks,
): AsyncGenerator<Uint8Array, void> & SnapshotChunks {
  const owners = new WeakMap<Uint8Array, SnapshotChunks>();
  const recycle = (chunk: Uint8Array) => owners.get(chunk)?.recycle?.(chunk);
  return Object.assign(generateBackup(deps, options, owners, encode), { recycle });
}

async function* generateBackup(
  { calls, clock, bootstrap }: BackupDeps,
  options: BackupOptions,
  owners: WeakMap<Uint8Array, SnapshotChunks>,
  encode: typeof backupChunks,
): AsyncGenerator<Uint8Array, void> {
  const { signal } = options;
  const cancelled = () => new CancelledError("backup", false, { cause: signal?.reason });
  /** Returns the region, or throws if the backup was cancelled or the node has stopped. */
  const active = (): Region => {
    if (signal?.aborted) throw cancelled();
    return calls.region(options.regionId);
  };
  let deadline = calls.deadline(options);
  active();
  if (!bootstrap.isComplete) await bootstrap.wait("backup", deadline, signal);
  if (!options.stale) {
    const wasApplying = active().isApplying;
    await calls.read(options).catch(async (error) => {
      if (!(error instanceof TimedOutError) || options.timeoutMs !== undefined) throw error;
      if (!wasApplying && !active().isApplying) throw error;
      // A long entry must not fail a scheduled backup. The lack of a quorum still does.
      await calls.read({ ...options, waitForApply: false });
      await calls.read({ ...options, timeoutMs: Infinity });
      deadline = calls.deadline(options);
    });
  }
  const region = active();
  const { regionId, stateMachine, retention } = region;
  const index = stateMachine.lastApplied();
  active().snapshotFailures.skipBackoff();
  let snapshot: ReturnType<Region["openSnapshot"]>;
  while ((snapshot = active().openSnapshot(index)) === undefined) {
    if (retention?.saving !== undefined) {
      const failure = await abortable(retention.saving, signal, cancelled);
      if (failure === undefined) continue;
      active();
      const text = `cannot take a snapshot: ${errorMessage(failure.cause)}`;
      throw new BackupError("BACKUP", text, failure);
    }
    if (clock.now() >= deadline) {
      throw new TimedOutError("backup", false, "this member is still catching up: use another");
    }
    await new Promise<void>((resolve) => clock.after(POLL_MS, resolve));
  }
  const description = {
    ...region.describeBackup(),
    index: snapshot.metadata.index,
    term: snapshot.metadata.term,
    regionId,
    versions: snapshotMembers(snapshot.metadata)?.upgrades?.at(-1)?.versions,
  };
  const state = closedOnAbort(snapshot.chunks, signal);
  const chunks = encode(description, state);
  const { installs } = region;
  try {
    for (let isHeader = true;; isHeader = false) {
      const next = await abortable(chunks.next(), signal, cancelled);
      // An abort closes the snapshot, which then ends early without an error. Without this check,
      // the truncated backup would get a valid checksum.
      active();
      if (next.done === true) return;
      if (!isHeader && !next.value.isEnd) owners.set(next.value.bytes, snapshot.chunks);
      yield next.value.bytes;
      active();
    }
  } catch (cause) {
    if (active().installs === installs) throw cause;
    const text = "this member installed a snapshot during the backup: retry it";
    throw new BackupError("BACKUP_INTERRUPTED", text, { cause });
  } finally {
    if (!signal?.aborted) await chunks.return(undefined);
  }
}

/** Closes a snapshot as soon as `signal` aborts, because the consumer may never read again. */
function closedOnAbort(
  chunks: AsyncIterable<Uint8Array>,
  signal: AbortSignal | undefined,
): AsyncIterable<Uint8Array> {
  const iterator = chunks[Symbol.asyncIterator]();
  let isOpen = true;
  const close = async (): Promise<IteratorResult<Uint8Array>> => {
    signal?.removeEventListener("abort", abort);
    if (isOpen) {
      isOpen = false;
      await iterator.return?.();
    }
    return { done: true, value: undefined };
  };
  const abort = (): void => void close().catch(() => {});
  if (signal?.aborted) abort();
  else signal?.addEventListener("abort", abort);
  const next = () => isOpen ? iterator.next() : close();
  return { [Symbol.asyncIterator]: () => ({ next, return: close }) };
}
