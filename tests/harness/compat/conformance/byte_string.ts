/**
 * Strings with one character per byte. The runner uses them to compare traces byte for byte, even
 * if a file is not valid UTF-8, and decodes them only for display.
 *
 * @module
 */

import { Buffer } from "node:buffer";

/** A string with one character per byte (Latin-1). */
export type ByteString = string;

/** Converts raw bytes to a byte string. */
export function fromBytes(bytes: Uint8Array): ByteString {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("latin1");
}

/** Converts a byte string to raw bytes. */
export function toBytes(text: ByteString): Uint8Array {
  return new Uint8Array(Buffer.from(text, "latin1"));
}

/** Encodes text as a UTF-8 byte string. */
export function fromText(text: string): ByteString {
  return Buffer.from(text, "utf8").toString("latin1");
}

/** Decodes a byte string for display. Invalid UTF-8 becomes U+FFFD. */
export function toText(text: ByteString): string {
  return Buffer.from(text, "latin1").toString("utf8");
}
