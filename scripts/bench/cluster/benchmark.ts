/**
 * Benchmarks one system. For each client count it runs puts, then linearizable gets. Finally it
 * reads every key from every member and verifies the value.
 *
 * @module
 */

import { METHODS } from "../../../src/etcd/api/methods.ts";
import { type Counters, EtcdClient } from "../../../src/etcd/mod.ts";
import { goProgram } from "../go_program.ts";
import { type Cluster, startCluster, type System } from "./cluster.ts";
import { Http2Connection } from "./http2_connection.ts";
import { GoLoad } from "./go_load.ts";
import { Load, type Loader, type Operation } from "./load.ts";
import {
  type Batching,
  batching,
  cpuSeconds,
  difference,
  machineSeconds,
  median,
  percentile,
  residentMib,
  sum,
} from "./measurements.ts";
import { ClientWorkload } from "./workload.ts";

/** Benchmark parameters. */
export interface BenchmarkOptions {
  /** Operations to measure, in order. */
  readonly operations: readonly Operation[];
  /** Client counts, each measured separately. */
  readonly clients: readonly number[];
  /** Client counts for etcd's Go client, which runs only puts and gets. */
  readonly goClients: readonly number[];
  /** Duration of each measurement. */
  readonly seconds: number;
  /** Duration of the JIT warm-up, once for puts and once for gets. */
  readonly warmupSeconds: number;
  readonly valueBytes: number;
  /** Whether clients connect to all members or only to the leader. */
  readonly target: "all" | "leader";
  /** Connections per member. The total never exceeds the client count. */
  readonly connectionsPerMember: number;
  /** Parent of the data directories, on the disk to measure. */
  readonly directory: string;
}

/** Result for one operation and client count. */
export interface Measurement {
  readonly operation: Operation;
  /** Load generator: this process or etcd's Go client. */
  readonly loader: "own" | "clientv3";
  readonly clients: number;
  /** Calls completed during the measurement. */
  readonly calls: number;
  readonly callsPerSecond: number;
  readonly medianMs: number;
  readonly percentile99Ms: number;
  /** CPU seconds of all three members per 1,000 calls. */
  readonly serverSecondsPer1000: number;
  /** CPU usage of the three members, in cores. */
  readonly serverCores: number;
  /** CPU usage of the load generator, in cores. */
  readonly loadCores: number;
  /** CPU usage of unrelated processes, in cores. A high value makes the result unreliable. */
  readonly otherCores: number;
  /** Batch sizes, or undefined if the system exposes no counters. */
  readonly batching: Batching | undefined;
  /** Counter increments summed over all members. Empty if the system exposes no counters. */
  readonly counted: Counters;
  /** Failed calls, including those outside the measured interval. */
  readonly failed: number;
  readonly firstFailure: string;
}

/** Results of one round for one system. */
export interface SystemResult {
  readonly system: string;
  /** Median resident memory of the members before any load. */
  readonly idleMib: number;
  readonly measurements: readonly Measurement[];
  /** Key-value pairs read back and verified, summed over all members. */
  readonly pairsVerified: number;
}

const PAGE_KEYS = 500;
const WARMUP_CLIENTS = 64;
/** Time that a load runs before its measurement starts. */
const SETTLE_SECONDS = 1;

/** Benchmarks one system. Rejects if a response is incorrect or a member exits. */
export async function benchmark(
  system: System,
  options: BenchmarkOptions,
  report: (measurement: Measurement) => void,
): Promise<SystemResult> {
  const cluster = await startCluster(system, options.directory);
  const control: Http2Connection[] = [];
  try {
    for (const endpoint of cluster.endpoints) control.push(await Http2Connection.connect(endpoint));
    const idleMib = median(cluster.members.pids.map(residentMib));
    const measurements: Measurement[] = [];
    const add = (measurement: Measurement): void => {
      measurements.push(measurement);
      report(measurement);
    };
    const run = new Run(system, cluster, control, options);
    const everything = createWorkloads("bench/warm", WARMUP_CLIENTS, options);
    for (const operation of ["put", "get"] as const) await run.warmUp(operation, everything);
    for (const clients of options.clients) {
      const workloads = createWorkloads(`bench/${clients}`, clients, options);
      everything.push(...workloads);
      // Write keys for the gets to read.
      if (!options.operations.includes("put")) await run.warmUp("put", workloads);
      for (const operation of options.operations) add(await run.measure(operation, workloads));
    }
    const program = options.goClients.length > 0 ? goProgram() : undefined;
    for (const clients of program === undefined ? [] : options.goClients) {
      for (const operation of ["put", "get"] as const) {
        add(await run.measureGo(program!, operation, clients));
      }
    }
    cluster.members.checkRunning();
    const pairsVerified = await verify(cluster.endpoints, everything);
    return { system: system.name, idleMib, measurements, pairsVerified };
  } catch (error) {
    cluster.members.checkRunning();
    throw error;
  } finally {
    for (const connection of control) connection.close();
    await cluster.stop();
  }
}

function createWorkloads(
  prefix: string,
  clients: number,
  { valueBytes }: BenchmarkOptions,
): ClientWorkload[] {
  return Array.from(
    { length: clients },
    (_, client) => new ClientWorkload(prefix, client, clients, valueBytes),
  );
}

/** Wall clock and CPU time readings taken together. */
interface Sample {
  readonly atMs: number;
  readonly serverSeconds: number;
  readonly loadSeconds: number;
  readonly machineSeconds: number;
}

class Run {
  readonly #system: System;
  readonly #cluster: Cluster;
  readonly #control: readonly Http2Connection[];
  readonly #options: BenchmarkOptions;

  constructor(
    system: System,
    cluster: Cluster,
    control: readonly Http2Connection[],
    options: BenchmarkOptions,
  ) {
    this.#system = system;
    this.#cluster = cluster;
    this.#control = control;
    this.#options = options;
  }

  /** Applies load without measuring it. */
  warmUp(operation: Operation, workloads: readonly ClientWorkload[]): Promise<void> {
    return this.#withConnections(workloads.length, async (connections) => {
      const load = new Load(operation, workloads, connections);
      await seconds(this.#options.warmupSeconds);
      await load.stop();
    });
  }

  measure(operation: Operation, workloads: readonly ClientWorkload[]): Promise<Measurement> {
    return this.#withConnections(workloads.length, async (connections) => {
      const measured = await this.#measure(new Load(operation, workloads, connections));
      return { operation, loader: "own", clients: workloads.length, ...measured };
    });
  }

  async measureGo(program: string, operation: Operation, clients: number): Promise<Measurement> {
    const endpoints = this.#endpoints(clients);
    const { valueBytes } = this.#options;
    const load = await GoLoad.start(program, operation, clients, valueBytes, endpoints);
    return { operation, loader: "clientv3", clients, ...await this.#measure(load) };
  }

  async #measure(load: Loader) {
    await seconds(SETTLE_SECONDS);
    const countersBefore = await this.#counters();
    const before = this.#sample(load);
    load.measure();
    await seconds(this.#options.seconds);
    const after = this.#sample(load);
    const latencies = await load.measured();
    const counted = difference(countersBefore, await this.#counters());
    await load.stop();
    return {
      ...compare(latencies.length, before, after),
      medianMs: percentile(latencies, 0.5),
      percentile99Ms: percentile(latencies, 0.99),
      batching: this.#system.hasCounters ? batching(counted) : undefined,
      counted,
      failed: load.failed,
      firstFailure: load.firstFailure,
    };
  }

  /** Assigns an endpoint to each connection, round-robin starting at the leader. */
  #endpoints(clients: number): string[] {
    const { target, connectionsPerMember } = this.#options;
    const endpoints = this.#cluster.endpoints.slice(0, target === "leader" ? 1 : undefined);
    const count = Math.min(clients, endpoints.length * connectionsPerMember);
    return Array.from({ length: count }, (_, at) => endpoints[at % endpoints.length]);
  }

  async #withConnections<T>(
    clients: number,
    work: (connections: readonly Http2Connection[]) => Promise<T>,
  ): Promise<T> {
    const connections: Http2Connection[] = [];
    try {
      for (const endpoint of this.#endpoints(clients)) {
        connections.push(await Http2Connection.connect(endpoint));
      }
      return await work(connections);
    } finally {
      for (const connection of connections) connection.close();
    }
  }

  async #counters(): Promise<Counters> {
    if (!this.#system.hasCounters) return {};
    const responses = await Promise.all(
      this.#control.map((connection) =>
        connection.request(METHODS.counters.path, new Uint8Array())
      ),
    );
    return sum(responses.map((response) => {
      const { counters } = METHODS.counters.response.decode(response);
      return Object.fromEntries(counters.map(({ name, value }) => [name, value]));
    }));
  }

  #sample(load: Loader): Sample {
    return {
      atMs: performance.now(),
      serverSeconds: cpuSeconds(this.#cluster.members.pids),
      loadSeconds: load.cpuSeconds(),
      machineSeconds: machineSeconds(),
    };
  }
}

function compare(calls: number, before: Sample, after: Sample) {
  const elapsedSeconds = (after.atMs - before.atMs) / 1000;
  const serverSeconds = after.serverSeconds - before.serverSeconds;
  const loadSeconds = after.loadSeconds - before.loadSeconds;
  const allSeconds = after.machineSeconds - before.machineSeconds;
  return {
    calls,
    callsPerSecond: calls / elapsedSeconds,
    serverSecondsPer1000: calls > 0 ? serverSeconds / calls * 1000 : NaN,
    serverCores: serverSeconds / elapsedSeconds,
    loadCores: loadSeconds / elapsedSeconds,
    otherCores: (allSeconds - serverSeconds - loadSeconds) / elapsedSeconds,
  };
}

/**
 * Reads every key linearizably from every member and returns the number of verified pairs. Rejects
 * if a key is missing or has the wrong value.
 */
async function verify(
  endpoints: readonly string[],
  workloads: readonly ClientWorkload[],
): Promise<number> {
  let verified = 0;
  for (const endpoint of endpoints) {
    const client = new EtcdClient({ endpoints: [endpoint], timeoutMs: 30_000 });
    try {
      const found = await readAll(client);
      for (const work of workloads) {
        for (const key of work.written) {
          const name = work.nameOf(key).toString("latin1");
          const value = found.get(name);
          if (value === undefined) throw new Error(`${name} is missing at ${endpoint}`);
          work.checkValue(key, value);
          verified++;
        }
      }
    } finally {
      client.close();
    }
  }
  return verified;
}

async function readAll(client: EtcdClient): Promise<Map<string, Uint8Array>> {
  const found = new Map<string, Uint8Array>();
  const decoder = new TextDecoder("latin1");
  for (let from = "bench/";;) {
    const { kvs, more } = await client.get(from, { rangeEnd: "bench0", limit: PAGE_KEYS });
    for (const { key, value } of kvs) found.set(decoder.decode(key), value);
    if (!more) return found;
    from = `${decoder.decode(kvs[kvs.length - 1].key)}\0`;
  }
}

function seconds(count: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, count * 1000));
}
