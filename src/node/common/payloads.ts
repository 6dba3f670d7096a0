/**
 * Helpers for decoding the payloads of `proto/peer.proto`.
 *
 * @module
 */

import { type Codec, WireError } from "../../proto/mod.ts";
import { NodeRequestError } from "../contract/errors.ts";

/**
 * Decodes a payload from another node.
 *
 * @throws NodeRequestError if it is malformed.
 */
export function decodePayload<Message>(codec: Codec<Message>, bytes: Uint8Array): Message {
  try {
    return codec.decode(bytes);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    throw new NodeRequestError(`malformed ${codec.type.name}: ${error.message}`);
  }
}

/** Returns whether a value is a valid peer ID, node ID, region ID or log index. */
export function isId(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 1;
}
