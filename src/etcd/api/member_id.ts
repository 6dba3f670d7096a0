/**
 * The ids that members have in the API. Nodes have small numbers as ids, which people choose, and etcdctl
 * reads ids as hexadecimal: were both the same, `etcdctl member remove 10` would remove node 16.
 *
 * @module
 */

import { createHash } from "node:crypto";

const LETTER_FIRST = 0xan;
const LETTERS = 6n;
const FURTHER_BITS = 48n;

/**
 * The id of a node's member: the same on every member, and another one in another cluster. Written as
 * hexadecimal it has 13 digits and begins with a letter, so that it is never taken for a decimal number.
 * It is below 2^53, so that JavaScript and `jq` read it exactly from JSON.
 */
export function memberIdOf(clusterId: string, nodeId: number): bigint {
  const hash = createHash("sha256").update(`${clusterId}\n${nodeId}`).digest().readBigUInt64BE(0);
  const further = hash & ((1n << FURTHER_BITS) - 1n);
  return LETTER_FIRST + (hash >> FURTHER_BITS) % LETTERS << FURTHER_BITS | further;
}

/** A member's id as etcdctl writes and reads it: hexadecimal, without a prefix. */
export function formatMemberId(id: bigint): string {
  return id.toString(16);
}
