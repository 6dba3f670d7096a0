/**
 * Presents a multi-region node to the admin server. Everything is read from local state, so that
 * no request wakes a quiesced region, and the output does not grow with the number of regions.
 *
 * @module
 */

import type { AdminTarget } from "../embed/mod.ts";
import type { AdminServerOptions } from "../etcd/admin_server.ts";
import { CallRejection, GrpcStatus } from "../grpc/mod.ts";
import { urlsOf } from "../transport/address.ts";

/** Maximum number of IDs that one problem names. */
const IDS_MAX = 10;

/** Maximum characters of an application's error message in a problem. */
const MESSAGE_LENGTH_MAX = 300;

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
    regions: { summary: () => node.summary(), problems: () => problemsOf(target) },
  };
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
  for (const regionId of node.regionIds()) {
    const { leaderNodeId, problem } = node.status(regionId);
    if (problem !== undefined) stuck.set(regionId, problem);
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
