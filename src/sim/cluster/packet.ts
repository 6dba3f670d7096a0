/**
 * What travels over the virtual network: messages, as objects or as the bytes that a real one would carry.
 *
 * @module
 */

import type { RegionMessage } from "../../transport/contract.ts";
import { decodeFrame, encodeFrame } from "../../wire/mod.ts";
import { violated } from "../errors.ts";

/** Messages on their way from node to node. */
export interface Packet {
  /** Names the cluster of its sender. */
  readonly identity: string;
  readonly from: number;
  readonly to: number;
  readonly batch: readonly RegionMessage[];
  /** The same as bytes, when they travel as such. */
  readonly frame: Uint8Array | undefined;
}

/** A packet as its bytes. */
export function encodePacket(packet: Packet): Packet {
  return { ...packet, frame: encodeFrame(packet.batch) };
}

/** The messages of a packet as its receiver sees them. */
export function messagesOf({ frame, batch }: Packet): readonly RegionMessage[] {
  if (frame === undefined) return batch;
  const { messages, refused } = decodeFrame(frame);
  if (messages.length !== batch.length) {
    violated("no-exception", `messages of a frame are lost: ${refused[0]}`);
  }
  return messages;
}
