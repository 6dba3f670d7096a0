/**
 * Member IDs of the etcd API, derived from Raft node IDs. Node IDs are small decimal numbers, but
 * etcdctl parses member IDs as hexadecimal. If the two were equal, `etcdctl member remove 10` would
 * remove node 16.
 *
 * @module
 */

import { createHash } from "node:crypto";

const LETTER_FIRST = 0xan;
const LETTERS = 6n;
const LOW_BITS = 48n;

/**
 * Derives a member ID deterministically from the cluster ID and the node ID. In hexadecimal the ID
 * has 13 digits and starts with a letter, so it cannot be mistaken for a decimal number. It is
 * below 2^53, so JavaScript and `jq` read it from JSON exactly.
 */
export function memberIdOf(clusterId: string, nodeId: number): bigint {
  const hash = createHash("sha256").update(`${clusterId}\n${nodeId}`).digest().readBigUInt64BE(0);
  const low = hash & ((1n << LOW_BITS) - 1n);
  return LETTER_FIRST + (hash >> LOW_BITS) % LETTERS << LOW_BITS | low;
}

/** Formats a member ID as etcdctl does: hexadecimal, without a prefix. */
export function formatMemberId(id: bigint): string {
  return id.toString(16);
}

/** Returns a member's name. Undefined if it has none, or only the placeholder `node-ID`. */
export function givenName(
  member: { readonly nodeId: number; readonly name: string } | undefined,
): string | undefined {
  return member?.name === `node-${member?.nodeId}` ? undefined : member?.name || undefined;
}
