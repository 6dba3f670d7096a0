/**
 * Presents a multi-region node to the admin server. Apart from a check or rebuild, everything is
 * read from local state and wakes no region. The output does not grow with the number of regions.
 *
 * @module
 */

import { type AdminTarget, majorityOf } from "../../api/internal.ts";
import {
  type AdminServerOptions,
  describeFinding,
  otherProblem,
  type RebuildRequest,
  type RebuiltReplica,
} from "../etcd/admin_server.ts";
import { CallRejection, GrpcStatus } from "../client_port/mod.ts";
import { RaftError } from "../../api/raft.ts";
import { urlsOf } from "../base/urls.ts";

type Node = AdminTarget["node"];

/** Maximum number of IDs that one problem names. */
const IDS_MAX = 10;

/** Maximum characters of a region's message, which may quote an application's error. */
const MESSAGE_LENGTH_MAX = 500;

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
      divergences: target.divergences,
      problems: () => problemsOf(target),
      check: (timeoutMs, call) => checkRegions(node, timeoutMs, call),
      rebuild: (request, timeoutMs) => rebuildRegions(node, request, timeoutMs),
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

/** Returns the node of a region's peer, or 0. */
function nodeOf(node: Node, regionId: number, peerId: number): number {
  return node.members(regionId).find((it) => it.peerId === peerId)?.nodeId ?? 0;
}

/** Rebuilds a node's replica of one region, or by default all its replicas that have stopped. */
async function rebuildRegions(
  node: Node,
  { nodeId, regionId: selectedId, sourceNodeId }: RebuildRequest,
  timeoutMs: number,
): Promise<RebuiltReplica[]> {
  const reject = (code: number, text: string): never => {
    throw new CallRejection({ code, details: `flaredb: ${text}` });
  };
  if (selectedId !== 0 && !node.regionIds().includes(selectedId)) {
    reject(GrpcStatus.INVALID_ARGUMENT, `this node does not host region ${selectedId}`);
  }
  const peerOf = (regionId: number, id: number) =>
    node.members(regionId).find((it) => it.nodeId === id)?.peerId ??
      reject(GrpcStatus.INVALID_ARGUMENT, `node-${id} has no replica of region ${regionId}`);
  const regionsWhere = (isStopped: boolean) =>
    node.regionIds().filter((id) =>
      node.status(id).divergences.some((it) =>
        it.isStopped === isStopped && nodeOf(node, id, it.peerId) === nodeId
      )
    );
  // Resolve every peer first, so that a wrong argument changes nothing.
  const targets = (selectedId === 0 ? regionsWhere(true) : [selectedId]).map((regionId) => ({
    regionId,
    peerId: peerOf(regionId, nodeId),
    source: sourceNodeId === 0 ? undefined : peerOf(regionId, sourceNodeId),
  }));
  if (targets.length === 0) {
    // Only the operator can tell which replica is right.
    const fix = "rebuild each with --region and --from";
    const disputed = describe("regions without a majority", regionsWhere(false), fix);
    const text = `rebuilt nothing: node-${nodeId} has not stopped in any region of this node`;
    reject(GrpcStatus.FAILED_PRECONDITION, [text, ...disputed].join("; "));
  }
  const deadline = performance.now() + timeoutMs;
  const replicas: RebuiltReplica[] = [];
  for (const { regionId, peerId, source } of targets) {
    const remainingMs = Math.max(0, Math.round(deadline - performance.now()));
    const rebuild = await node.rebuild(peerId, { regionId, source, timeoutMs: remainingMs });
    const { keptAt } = rebuild;
    replicas.push({ regionId, sourceNodeId: nodeOf(node, regionId, rebuild.source), keptAt });
  }
  return replicas;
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
  const disputed = new Map<number, string>();
  for (const regionId of node.regionIds()) {
    const status = node.status(regionId);
    const { leaderNodeId, divergences } = status;
    for (const finding of divergences) {
      const nameOf = (peerId: number) => `node-${nodeOf(node, regionId, peerId)}`;
      const text = describeFinding(finding, nameOf, ` --region ${regionId}`);
      (finding.isStopped ? diverged : disputed).set(regionId, text);
    }
    const problem = otherProblem(status);
    if (problem !== undefined) stuck.set(regionId, problem);
    if (leaderNodeId === 0) noQuorum.push(regionId);
    if (leaderNodeId !== node.nodeId) continue;
    // A quiesced leader does not step down when it loses its followers.
    const voters = node.members(regionId).filter(({ voter }) => voter).map((it) => it.nodeId);
    const down = voters.filter((nodeId) => nodeId !== node.nodeId && !isConnected(nodeId));
    for (const nodeId of down) unreachable.add(nodeId);
    if (voters.length - down.length < majorityOf(voters.length)) noQuorum.push(regionId);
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
    ...describe("regions whose replicas differ", [...disputed.keys()], firstOf(disputed)),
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
