/**
 * The receiving process: joins with an empty log and reports its final state. It can join several
 * leaders in turn, each time with a new data directory. The only argument is the state machine.
 *
 * @module
 */

import process from "node:process";
import { setTimeout } from "node:timers/promises";
import { digest, type RunningMember, startMember, stderrLogger } from "./member.ts";
import { type ProcessReport, ProcessWatch } from "./memory.ts";
import { serve } from "./partner.ts";

/** A request to the follower process. */
export type FollowerRequest =
  /** Starts a member in `directory` and returns its address. */
  | { readonly type: "start"; readonly directory: string; readonly leader: string }
  /** Records current memory usage as the idle baseline. */
  | { readonly type: "idle" }
  /** Returns resource usage since the last report. */
  | { readonly type: "report" }
  /** Waits until a snapshot is installed. */
  | { readonly type: "installed" }
  /** Waits until `index` is applied. */
  | { readonly type: "applied"; readonly index: number }
  /** Stops the member. */
  | { readonly type: "stop" };

/** Response to an `installed` request. */
export interface InstalledReport {
  readonly atMs: number;
  readonly process: ProcessReport;
}

/** Response to an `applied` request. */
export interface FollowerReport {
  readonly digest: string;
  /** Resource usage during catch-up. */
  readonly process: ProcessReport;
  readonly lastApplied: number;
  /** Index of the snapshot that precedes the follower's log. */
  readonly snapshotIndex: number;
}

function start(directory: string, leader: string): Promise<RunningMember> {
  return startMember({
    machine: process.argv[2],
    nodeId: 2,
    directory,
    members: [{ peerId: 1, address: leader }],
    join: true,
    logger: stderrLogger("follower"),
  });
}

/** Resolves once the member has applied `index`. */
async function untilApplied({ node, store }: RunningMember, index: number): Promise<void> {
  while (store.lastApplied() < index) {
    const stopped = await Promise.race([node.stopped, setTimeout(5, "runs" as const)]);
    if (stopped !== "runs") throw new Error("the follower has stopped", { cause: stopped });
  }
}

async function applied(
  member: RunningMember,
  watch: ProcessWatch,
  index: number,
): Promise<FollowerReport> {
  await untilApplied(member, index);
  const { node, store } = member;
  const seen = watch.report();
  return {
    process: seen,
    digest: digest(store),
    lastApplied: store.lastApplied(),
    snapshotIndex: node.status().firstIndex - 1,
  };
}

if (import.meta.main) {
  const watch = new ProcessWatch();
  let member: RunningMember | undefined;
  await serve(async (request: FollowerRequest) => {
    switch (request.type) {
      case "start":
        member = await start(request.directory, request.leader);
        return { address: member.transport.address() };
      case "idle":
        return watch.idle();
      case "report":
        return watch.report();
      case "installed": {
        await untilApplied(member!, 1);
        const atMs = Date.now();
        const report: InstalledReport = { atMs, process: watch.report(atMs) };
        return report;
      }
      case "applied":
        return await applied(member!, watch, request.index);
      case "stop":
        await member?.node.stop();
        member = undefined;
        return {};
    }
  });
  watch.stop();
  await member?.node.stop();
  process.exit(0);
}
