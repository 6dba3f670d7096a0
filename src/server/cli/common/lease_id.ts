/**
 * Lease ID arguments: 64-bit integers in hexadecimal, as in etcdctl.
 *
 * @module
 */

import { InvalidArgumentError } from "@commander-js/extra-typings";

/** Commander parser for a lease ID. */
export function parseLeaseId(text: string): bigint {
  const digits = /^(?:0x)?([0-9a-f]{1,16})$/i.exec(text)?.[1];
  if (digits !== undefined && BigInt(`0x${digits}`) !== 0n) {
    return BigInt.asIntN(64, BigInt(`0x${digits}`));
  }
  throw new InvalidArgumentError("Expected a non-zero hexadecimal lease ID.");
}

/** Formats a lease ID as 16 hexadecimal digits. */
export function formatLeaseId(id: bigint): string {
  return BigInt.asUintN(64, id).toString(16).padStart(16, "0");
}
