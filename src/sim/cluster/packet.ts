/**
 * Packets of the virtual network: message batches, optionally in their wire encoding.
 *
 * @module
 */

import type { RegionMessage } from "../../transport/contract.ts";
import { decodeFrame, encodeFrame } from "../../wire/mod.ts";
import { violated } from "../errors.ts";
import type { HostTransport } from "./host_transport.ts";

/** A batch of messages from one node to another. */
export interface Packet {
  readonly sender: HostTransport;
  /** The sender's cluster identity. */
  readonly identity: string;
  readonly from: number;
  readonly to: number;
  readonly batch: readonly RegionMessage[];
  /** Wire encoding of `batch`, if this run encodes messages. */
  readonly frame: Uint8Array | undefined;
}

/** Adds the wire encoding to a packet. */
export function encodePacket(packet: Packet): Packet {
  return { ...packet, frame: encodeFrame(packet.batch) };
}

/** Returns a packet's messages, decoding the frame if present. */
export function messagesOf({ frame, batch }: Packet): readonly RegionMessage[] {
  if (frame === undefined) return batch;
  const { messages, rejected } = decodeFrame(frame);
  if (messages.length !== batch.length) {
    violated("no-exception", `decoding a frame dropped messages: ${rejected[0]}`);
  }
  return messages;
}
