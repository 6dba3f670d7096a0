/**
 * A FlareDB or etcd cluster on loopback with one process per member, for tests and benchmarks.
 *
 * @module
 */

import { rmSync } from "node:fs";
import { join } from "node:path";
import { EtcdClient, type EtcdClientOptions } from "../../src/server/etcd/mod.ts";
import { resolveInitialCluster } from "../../src/server/assembly/initial_cluster.ts";
import type { TestProcess } from "./process.ts";
import { reservePorts } from "./reserved_ports.ts";
import { until } from "./wait.ts";

/** A member's ID, addresses (`host:port`) and data directory. */
export interface MemberConfig {
  readonly id: number;
  readonly peer: string;
  readonly client: string;
  readonly data: string;
}

/** A member and its process. */
export interface RunningMember extends MemberConfig {
  readonly process: TestProcess;
}

/** Starts a member's process with additional command-line arguments. */
export type Launcher = (member: MemberConfig, args: readonly string[]) => TestProcess;

/** Starts, stops and queries member processes. The launcher supplies the command line. */
export class ProcessCluster {
  /** Started members by ID. A member that exits unexpectedly stays listed. */
  readonly running = new Map<number, RunningMember>();
  /** TLS settings for clients of this cluster. */
  readonly tls: EtcdClientOptions["tls"];
  readonly #launch: Launcher;

  /** Starts `members` without waiting for an election. */
  constructor(members: readonly MemberConfig[], launch: Launcher, tls?: EtcdClientOptions["tls"]) {
    this.#launch = launch;
    this.tls = tls;
    for (const member of members) this.run(member);
  }

  /** Client addresses of the running members. */
  get endpoints(): string[] {
    return [...this.running.values()].map(({ client }) => client);
  }

  get processes(): TestProcess[] {
    return [...this.running.values()].map(({ process }) => process);
  }

  get pids(): number[] {
    return this.processes.map(({ pid }) => pid);
  }

  /** Starts or restarts a member. */
  run(config: MemberConfig, args: readonly string[] = []): RunningMember {
    const member = { ...config, process: this.#launch(config, args) };
    this.running.set(member.id, member);
    return member;
  }

  /** Stops a member and keeps its data. Pass the result to `run` to restart the member. */
  async kill(id: number, signal: "SIGTERM" | "SIGKILL" = "SIGKILL"): Promise<RunningMember> {
    const member = this.running.get(id);
    if (member === undefined) throw new Error(`member ${id} is not running`);
    this.running.delete(id);
    await member.process.stop(signal);
    return member;
  }

  /** Kills a member and deletes its data directory. */
  async lose(id: number): Promise<void> {
    rmSync((await this.kill(id)).data, { recursive: true });
  }

  /** Stops all members and keeps their data. */
  async killAll(signal?: "SIGTERM" | "SIGKILL"): Promise<void> {
    await Promise.all([...this.running.keys()].map((id) => this.kill(id, signal)));
  }

  /** Throws if a member has exited unexpectedly. */
  checkRunning(): void {
    for (const process of this.processes) process.checkRunning();
  }

  /** Returns each running member's status, or `undefined` for a member that does not respond. */
  statuses() {
    return Promise.all(
      this.endpoints.map((endpoint) =>
        withClient([endpoint], (client) => client.status({ endpoint }), { tls: this.tls })
          .catch(() => undefined)
      ),
    );
  }

  /** Waits until all running members agree on a running leader, and returns its ID. */
  leader(): Promise<number> {
    return until(() => `a leader\n${this.transcripts()}`, async () => {
      this.checkRunning();
      const ids = [...this.running.keys()];
      const statuses = await this.statuses();
      const leader = statuses[0]?.leader ?? 0n;
      return leader !== 0n && statuses.every((status) => status?.leader === leader) &&
        ids.find((_, index) => statuses[index]?.header.memberId === leader);
    });
  }

  /** Returns the output of all running members, for failure messages. */
  transcripts(): string {
    return this.processes.map((process) => process.transcript()).join("\n");
  }
}

/** Reserves ports for members 1 to `count` and names their data directories under `directory`. */
export async function allocateMembers(directory: string, count: number): Promise<MemberConfig[]> {
  const ports = await reservePorts(2 * count);
  return Array.from({ length: count }, (_, index) => ({
    id: index + 1,
    peer: `127.0.0.1:${ports[2 * index]}`,
    client: `127.0.0.1:${ports[2 * index + 1]}`,
    data: join(directory, `node-${index + 1}`),
  }));
}

type Peer = Pick<MemberConfig, "id" | "peer">;

/** Formats `--initial-cluster`. Each member is named by its ID, which must follow address order. */
export function initialCluster(members: readonly Peer[], scheme = "http"): string {
  return members.map(({ id, peer }) => `${id}=${scheme}://${peer}`).join(",");
}

/** Returns the ID of the FlareDB cluster that these members bootstrap. */
export function clusterIdOf(members: readonly Peer[]): string {
  const name = `${members[0].id}`;
  return resolveInitialCluster({ name, initialCluster: initialCluster(members) }).clusterId;
}

/** Returns the `flaredb` arguments that start a member. A restart needs no `members`. */
export function flaredbArguments(
  { id, data, peer, client }: MemberConfig,
  members?: readonly Peer[],
  scheme = "http",
): string[] {
  return [
    ...["start", "--name", `${id}`, "--data-dir", data],
    ...["--listen-peer-urls", peer, "--listen-client-urls", client],
    ...members === undefined ? [] : ["--initial-cluster", initialCluster(members, scheme)],
    // Disable the health check, because tests change members right after startup and during faults.
    "--strict-reconfig-check=false",
  ];
}

/** Flags that halve the default timeouts. */
export const FAST_TIMING: readonly string[] = ["--heartbeat-interval=50", "--election-timeout=500"];

/** Returns the `etcd` arguments that start an initial member. */
export function etcdArguments(
  { id, client, peer, data }: MemberConfig,
  members: readonly MemberConfig[],
  scheme: "http" | "https" = "http",
): string[] {
  const url = (address: string) => `${scheme}://${address}`;
  return [
    ...["--name", `node-${id}`, "--data-dir", data],
    ...["--listen-client-urls", url(client), "--advertise-client-urls", url(client)],
    ...["--listen-peer-urls", url(peer), "--initial-advertise-peer-urls", url(peer)],
    ...["--initial-cluster", members.map(({ id, peer }) => `node-${id}=${url(peer)}`).join()],
  ];
}

/** Returns the subset of {@linkcode etcdArguments} that `snapshot restore` also accepts. */
export function restoreArguments(etcd: readonly string[]): string[] {
  return ["--name", "--data-dir", "--initial-cluster", "--initial-advertise-peer-urls"]
    .flatMap((flag) => [flag, etcd[etcd.indexOf(flag) + 1]]);
}

/** Runs `body` with a new client, then closes the client. */
export async function withClient<T>(
  endpoints: readonly string[],
  body: (client: EtcdClient) => Promise<T>,
  options: Partial<EtcdClientOptions> = {},
): Promise<T> {
  const client = new EtcdClient({ endpoints, timeoutMs: 10_000, ...options });
  try {
    return await body(client);
  } finally {
    client.close();
  }
}
