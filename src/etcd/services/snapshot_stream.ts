/**
 * `Maintenance.Snapshot`: streams a backup of the local store, as fast as the client takes it. While
 * it does, the store cannot shrink its write-ahead log and the node not its log, so a client that takes
 * nothing any more is given up.
 *
 * @module
 */

import { clearInterval, setInterval } from "node:timers";
import { setImmediate as nextTurn } from "node:timers/promises";
import { CallRejection, GrpcStatus, type StreamCall, type StreamMethod } from "../../grpc/mod.ts";
import { backupChunks } from "../api/backup_format.ts";
import type { Callers } from "../auth/authenticator.ts";
import { METHODS } from "../api/methods.ts";
import { CLIENT_SNAPSHOTS_MAX, SnapshotPace } from "./snapshot_deadline.ts";
import { type CheckedServerOptions, STORAGE_VERSION } from "../member/options.ts";

/** The method. */
export function snapshotMethod(
  options: CheckedServerOptions,
  callers: Callers,
): StreamMethod<undefined, Uint8Array> {
  let inFlight = 0;
  return {
    kind: "stream",
    decode: () => undefined,
    encode: (response) => response,
    handle: async (call) => {
      if (inFlight === CLIENT_SNAPSHOTS_MAX) {
        const details = `${inFlight} snapshots are read by clients already: try again later`;
        throw new CallRejection({ code: GrpcStatus.RESOURCE_EXHAUSTED, details });
      }
      inFlight++;
      try {
        await serveSnapshot(call, options, callers);
      } finally {
        inFlight--;
      }
    },
  };
}

async function serveSnapshot(
  call: StreamCall<undefined, Uint8Array>,
  { store, clusterId, snapshotStallMs, logger }: CheckedServerOptions,
  callers: Callers,
): Promise<void> {
  const description = { clusterId, index: store.lastApplied() };
  const state = store.as(callers.of(call)).snapshot();
  const { inUseBytes } = store.size();
  const pace = new SnapshotPace(() => store.logBytes(), performance.now());
  const giveUp = (why: string): never => {
    logger.warn(`A snapshot for ${call.peer} is given up at ${sentBytes} bytes: ${why}`);
    const details = `the snapshot is given up: ${why}`;
    throw new CallRejection({ code: GrpcStatus.ABORTED, details });
  };
  let sentBytes = 0;
  // Whatever leaves the loop gives the state up, and with it what the store keeps for it.
  for await (const { bytes, isEnd } of backupChunks(description, state)) {
    if (call.signal.aborted) return;
    sentBytes += bytes.length;
    // How much is left is known at the end only: the size of the database is about as much. There are
    // clients that read until nothing is left, and after that the checksum.
    const remainingBytes = isEnd ? 0 : Math.max(1, inUseBytes - sentBytes);
    // The revision of a header would say nothing here.
    const response = { remainingBytes, blob: bytes, version: STORAGE_VERSION };
    const taken = call.send(METHODS.snapshot.response.encode(response));
    if (taken !== undefined && await isStalled(taken, snapshotStallMs)) {
      giveUp(`its client took nothing of it for ${snapshotStallMs} ms`);
    }
    const tooSlow = pace.took(sentBytes, performance.now());
    if (tooSlow !== undefined) giveUp(tooSlow);
    await nextTurn();
  }
}

/**
 * The time until a client is found to take nothing is counted in so many parts: were this process
 * stopped for a while, that counts as one of them, and the client has the others.
 */
const STALL_PARTS = 4;

/** Whether `taken` has not resolved for `stallMs`. */
function isStalled(taken: Promise<void>, stallMs: number): Promise<boolean> {
  return new Promise((resolve) => {
    let parts = 0;
    const end = (stalled: boolean): void => {
      clearInterval(timer);
      resolve(stalled);
    };
    const timer = setInterval(() => {
      parts++;
      if (parts === STALL_PARTS) end(true);
    }, stallMs / STALL_PARTS);
    void taken.then(() => end(false));
  });
}
