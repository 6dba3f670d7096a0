/**
 * Snapshot transfer on the in-memory network, at one chunk per round. A partition or a closed node
 * fails the transfer; it is never resumed.
 *
 * @module
 */

import type {
  SnapshotChunks,
  SnapshotOutcome,
  SnapshotSink,
  SnapshotTransfer,
} from "./contract.ts";
import { abortable } from "../base/abortable.ts";
import { errorMessage } from "../base/error_message.ts";

/** The network operations that a snapshot transfer needs. */
export interface MemoryPath {
  /** Schedules `step` for the network's next delivery round. */
  later(step: () => void): void;
  /** Returns the reason why the receiver is unreachable, if it is. */
  linkError(): string | undefined;
  /** Offers the snapshot to the receiver. Returns a sink or a rejection reason. */
  offer(): SnapshotSink | string;
  /** Called after each chunk is stored. */
  onStored(bytes: number): void;
}

/** Starts a snapshot transfer on the in-memory network. */
export function transferSnapshot(path: MemoryPath, chunks: SnapshotChunks): SnapshotTransfer {
  const source = chunks[Symbol.asyncIterator]();
  const aborted = new AbortController();
  const { signal } = aborted;
  let storedBytes = 0;
  let sink: SnapshotSink | undefined;

  /** An abort interrupts only these waits and not a write, because sink calls must not overlap. */
  const waitFor = <T>(event: Promise<T>) => abortable(event, signal, () => signal.reason);
  const nextRound = () => waitFor(new Promise<void>((resolve) => path.later(resolve)));
  const checkLink = (): void => {
    signal.throwIfAborted();
    const linkError = path.linkError();
    if (linkError !== undefined) throw new Error(linkError);
  };

  const run = async (): Promise<SnapshotOutcome> => {
    await nextRound();
    checkLink();
    const offered = path.offer();
    if (typeof offered === "string") throw new Error(offered);
    sink = offered;
    for (;;) {
      const next = await waitFor(source.next());
      if (next.done === true) break;
      const bytes = new Uint8Array(next.value);
      chunks.recycle?.(next.value);
      await sink.write(bytes);
      storedBytes += bytes.length;
      path.onStored(bytes.length);
      await nextRound();
      checkLink();
    }
    await sink.finish();
    return { ok: true, bytes: storedBytes };
  };

  return {
    done: run().catch((error) => {
      const reason = errorMessage(error);
      sink?.abort(reason);
      source.return?.()?.then(undefined, () => {});
      return { ok: false, reason };
    }),
    progress: () => ({ storedBytes, resumptions: 0 }),
    abort: (reason) => aborted.abort(new Error(reason)),
  };
}
