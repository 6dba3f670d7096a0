/**
 * The faults that the nemesis injects. Most target the leader, where they are most disruptive.
 *
 * @module
 */

import type { RandomStream } from "../../../src/sim/mod.ts";
import { isFailedCall } from "./admin.ts";
import { ELECTION_TIMEOUT_MS, type TortureCluster } from "./cluster.ts";
import { removeAndAdd, replaceLost } from "./membership.ts";
import type { PathFault } from "./network.ts";

/** A fault that is ready to inject. */
export interface Fault {
  /** Description for the fault log. */
  readonly text: string;
  /** Nodes that the fault pauses or kills, or `MEMBERS`. Concurrent faults never share an entry. */
  readonly processes: readonly number[];
  /** Zero for an instantaneous fault. */
  readonly durationMs: number;
  /** Injects the fault and returns a function that heals it. */
  begin(cluster: TortureCluster): Heal | Promise<Heal>;
}

/** Heals a fault. A returned promise resolves when the affected nodes may be targeted again. */
export type Heal = () => void | Promise<unknown>;

/** Pseudo node ID in {@linkcode Fault.processes} that serializes membership changes. */
export const MEMBERS = 0;

/** The kinds of faults. */
export const FAULT_KINDS = [
  "partition",
  "one-way partition",
  "cut path",
  "delay",
  "stall",
  "reset",
  "transfer",
  "pause",
  "kill",
  "long outage",
  "kill all",
  "lost disk",
  "removal",
] as const;

export type FaultKind = (typeof FAULT_KINDS)[number];

const TRANSFER_TIMEOUT_MS = 1_000;
const NOTHING: Heal = () => {};

/** Creates a fault of the given kind with random targets and duration. */
export function drawFault(kind: FaultKind, random: RandomStream, cluster: TortureCluster): Fault {
  const { ids, leader } = cluster;
  const victim = leader !== 0 && random.hits(600) ? leader : random.pick(ids);
  const others = ids.filter((id) => id !== victim);
  const other = random.pick(others);
  const onNetwork = (text: string, durationMs: number, faults: PathFault[]): Fault => ({
    text,
    processes: [],
    durationMs,
    begin: ({ network }) => network.apply(faults),
  });
  switch (kind) {
    case "partition": {
      const paths = others.flatMap((id) => [held(victim, id), held(id, victim)]);
      const fault = onNetwork(`node ${victim} is isolated`, random.between(500, 4_000), paths);
      return random.hits(500) ? fault : resetAfter(fault, [victim, others]);
    }
    case "one-way partition": {
      const inward = random.hits(500);
      const paths = others.map((id) => inward ? held(id, victim) : held(victim, id));
      const text = `node ${victim} cannot ${inward ? "receive" : "send"}`;
      return onNetwork(text, random.between(500, 4_000), paths);
    }
    case "cut path": {
      const paths = [held(victim, other), held(other, victim)];
      const text = `nodes ${victim} and ${other} are partitioned`;
      return onNetwork(text, random.between(500, 4_000), paths);
    }
    case "delay": {
      const delayMs = random.skewed(5, 300);
      const jitterMs = random.skewed(0, 300);
      const slow = (from: number, to: number): PathFault => ({
        ...{ from, to, held: false },
        ...{ delayMs, jitterMs },
      });
      const paths = others.flatMap((id) => [slow(victim, id), slow(id, victim)]);
      const text = `traffic of node ${victim} is delayed by ${delayMs} to ${delayMs + jitterMs} ms`;
      return onNetwork(text, random.between(500, 4_000), paths);
    }
    case "stall": {
      const paths = [held(victim, other)];
      return onNetwork(
        `the link from ${victim} to ${other} stalls`,
        random.between(100, 2_000),
        paths,
      );
    }
    case "reset":
      return {
        text: `the connections of nodes ${victim} and ${other} are reset`,
        processes: [],
        durationMs: 0,
        begin: ({ network }) => {
          network.cut(victim, other);
          return NOTHING;
        },
      };
    case "transfer":
      return {
        text: `leadership transfer to node ${other}`,
        processes: [],
        durationMs: 0,
        begin: () => transfer(cluster, other),
      };
    case "pause":
      return pause(victim, random.between(ELECTION_TIMEOUT_MS, 3 * ELECTION_TIMEOUT_MS));
    case "kill":
      return kill([victim], random.skewed(0, 3_000), random.hits(300));
    case "long outage":
      return longOutage(victim, random.between(3_000, 8_000));
    case "kill all":
      return kill(ids, random.skewed(0, 500), random.hits(300));
    case "lost disk":
      return loseDisk(victim, random.skewed(0, 3_000));
    case "removal":
      return {
        text: `member ${victim} is removed, and another one added`,
        processes: [MEMBERS, victim],
        durationMs: 0,
        begin: (cluster) => () => removeAndAdd(cluster, victim),
      };
  }
}

/** Returns a fault that blocks traffic from one node to another. */
export function held(from: number, to: number): PathFault {
  return { from, to, held: true, delayMs: 0, jitterMs: 0 };
}

/** Makes a fault reset the victim's connections when it heals, dropping data in flight. */
function resetAfter(fault: Fault, [victim, others]: [number, readonly number[]]): Fault {
  return {
    ...fault,
    text: `${fault.text}, then its connections are reset`,
    begin: async (cluster) => {
      const end = await fault.begin(cluster);
      return () => {
        for (const id of others) cluster.network.cut(victim, id);
        return end();
      };
    },
  };
}

/** Requests a leadership transfer through any member, ignoring its failure. */
async function transfer(cluster: TortureCluster, target: number): Promise<Heal> {
  const client = cluster.admin(TRANSFER_TIMEOUT_MS);
  try {
    await client.transfer(cluster.nodeId(target));
  } catch (error) {
    if (!isFailedCall(error)) throw error;
  } finally {
    client.close();
  }
  return NOTHING;
}

function pause(id: number, durationMs: number): Fault {
  return {
    text: `node ${id} is paused`,
    processes: [id],
    durationMs,
    begin: (cluster) => {
      cluster.signal(id, "SIGSTOP");
      return () => cluster.signal(id, "SIGCONT");
    },
  };
}

/** Kills and restarts nodes. If `interruptible`, later faults may hit them during startup. */
function kill(ids: readonly number[], durationMs: number, interruptible: boolean): Fault {
  return {
    text: ids.length === 1 ? `node ${ids[0]} is killed` : `nodes ${ids.join(", ")} are killed`,
    processes: ids,
    durationMs,
    begin: async (cluster) => {
      await Promise.all(ids.map((id) => cluster.kill(id)));
      return () => {
        const serving = Promise.all(ids.map((id) => cluster.startNode(id)));
        return interruptible ? undefined : serving;
      };
    },
  };
}

/**
 * Keeps a node down long enough to need a snapshot. Excludes membership changes, because the
 * combination would make the cluster unavailable.
 */
function longOutage(id: number, durationMs: number): Fault {
  const text = `node ${id} is killed and stays down`;
  return { ...kill([id], durationMs, false), text, processes: [MEMBERS, id] };
}

/** Kills a node and deletes its data. Healing replaces the node with a new member. */
function loseDisk(id: number, durationMs: number): Fault {
  return {
    text: `node ${id} is killed and its disk is wiped`,
    processes: [MEMBERS, id],
    durationMs,
    begin: async (cluster) => {
      const lost = await cluster.lose(id);
      return () => replaceLost(cluster, lost);
    },
  };
}
