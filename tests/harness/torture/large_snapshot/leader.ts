/**
 * The sending process: a single voter that accepts writes and adds a follower that needs a
 * snapshot. The arguments are the state machine and the data directory.
 *
 * @module
 */

import process from "node:process";
import { setTimeout } from "node:timers/promises";
import type { Node } from "../../../../src/node/mod.ts";
import { digest, fill, sizeOf, startMember, stderrLogger } from "./member.ts";
import { type ProcessReport, ProcessWatch } from "./memory.ts";
import { serve } from "./partner.ts";
import { type Latencies, Writers } from "./writers.ts";

/** A request to the leader process. */
export type LeaderRequest =
  /** Fills the store. */
  | { readonly type: "fill"; readonly bytes: number; readonly valueBytes: number }
  /** Waits for leadership and returns the peer address. */
  | { readonly type: "address" }
  /** Records current memory usage as the idle baseline. */
  | { readonly type: "idle" }
  /** Runs the write load for `forMs`. */
  | { readonly type: "writes"; readonly forMs: number; readonly writers: number }
  /** Starts the write load, adds a follower and waits until the snapshot is transferred. */
  | { readonly type: "send"; readonly address: string; readonly writers: number }
  /** Stops the write load. `atMs` is when the follower finished installing the snapshot. */
  | { readonly type: "installed"; readonly atMs: number }
  /** Waits for the follower to catch up and returns the leader's state. */
  | { readonly type: "digest" };

/** Latency and resource usage under write load. */
export interface WritesReport {
  readonly writes: Latencies;
  readonly process: ProcessReport;
}

/** Measurements taken during the snapshot transfer. */
export interface SendReport extends WritesReport {
  readonly forMs: number;
  readonly resumptions: number;
}

/** The leader's final state. */
export interface LeaderState {
  readonly digest: string;
  readonly lastApplied: number;
  /** Resource usage while the follower caught up. */
  readonly process: ProcessReport;
}

/** Waits for a snapshot transfer to start and finish. Returns how often it was resumed. */
async function untilSent(node: Node): Promise<number> {
  let seen = false;
  let resumptions = 0;
  for (;;) {
    const [outgoing] = node.status().outgoingSnapshots;
    if (outgoing === undefined && seen) return resumptions;
    seen ||= outgoing !== undefined;
    resumptions = outgoing?.resumptions ?? resumptions;
    await setTimeout(10);
  }
}

if (import.meta.main) {
  const { node, store, put, transport } = await startMember({
    nodeId: 1,
    machine: process.argv[2],
    directory: process.argv[3],
    members: [{ peerId: 1, address: "127.0.0.1:1" }],
    join: false,
    logger: stderrLogger("leader"),
  });
  const watch = new ProcessWatch();
  let writers: Writers | undefined;
  await serve(async (request: LeaderRequest) => {
    switch (request.type) {
      case "fill":
        await fill(put, request.bytes, request.valueBytes);
        return sizeOf(store);
      case "address":
        while (node.status().role !== "leader") await setTimeout(20);
        return { address: transport.address() };
      case "idle":
        return watch.idle();
      case "writes": {
        writers = new Writers(put, request.writers);
        await setTimeout(request.forMs);
        await writers.stop();
        const report: WritesReport = { writes: writers.report(), process: watch.report() };
        return report;
      }
      case "send": {
        const startMs = performance.now();
        writers = new Writers(put, request.writers);
        await node.addLearner({ peerId: 2, address: request.address });
        const resumptions = await untilSent(node);
        const forMs = Math.round(performance.now() - startMs);
        const report: SendReport = {
          forMs,
          resumptions,
          writes: writers.report(),
          process: watch.report(),
        };
        return report;
      }
      case "installed": {
        const report: WritesReport = {
          writes: writers!.report(),
          process: watch.report(request.atMs),
        };
        await writers!.stop();
        return report;
      }
      case "digest": {
        const lastApplied = store.lastApplied();
        while ((node.status().progress?.get(2)?.matchIndex ?? 0) < lastApplied) {
          await setTimeout(10);
        }
        const process = watch.report();
        const state: LeaderState = { digest: digest(store), lastApplied, process };
        return state;
      }
    }
  });
  watch.stop();
  await node.stop();
  process.exit(0);
}
