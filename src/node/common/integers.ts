/**
 * Little-endian 6-byte and 7-byte integers for envelopes and session records. Seven bytes hold any
 * safe integer.
 *
 * @module
 */

const TWO_TO_24 = 0x100_0000;

/** Exclusive upper bound of 6-byte integers, such as epochs and sequence numbers. */
export const EPOCH_BOUND: number = 2 ** 48;

function write24(bytes: Uint8Array, offset: number, value: number): void {
  bytes[offset] = value;
  bytes[offset + 1] = value >>> 8;
  bytes[offset + 2] = value >>> 16;
}

/** Writes an integer from 0 to 2^48-1. */
export function write48(bytes: Uint8Array, offset: number, value: number): void {
  write24(bytes, offset, value % TWO_TO_24);
  write24(bytes, offset + 3, Math.floor(value / TWO_TO_24));
}

/** Writes a safe integer >= 0. */
export function write56(bytes: Uint8Array, offset: number, value: number): void {
  write48(bytes, offset, value % EPOCH_BOUND);
  bytes[offset + 6] = Math.floor(value / EPOCH_BOUND);
}

function read24(bytes: Uint8Array, offset: number): number {
  return bytes[offset] | (bytes[offset + 1] << 8) | (bytes[offset + 2] << 16);
}

/** Reads a 6-byte unsigned integer. */
export function read48(bytes: Uint8Array, offset: number): number {
  return read24(bytes, offset) + read24(bytes, offset + 3) * TWO_TO_24;
}

/** Reads a 7-byte unsigned integer. */
export function read56(bytes: Uint8Array, offset: number): number {
  return read48(bytes, offset) + bytes[offset + 6] * EPOCH_BOUND;
}
