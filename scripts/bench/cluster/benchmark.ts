/**
 * One system measured: for each number of clients first puts, then linearizable gets of what was
 * put; at the end every key is read from every member and compared with what its client wrote.
 *
 * @module
 */

import { METHODS } from "../../../src/etcd/api/methods.ts";
import { type Counters, EtcdClient } from "../../../src/etcd/mod.ts";
import { goProgram } from "../go_program.ts";
import { Cluster, type System } from "./cluster.ts";
import { Http2Connection } from "./http2_connection.ts";
import { GoLoad } from "./go_load.ts";
import { Load, type Loader, type Operation } from "./load.ts";
import {
  type Batching,
  batching,
  difference,
  machineSeconds,
  median,
  percentile,
  processorSeconds,
  residentMib,
  sum,
} from "./measurements.ts";
import { ClientWork } from "./workload.ts";

/** How a system is measured. */
export interface BenchmarkOptions {
  /** What the clients do, one after the other. */
  readonly operations: readonly Operation[];
  /** Numbers of clients, each measured by itself. */
  readonly clients: readonly number[];
  /** The same for clients in Go, which put and get only. */
  readonly goClients: readonly number[];
  /** How long each load is measured, in seconds. */
  readonly seconds: number;
  /** How long puts, and then gets, load a new cluster before, in seconds: runtimes compile what runs often. */
  readonly warmupSeconds: number;
  /** Bytes of a value. */
  readonly valueBytes: number;
  /** Whom the clients talk to: the connections are spread over all members, or go to the leader. */
  readonly target: "all" | "leader";
  /** Connections to each member, at most one a client. */
  readonly connectionsPerMember: number;
  /** Where the members keep their data, on the disk that is measured. */
  readonly directory: string;
}

/** One load measured. */
export interface Measurement {
  readonly operation: Operation;
  /** Who makes the calls: this process, or etcd's client for Go. */
  readonly loader: "own" | "clientv3";
  readonly clients: number;
  /** Calls answered while it was measured. */
  readonly calls: number;
  readonly callsPerSecond: number;
  readonly medianMs: number;
  readonly percentile99Ms: number;
  /** Seconds of processor time of the three members for 1,000 calls. */
  readonly serverSecondsPer1000: number;
  /** Cores the three members kept busy. */
  readonly serverCores: number;
  /** Cores the load generator kept busy. */
  readonly loadCores: number;
  /** Cores that all other processes kept busy, which makes the figures worse. */
  readonly otherCores: number;
  /** Undefined for a system that does not tell. */
  readonly batching: Batching | undefined;
  /** What all members together counted meanwhile, by name; empty for a system that does not tell. */
  readonly counted: Counters;
  /** Calls that failed, over the whole load. */
  readonly failed: number;
  readonly firstFailure: string;
}

/** What came of one system. */
export interface SystemResult {
  readonly system: string;
  /** Memory of a member before any load, in MiB: the median of the three. */
  readonly idleMib: number;
  readonly measurements: readonly Measurement[];
  /** Pairs read from members in the end and found right, over all members. */
  readonly pairsVerified: number;
}

const PAGE_KEYS = 500;
/** How many clients load a cluster before the first measurement. */
const WARMUP_CLIENTS = 64;
/** How long a load runs before it is measured. */
const SETTLE_SECONDS = 1;

/** Measures one system. @throws Error by rejection when an answer was wrong or a member ended. */
export async function benchmark(
  system: System,
  options: BenchmarkOptions,
  report: (measurement: Measurement) => void,
): Promise<SystemResult> {
  const cluster = await Cluster.start(system, options.directory);
  const control: Http2Connection[] = [];
  try {
    for (const endpoint of cluster.endpoints) control.push(await Http2Connection.connect(endpoint));
    const idleMib = median(cluster.pids.map(residentMib));
    const measurements: Measurement[] = [];
    const add = (measurement: Measurement): void => {
      measurements.push(measurement);
      report(measurement);
    };
    const run = new Run(system, cluster, control, options);
    const everything = worksOf("bench/warm", WARMUP_CLIENTS, options);
    for (const operation of ["put", "get"] as const) await run.warmUp(operation, everything);
    for (const clients of options.clients) {
      const works = worksOf(`bench/${clients}`, clients, options);
      everything.push(...works);
      // Gets need something to read.
      if (!options.operations.includes("put")) await run.warmUp("put", works);
      for (const operation of options.operations) add(await run.measure(operation, works));
    }
    const program = options.goClients.length > 0 ? goProgram() : undefined;
    for (const clients of program === undefined ? [] : options.goClients) {
      for (const operation of ["put", "get"] as const) {
        add(await run.measureGo(program!, operation, clients));
      }
    }
    cluster.checkRunning();
    const pairsVerified = await verify(cluster.endpoints, everything);
    return { system: system.name, idleMib, measurements, pairsVerified };
  } catch (error) {
    cluster.checkRunning();
    throw error;
  } finally {
    for (const connection of control) connection.close();
    await cluster.stop();
  }
}

function worksOf(prefix: string, clients: number, { valueBytes }: BenchmarkOptions): ClientWork[] {
  return Array.from(
    { length: clients },
    (_, client) => new ClientWork(prefix, client, clients, valueBytes),
  );
}

/** What is read at one moment of a load. */
interface Moment {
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

  /** Loads the cluster without measuring. */
  warmUp(operation: Operation, works: readonly ClientWork[]): Promise<void> {
    return this.#withConnections(works.length, async (connections) => {
      const load = new Load(operation, works, connections);
      await seconds(this.#options.warmupSeconds);
      await load.stop();
    });
  }

  measure(operation: Operation, works: readonly ClientWork[]): Promise<Measurement> {
    return this.#withConnections(works.length, async (connections) => {
      const measured = await this.#measure(new Load(operation, works, connections));
      return { operation, loader: "own", clients: works.length, ...measured };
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
    const before = this.#moment(load);
    load.measure();
    await seconds(this.#options.seconds);
    const after = this.#moment(load);
    const latencies = await load.measured();
    const counted = difference(countersBefore, await this.#counters());
    await load.stop();
    return {
      ...compare(latencies.length, before, after),
      medianMs: percentile(latencies, 0.5),
      percentile99Ms: percentile(latencies, 0.99),
      batching: this.#system.counts ? batching(counted) : undefined,
      counted,
      failed: load.failed,
      firstFailure: load.firstFailure,
    };
  }

  /** Whom each connection goes to: round the members, the leader first, so that few clients use few. */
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
    if (!this.#system.counts) return {};
    const answers = await Promise.all(
      this.#control.map((connection) => connection.ask(METHODS.counters.path, new Uint8Array())),
    );
    return sum(answers.map((answer) => {
      const { counters } = METHODS.counters.response.decode(answer);
      return Object.fromEntries(counters.map(({ name, value }) => [name, value]));
    }));
  }

  #moment(load: Loader): Moment {
    return {
      atMs: performance.now(),
      serverSeconds: processorSeconds(this.#cluster.pids),
      loadSeconds: load.processorSeconds(),
      machineSeconds: machineSeconds(),
    };
  }
}

function compare(calls: number, before: Moment, after: Moment) {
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
 * Reads every key from every member, linearizably, and compares. Returns how many pairs were right.
 *
 * @throws Error by rejection when one is missing or wrong.
 */
async function verify(
  endpoints: readonly string[],
  works: readonly ClientWork[],
): Promise<number> {
  let verified = 0;
  for (const endpoint of endpoints) {
    const client = new EtcdClient({ endpoints: [endpoint], deadlineMs: 30_000 });
    try {
      const found = await readAll(client);
      for (const work of works) {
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
