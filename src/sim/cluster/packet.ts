/**
 * Packets of the virtual network, and the processes that exchange them.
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
  /** ID of the process, unique among those of the node. */
  readonly process: string;
  /** Returns whether the process is still running. A crashed one sends nothing. */
  readonly isRunning: () => boolean;
  /** Set if the process runs on a cloned disk. */
  readonly clone?: CloneObserver | undefined;
}

/** A batch of messages from one node to another. */
export interface Packet {
  readonly sender: Sender;
  /** The sender's cluster identity. */
  readonly identity: string;
  readonly to: number;
  readonly batch: readonly RegionMessage[];
}

/** Returns a batch as a receiver decodes it from its wire encoding. */
export function overTheWire(batch: readonly RegionMessage[]): readonly RegionMessage[] {
  const { messages, rejected } = decodeFrame(encodeFrame(batch));
  if (messages.length !== batch.length) {
    violated("no-exception", `decoding a frame dropped messages: ${rejected[0]}`);
  }
  return messages;
}
