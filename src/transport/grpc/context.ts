/**
 * Shared state of a gRPC transport: options, counters and log. Also defers flushes and handler
 * notifications to the end of the event loop iteration.
 *
 * @module
 */

import { randomUUID } from "node:crypto";
import { setImmediate } from "node:timers";
import type { Logger } from "../../raft/mod.ts";
import type { CongestionWindow } from "../congestion.ts";
import type { RegionMessage, TransportHandler } from "../contract.ts";
import { TransportCounters } from "../counters.ts";
import { NO_PROCESS, type Processes } from "../processes.ts";
import { ThrottledLog } from "../throttled_log.ts";
import type { Hello, Welcome } from "../wire/mod.ts";
import { ConnectionSlots } from "./connections.ts";
import { type CheckedOptions, commonProtocol, PROTOCOL_VERSIONS } from "./options.ts";

/** Destination node ID in a discovery request, whose sender knows no IDs yet. */
export const ANY_NODE = 0;

const ANONYMOUS = { clusterId: "", fromNode: 0, identity: "" };

/** An object with buffered output that can be flushed later. */
export interface Flushable {
  flush(): void;
}

/** Traffic with one node since it was added, including snapshots. */
export class NodeTraffic {
  sentBytes = 0;
  receivedBytes = 0;
  /** Messages dropped because the node was unreachable or its queue was full. */
  sendFailures = 0;
  disconnects = 0;
}

/** State shared by a transport and its inbound and outbound streams. */
export class Context {
  readonly options: CheckedOptions;
  readonly counters: TransportCounters = new TransportCounters();
  readonly logger: Logger;
  readonly log: ThrottledLog;
  /** Inbound peer connections. */
  readonly slots: ConnectionSlots;
  readonly processes: Processes;
  /** Index of the endpoint to dial for each node. See `PeerClient`. */
  readonly dialCursors: Map<number, number> = new Map();
  /** Traffic by node ID, for the nodes that were registered with `addNode`. */
  readonly traffic: Map<number, NodeTraffic> = new Map();
  /** The congestion windows of all outbound connections. */
  readonly windows: Set<CongestionWindow> = new Set();
  /** Cluster identity; empty until this node has bootstrapped or joined. */
  identity = "";
  /** The transport handler. Only set between `start` and `close`. */
  handler: TransportHandler | undefined;
  readonly #process = randomUUID();
  readonly #waiting = new Set<Flushable>();
  #reports: ((handler: TransportHandler) => void)[] = [];
  #scheduled = false;
  readonly #isKnown: (nodeId: number) => boolean;

  /** @param isKnown Returns whether a node was registered with `addNode`. */
  constructor(options: CheckedOptions, isKnown: (nodeId: number) => boolean, processes: Processes) {
    this.options = options;
    this.processes = processes;
    this.#isKnown = isKnown;
    this.slots = new ConnectionSlots({
      connectionsMax: options.connectionsMax,
      // Longer than the stream handshake timeout, so that the peer receives an error status first.
      identifyMs: 2 * options.connectTimeoutMs,
      isKnown,
    });
    this.logger = options.logger;
    this.log = new ThrottledLog(this.logger, options.nowMs);
  }

  /** Optional protocol features that this node supports. */
  get features(): readonly string[] {
    return this.handler?.features ?? [];
  }

  /** This node's process ID. A node outside the cluster has none, so it displaces no member. */
  get process(): string {
    return this.identity === "" ? NO_PROCESS : this.#process;
  }

  /** Whether a node is registered, or a member according to the handler. */
  isMember(nodeId: number): boolean {
    return this.#isKnown(nodeId) || (this.handler?.isMember?.(nodeId) ?? true);
  }

  /** Formats a node for log lines, by name if the handler knows one. */
  describe(nodeId: number): string {
    return this.handler?.describeNode?.(nodeId) ?? `node ${nodeId}`;
  }

  /** Builds the handshake request for an outbound call. */
  hello(toNode: number): Hello {
    const { options: { cluster: clusterId, id: fromNode }, identity, features, process } = this;
    const sender = toNode === ANY_NODE ? ANONYMOUS : { clusterId, fromNode, identity };
    const { min: protocolVersion, max: protocolVersionMax } = PROTOCOL_VERSIONS;
    return { protocolVersion, protocolVersionMax, ...sender, toNode, features, process };
  }

  /** Builds the handshake response for an accepted inbound stream. */
  welcome(hello: Hello): Welcome {
    const { id: nodeId, messageBytesMax, windowBytes } = this.options;
    return {
      protocolVersion: commonProtocol(hello.protocolVersion, hello.protocolVersionMax)!,
      node: nodeId,
      features: this.features,
      messageBytesMax,
      windowBytes,
      process: this.process,
      lanes: true,
    };
  }

  /** Adds to a traffic counter of a node, unless the node is unknown. */
  countTraffic(nodeId: number, counter: keyof NodeTraffic, amount: number): void {
    const traffic = this.traffic.get(nodeId);
    if (traffic !== undefined) traffic[counter] += amount;
  }

  /** Counts and logs rejected inbound traffic. */
  recordRejection(counter: keyof TransportCounters, sender: string, reason: string): void {
    this.counters[counter]++;
    this.log.warn(`${counter}:${sender}`, `rejected peer traffic from ${sender}: ${reason}`);
  }

  /** Schedules a flush of `link`. Requests in the same event loop iteration are coalesced. */
  flushLater(link: Flushable): void {
    this.#waiting.add(link);
    this.#schedule();
  }

  /** Asynchronously notifies the handler that a node is unreachable. */
  reportUnreachable(nodeId: number): void {
    this.counters.unreachableReports++;
    this.report((handler) => handler.unreachable(nodeId));
  }

  /** Asynchronously notifies the handler of the proposals among unsent messages. */
  reportUnsent(nodeId: number, items: readonly RegionMessage[]): void {
    for (const item of items) {
      if (item.message.type !== "propose") continue;
      this.report((handler) => handler.proposalUnsent?.(nodeId, item));
    }
  }

  /** Asynchronously notifies the handler. */
  report(call: (handler: TransportHandler) => void): void {
    this.#reports.push(call);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    setImmediate(() => this.#runDeferred());
  }

  #runDeferred(): void {
    this.#scheduled = false;
    const links = [...this.#waiting];
    this.#waiting.clear();
    for (const link of links) link.flush();
    const reports = this.#reports;
    this.#reports = [];
    for (const call of reports) this.callHandler(call);
  }

  /** Synchronously calls the handler. Counts and logs an exception, and then returns undefined. */
  callHandler<Result>(call: (handler: TransportHandler) => Result): Result | undefined {
    if (this.handler === undefined) return;
    try {
      return call(this.handler);
    } catch (error) {
      this.counters.handlerErrors++;
      const text = error instanceof Error ? error.stack ?? error.message : String(error);
      this.log.warn("handler", `a transport handler callback threw an error: ${text}`);
    }
  }
}
