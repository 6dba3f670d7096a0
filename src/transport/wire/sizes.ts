/**
 * Encoded field sizes, so that a message can be measured when it is queued without encoding it.
 *
 * @module
 */

import { outOfRange } from "../../proto/mod.ts";
import { varintSize } from "../../raft/size.ts";

/**
 * Returns the size of an unsigned integer field with a one-byte tag; 0 if the value is 0.
 *
 * @throws WireError `WIRE_INTEGER_RANGE` if the value is not an integer from 0 to 2^53-1.
 */
export function uintFieldSize(field: string, value: number): number {
  if (value === 0) return 0;
  if (!Number.isSafeInteger(value) || value < 0) throw outOfRange(field, "0 to 2^53-1", value);
  return 1 + varintSize(value);
}

/** Returns the size of a length-delimited field with a one-byte tag and `length` payload bytes. */
export function lengthFieldSize(length: number): number {
  return 1 + varintSize(length) + length;
}

/** Returns the size of a bytes field with a one-byte tag; 0 if it is absent or empty. */
export function bytesFieldSize(bytes: Uint8Array | undefined): number {
  return bytes === undefined || bytes.length === 0 ? 0 : lengthFieldSize(bytes.length);
}
