/** Helpers for transport tests: a recording handler, a recording logger and sample messages. */

import type { Logger, Message } from "../../src/raft/mod.ts";
import { createEntry, createMessage } from "../../src/raft/mod.ts";
import type { RegionMessage, TransportHandler } from "../../src/transport/mod.ts";

/** A transport handler that records every callback. */
export class Recorder implements TransportHandler {
  readonly features = ["tests"];
  readonly batches: { from: number; batch: readonly RegionMessage[] }[] = [];
  readonly unreachableNodes: number[] = [];
  readonly goneNodes: number[] = [];
  readonly unsent: RegionMessage[] = [];
  /** Optional request handler. */
  respond?: (from: number, request: Uint8Array) => Promise<Uint8Array>;
  /** Hook that runs at the start of each recorded callback. */
  before: () => void = () => {};

  receive(from: number, batch: readonly RegionMessage[]): void {
    this.before();
    this.batches.push({ from, batch });
  }

  unreachable(nodeId: number): void {
    this.before();
    this.unreachableNodes.push(nodeId);
  }

  gone(nodeId: number): void {
    this.goneNodes.push(nodeId);
  }

  proposalUnsent(_nodeId: number, item: RegionMessage): void {
    this.before();
    this.unsent.push(item);
  }

  /** All messages received, in order. */
  get items(): RegionMessage[] {
    return this.batches.flatMap(({ batch }) => batch);
  }

  /** Commit index of each received message, which tests use as a message ID. */
  get commits(): number[] {
    return this.items.map(({ message }) => message.commit);
  }
}

/** A logger that records its messages. */
export class Lines implements Logger {
  readonly warnings: string[] = [];
  readonly infos: string[] = [];
  debug(): void {}
  info(text: string): void {
    this.infos.push(text);
  }
  warn(text: string): void {
    this.warnings.push(text);
  }
  error(text: string): void {
    this.warnings.push(text);
  }
}

/** Creates a heartbeat that is identified by `commit`. */
export function heartbeat(commit: number, regionId = 1): RegionMessage {
  return {
    regionId,
    message: createMessage({ type: "heartbeat", to: 2, from: 1, term: 1, commit }),
  };
}

/** Heartbeats with `commit` from 1 to `count`. */
export function heartbeats(count: number): RegionMessage[] {
  return Array.from({ length: count }, (_, i) => heartbeat(i + 1));
}

/** Creates a proposal for peer 2 of region 7 with a command of `commandBytes`. */
export function proposal(commandBytes: number): RegionMessage {
  const entries = [createEntry({ command: new Uint8Array(commandBytes).fill(5) })];
  return { regionId: 7, message: createMessage({ type: "propose", to: 2, from: 1, entries }) };
}

/** Creates an append message whose entries use every field. */
export function append(): Message {
  return createMessage({
    type: "append",
    to: 2,
    from: 1,
    term: Number.MAX_SAFE_INTEGER,
    logTerm: 3,
    index: 2 ** 40,
    commit: 12,
    entries: [
      createEntry({ index: 2 ** 40 + 1, term: 4, command: new Uint8Array(3000).fill(1) }),
      createEntry({
        index: 2 ** 40 + 2,
        term: 4,
        type: "conf-change-v2",
        context: Uint8Array.of(1),
      }),
    ],
    context: Uint8Array.of(1, 2, 3),
    priority: -3,
    commitTerm: 2,
  });
}
