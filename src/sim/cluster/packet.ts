/**
 * Packets of the virtual network: message batches, optionally in their wire encoding.
 *
 * @module
 */

import type { RegionMessage } from "../../transport/contract.ts";
import { decodeFrame, encodeFrame } from "../../transport/wire/mod.ts";
import { violated } from "../errors.ts";

/** A process that receives traffic. Compared by reference. */
export interface Receiver {
  readonly nodeId: number;
}

/** Observes how the other nodes treat a process that runs on a cloned disk. */
export interface CloneObserver {
  /** Called when traffic of the clone reaches a process. */
  seen(by: Receiver): void;
  /** Called with that process's decision, in place of delivering the traffic. */
  decided(by: Receiver, isAccepted: boolean): void;
}

/** A process that sends traffic. */
export interface Sender {
  readonly nodeId: number;
  readonly process: string;
  readonly isRunning: () => boolean;
  readonly clone: CloneObserver | undefined;
}

/** A batch of messages from one node to another. */
export interface Packet {
  readonly sender: Sender;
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
