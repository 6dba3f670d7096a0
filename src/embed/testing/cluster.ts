/**
 * A cluster in one process. Members are opened as by `open`, with SQLite logs in a temporary
 * directory, but communicate over an in-memory network.
 *
 * @module
 */

import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { checkOptionNames, type OptionNames, pickOptions } from "../../base/option_names.ts";
import {
  type CommandOf,
  type NodeOf,
  open,
  OPEN_OPTIONS,
  type OpenNodeOptions,
  type OpenOptions,
  type ResultOf,
} from "../open/mod.ts";
import {
  type DurableStateMachine,
  MembershipError,
  type Node,
  type StateMachine,
  StateMachineError,
  type StopOptions,
  StoppedError,
  TimedOutError,
} from "../../node/mod.ts";
import {
  checkInteger,
  CONFIG_OPTIONS,
  ConfigError,
  type OptionTable,
  type RaftError,
} from "../../raft/mod.ts";
import { MemoryNetwork } from "../../transport/mod.ts";
import { compareStates, isCatchingUp } from "./final_states.ts";

const POLL_MS = 5;
const HANDOVER_MS = 1_000;

/**
 * A state machine that `open` accepts.
 * @ignore
 */
// deno-lint-ignore no-explicit-any -- `CommandOf` and `ResultOf` recover the types
export type TestMachine = StateMachine<any, any> | DurableStateMachine<any, any>;

/** The identity of a member, which is the same after a restart. */
export interface MemberContext {
  /** Node ID, from 1. */
  readonly id: number;
  /** Data directory. It exists, and a durable state machine should keep its files in it. */
  readonly data: string;
}

/** A running member. A restart replaces `node` and `machine`. */
export interface TestMember<Machine> extends MemberContext {
  /** The member's node. */
  readonly node: NodeOf<Machine>;
  /** The member's state machine. */
  readonly machine: Machine;
}

/**
 * Options for `TestCluster.open`: those of `open`, with a function as `machine`. IDs, directories,
 * addresses, storage, transport, TLS and the admin port are ignored, so production options can be
 * spread into them.
 */
export interface TestClusterOptions<Machine> extends
  Omit<
    OpenOptions<CommandOf<Machine>, ResultOf<Machine>>,
    | "id"
    | "cluster"
    | "data"
    | "members"
    | "address"
    | "listen"
    | "tls"
    | "admin"
    | "storage"
    | "transport"
    | "machine"
    | "leaderPriority"
  > {
  /** Creates a member's state machine. Called at every start. */
  readonly machine: (member: MemberContext) => Machine;
  /**
   * Returns a member's leader priority. Called at every start. A number applies to all members.
   * @default 0
   */
  readonly leaderPriority?: number | ((member: MemberContext) => number) | undefined;
  /**
   * Number of initial members.
   * @default 3
   */
  readonly size?: number | undefined;
  /**
   * Cluster name.
   * @default "test"
   */
  readonly cluster?: string | undefined;
  /**
   * Tick interval in milliseconds.
   * @default 20
   */
  readonly tickMs?: number;
  /**
   * Milliseconds that `open`, `leader`, `add` and `close` wait for the cluster.
   * @default 30000
   */
  readonly timeoutMs?: number | undefined;
  /**
   * Lets `close` succeed although the members' states differ.
   * @default false
   */
  readonly allowDivergence?: boolean | undefined;
  /**
   * Sets up a member's services, such as leader tasks, at every start. Must not wait for a quorum,
   * because members start one at a time.
   */
  readonly onStart?: ((member: TestMember<Machine>) => unknown) | undefined;
}

const CLUSTER_OPTIONS = {
  ...OPEN_OPTIONS,
  cluster: { default: "test" },
  tickMs: { default: 20, min: 1 },
  size: { default: 3, min: 1 },
  timeoutMs: { default: 30_000 },
  leaderPriority: true,
  allowDivergence: true,
  onStart: true,
} satisfies OptionTable<TestClusterOptions<unknown>>;

/**
 * An in-process cluster whose members can be stopped, restarted and partitioned. It uses real time
 * and no ports. Await each method before the next call, and close the cluster after use.
 *
 * @example
 * ```ts
 * import { Database, SqliteMachine } from "@flaredb/raft/sqlite";
 * import { TestCluster } from "@flaredb/raft/testing";
 *
 * await using cluster = await TestCluster.open({
 *   machine: ({ data }) => new SqliteMachine({ path: `${data}/app.db` }),
 * });
 * const db = (id: number) => Database.of(cluster.member(id).node);
 * await db(1).migrate(["CREATE TABLE users (name TEXT)"]);
 * await db(1).run("INSERT INTO users VALUES (?)", "ada");
 * await cluster.restart(2);
 * if ((await db(2).all("SELECT * FROM users")).length !== 1) throw new Error("no user");
 * ```
 */
export class TestCluster<Machine extends TestMachine> implements AsyncDisposable {
  /** The members' network, for one-way cuts, message loss, delay and duplication. */
  readonly network: MemoryNetwork = new MemoryNetwork();

  #options: TestClusterOptions<Machine>;
  readonly #directory = mkdtempSync(join(tmpdir(), "flaredb-test-"));
  readonly #timeoutMs: number;
  readonly #size: number;
  /** The options in which a member differs from the cluster's. */
  readonly #releases = new Map<number, Partial<TestClusterOptions<Machine>>>();
  /** The latest incarnation of each member, running or not. */
  readonly #members = new Map<number, TestMember<Machine>>();
  /** The errors that stopped members, by incarnation. */
  readonly #failures = new WeakMap<TestMember<Machine>, RaftError>();
  /** Nodes that are being opened. */
  readonly #opening = new Set<Promise<unknown>>();
  /** The groups of the current partition, which together hold all members. */
  #groups: number[][] = [];
  #closed: Promise<void> | undefined;

  private constructor(options: TestClusterOptions<Machine>, size: number) {
    this.#options = options;
    this.#timeoutMs = options.timeoutMs ?? CLUSTER_OPTIONS.timeoutMs.default;
    this.#size = size;
  }

  /**
   * Starts a cluster and waits for its first leader.
   *
   * @throws ConfigError if an option is invalid. Errors from `open` and `leader` are passed on.
   */
  static async open<Machine extends TestMachine>(
    options: TestClusterOptions<Machine>,
  ): Promise<TestCluster<Machine>> {
    checkOptionNames(options, CLUSTER_OPTIONS);
    const { size = CLUSTER_OPTIONS.size.default, machine } = options;
    checkInteger("size", size, CLUSTER_OPTIONS.size.min);
    if (typeof machine !== "function") {
      throw new ConfigError("machine must be a function that creates a member's state machine");
    }
    const cluster = new TestCluster(options, size);
    try {
      for (const id of idsUpTo(size)) await cluster.#start(id);
      await cluster.#waitForLeader(cluster.#timeoutMs, true);
    } catch (error) {
      await cluster.#close(false);
      throw error;
    }
    return cluster;
  }

  /** The running members, by ascending ID. */
  get members(): TestMember<Machine>[] {
    return [...this.#members.values()].filter(isRunning);
  }

  /**
   * Returns a running member.
   *
   * @throws ConfigError if it does not exist or has stopped.
   */
  member(id: number): TestMember<Machine> {
    const member = this.#known(id);
    if (isRunning(member)) return member;
    const failure = this.#failures.get(member);
    const reason = failure === undefined ? "" : ` (${failure.message})`;
    throw new ConfigError(`member ${id} has stopped${reason}: call restart(${id}) first`);
  }

  /**
   * Waits for a leader that a quorum confirms, and that has applied all acknowledged writes. Never
   * returns a leader that is in the minority of a partition.
   *
   * @param timeoutMs Maximum wait in milliseconds. Defaults to the cluster's `timeoutMs`.
   * @throws TimedOutError if there is no such leader in time. It names the members that failed.
   * @throws StoppedError if the cluster is closed.
   */
  leader(timeoutMs: number = this.#timeoutMs): Promise<TestMember<Machine>> {
    return this.#waitForLeader(timeoutMs, false);
  }

  /**
   * Stops a member and keeps its data. Unlike `Node.stop`, it transfers leadership only if
   * `handoverMs` is set, so the others see a crash. Writes in flight still reach the disk.
   */
  async stop(id: number, { handoverMs = 0, ...options }: StopOptions = {}): Promise<void> {
    await this.#known(id).node.stop({ ...options, handoverMs });
  }

  /**
   * Stops a member if it is running, and starts it from its data with a new state machine.
   *
   * @param release Replaces the member's `version` and `holdVersion` from this start on.
   */
  async restart(
    id: number,
    release?: Pick<OpenNodeOptions, "version" | "holdVersion">,
  ): Promise<TestMember<Machine>> {
    await this.stop(id);
    return await this.#start(id, release);
  }

  /**
   * Rehearses a rolling upgrade: restarts one member at a time with the next release. Runs `workload`
   * before the first restart, after each one, and at the end on the leader. Each time, it then
   * compares the members with `Node.checkReplicas`. All members must be running. The others keep
   * running during a restart, so the release's `onStart` may wait for a quorum, as `migrate` does.
   *
   * @param release The options that change. They also apply to later calls of `restart` and `add`.
   * @param workload Proposes every kind of command of the current release. `step` counts from 0.
   * @returns This cluster, with the types of the next release.
   * @throws StateMachineError if the members differ. The error that stops a member is passed on, as
   * are those of `workload` and `onStart`.
   *
   * @example
   * ```ts ignore
   * await using cluster = await TestCluster.open({ machine: v1.createMachine });
   * await cluster.upgrade({ machine: createMachine }, ({ node }, step) => node.propose(`${step}`));
   * ```
   */
  async upgrade<Next extends TestMachine>(
    release: Pick<
      TestClusterOptions<Next>,
      "machine" | "version" | "commands" | "results" | "onStart"
    >,
    workload: (member: TestMember<Machine>, step: number) => unknown,
  ): Promise<TestCluster<Next>> {
    const names = { machine: true, version: true, commands: true, results: true, onStart: true };
    checkOptionNames(release, names as OptionNames<typeof release>);
    const changes = release as unknown as Partial<TestClusterOptions<Machine>>;
    let step = 0;
    const verify = (member: TestMember<Machine>) => this.#verify(() => workload(member, step++));
    await verify(await this.leader());
    for (const id of this.#members.keys()) {
      await this.stop(id, { handoverMs: HANDOVER_MS });
      this.#releases.set(id, changes);
      await verify(await this.#start(id));
    }
    this.#options = { ...this.#options, ...changes };
    await verify(await this.leader());
    return this as unknown as TestCluster<Next>;
  }

  /** Runs a workload, and throws if a member has stopped or differs afterwards. */
  async #verify(workload: () => unknown): Promise<void> {
    const options = { timeoutMs: this.#timeoutMs };
    const members = [...this.#members.values()];
    try {
      await this.leader();
      await workload();
      await Promise.all(members.map(({ node }) => node.read(options)));
      const { divergences } = await (await this.leader()).node.checkReplicas(options);
      if (divergences.length > 0) {
        throw new StateMachineError(
          `the releases apply the same commands differently (${JSON.stringify(divergences)}): ` +
            "keep the earlier behavior until the cluster's version has changed",
        );
      }
    } finally {
      // A member's failure is the cause of any other error.
      for (const member of members) await throwIfStopped(member);
    }
  }

  /**
   * Starts a new member, and waits until it is a voter. Needs a quorum. In a partition, it joins the
   * leader's group. While a voter is stopped or cut off, it waits only until the member is a learner,
   * which is promoted once all voters respond.
   *
   * @param release The member's `version` and `holdVersion`, if not those of the cluster's options.
   * @throws The error that stops the new member, or those of `leader`.
   */
  async add(
    release?: Pick<OpenNodeOptions, "version" | "holdVersion">,
  ): Promise<TestMember<Machine>> {
    const leader = await this.leader();
    const id = this.#members.size + 1;
    this.#groups.find((group) => group.includes(leader.id))?.push(id);
    this.network.partition(...this.#groups);
    const member = await this.#start(id, release);
    const learner = { peerId: id, address: addressOf(id), becomesVoter: true };
    const end = performance.now() + this.#timeoutMs;
    for (;;) {
      const { node } = await this.leader();
      await throwIfStopped(member);
      // The leader rejects further changes until it has applied this one too.
      const { voters } = node.status();
      const role = voters.includes(id) || this.#reachesAll(id, voters) ? "voters" : "learners";
      if ([member.node, node].every((node) => node.status()[role].includes(id))) return member;
      if (performance.now() > end) throw new TimedOutError("membership change", true);
      try {
        if (!node.members().some(({ peerId }) => peerId === id)) await node.addLearner(learner);
      } catch (error) {
        // A leader change can drop the request.
        if (!(error instanceof MembershipError || error instanceof TimedOutError)) throw error;
      }
      await sleep(POLL_MS);
    }
  }

  /** Returns whether all of `others` are running, and in the same group as a member. */
  #reachesAll(id: number, others: readonly number[]): boolean {
    const running = this.members.map((member) => member.id);
    const group = this.#groups.find((group) => group.includes(id)) ?? running;
    return others.every((other) => running.includes(other) && group.includes(other));
  }

  /**
   * Drops all messages between the groups, replacing any earlier partition. Members that are not
   * listed form one more group, so `partition([1])` isolates member 1. Survives restarts.
   *
   * @throws ConfigError if a member does not exist or is listed twice.
   */
  partition(...groups: readonly (readonly number[])[]): void {
    const rest = new Set(this.#members.keys());
    for (const id of groups.flat()) {
      this.#known(id);
      if (!rest.delete(id)) throw new ConfigError(`member ${id} is listed twice: list it once`);
    }
    this.network.heal();
    this.#groups = [...groups, rest].map((group) => [...group]);
    this.network.partition(...this.#groups);
  }

  /** Ends all partitions. */
  heal(): void {
    this.network.heal();
    this.#groups = [];
  }

  /**
   * Ends all partitions, lets the running members catch up and compares their states. Then stops
   * them and deletes their data. Pending calls reject. Further calls only wait for the first.
   *
   * @throws StateMachineError if the states differ, unless `allowDivergence` is set.
   */
  close(): Promise<void> {
    return this.#closed?.catch(() => {}) ??
      (this.#closed = this.#close(!this.#options.allowDivergence));
  }

  async #close(compares: boolean): Promise<void> {
    await Promise.allSettled(this.#opening);
    try {
      if (!compares) return;
      this.heal();
      const nodes = () => this.members.map(({ node }) => node);
      const end = performance.now() + this.#timeoutMs;
      while (isCatchingUp(nodes()) && performance.now() < end) await sleep(POLL_MS);
      await compareStates(nodes());
    } finally {
      await Promise.all([...this.#members.keys()].map((id) => this.stop(id)));
      rmSync(this.#directory, { recursive: true, force: true });
    }
  }

  /** Calls `close`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #known(id: number): TestMember<Machine> {
    const member = this.#members.get(id);
    if (member !== undefined) return member;
    throw new ConfigError(`member ${id} does not exist: use an ID from 1 to ${this.#members.size}`);
  }

  async #start(
    id: number,
    release?: Pick<OpenNodeOptions, "version" | "holdVersion">,
  ): Promise<TestMember<Machine>> {
    this.#checkOpen();
    if (release !== undefined) {
      checkOptionNames(release, { version: true, holdVersion: true });
      this.#releases.set(id, { version: release.version, holdVersion: release.holdVersion });
    }
    const opening = this.#open(id);
    this.#opening.add(opening);
    const member = await opening.finally(() => this.#opening.delete(opening));
    this.#checkOpen();
    await this.#optionsOf(id).onStart?.(member);
    return member;
  }

  #optionsOf(id: number): TestClusterOptions<Machine> {
    return { ...this.#options, ...this.#releases.get(id) };
  }

  #checkOpen(): void {
    if (this.#closed !== undefined) throw new StoppedError(false);
  }

  async #open(id: number): Promise<TestMember<Machine>> {
    const options = this.#optionsOf(id);
    const { machine: create, seed, leaderPriority } = options;
    // A joining member must contact a running member, and all initial members may have stopped.
    const seedIds = idsUpTo(Math.max(this.#size, id - 1));
    const data = join(this.#directory, String(id));
    mkdirSync(data, { recursive: true, mode: 0o700 });
    const machine = create({ id, data });
    const node = await open({
      ...pickOptions(options, OPEN_OPTIONS),
      id,
      data,
      machine,
      cluster: options.cluster ?? CLUSTER_OPTIONS.cluster.default,
      tickMs: options.tickMs ?? CLUSTER_OPTIONS.tickMs.default,
      leaderPriority: typeof leaderPriority === "function"
        ? leaderPriority({ id, data })
        : leaderPriority,
      // Equal seeds would give equal election timeouts, and so repeated split votes.
      seed: seed === undefined ? undefined : seed + id,
      members: Object.fromEntries(seedIds.map((id) => [id, addressOf(id)])),
      address: addressOf(id),
      listen: undefined,
      tls: undefined,
      admin: undefined,
      storage: undefined,
      transport: () => this.network.transport(id),
    } as OpenOptions) as unknown as TestMember<Machine>["node"];
    const member = { id, data, node, machine };
    this.#members.set(id, member);
    void node.stopped.then((error) => error && this.#failures.set(member, error));
    return member;
  }

  /** @param needsAll Whether a member's failure ends the wait. */
  async #waitForLeader(timeoutMs: number, needsAll: boolean): Promise<TestMember<Machine>> {
    const end = performance.now() + timeoutMs;
    const {
      tickMs = CLUSTER_OPTIONS.tickMs.default,
      electionTick = CONFIG_OPTIONS.electionTick.default,
    } = this.#options;
    do {
      this.#checkOpen();
      for (const member of this.#members.values()) {
        if (needsAll) await throwIfStopped(member);
        if (await isConfirmedLeader(member, tickMs * electionTick)) return member;
      }
      await sleep(POLL_MS);
    } while (performance.now() < end);
    const reason = this.members.map(({ node }) => node.status().waitsFor).find(Boolean);
    const failures = [...this.#members.values()].map((member) => {
      const failure = this.#failures.get(member);
      return failure === undefined ? "" : ` (member ${member.id} failed: ${failure.message})`;
    });
    const operation = reason ? `bootstrap (${reason})` : "leader election";
    throw new TimedOutError(operation + failures.join(""), false);
  }
}

function idsUpTo(last: number): number[] {
  return Array.from({ length: last }, (_, at) => at + 1);
}

/** Throws the error that stopped a member, or `StoppedError` after a clean stop. */
async function throwIfStopped(
  member: { readonly node: Pick<Node, "status" | "stopped"> },
): Promise<void> {
  if (!isRunning(member)) throw await member.node.stopped ?? new StoppedError(false);
}

/** Returns a placeholder address. The in-memory network routes by ID. */
function addressOf(id: number): string {
  return `127.0.0.1:${id}`;
}

function isRunning({ node }: { readonly node: Pick<Node, "status"> }): boolean {
  try {
    node.status();
    return true;
  } catch (error) {
    if (error instanceof StoppedError) return false;
    throw error;
  }
}

async function isConfirmedLeader(
  { node }: { readonly node: Pick<Node, "status" | "read"> },
  timeoutMs: number,
): Promise<boolean> {
  try {
    const before = node.status();
    if (before.role !== "leader") return false;
    await node.read({ timeoutMs });
    const { role, term } = node.status();
    return role === "leader" && term === before.term;
  } catch (error) {
    if (error instanceof StoppedError || error instanceof TimedOutError) return false;
    throw error;
  }
}
