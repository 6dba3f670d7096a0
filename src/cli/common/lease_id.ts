/**
 * Ids of leases on the command line: 64 bits, written as hexadecimal, as etcdctl does.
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

/** Writes an id. */
export function formatLeaseId(id: bigint): string {
  return BigInt.asUintN(64, id).toString(16).padStart(16, "0");
}
