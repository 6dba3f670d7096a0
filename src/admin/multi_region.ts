/**
 * Presents a multi-region node to the admin server. Apart from a check or rebuild, everything is
 * read from local state and wakes no region. The output does not grow with the number of regions.
 *
 * @module
 */

import type { AdminTarget } from "../embed/mod.ts";
import type { AdminServerOptions } from "../etcd/admin_server.ts";
import { CallRejection, GrpcStatus } from "../grpc/mod.ts";
import { RaftError } from "../raft/mod.ts";
import { urlsOf } from "../transport/address.ts";

type Node = AdminTarget["node"];

/** Maximum number of IDs that one problem names. */
const IDS_MAX = 10;

/** Maximum characters of an application's error message in a problem. */
const MESSAGE_LENGTH_MAX = 300;

/** Regions that are checked concurrently. */
const CHECKS_MAX = 16;

/** Returns the server options that describe a multi-region node. */
export function multiRegionView(
  target: AdminTarget,
  clientUrls: readonly string[],
): Pick<AdminServerOptions, "node" | "members" | "regions"> {
  const { node, tls } = target;
  const { nodeId } = node;
  return {
    node: {
      // One region without a leader must not take the node out of service for all others.
      read() {
        const { waitsFor } = node.summary();
        if (waitsFor === undefined) return Promise.resolve();
        const details = `flaredb: the cluster is not bootstrapped: ${waitsFor}`;
        return Promise.reject(new CallRejection({ code: GrpcStatus.UNAVAILABLE, details }));
      },
      status: () => ({ ...NO_REGION, nodeId, waitsFor: node.summary().waitsFor }),
    },
    members() {
      const addresses = new Map<number, string | undefined>([[nodeId, undefined]]);
      for (const member of node.regionIds().flatMap((regionId) => node.members(regionId))) {
        addresses.set(member.nodeId, member.address ?? addresses.get(member.nodeId));
      }
      return [...addresses].map(([id, address]) => ({
        nodeId: id,
        name: `node-${id}`,
        peerUrls: urlsOf(address ?? [], tls !== undefined),
        clientUrls: id === nodeId ? clientUrls : [],
      }));
    },
    regions: {
      summary: () => node.summary(),
      problems: () => problemsOf(target),
      check: (timeoutMs, call) => checkRegions(node, timeoutMs, call),
      rebuild: (nodeId, regionId, timeoutMs) => rebuildRegions(node, nodeId, regionId, timeoutMs),
    },
  };
}

/** Checks the regions that can commit an entry, and returns the nodes with an unchecked replica. */
async function checkRegions(
  node: Node,
  timeoutMs: number,
  call: { readonly isOver: boolean },
): Promise<number[]> {
  const unchecked = new Set<number>();
  const regionIds = node.regionIds().values();
  await Promise.all(Array.from({ length: CHECKS_MAX }, async () => {
    for (const regionId of regionIds) {
      if (call.isOver) return;
      let members: ReturnType<Node["members"]> = [];
      try {
        // The status reports a region without a leader.
        if (node.status(regionId).leaderNodeId === 0) continue;
        members = node.members(regionId);
        const result = await node.checkReplicas({ regionId, timeoutMs });
        for (const { peerId, nodeId } of members) {
          if (result.unchecked.includes(peerId)) unchecked.add(nodeId);
        }
      } catch (error) {
        if (!(error instanceof RaftError)) throw error;
        if (error.code === "UNKNOWN_REGION" || error.code === "DIVERGED") continue;
        for (const { nodeId } of members) unchecked.add(nodeId);
      }
    }
  }));
  return [...unchecked];
}

/** Returns the replicas of a region that differ, with their nodes. */
function divergencesOf(node: Node, regionId: number) {
  return node.status(regionId).divergences.map((divergence) => ({
    ...divergence,
    regionId,
    nodeId: node.members(regionId).find(({ peerId }) => peerId === divergence.peerId)?.nodeId ?? 0,
  }));
}

async function rebuildRegions(
  node: Node,
  nodeId: number,
  selectedId: number,
  timeoutMs: number,
): Promise<void> {
  const reject = (code: number, text: string): never => {
    throw new CallRejection({ code, details: `flaredb: ${text}` });
  };
  const regionIds = node.regionIds().filter((id) => selectedId === 0 || id === selectedId);
  if (selectedId !== 0 && regionIds.length === 0) {
    reject(GrpcStatus.INVALID_ARGUMENT, `this node does not host region ${selectedId}`);
  }
  const deadline = performance.now() + timeoutMs;
  const disputed: number[] = [];
  const replicas = regionIds.flatMap((id) => divergencesOf(node, id));
  for (const { regionId, peerId, isStopped } of replicas.filter((it) => it.nodeId === nodeId)) {
    if (isStopped || selectedId !== 0) {
      const remainingMs = Math.max(0, Math.round(deadline - performance.now()));
      await node.rebuild(peerId, { regionId, timeoutMs: remainingMs });
    } else disputed.push(regionId);
  }
  // Only the operator can tell which replica is right.
  const [problem] = describe("regions without a majority", disputed, "rebuild each with --region");
  if (problem !== undefined) reject(GrpcStatus.FAILED_PRECONDITION, problem);
}

const NO_REGION = {
  peerId: 0,
  leaderNodeId: 0,
  term: 0,
  commitIndex: 0,
  lastIndex: 0,
  lastApplied: 0,
  learners: [],
};

/** Describes each kind of problem once. */
function problemsOf({ node, isConnected }: AdminTarget): string[] {
  const noQuorum: number[] = [];
  const unreachable = new Set<number>();
  const stuck = new Map<number, string>();
  const diverged = new Map<number, string>();
  for (const regionId of node.regionIds()) {
    const { leaderNodeId, problem, divergences } = node.status(regionId);
    const stopped = divergences.length > 0 &&
      divergencesOf(node, regionId).find(({ isStopped }) => isStopped);
    if (stopped) {
      const { nodeId, index } = stopped;
      const fix = `fix the cause, then run \`flaredb member rebuild node-${nodeId}\``;
      diverged.set(regionId, `node-${nodeId} stopped serving at index ${index}; ${fix}`);
    }
    if (problem !== undefined && !(stopped && stopped.nodeId === node.nodeId)) {
      stuck.set(regionId, problem);
    }
    if (leaderNodeId === 0) noQuorum.push(regionId);
    if (leaderNodeId !== node.nodeId) continue;
    // A quiesced leader does not step down when it loses its followers.
    const voters = node.members(regionId).filter(({ voter }) => voter).map((it) => it.nodeId);
    const down = voters.filter((nodeId) => nodeId !== node.nodeId && !isConnected(nodeId));
    for (const nodeId of down) unreachable.add(nodeId);
    if (2 * down.length >= voters.length) noQuorum.push(regionId);
  }
  const failed = new Map([...node.summary().failures].map(([id, { message }]) => [id, message]));
  return [
    ...describe("unreachable nodes", [...unreachable], "start them, or replace their replicas"),
    ...describe(
      "regions without a leader or quorum",
      noQuorum,
      "start their other nodes or, if those are lost, use `flaredb recover --lost-nodes`",
    ),
    ...describe("regions that failed to open", [...failed.keys()], firstOf(failed)),
    ...describe("regions with a faulty replica", [...stuck.keys()], firstOf(stuck)),
    ...describe("regions with a diverged replica", [...diverged.keys()], firstOf(diverged)),
  ];
}

function describe(what: string, ids: readonly number[], detail: string): string[] {
  if (ids.length === 0) return [];
  const more = ids.length > IDS_MAX ? ` and ${ids.length - IDS_MAX} more` : "";
  return [`${what} (${ids.slice(0, IDS_MAX).join(", ")}${more}): ${detail}`];
}

function firstOf([first]: ReadonlyMap<number, string>): string {
  return first === undefined ? "" : `region ${first[0]}: ${first[1].slice(0, MESSAGE_LENGTH_MAX)}`;
}
