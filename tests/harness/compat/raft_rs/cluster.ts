/**
 * A three-voter cluster over loopback gRPC: nodes 1 and 2 run in this process on SQLite, and node 3
 * is the raft-rs member in a child process.
 *
 * @module
 */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import process from "node:process";
import { createInterface } from "node:readline";
import { json, type Node, open } from "../../../../mod.ts";
import { reservePorts } from "../../reserved_ports.ts";
import { temporaryDirectory } from "../../temporary_directory.ts";
import { until } from "../../wait.ts";

/** Node ID of the raft-rs member. */
export const RUST = 3;

/** Number of applied entries beyond which nodes 1 and 2 compact their logs. */
export const LOG_ENTRIES_MAX = 40;

const CLUSTER = "mixed";
const TARGET = resolve(
  process.env.CARGO_TARGET_DIR ?? join(homedir(), ".cache/flaredb-peers/raft-rs"),
);

/** Response of the raft-rs member to every control command. */
interface RustStatus {
  readonly leader: number;
  readonly term: number;
  readonly vote: number;
  /** Snapshots installed since the process started. */
  readonly snapshots: number;
  /** Addresses in the replicated member list. */
  readonly addresses: string[];
  readonly state: string;
}

/** Builds the raft-rs member outside the checkout. */
export function buildRustMember(): void {
  execFileSync("cargo", ["build", "--locked", "--target-dir", TARGET], {
    cwd: import.meta.dirname,
    stdio: "inherit",
  });
}

function spawnRustMember(args: string[]) {
  const child = spawn(join(TARGET, "debug/raft-rs-member"), args, {
    stdio: ["pipe", "pipe", "inherit"],
  });
  const exited = once(child, "exit");
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  // `control` reports an early exit.
  child.stdin.on("error", () => {});
  return {
    async control(command: string): Promise<RustStatus> {
      child.stdin.write(`${command}\n`);
      const line = await lines.next();
      assert.ok(!line.done, "the raft-rs member exited");
      return JSON.parse(line.value);
    },
    async kill(): Promise<void> {
      child.kill("SIGKILL");
      await exited;
    },
  };
}

/** The cluster and the expected state of its state machines, which concatenate their commands. */
export class MixedCluster {
  /** Peer addresses of nodes 1 to 3, plus a spare address. */
  readonly addresses: readonly string[];
  /** All commands written so far. */
  expected = "";
  /** Timestamp of the last command that each of nodes 1 and 2 applied. */
  readonly timestamps = new Map<number, number>();
  readonly #directory = temporaryDirectory();
  readonly #nodes = new Map<number, Node>();
  readonly #states = new Map<number, string>();
  #rust: ReturnType<typeof spawnRustMember> | undefined;

  private constructor(ports: readonly number[]) {
    this.addresses = ports.map((port) => `127.0.0.1:${port}`);
  }

  /** Bootstraps a cluster, makes `leader` its leader, runs `body` and checks convergence. */
  static async run(leader: number, body: (cluster: MixedCluster) => Promise<void>): Promise<void> {
    const cluster = new MixedCluster(await reservePorts(4));
    try {
      await cluster.start(1, 2, RUST);
      await cluster.elect(leader);
      await body(cluster);
      await cluster.converge();
    } finally {
      await cluster.stop(1, 2, RUST);
      cluster.#directory.remove();
    }
  }

  node(id: number): Node {
    return this.#nodes.get(id)!;
  }

  /** Sends a control command to the raft-rs member. */
  rust(command = "status"): Promise<RustStatus> {
    return this.#rust!.control(command);
  }

  /** Returns the data directory of a node. */
  directory(id: number): string {
    return join(this.#directory.path, `${id}`);
  }

  async start(...ids: number[]): Promise<void> {
    for (const id of ids) {
      if (id !== RUST) this.#nodes.set(id, await this.#open(id));
      else {this.#rust = spawnRustMember([
          CLUSTER,
          `${id}`,
          this.directory(id),
          ...this.addresses.slice(0, 3),
        ]);}
    }
  }

  /** Stops nodes without a leadership transfer. The raft-rs member gets SIGKILL. */
  async stop(...ids: number[]): Promise<void> {
    for (const id of ids) {
      await this.#nodes.get(id)?.stop({ handoverMs: 0 });
      this.#nodes.delete(id);
      if (id !== RUST) continue;
      await this.#rust?.kill();
      this.#rust = undefined;
    }
  }

  /** Transfers leadership and waits until all running nodes know the leader. */
  async elect(id: number): Promise<void> {
    const nodes = [...this.#nodes.values()];
    await until(`node ${id} leads`, async () => {
      await nodes[0].transferLeader(id, { timeoutMs: 500 }).catch((error) => {
        if (error.code !== "TIMED_OUT" && error.code !== "CANNOT_LEAD") throw error;
      });
      return (this.#rust === undefined || (await this.rust()).leader === id) &&
        nodes.every((node) => node.status().leaderNodeId === id);
    });
    await nodes[0].read();
  }

  /** Proposes a unique command of at least `bytes` bytes and waits for the node to apply it. */
  async write(id: number, bytes = 0): Promise<void> {
    const command = `${id}@${this.expected.length};`.padEnd(bytes, ".");
    this.expected += command;
    if (id !== RUST) return void await this.node(id).propose(Buffer.from(command));
    await this.rust(`propose ${command}`);
    await this.#rustApplied();
  }

  /** Checks that every running node has applied each command exactly once, in order. */
  async converge(): Promise<void> {
    for (const [id, node] of this.#nodes) {
      await node.read();
      assert.equal(this.#states.get(id), this.expected);
    }
    if (this.#rust !== undefined) await this.#rustApplied();
  }

  async #rustApplied(): Promise<void> {
    await until(
      "raft-rs catches up",
      async () => (await this.rust()).state.length >= this.expected.length,
    );
    assert.equal((await this.rust()).state, this.expected);
  }

  #open(id: number): Promise<Node> {
    const states = this.#states.set(id, "");
    return open<Uint8Array, unknown>({
      id,
      cluster: CLUSTER,
      data: this.directory(id),
      members: { 1: this.addresses[0], 2: this.addresses[1], 3: this.addresses[2] },
      machine: {
        apply: (command, { timeMs }) => {
          states.set(id, `${states.get(id)}${Buffer.from(command)}`);
          this.timestamps.set(id, timeMs);
        },
        snapshot: () => Buffer.from(states.get(id)!),
        restore: (state) => void states.set(id, Buffer.from(state).toString()),
      },
      results: json(),
      electionTick: 20,
      requestTimeoutMs: 60_000,
      compaction: { entriesMax: LOG_ENTRIES_MAX, keepEntries: 0, laggingEntriesMax: 1 },
    });
  }
}
