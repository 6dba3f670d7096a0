/** Named replicas that `open` runs without files, ports or the system clock. */
import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import {
  initCluster,
  type Node,
  open,
  type OpenOptions,
  type StorageProvider,
  type TransportSettings,
} from "../../../mod.ts";
import { MemoryNetwork } from "../../../src/api/transport.ts";
import { MemoryDisk, MemoryNodeStorage } from "../../../src/storage/memory.ts";
import { ManualClock } from "../../harness/manual_cluster.ts";
import { TIMEOUT_MS } from "../../harness/wait.ts";

const STEP_MS = 5;

export const addressOf = (name: string) => `127.0.0.1:${7000 + name.charCodeAt(0)}`;

/** A state machine whose state is the sum of its commands. */
export class Sum {
  sum = 0;
  applied = 0;
  closes = 0;
  apply(command: Uint8Array): number {
    this.applied++;
    return this.sum += command[0];
  }
  snapshot = () => Uint8Array.of(this.sum);
  restore = (state: Uint8Array) => void (this.sum = state[0]);
  close = () => void this.closes++;
}

/** A cluster with `autoJoin` whose initial members are a, b and c. */
export class MemoryReplicas {
  readonly clock = new ManualClock();
  readonly disks = new Map<string, MemoryDisk>();
  readonly machines: Record<string, Sum> = {};
  readonly nodes: Record<string, Node> = {};
  readonly discarded: string[] = [];
  readonly #network = new MemoryNetwork();
  readonly transport = ({ id, listen }: TransportSettings) => this.#network.transport(id, listen);

  storage(name: string): StorageProvider {
    return {
      identity: () => this.disks.get(name)?.identity,
      open: (identity) => {
        if (!this.disks.has(name)) this.disks.set(name, new MemoryDisk());
        return new MemoryNodeStorage(identity, this.disks.get(name));
      },
      discard: () => {
        this.discarded.push(name);
        this.disks.delete(name);
      },
    };
  }

  async open(name: string, options: Partial<OpenOptions> = {}): Promise<Node> {
    return this.nodes[name] = await open({
      id: name,
      cluster: "shop",
      members: { a: addressOf("a"), b: addressOf("b"), c: addressOf("c") },
      address: addressOf(name),
      autoJoin: true,
      insecure: true,
      storage: this.storage(name),
      transport: this.transport,
      clock: this.clock,
      requestTimeoutMs: 60_000,
      machine: this.machines[name] = new Sum(),
      ...options,
    });
  }

  /** Creates the cluster and commits the command 7. */
  async bootstrap(options?: Partial<OpenOptions>): Promise<void> {
    const opening = ["a", "b", "c"].map((name) => this.open(name, options));
    await this.run(
      Promise.all([...opening, initCluster(addressOf("a"), { transport: this.transport })]),
    );
    await this.run(this.nodes.a.propose(Uint8Array.of(7)));
  }

  /** Advances the clock until a condition holds. */
  async until(condition: () => boolean): Promise<void> {
    // `initCluster` pauses in real time, in which a fast runtime could use up a limit on steps.
    const deadline = performance.now() + TIMEOUT_MS;
    while (!condition()) {
      if (performance.now() > deadline) assert.fail(`timed out waiting for ${condition}`);
      this.clock.advance(STEP_MS);
      await setImmediate();
    }
  }

  /** Advances the clock until a promise settles. */
  async run<Result>(promise: Promise<Result>): Promise<Result> {
    let isSettled = false;
    void Promise.allSettled([promise]).then(() => isSettled = true);
    await this.until(() => isSettled);
    return await promise;
  }
}

export async function withMemoryReplicas(
  body: (replicas: MemoryReplicas) => Promise<void>,
): Promise<void> {
  const replicas = new MemoryReplicas();
  try {
    await body(replicas);
  } finally {
    await replicas.run(
      Promise.all(Object.values(replicas.nodes).map((node) => node.stop({ handoverMs: 0 }))),
    );
  }
}
