/**
 * What the parts of one gRPC transport share: its options, its counters, its log, and the
 * moment after an event-loop tick when what was queued leaves and reports reach the handler.
 *
 * @module
 */

import { setImmediate } from "node:timers";
import type { RegionMessage, TransportHandler } from "../contract.ts";
import { TransportCounters } from "../counters.ts";
import { EpisodeLog } from "../throttled_log.ts";
import type { Hello, Welcome } from "../../wire/mod.ts";
import { ConnectionPlaces } from "./connections.ts";
import { type CheckedOptions, PROTOCOL_VERSION } from "./options.ts";

/** What has something to hand over after an event-loop tick. */
export interface Flushable {
  flush(): void;
}

/** Shared by the transport, its links to other nodes and the streams it accepted. */
export class Context {
  readonly options: CheckedOptions;
  readonly counters: TransportCounters = new TransportCounters();
  readonly log: EpisodeLog;
  /** The connections of other nodes. */
  readonly places: ConnectionPlaces;
  /** Names the cluster as it was founded; "" while this node takes no part. */
  identity = "";
  /** Set by `start`, and unset by `close`: nothing is reported before and after. */
  handler: TransportHandler | undefined;
  private readonly waiting = new Set<Flushable>();
  private reports: ((handler: TransportHandler) => void)[] = [];
  private scheduled = false;

  /** @param isKnown whether a node was made known to the transport. */
  constructor(options: CheckedOptions, isKnown: (nodeId: number) => boolean) {
    this.options = options;
    this.places = new ConnectionPlaces({
      connectionsMax: options.connectionsMax,
      // Later than a silent stream is refused, whose dialer is told why.
      identifyMs: 2 * options.connectTimeoutMs,
      isKnown,
    });
    this.log = new EpisodeLog(options.logger, options.nowMs);
  }

  /** What this node understands beyond the protocol's version. */
  get features(): readonly string[] {
    return this.handler?.features ?? [];
  }

  /** What opens every call to another node. */
  hello(toNode: number): Hello {
    const { clusterId, nodeId: fromNode } = this.options;
    const { identity, features } = this;
    const protocolVersion = PROTOCOL_VERSION;
    return { protocolVersion, clusterId, fromNode, toNode, features, identity };
  }

  /** What a stream to this node is accepted with. */
  welcome(): Welcome {
    const { nodeId, messageBytesMax, windowBytes } = this.options;
    return {
      protocolVersion: PROTOCOL_VERSION,
      node: nodeId,
      features: this.features,
      messageBytesMax,
      windowBytes,
    };
  }

  /** Flushes `link` once, after this event-loop tick, however often it is asked to. */
  flushLater(link: Flushable): void {
    this.waiting.add(link);
    this.schedule();
  }

  /** Reports, once this call has ended, that a node cannot be reached. */
  reportUnreachable(nodeId: number): void {
    this.counters.unreachableReports++;
    this.report((handler) => handler.unreachable(nodeId));
  }

  /** Reports, once this call has ended, which proposals never left. */
  reportUnsent(nodeId: number, items: readonly RegionMessage[]): void {
    for (const item of items) {
      if (item.message.type !== "propose") continue;
      this.report((handler) => handler.proposalUnsent?.(nodeId, item));
    }
  }

  /** Hands messages to the handler now. */
  receive(fromNodeId: number, batch: readonly RegionMessage[]): void {
    this.tell((handler) => handler.receive(fromNodeId, batch));
  }

  private report(call: (handler: TransportHandler) => void): void {
    this.reports.push(call);
    this.schedule();
  }

  private schedule(): void {
    if (this.scheduled) return;
    this.scheduled = true;
    setImmediate(() => this.settle());
  }

  private settle(): void {
    this.scheduled = false;
    const links = [...this.waiting];
    this.waiting.clear();
    for (const link of links) link.flush();
    const reports = this.reports;
    this.reports = [];
    for (const call of reports) this.tell(call);
  }

  private tell(call: (handler: TransportHandler) => void): void {
    if (this.handler === undefined) return;
    try {
      call(this.handler);
    } catch (error) {
      this.counters.handlerErrors++;
      const text = error instanceof Error ? error.stack ?? error.message : String(error);
      this.log.warn("handler", `The transport's handler failed; its call is skipped: ${text}`);
    }
  }
}
