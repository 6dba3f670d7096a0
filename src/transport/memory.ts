/**
 * An in-memory network with fault injection, for tests. Messages pass through the wire codec, as
 * they do over gRPC. Time advances in delivery rounds. In manual mode, delivery is deterministic.
 *
 * @module
 */

import { setImmediate } from "node:timers";
import { checkOptionNames } from "../base/option_names.ts";
import { applyOptionTable, type OptionTable } from "../raft/mod.ts";
import type { Transport } from "./contract.ts";
import { TransportError } from "./errors.ts";
import { type Delivery, type Envelope, MemoryNode } from "./memory_node.ts";
import { NO_ID } from "./processes.ts";

/** Options for a `MemoryNetwork`. */
export interface MemoryNetworkOptions {
  /**
   * `"auto"` schedules delivery rounds on the event loop. `"manual"` requires calling `deliver`.
   *
   * @default "auto"
   */
  readonly mode?: "auto" | "manual";
  /**
   * Maximum in-flight messages from one node to another. Further messages are dropped.
   *
   * @default 16384
   */
  readonly queueMessagesMax?: number;
}

/** A scheduled callback or message delivery. */
interface Event {
  readonly round: number;
  readonly report: (() => void) | undefined;
  readonly delivery: Delivery | undefined;
}

const NETWORK_OPTIONS = {
  mode: { default: "auto" },
  queueMessagesMax: { default: 16_384, min: 1 },
} satisfies OptionTable<MemoryNetworkOptions>;

/** Connects the transports of many nodes in one process. */
export class MemoryNetwork {
  readonly #mode: "auto" | "manual";
  readonly #queueMessagesMax: number;
  readonly #nodes = new Map<number, MemoryNode>();
  readonly #listeners = new Map<string, MemoryNode>();
  readonly #cuts = new Set<string>();
  #deliveryPolicy: (envelope: Envelope) => readonly number[] = () => NO_DELAY;
  #events: Event[] = [];
  #round = 0;
  #scheduled = false;

  /**
   * Creates an empty network.
   *
   * @throws ConfigError if `queueMessagesMax` is not a positive integer.
   */
  constructor(options: MemoryNetworkOptions = {}) {
    checkOptionNames(options, NETWORK_OPTIONS);
    const { mode, queueMessagesMax } = applyOptionTable(options, NETWORK_OPTIONS);
    this.#mode = mode;
    this.#queueMessagesMax = queueMessagesMax;
  }

  /**
   * Creates a node's transport. A node ID can be reused after its transport is closed.
   *
   * @param address The node's peer address, at which `discover` finds it. Needed only for members
   * that join by name. Everything else is routed by node ID.
   */
  transport(nodeId: number, address?: string): Transport {
    return new MemoryNode(nodeId, this, this.#queueMessagesMax, address);
  }

  /**
   * Injects message faults. `policy` returns one delay, in rounds, for each copy to deliver: `[0]`
   * (the default) delivers in the next round, `[]` drops the message, and `[0, 3]` also delivers a
   * duplicate three rounds later.
   */
  setDeliveryPolicy(policy: (envelope: Envelope) => readonly number[]): void {
    this.#deliveryPolicy = policy;
  }

  /** Silently drops all future messages from one node to another. */
  cut(fromNodeId: number, toNodeId: number): void {
    this.#cuts.add(pair(fromNodeId, toNodeId));
  }

  /** Partitions the network: drops all messages between different groups. */
  partition(...groups: readonly (readonly number[])[]): void {
    for (const group of groups) {
      for (const other of groups) {
        if (other === group) continue;
        for (const from of group) for (const to of other) this.cut(from, to);
      }
    }
  }

  /** Undoes every cut and partition. Messages lost before stay lost. */
  heal(): void {
    this.#cuts.clear();
  }

  /** Number of pending deliveries and callbacks. */
  get pending(): number {
    return this.#events.length;
  }

  /**
   * Runs the deliveries and callbacks of one round in send order, and returns their number.
   * Messages sent during the round arrive in a later round.
   */
  deliver(): number {
    this.#round++;
    const due = this.#events.filter((event) => event.round <= this.#round);
    this.#events = this.#events.filter((event) => event.round > this.#round);
    for (let i = 0; i < due.length; i++) {
      const { report, delivery } = due[i]!;
      report?.();
      if (delivery === undefined) continue;
      const batch = [delivery];
      while (isSamePath(due[i + 1]?.delivery, delivery)) batch.push(due[++i]!.delivery!);
      this.#arrive(batch);
    }
    this.#schedule();
    return due.length;
  }

  /**
   * Runs rounds until nothing is pending, up to `roundsMax`.
   *
   * @returns Whether the network is idle.
   */
  deliverAll(roundsMax = 10_000): boolean {
    for (let i = 0; i < roundsMax && this.#events.length > 0; i++) this.deliver();
    return this.#events.length === 0;
  }

  /** @internal */
  attach(node: MemoryNode): void {
    if (this.#nodes.has(node.nodeId)) {
      throw new TransportError("LISTEN_FAILED", `node ${node.nodeId} is already on the network`);
    }
    if (node.address !== undefined) {
      if (this.#listeners.has(node.address)) {
        throw new TransportError("LISTEN_FAILED", `${node.address} is already in use`);
      }
      this.#listeners.set(node.address, node);
    }
    // All replicas that wait for an ID share this placeholder, so a second one could not start.
    if (node.nodeId !== NO_ID) this.#nodes.set(node.nodeId, node);
  }

  /** @internal */
  detach(node: MemoryNode): void {
    if (this.#nodes.get(node.nodeId) === node) this.#nodes.delete(node.nodeId);
    if (node.address !== undefined && this.findAt(node.address) === node) {
      this.#listeners.delete(node.address);
    }
  }

  /** @internal */
  findAt(address: string): MemoryNode | undefined {
    return this.#listeners.get(address);
  }

  /** @internal */
  find(nodeId: number): MemoryNode | undefined {
    return this.#nodes.get(nodeId);
  }

  /** @internal */
  deliveryDelays(envelope: Envelope): readonly number[] {
    return this.#cuts.has(pair(envelope.fromNodeId, envelope.toNodeId))
      ? []
      : this.#deliveryPolicy(envelope);
  }

  /** @internal */
  isCut(fromNodeId: number, toNodeId: number): boolean {
    return this.#cuts.has(pair(fromNodeId, toNodeId));
  }

  /** @internal */
  report(report: () => void): void {
    this.#events.push({ round: this.#round + 1, report, delivery: undefined });
    this.#schedule();
  }

  /** @internal */
  enqueue(delay: number, delivery: Delivery): void {
    this.#events.push({ round: this.#round + 1 + delay, report: undefined, delivery });
    this.#schedule();
  }

  /** Delivers a batch of messages with the same sender and receiver. */
  #arrive(batch: readonly Delivery[]): void {
    const { from, toNodeId } = batch[0]!;
    for (const { link } of batch) link.inFlight--;
    this.#nodes.get(toNodeId)?.arrive(from.nodeId, batch.map(({ bytes }) => bytes));
  }

  /** Schedules the next round, except in manual mode. */
  #schedule(): void {
    if (this.#mode === "manual" || this.#scheduled || this.#events.length === 0) return;
    this.#scheduled = true;
    setImmediate(() => {
      this.#scheduled = false;
      this.deliver();
    });
  }
}

function isSamePath(delivery: Delivery | undefined, other: Delivery): boolean {
  return delivery !== undefined && delivery.from === other.from &&
    delivery.toNodeId === other.toNodeId;
}

const NO_DELAY: readonly number[] = Object.freeze([0]);

function pair(fromNodeId: number, toNodeId: number): string {
  return `${fromNodeId}>${toNodeId}`;
}
