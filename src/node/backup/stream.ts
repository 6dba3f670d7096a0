/**
 * Streams a backup of a running node. An in-memory state machine is read from its stored snapshot,
 * so that a slow consumer does not pause applies.
 *
 * @module
 */

import { errorMessage } from "../../base/error_message.ts";
import type { NodeComponents } from "../assembly.ts";
import { formatOf } from "../bootstrap/initial_state.ts";
import { CancelledError, TimedOutError } from "../contract/errors.ts";
import type { BackupOptions } from "../contract/options.ts";
import type { Region } from "../region/region.ts";
import { BackupError } from "./errors.ts";
import { backupChunks } from "./format.ts";

/** Interval between attempts while a region cannot take a snapshot. */
const POLL_MS = 20;

/** Implements `Node.backup`. */
export async function* streamBackup(
  { calls, clock, bootstrap, options: { storage } }: NodeComponents,
  options: BackupOptions,
): AsyncGenerator<Uint8Array, void> {
  const { signal } = options;
  /** Returns the region, or throws if the backup was cancelled or the node has stopped. */
  const active = (): Region => {
    if (signal?.aborted) throw new CancelledError("backup", false, { cause: signal.reason });
    return calls.region(options.regionId);
  };
  const deadline = calls.deadline(options);
  active();
  if (!bootstrap.isComplete) await bootstrap.wait("backup", deadline, signal);
  if (!options.stale) await calls.read(options);
  const { regionId, stateMachine, retention, sessions } = active();
  const index = stateMachine.lastApplied();
  let snapshot: ReturnType<Region["openSnapshot"]>;
  while ((snapshot = active().openSnapshot(index)) === undefined) {
    if (retention?.saving !== undefined) {
      const failure = await retention.saving;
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
    clusterId: storage.identity.clusterId,
    index: snapshot.metadata.index,
    regionId,
    format: formatOf(stateMachine),
    hasSessions: sessions?.wasUsed ?? false,
  };
  for await (const { bytes } of backupChunks(description, snapshot.chunks)) {
    yield bytes;
    active();
  }
}
