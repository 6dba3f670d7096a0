/**
 * A cluster in this process with real disks, ports and time. It is for tests that need what the
 * public `TestCluster` hides: addresses, TLS, admin ports, data directories and the way of opening.
 *
 * @module
 */

import { join } from "node:path";
import { type Node, open, type OpenOptions } from "../../mod.ts";
import { adminPort } from "../../src/server/api/admin.ts";
import { reservePorts } from "./reserved_ports.ts";
import { withDirectory } from "./temporary_directory.ts";
import { until } from "./wait.ts";

const NODES_MAX = 6;
/** Gives an election timeout of 500 ms or more. */
const TICK_MS = 50;

/** The options that place a node in its cluster. */
export interface Placement {
  readonly id: number;
  readonly cluster: string;
  readonly data: string;
  readonly address: string;
  readonly members: Record<number, string>;
  readonly tickMs: number;
}

type AnyNode = Pick<Node<unknown>, "status" | "stop">;

/** Options for {@linkcode withLoopbackCluster}. */
export interface LoopbackOptions<N extends AnyNode> {
  /**
   * IDs of the initial members.
   * @default [1]
   */
  readonly initial?: readonly number[];
  /**
   * Opens a node for `start`.
   * @default `open` with an admin port and a state machine without state
   */
  readonly launch?: (placement: Placement, cluster: LoopbackCluster<N>) => Promise<N>;
}

/**
 * The directory and addresses of the nodes 1 to 6 of the cluster `shop`, and the nodes started on
 * them. The arrow functions can be destructured.
 */
export class LoopbackCluster<N extends AnyNode = Node> {
  readonly directory: string;
  /** The node that `start` last opened for each ID, running or not. */
  readonly nodes: Record<number, N> = {};
  /** The nodes that were started and not passed to `stop` or `shutDown`. */
  readonly running = new Map<number, N>();
  readonly #ports: readonly number[];
  readonly #options: LoopbackOptions<N>;
  readonly #opened: Promise<AnyNode>[] = [];

  constructor(directory: string, ports: readonly number[], options: LoopbackOptions<N>) {
    this.directory = directory;
    this.#ports = ports;
    this.#options = options;
  }

  readonly path = (...names: string[]): string => join(this.directory, ...names);
  readonly data = (id: number): string => this.path(String(id));
  readonly peer = (id: number): string => `127.0.0.1:${this.#ports[id - 1]}`;
  readonly admin = (id: number): string => `127.0.0.1:${this.#ports[NODES_MAX + id - 1]}`;

  /** Returns the options that place a node in a cluster of the given initial members. */
  placement(id: number, initial = this.#options.initial ?? [1]): Placement {
    return {
      id,
      cluster: "shop",
      data: this.data(id),
      address: this.peer(id),
      members: Object.fromEntries(initial.map((id) => [id, this.peer(id)])),
      tickMs: TICK_MS,
    };
  }

  /** Opens a node, reusing its data if it ran before. `changes` apply to the default launcher. */
  readonly start = async (id: number, changes?: Partial<OpenOptions>): Promise<N> => {
    const opening = this.#options.launch?.(this.placement(id), this) ?? open({
      ...this.placement(id),
      admin: adminPort({ address: this.admin(id) }),
      machine: { apply() {}, snapshot: () => new Uint8Array(), restore() {} },
      ...changes,
    }) as Promise<AnyNode> as Promise<N>;
    const node = await this.adopt(opening);
    this.running.set(id, node);
    return this.nodes[id] = node;
  };

  /** Makes `close` stop a node that the caller opens itself. Returns `opening`. */
  adopt<Opened extends AnyNode>(opening: Promise<Opened>): Promise<Opened> {
    this.#opened.push(opening);
    return opening;
  }

  /** Stops nodes without a leadership transfer. */
  async stop(...ids: number[]): Promise<void> {
    for (const id of ids) this.running.delete(id);
    await Promise.all(ids.map((id) => this.nodes[id].stop({ handoverMs: 0 })));
  }

  /** Stops a node, which first transfers its leadership. */
  async shutDown(id: number): Promise<void> {
    this.running.delete(id);
    await this.nodes[id].stop();
  }

  /** Waits until all running nodes agree that one of them leads a region, and returns its ID. */
  leader(regionId = 1): Promise<number> {
    return until(`a leader of region ${regionId}`, () => {
      const seen = [...this.running.values()].map((node) => node.status(regionId).leaderNodeId);
      const [id] = seen;
      return seen.every((other) => other === id) &&
        this.running.get(id)?.status(regionId).role === "leader" && id;
    });
  }

  /** Stops all nodes, including those that are still opening. */
  async close(): Promise<void> {
    // A failure to open is reported to the caller of `start` or `adopt`.
    const stop = (opening: Promise<AnyNode>) =>
      opening.then((node) => node.stop({ handoverMs: 0 }), () => {});
    await Promise.all(this.#opened.map(stop));
  }
}

/** Runs `body` with a cluster of no running nodes, then stops all nodes and deletes their data. */
export function withLoopbackCluster<N extends AnyNode = Node>(
  options: LoopbackOptions<N>,
  body: (cluster: LoopbackCluster<N>) => Promise<void>,
): Promise<void> {
  return withDirectory(async (directory) => {
    const cluster = new LoopbackCluster(directory, await reservePorts(2 * NODES_MAX), options);
    try {
      await body(cluster);
    } finally {
      await cluster.close();
    }
  });
}
