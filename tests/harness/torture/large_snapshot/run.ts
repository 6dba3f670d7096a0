/**
 * Sends a large snapshot over gRPC to an empty follower under write load. The leader and follower
 * are child processes, connected through a proxy that drops the connection several times.
 *
 * As a control, both are first measured under the write load alone. For its control, the follower
 * joins a separate leader with a small store.
 *
 * @module
 */

import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { LoopbackProxy } from "../../../transport/loopback_proxy.ts";
import type { FollowerReport, FollowerRequest, InstalledReport } from "./follower.ts";
import type { LeaderRequest, LeaderState, SendReport, WritesReport } from "./leader.ts";
import type { MemoryFigures, ProcessReport } from "./memory.ts";
import { Partner } from "./partner.ts";

/** Options for {@linkcode runLargeSnapshot}. */
export interface LargeSnapshotOptions {
  /** State machine: `kv` or `sqlite`. */
  readonly machine: string;
  readonly bytes: number;
  readonly valueBytes: number;
  /** Number of times to drop the connection. */
  readonly cuts: number;
  /** Duration of each control load before the transfer. */
  readonly beforeMs: number;
  /** Maximum number of control loads to run while waiting for memory to stabilize. */
  readonly loads: number;
  /** Number of clients, each writing sequentially. */
  readonly writers: number;
  readonly log: (text: string) => void;
}

/** Memory usage of the sender or receiver. */
export interface MemoryReport {
  /** Peak above idle under the write load alone. */
  readonly loadAboveIdleMib: number;
  /** Peak above idle during the transfer. */
  readonly aboveIdleMib: number;
  /** Peak during the transfer minus the peak under the write load alone. */
  readonly aboveLoadMib: number;
  /** Peak buffer memory above idle during the transfer, including uncollected garbage. */
  readonly buffersAboveIdleMib: number;
  /** Peak above idle while the follower catches up after the transfer. */
  readonly catchingUpAboveIdleMib: number;
}

/** Results of a large snapshot run. */
export interface LargeSnapshotReport {
  /** Whether the follower's data equals the leader's. */
  readonly equal: boolean;
  readonly sender: MemoryReport;
  readonly receiver: MemoryReport;
  readonly before: WritesReport;
  /** Leader measurements during the transfer. */
  readonly sending: SendReport;
  /** Leader measurements while the follower installs the snapshot. */
  readonly installing: WritesReport & { readonly forMs: number };
  /** Leader measurements while the follower catches up. */
  readonly catchingUp: { readonly process: ProcessReport };
  /** Follower measurements during the transfer and installation. */
  readonly installed: ProcessReport;
  readonly follower: Omit<FollowerReport, "digest">;
}

/** Settling time before the idle baseline is measured. */
const REST_MS = 1000;

/** Size of the snapshot in the control run. */
const CONTROL_BYTES = 4 * 1024 * 1024;

/** Memory counts as stable once a control load raises the peak by no more than this amount. */
const FLAT_MIB = 2;

/** Runs the control loads and the transfer in a temporary directory. */
export async function runLargeSnapshot(
  options: LargeSnapshotOptions,
): Promise<LargeSnapshotReport> {
  const directory = await mkdtemp(join(tmpdir(), "flaredb-large-"));
  const run = new Run(directory, options);
  try {
    return await run.report();
  } finally {
    await run.close();
    await rm(directory, { recursive: true, force: true });
  }
}

class Run {
  readonly #directory: string;
  readonly #options: LargeSnapshotOptions;
  readonly #started: Partner[] = [];
  #proxy: LoopbackProxy | undefined;

  constructor(directory: string, options: LargeSnapshotOptions) {
    this.#directory = directory;
    this.#options = options;
  }

  async report(): Promise<LargeSnapshotReport> {
    const { writers, log } = this.#options;
    const follower = this.#start("follower.ts");
    const followerLoad = await this.#control(follower);
    log(`the follower, writes alone: ${JSON.stringify(followerLoad)}`);

    await this.#fill("leader", this.#options.bytes);
    const leader = this.#leader("leader");
    const address = await addressOf(leader);
    await rest(leader);
    const before = await this.#load(leader, (writes) => Promise.resolve(writes.process));
    log(`the leader, writes alone: ${JSON.stringify(before)}`);

    const proxy = this.#proxy = await LoopbackProxy.start(
      await this.#join(follower, "follower", address),
    );
    cutEvenly(proxy, this.#options);
    const sending = await leader.call<SendReport>({
      type: "send",
      address: proxy.address,
      writers,
    });
    log(`sending: ${JSON.stringify(sending)}`);
    const arrivedMs = Date.now();
    const installed = await follower.call<InstalledReport>({ type: "installed" });
    log(`the follower: ${JSON.stringify(installed)}`);
    const { atMs } = installed;
    const installing = await leader.call<WritesReport>({ type: "installed", atMs });
    log(`installing: ${JSON.stringify(installing)}`);
    const state = await leader.call<LeaderState>({ type: "digest" });
    const applied: FollowerRequest = { type: "applied", index: state.lastApplied };
    const { digest, ...report } = await follower.call<FollowerReport>(applied);
    await Promise.all([leader.end(), follower.end()]);
    return {
      equal: digest === state.digest,
      sender: memoryOf(before.process, [sending.process, installing.process], state.process),
      receiver: memoryOf(followerLoad, [installed.process], report.process),
      before,
      sending,
      installing: { ...installing, forMs: Math.max(0, atMs - arrivedMs) },
      catchingUp: { process: state.process },
      installed: installed.process,
      follower: report,
    };
  }

  async close(): Promise<void> {
    for (const partner of this.#started) partner.kill();
    await this.#proxy?.close();
  }

  /**
   * Measures the follower under the write load alone. A small snapshot from a separate leader first
   * warms up the follower's code, so that the idle baseline includes it.
   */
  async #control(follower: Partner): Promise<ProcessReport> {
    const leader = this.#leader("control-leader");
    const address = await addressOf(leader);
    await leader.call({ type: "fill", bytes: CONTROL_BYTES, valueBytes: this.#options.valueBytes });
    const joined = await this.#join(follower, "control-follower", address);
    await leader.call({ type: "send", address: joined, writers: 0 });
    await follower.call({ type: "installed" });
    await rest(follower);
    const load = await this.#load(leader, () => follower.call<ProcessReport>({ type: "report" }));
    await follower.call({ type: "stop" });
    await leader.end();
    return load.process;
  }

  /**
   * Repeats the write load until memory is stable. Returns the last report with the overall peak.
   */
  async #load(
    leader: Partner,
    processOf: (writes: WritesReport) => Promise<ProcessReport>,
  ): Promise<WritesReport> {
    const { writers, beforeMs: forMs, loads } = this.#options;
    let highestMib = -Infinity;
    for (let times = 1;; times++) {
      const request: LeaderRequest = { type: "writes", forMs, writers };
      const report = await leader.call<WritesReport>(request);
      const process = await processOf(report);
      const grownMib = process.aboveIdleMib - highestMib;
      highestMib = Math.max(highestMib, process.aboveIdleMib);
      if (writers > 0 && grownMib > FLAT_MIB && times < loads) continue;
      return { ...report, process: { ...process, aboveIdleMib: highestMib } };
    }
  }

  /** Fills the store in a separate process, so that filling does not affect memory measurements. */
  async #fill(name: string, bytes: number): Promise<void> {
    const filler = this.#leader(name);
    const { valueBytes } = this.#options;
    const size = await filler.call<{ inUseBytes: number }>({ type: "fill", bytes, valueBytes });
    this.#options.log(`the store holds ${size.inUseBytes} bytes`);
    await filler.end();
  }

  /** Starts the follower in the directory `name` and returns its address. */
  async #join(follower: Partner, name: string, leader: string): Promise<string> {
    const directory = join(this.#directory, name);
    const request: FollowerRequest = { type: "start", directory, leader };
    return (await follower.call<{ address: string }>(request)).address;
  }

  #leader(name: string): Partner {
    return this.#start("leader.ts", join(this.#directory, name));
  }

  #start(program: string, ...args: string[]): Partner {
    const partner = new Partner(program, this.#options.machine, ...args);
    this.#started.push(partner);
    return partner;
  }
}

async function addressOf(leader: Partner): Promise<string> {
  return (await leader.call<{ address: string }>({ type: "address" })).address;
}

async function rest(partner: Partner): Promise<void> {
  await setTimeout(REST_MS);
  await partner.call<MemoryFigures>({ type: "idle" });
}

function memoryOf(
  load: ProcessReport,
  phases: readonly ProcessReport[],
  catchingUp: ProcessReport,
): MemoryReport {
  const highest = (of: (report: ProcessReport) => number) => Math.max(...phases.map(of));
  const aboveIdleMib = highest((report) => report.aboveIdleMib);
  return {
    loadAboveIdleMib: load.aboveIdleMib,
    aboveIdleMib,
    aboveLoadMib: aboveIdleMib - load.aboveIdleMib,
    buffersAboveIdleMib: highest((report) => report.buffersAboveIdleMib),
    catchingUpAboveIdleMib: catchingUp.aboveIdleMib,
  };
}

function cutEvenly(proxy: LoopbackProxy, { bytes, cuts }: LargeSnapshotOptions): void {
  let left = cuts;
  const step = bytes / (cuts + 1);
  const { forward } = proxy;
  forward.onBytes = () => {
    if (left === 0 || forward.bytes < (cuts - left + 1) * step) return;
    left--;
    proxy.cut();
  };
}
