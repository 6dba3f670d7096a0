/**
 * Measures one system with etcd's Go client, which verifies every response.
 *
 * @module
 */

import { type Figures, type Load, measureLoad, type Round } from "../comparison.ts";
import { JsonProcess } from "../json_process.ts";
import { startCluster, type System } from "./cluster.ts";

/** Benchmark parameters. */
export interface BenchmarkOptions {
  /** Path of the Go program. */
  readonly program: string;
  /** Loads by title. The operation is `put`, `get` or `mix`, which is 90% gets. */
  readonly loads: Readonly<Record<string, Load>>;
  /** Duration of each measurement. */
  readonly seconds: number;
  /** Duration of the JIT warm-up, once for each operation. */
  readonly warmupSeconds: number;
  /** Parent of the data directories, on the disk to measure. */
  readonly directory: string;
}

const WARMUP_CLIENTS = 64;

/**
 * Measures the loads, then reads every key from every member. Rejects if a response is incorrect or
 * a member exits.
 */
export async function benchmark(system: System, options: BenchmarkOptions): Promise<Round> {
  const { members, endpoints, stop } = await startCluster(system, options.directory);
  // Clients take turns over two connections per member, so a single client calls the leader.
  const generator = new JsonProcess([options.program, "load", ...endpoints, ...endpoints]);
  // clientv3 waits indefinitely for a member that has exited.
  for (const { ended } of members.processes) void ended.then(() => generator.kill());
  try {
    const loads = Object.entries(options.loads);
    for (const load of new Map(loads.map(([, load]) => [load.operation, load])).values()) {
      await generator.call({ ...load, inFlight: WARMUP_CLIENTS, ms: options.warmupSeconds * 1000 });
    }
    const round: Record<string, Figures> = {};
    for (const [title, load] of loads) {
      round[title] = await measureLoad([generator], members.pids, load, options.seconds);
    }
    members.checkRunning();
    console.error(`  ${await generator.call(null)} values were read back and verified`);
    return round;
  } catch (error) {
    members.checkRunning();
    throw error;
  } finally {
    await generator.kill();
    await stop();
  }
}
