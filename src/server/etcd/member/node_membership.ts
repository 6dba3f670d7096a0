/**
 * Adapter between a node's Raft membership and the etcd Cluster service.
 *
 * @module
 */

import { CallRejection } from "../../client_port/mod.ts";
import type { Node } from "../../../api/node.ts";
import { RaftError } from "../../../api/raft.ts";
import {
  type Endpoint,
  endpointsOf,
  isLocal,
  isWildcard,
  majorityOf,
} from "../../../api/internal.ts";
import { EtcdStatus } from "../protocol/statuses.ts";
import type { ClusterMember, ClusterMembership } from "../options.ts";
import { urlsOf } from "../../base/urls.ts";

/** The settings of a node that determine how members are listed and validated. */
export interface ClusterSettings {
  /** TLS settings of each port, or undefined for plaintext. */
  readonly tls: { readonly peer?: object; readonly client?: object; readonly trust?: string };
  /** Whether plaintext peers may have non-loopback addresses. */
  readonly insecurePeer?: boolean;
  /** Members that count as started even without a client address. */
  readonly members: readonly { readonly nodeId: number; readonly name?: string }[];
  /**
   * Returns the age of the connection to a node in milliseconds, or undefined if there is none. If
   * set, membership changes require a healthy cluster.
   */
  readonly connectedMs?: (nodeId: number) => number | undefined;
}

/** Time in milliseconds for which a voter must be connected to count as healthy, as in etcd. */
const HEALTHY_MS = 5_000;

/** Maximum attempts to allocate a member ID when concurrent additions conflict. */
const ID_ATTEMPTS_MAX = 5;

/** Lists the members for the etcd API. As in etcd, an unstarted member has an empty name. */
export function membersOf(node: Node, options: ClusterSettings): ClusterMember[] {
  const { peer, client } = options.tls;
  const configured = new Map(options.members.map(({ nodeId, name }) => [nodeId, name]));
  const { voters, votersOutgoing } = node.status();
  const isReplacing = votersOutgoing.length > 0;
  return node.members().map(({ peerId, nodeId, name, address, clientAddress, voter }) => ({
    nodeId,
    name: name ?? configured.get(nodeId) ??
      (clientAddress === undefined && !configured.has(nodeId) ? "" : `node-${nodeId}`),
    peerUrls: urlsOf(address ?? [], peer !== undefined),
    clientUrls: urlsOf(clientAddress ?? [], client !== undefined),
    isLearner: !voter,
    ...(isReplacing && !voters.includes(peerId) && { votesOnlyAmong: "old" }),
    ...(isReplacing && !votersOutgoing.includes(peerId) && { votesOnlyAmong: "new" }),
  }));
}

/** Implements the etcd API's membership changes on a Raft node. */
export function membershipOf(node: Node, options: ClusterSettings): ClusterMembership {
  return {
    add: async ({ peerAddress, isLearner, replaces, name }, call) => {
      // A replacement keeps the number of voters, and is the remedy for a failed one.
      if (replaces === undefined) requireHealthy(node, options);
      const address = storedAddress(options, peerAddress);
      for (let attempt = 1;; attempt++) {
        const peerId = node.nextPeerId();
        const member = { peerId, name, address, becomesVoter: !isLearner, replaces };
        try {
          await node.addLearner(member, call);
          return peerId;
        } catch (error) {
          if (attempt === ID_ATTEMPTS_MAX || !isTaken(error)) throw error;
        }
        await node.read(call);
      }
    },
    promote: (nodeId, call) => node.promote(nodeId, call),
    remove: async (nodeId, call) => {
      requireHealthy(node, options, nodeId);
      await node.remove(nodeId, call);
    },
    update: (peerId, urls, call) =>
      node.updateMember({ peerId, address: storedAddress(options, urls) }, call),
    rejectPeer: (url) => rejectPeer(options, endpointsOf(url)[0]),
  };
}

/** Returns true if a concurrent addition took the chosen member ID. */
function isTaken(error: unknown): boolean {
  return error instanceof RaftError &&
    (error.code === "ALREADY_MEMBER" || error.code === "PEER_ID_USED");
}

/**
 * Applies etcd 3.7's rule for membership changes: this member must have been connected for a while
 * to a quorum of the voters that result. A single voter may always grow, and a learner or a
 * disconnected voter may always be removed.
 *
 * @param removed The node to remove, or undefined when adding a member.
 */
function requireHealthy(node: Node, { connectedMs }: ClusterSettings, removed?: number): void {
  const voters = node.members().filter(({ voter }) => voter).map(({ nodeId }) => nodeId);
  if (connectedMs === undefined || voters.length === 1) return;
  const ageOf = (nodeId: number) => nodeId === node.nodeId ? Infinity : connectedMs(nodeId);
  if (removed !== undefined && (!voters.includes(removed) || ageOf(removed) === undefined)) return;
  const stable = voters.filter((nodeId) => (ageOf(nodeId) ?? 0) >= HEALTHY_MS).length;
  // An added member counts as down, and a removed one as healthy.
  const [active, size] = removed === undefined
    ? [stable, voters.length + 1]
    : [stable - 1, voters.length - 1];
  if (active < majorityOf(size)) throw new CallRejection(EtcdStatus.unhealthy);
}

/**
 * Converts peer URLs to their stored form, which omits the scheme unless members may differ in it.
 */
function storedAddress({ tls }: ClusterSettings, urls: string): string {
  return tls.trust === "etcd" ? urls : urls.replace(/(?<=^|,)https?:\/\//g, "");
}

/**
 * Returns the reason to reject a peer URL, if any. Except under etcd's trust model, its scheme must
 * match the cluster's, and plaintext to a non-loopback address requires `insecurePeer`.
 */
function rejectPeer(
  { tls, insecurePeer }: ClusterSettings,
  { address, host, isSecure }: Endpoint,
): string | undefined {
  if (isWildcard(host)) {
    return `cannot advertise wildcard address ${address}: specify a reachable host`;
  }
  if (tls.trust === "etcd") return undefined;
  if (isSecure !== (tls.peer !== undefined)) {
    return `this cluster's peer TLS configuration requires ${isSecure ? "http" : "https"} URLs`;
  }
  if (isSecure || insecurePeer || isLocal(address)) return undefined;
  return `${address} is not a loopback address: enable peer TLS or allow insecure peers`;
}
