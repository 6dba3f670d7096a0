/**
 * Adds fault proxies and log monitoring to a process cluster. Each member occupies a slot with a
 * fixed client address, which its replacement inherits. Member logs are saved to files and scanned
 * for elections, snapshots and unexpected errors.
 *
 * @module
 */

import { appendFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type Credentials, memberIdOf } from "../../../src/server/etcd/mod.ts";
import { type Admin, etcdAdmin } from "./admin.ts";
import { TortureNetwork } from "./network.ts";
import {
  allocateMembers,
  clusterIdOf,
  flaredbArguments,
  initialCluster,
  type MemberConfig,
  ProcessCluster,
} from "../process_cluster.ts";
import { TestProcess } from "../process.ts";
import { selfCommand } from "../../../src/server/cli/common/self_command.ts";

const HOST = "127.0.0.1";
/** Heartbeat interval of the members. */
export const TICK_MS = 50;

/** Log length that triggers compaction. */
export const LOG_ENTRIES_MAX = 60;

/**
 * Fraction of all entries that is retained for lagging followers. The store keeps every revision,
 * so snapshots keep growing; a follower must not need another snapshot by the time it installs one.
 */
const KEPT_SHARE = 1 / 40;

/** Upper bound of the randomized election timeout. */
export const ELECTION_TIMEOUT_MS = 2 * 10 * TICK_MS;

/** A set of addresses used by one member at a time. */
interface Slot {
  /** Peer listen address. */
  readonly listen: string;
  readonly client: string;
  /**
   * Proxies in front of `listen`. A replacement member uses the proxy that its predecessor did not,
   * because peer addresses must be unique.
   */
  readonly proxies: readonly [string, string];
}

/** A member that is running or will be restarted. */
export interface Member {
  /** The node ID with which the member was added. */
  readonly id: number;
  /** The current node ID. A member that restarts before its first snapshot gets a new one. */
  nodeId: number;
  readonly slot: Slot;
  /** Advertised peer address, which is one of the slot's proxies. */
  readonly peer: string;
  readonly data: string;
  /** Whether the member was added after bootstrap. */
  readonly joins: boolean;
  /** Value of `--initial-cluster` at every start: the membership when this member was added. */
  knownMembers: string;
  /** Whether the member has a log, from bootstrap or from its first snapshot. */
  hasLog: boolean;
  /** Which process exits are expected: none, any, or only an exit due to removal. */
  expectedExit: "never" | "any" | "removed";
  /** Called when the member starts serving clients or exits. */
  onServing: () => void;
}

/** A program that the members run instead of `flaredb start`, with the same log and exit codes. */
export interface MemberProgram {
  /** Returns the executable and the arguments that start a member. */
  command(member: Member, clusterId: string): readonly [string, readonly string[]];
  admin(endpoints: readonly string[], timeoutMs: number): Admin;
}

/** A cluster whose peer traffic passes through fault proxies. */
export class TortureCluster {
  readonly network: TortureNetwork;
  /** Number of elections won. */
  elections = 0;
  /** Number of snapshots installed by new members. */
  snapshotsToNew = 0;
  /** Number of snapshots installed by lagging members. */
  snapshotsToLagging = 0;
  /** Number of snapshot installations resumed after a crash. */
  snapshotsResumed = 0;
  /** Unexpected process exits and logged errors. */
  readonly problems: string[] = [];
  /** Latest known applied index, which determines log retention for lagging members. */
  appliedIndex = 0;
  /** Credentials for membership changes, if authentication is enabled. */
  credentials: Credentials | undefined;
  readonly #directory: string;
  readonly #hasShortLogs: boolean;
  readonly #slots: readonly Slot[];
  readonly #members = new Map<number, Member>();
  readonly #processes = new ProcessCluster([], (config) => this.#launch(config));
  #program: MemberProgram | undefined;
  #clusterId = "";
  #leader = 0;
  #leaderTerm = 0;

  private constructor(
    directory: string,
    slots: readonly Slot[],
    network: TortureNetwork,
    hasShortLogs: boolean,
  ) {
    this.#directory = directory;
    this.#hasShortLogs = hasShortLogs;
    this.#slots = slots;
    this.network = network;
  }

  /**
   * Starts members 1 to `count`, with data and logs in `directory`.
   *
   * @param hasShortLogs Whether to compact aggressively, so that lagging members need snapshots.
   */
  static async start(
    directory: string,
    count: number,
    hasShortLogs = true,
    program?: MemberProgram,
  ): Promise<TortureCluster> {
    const network = new TortureNetwork();
    const slots: Slot[] = [];
    for (const config of await allocateMembers(directory, count)) {
      const { peer: listen, client } = config;
      const target = { port: Number(listen.split(":")[1]) };
      const proxies = [await network.listen(target), await network.listen(target)] as const;
      slots.push({ listen, client, proxies: [addressOf(proxies[0]), addressOf(proxies[1])] });
    }
    // A new cluster numbers its members in the order of their peer addresses.
    slots.sort((a, b) => a.proxies[0] < b.proxies[0] ? -1 : 1);
    const cluster = new TortureCluster(directory, slots, network, hasShortLogs);
    cluster.#program = program;
    slots.forEach((slot, at) => cluster.#enroll(at + 1, slot, slot.proxies[0], false));
    for (const member of cluster.#members.values()) member.knownMembers = cluster.#list();
    cluster.#clusterId = clusterIdOf([...cluster.#members.values()].map(configOf));
    for (const id of cluster.ids) void cluster.startNode(id);
    return cluster;
  }

  /** IDs of the current members, running or not, in ascending order. */
  get ids(): number[] {
    return [...this.#members.keys()].sort((a, b) => a - b);
  }

  /** Returns a node's member ID in the etcd API. */
  memberId(id: number): bigint {
    return memberIdOf(this.#clusterId, this.nodeId(id));
  }

  /** Returns a member's current node ID. Any other ID is returned unchanged. */
  nodeId(id: number): number {
    return this.#members.get(id)?.nodeId ?? id;
  }

  /** Client addresses, which stay fixed across membership changes. */
  get endpoints(): string[] {
    return this.#slots.map(({ client }) => client);
  }

  /** Opens a client for membership changes and leadership transfers. */
  admin(timeoutMs: number): Admin {
    const { endpoints, credentials } = this;
    return this.#program?.admin(endpoints, timeoutMs) ??
      etcdAdmin({ endpoints, credentials, timeoutMs }, (id) => this.memberId(id));
  }

  /** Data directories of the members. */
  get directories(): string[] {
    return [...this.#members.values()].map(({ data }) => data);
  }

  /** Throws if a member has exited unexpectedly or logged an error. */
  check(): void {
    if (this.problems.length > 0) throw new Error(this.problems.join("\n"));
  }

  /** ID of the leader with the highest term, or 0 if none was elected or it has been removed. */
  get leader(): number {
    return this.#members.has(this.#leader) ? this.#leader : 0;
  }

  /** Starts a stopped node. Resolves when it serves clients or exits. */
  startNode(id: number): Promise<void> {
    const member = this.#member(id);
    const serving = new Promise<void>((resolve) => member.onServing = resolve);
    const child = this.#processes.run(configOf(member)).process;
    member.expectedExit = "never";
    void child.ended.then((code) => {
      appendFileSync(`${member.data}.log`, `--- process ${child.pid} exited: ${child.status}\n`);
      const { expectedExit } = member;
      if (expectedExit === "never" || (expectedExit === "removed" && code !== 4)) {
        this.problems.push(`node ${id} exited unexpectedly: ${child.status}`);
      }
      if (this.#process(id) === child) member.onServing();
    });
    return serving;
  }

  #launch(config: MemberConfig): TestProcess {
    const member = this.#member(config.id);
    const listen = member.slot.listen;
    const proxies = this.#slots.flatMap(({ proxies }) => proxies);
    const [program, args] = this.#program?.command(member, this.#clusterId) ?? selfCommand([
      ...flaredbArguments({ ...config, peer: listen }),
      ...["--initial-cluster", member.knownMembers, "--stop-with-stdin"],
      ...[`--heartbeat-interval=${TICK_MS}`, `--election-timeout=${10 * TICK_MS}`],
      ...this.#compaction(),
      ...member.joins ? ["--initial-cluster-state=existing"] : [],
    ], { net: [config.client, listen, ...proxies], directories: [member.data] });
    return new TestProcess(program, args, {
      logFile: `${member.data}.log`,
      onLine: (line) => this.#read(member, line),
    });
  }

  /** Returns the member's latest process, which may have exited. */
  #process(id: number): TestProcess | undefined {
    return this.#processes.running.get(id)?.process;
  }

  #compaction(): string[] {
    if (!this.#hasShortLogs) return [];
    const kept = Math.max(LOG_ENTRIES_MAX, Math.ceil(this.appliedIndex * KEPT_SHARE));
    return [
      ...["--snapshot-count", String(LOG_ENTRIES_MAX)],
      ...["--snapshot-catchup-entries", String(LOG_ENTRIES_MAX / 3)],
      ...["--compact-keep-lagging", String(kept)],
    ];
  }

  /** Kills a node with SIGKILL. */
  async kill(id: number): Promise<void> {
    const member = this.#member(id);
    member.expectedExit = "any";
    await this.#process(id)?.stop("SIGKILL");
  }

  /** Kills a node permanently and deletes its data. */
  async lose(id: number): Promise<Member> {
    const member = this.#member(id);
    await this.kill(id);
    this.#members.delete(id);
    this.#processes.running.delete(id);
    rmSync(member.data, { recursive: true, force: true });
    return member;
  }

  /** Allows a node to exit with the code that signals its removal. */
  expectRemoval(id: number): void {
    this.#member(id).expectedExit = "removed";
  }

  /**
   * Waits up to `timeoutMs` for a removed node to exit, kills it if needed, and deletes its data.
   */
  async retire(id: number, timeoutMs: number): Promise<Member> {
    let timer: ReturnType<typeof setTimeout> | undefined;
    const late = new Promise((resolve) => timer = setTimeout(resolve, timeoutMs));
    await Promise.race([this.#process(id)!.ended, late]);
    clearTimeout(timer);
    return await this.lose(id);
  }

  /** Starts a newly added member whose advertised address is `peer`. */
  join(id: number, slot: Slot, peer: string): Promise<void> {
    this.#enroll(id, slot, peer, true);
    this.#member(id).knownMembers = this.#list();
    return this.startNode(id);
  }

  /** Sends a signal to a node if it is running. */
  signal(id: number, signal: "SIGKILL" | "SIGSTOP" | "SIGCONT"): void {
    this.#process(id)?.kill(signal);
  }

  /** Stops all nodes gracefully and returns their exit statuses. */
  async stop(): Promise<string[]> {
    return await Promise.all([...this.#members.values()].map(async (member) => {
      member.expectedExit = "any";
      const child = this.#process(member.id);
      await child?.stop("SIGTERM");
      return child?.status ?? "never started";
    }));
  }

  /** Kills all nodes and closes the proxies. */
  async close(): Promise<void> {
    await Promise.all(this.ids.map((id) => this.kill(id)));
    await this.network.close();
  }

  #member(id: number): Member {
    const member = this.#members.get(id);
    if (member === undefined) throw new Error(`there is no member ${id}`);
    return member;
  }

  #enroll(id: number, slot: Slot, peer: string, joins: boolean): void {
    const data = join(this.#directory, `node-${id}`);
    this.#members.set(id, {
      ...{ id, slot, peer, data, joins },
      nodeId: id,
      knownMembers: "",
      hasLog: !joins,
      expectedExit: "never",
      onServing: () => {},
    });
  }

  /** Formats the current members for `--initial-cluster`. */
  #list(): string {
    return initialCluster([...this.#members.values()].map(configOf));
  }

  #read(member: Member, line: string): void {
    const [, level, text = ""] = /^\S+ (\w+) +(.*)$/.exec(line) ?? [];
    if (level === "error") this.problems.push(`node ${member.id} logged an error: ${text}`);
    if (text.startsWith("serving clients on ")) member.onServing();
    const joined = /joins the cluster with ID (\d+)$/.exec(text);
    if (joined !== null) this.network.aliases.set(member.nodeId = Number(joined[1]), member.id);
    if (/\brestored snapshot \(term \d+, index \d+\)$/.test(text)) {
      if (member.hasLog) this.snapshotsToLagging++;
      else this.snapshotsToNew++;
      member.hasLog = true;
    }
    if (/resuming the installation of the snapshot at index \d+$/.test(text)) {
      this.snapshotsResumed++;
    }
    const term = Number(/\bbecame leader at term (\d+)/.exec(text)?.[1] ?? 0);
    if (term === 0) return;
    this.elections++;
    if (term < this.#leaderTerm) return;
    this.#leaderTerm = term;
    this.#leader = member.id;
  }
}

function addressOf(port: number): string {
  return `${HOST}:${port}`;
}

function configOf({ id, peer, slot, data }: Member): MemberConfig {
  return { id, peer, client: slot.client, data };
}
