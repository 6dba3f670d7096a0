/**
 * Adapter between a node's Raft membership and the etcd Cluster service.
 *
 * @module
 */

import type { Node } from "../../node/mod.ts";
import { RaftError } from "../../raft/mod.ts";
import { isLocal, isWildcardAddress, urlsOf } from "../../transport/address.ts";
import type { ClusterMember, ClusterMembership } from "./options.ts";

/** The settings of a node that determine how members are listed and validated. */
export interface ClusterSettings {
  /** TLS settings of each port, or undefined for plaintext. */
  readonly tls: { readonly peer?: object; readonly client?: object };
  /** Whether plaintext peers may have non-loopback addresses. */
  readonly insecurePeer?: boolean;
  /** Members that count as started even without a client address. */
  readonly members: readonly { readonly nodeId: number }[];
}

/** Maximum attempts to allocate a member ID when concurrent additions conflict. */
const ID_ATTEMPTS_MAX = 5;

/** Lists the members for the etcd API. As in etcd, an unstarted member has an empty name. */
export function membersOf(node: Node, options: ClusterSettings): ClusterMember[] {
  const { peer, client } = options.tls;
  const configured = new Set(options.members.map(({ nodeId }) => nodeId));
  const { voters, votersOutgoing } = node.status();
  const isReplacing = votersOutgoing.length > 0;
  return node.members().map(({ peerId, nodeId, address, clientAddress, voter }) => ({
    nodeId,
    name: clientAddress === undefined && !configured.has(nodeId) ? "" : `node-${nodeId}`,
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
    add: async ({ peerAddress, isLearner, replaces }, call) => {
      for (let attempt = 1;; attempt++) {
        const peerId = node.nextPeerId();
        const member = { peerId, address: peerAddress, becomesVoter: !isLearner, replaces };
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
    remove: (nodeId, call) => node.remove(nodeId, call),
    update: (nodeId, address, call) => node.updateMember({ peerId: nodeId, address }, call),
    rejectPeer: (scheme, address) => rejectPeer(options, scheme, address),
  };
}

/** Returns true if a concurrent addition took the chosen member ID. */
function isTaken(error: unknown): boolean {
  return error instanceof RaftError &&
    (error.code === "ALREADY_MEMBER" || error.code === "PEER_ID_USED");
}

/**
 * Returns the reason to reject a peer URL, if any. Its scheme must match the cluster's, and
 * plaintext to a non-loopback address requires `insecurePeer`.
 */
function rejectPeer(
  { tls, insecurePeer }: ClusterSettings,
  scheme: "http" | "https",
  address: string,
): string | undefined {
  const expected = tls.peer === undefined ? "http" : "https";
  if (scheme !== expected) {
    return `this cluster's peer TLS configuration requires ${expected} URLs`;
  }
  if (isWildcardAddress(address)) {
    return `cannot advertise wildcard address ${address}: specify a reachable host`;
  }
  if (expected === "https" || insecurePeer || isLocal(address)) return undefined;
  return `${address} is not a loopback address: enable peer TLS or allow insecure peers`;
}
