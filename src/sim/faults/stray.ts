/**
 * A stray: a production node that takes a stopped member's place with another disk. It may have a
 * history of its own, so the region's oracle does not observe it. Only its responses are checked.
 *
 * @module
 */

import {
  BootstrapError,
  type Clock,
  type DurableStateMachine,
  Node,
  type RegionOptions,
} from "../../node/mod.ts";
import { formatOf, INTERNALS, randomDisk, seedStorage } from "../../node/simulation.ts";
import { SILENT_LOGGER } from "../../raft/mod.ts";
import { MemoryDisk, MemoryNodeStorage } from "../../storage/mod.ts";
import { JSON_RESULTS } from "../checks/retained_results.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { Host } from "../cluster/host.ts";
import { HostTransport } from "../cluster/host_transport.ts";
import type { RandomStream } from "../world/random.ts";
import type { World } from "../world/world.ts";

/** The disk and the configuration with which the operator starts a stray. */
export interface StraySetup {
  readonly disk: MemoryDisk;
  readonly regions: readonly Required<
    Pick<RegionOptions, "regionId" | "peerId" | "join" | "members">
  >[];
}

/** One process of a stray. */
export class Stray {
  /** Whether the node has warned of a claim while it waits for the other initial members. */
  reportsClaim = false;
  /** Number of writes and linearizable reads that have succeeded. */
  served = 0;
  readonly #cluster: Cluster;
  readonly #host: Host;
  readonly #setup: StraySetup;
  #node: Node | undefined;
  #isRunning = true;
  #hasLostDisk = false;

  constructor(cluster: Cluster, host: Host, setup: StraySetup, random: RandomStream) {
    this.#cluster = cluster;
    this.#host = host;
    this.#setup = setup;
    const { world, network, hosts } = cluster;
    const { electionTick, heartbeatTick, tickUs } = world.environment;
    const { id } = host;
    const enter = (action: () => void): void => {
      if (!this.#isRunning) return;
      world.requestFlush();
      action();
    };
    const open = ({ regionId }: { regionId: number }) => ({
      machine: indexMachine(setup.disk.regions.get(regionId)?.log.truncatedIndex ?? 0),
    });
    host.transport = new HostTransport({
      nodeId: id,
      process: `stray ${random.epoch()}`,
      world,
      network,
      transportOf: (nodeId) => hosts.get(nodeId)?.transport,
      transportAt: undefined,
      enter,
      isRunning: () => this.#isRunning,
      identified() {},
    });
    const options = {
      id,
      electionTick,
      heartbeatTick,
      tickMs: tickUs / 1_000,
      ...host.release,
      awaitsClaims: true,
      storage: new MemoryNodeStorage({ cluster: "simulated", id }, setup.disk),
      transport: host.transport,
      regions: setup.regions.map((region) => ({ ...region, ...open(region) })),
      ...cluster.isMultiRegion && { replicas: { open } },
      logger: { ...SILENT_LOGGER, warn: (line: string) => this.#warned(line) },
      observer: { stopped: (_: unknown, error: unknown) => error && this.#failed(error) },
      seed: random.epoch(),
      clock: exactClock(world, enter),
      [INTERNALS]: { electionsMax: 1, entropy: () => random.epoch() },
    };
    world.log?.(`a stray starts as node ${id}`);
    world.requestFlush();
    Node.open(options).then((node) => this.#node = node, (error) => this.#failed(error));
  }

  /** Whether the node has stopped with `DISK_LOST`, or reports all its replicas as superseded. */
  get isRefused(): boolean {
    return this.#hasLostDisk ||
      this.#setup.regions.every(({ regionId }) =>
        this.#node?.status(regionId).problem?.startsWith("the replica is superseded")
      );
  }

  /** Issues a write and a linearizable read in each region. */
  request(command: Uint8Array): void {
    const node = this.#node;
    if (node === undefined) return;
    this.#cluster.world.requestFlush();
    for (const { regionId } of this.#setup.regions) {
      const attempt = this.#cluster.region(regionId).oracle.propose(command);
      for (const call of [node.propose(attempt.command, { regionId }), node.read({ regionId })]) {
        call.then(() => this.served++, () => {});
      }
    }
  }

  /** Ends the process. */
  crash(): void {
    this.#isRunning = false;
    this.#host.transport = undefined;
    this.#setup.disk.locked = false;
  }

  #warned(line: string): void {
    this.reportsClaim ||= line.includes("a running cluster lists this node");
  }

  #failed(error: unknown): void {
    this.#cluster.world.log?.(`the stray stops: ${error}`);
    if (error instanceof BootstrapError && error.code === "DISK_LOST") this.#hasLostDisk = true;
    else this.#cluster.world.fail(error);
  }
}

/** Restores a backup of region 1 at `index` on node `id`, for a new cluster of `voters`. */
export async function restoreBackup(
  id: number,
  voters: readonly number[],
  index: number,
  random: RandomStream,
): Promise<StraySetup> {
  const disk = new MemoryDisk();
  const storage = new MemoryNodeStorage({ cluster: "simulated", id }, disk);
  await seedStorage(storage, {
    regionId: 1,
    index,
    hasSessions: false,
    origin: "backup",
    machine: { format: formatOf(indexMachine(index)) },
    voters,
    members: undefined,
    command: undefined,
  });
  await storage.close();
  // The restore draws an unpredictable disk ID, with which the seed could not be replayed.
  const record = { ...JSON.parse(disk.bootstrapRecord!), disk: randomDisk(() => random.epoch()) };
  disk.bootstrapRecord = JSON.stringify(record);
  const members = voters.map((peerId) => ({ peerId }));
  return { disk, regions: [{ regionId: 1, peerId: id, join: false, members }] };
}

/** Creates a clock without drift, whose timers run through `enter`. */
export function exactClock(world: World, enter: (action: () => void) => void): Clock {
  const after = (delayMs: number, run: () => void): () => void => {
    let isCanceled = false;
    world.schedule(delayMs * 1_000, () => isCanceled || enter(run));
    return () => isCanceled = true;
  };
  const every = (intervalMs: number, run: () => void): () => void => {
    const repeat = (): void => void (cancel = after(intervalMs, repeat), run());
    let cancel = after(intervalMs, repeat);
    return () => cancel();
  };
  return { now: () => world.now / 1_000, wallMs: () => world.now / 1_000, after, every };
}

/** Creates a state machine that accepts any command or snapshot, and keeps only its index. */
function indexMachine(index: number): DurableStateMachine {
  return {
    resultCodec: JSON_RESULTS,
    sessionRows: () => new Map(),
    apply({ commands, lastApplied, sessionChanges }) {
      const results = commands.map(() => 0);
      sessionChanges?.(results);
      index = lastApplied;
      return results;
    },
    lastApplied: () => index,
    durableIndex: () => index,
    async *snapshot() {},
    restore: (_, lastApplied) => Promise.resolve(void (index = lastApplied)),
  };
}
