/**
 * Recording handlers, sample messages and snapshot data for transport tests.
 *
 * @module
 */

import assert from "node:assert/strict";
import { createHash, type Hash } from "node:crypto";
import { createConfState, createEntry, createMessage, type Message } from "../../raft/mod.ts";
import type {
  IncomingSnapshot,
  RegionMessage,
  SnapshotSink,
  TransportHandler,
} from "../contract.ts";

/** A transport handler that records every callback. */
export class Recorder implements TransportHandler {
  readonly features = ["tests"];
  readonly batches: { from: number; batch: readonly RegionMessage[] }[] = [];
  readonly unreachableNodes: number[] = [];
  readonly goneNodes: number[] = [];
  readonly unsent: RegionMessage[] = [];
  readonly misdirectedRequests: number[][] = [];
  /** Optional request handler. */
  respond?: (from: number, request: Uint8Array) => Promise<Uint8Array>;
  /** Optional discovery handler. */
  describe?: (request: Uint8Array) => Promise<Uint8Array>;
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

  misdirected(request: Uint8Array): void {
    this.misdirectedRequests.push([...request]);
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

/** A snapshot sink that hashes the data it receives. */
export class RecordingSink implements SnapshotSink {
  bytes = 0;
  ended: "finished" | string | undefined;
  digest = "";
  /** Blocks `write` until resolved. */
  gate: Promise<void> = Promise.resolve();
  failure: Error | undefined;
  readonly #hash = createHash("sha256");
  #writing = false;

  async write(bytes: Uint8Array): Promise<void> {
    assert.ok(!this.#writing && this.ended === undefined, "sink calls do not overlap");
    this.#writing = true;
    await this.gate;
    this.#writing = false;
    if (this.failure !== undefined) throw this.failure;
    this.#hash.update(bytes);
    this.bytes += bytes.length;
  }

  finish(): Promise<void> {
    assert.equal(this.ended, undefined);
    this.ended = "finished";
    this.digest = this.#hash.digest("hex");
    return Promise.resolve();
  }

  abort(reason: string): void {
    assert.equal(this.ended, undefined);
    this.ended = reason;
  }
}

/** A transport handler that records incoming snapshots. */
export class SinkRecorder extends Recorder {
  readonly offers: { from: number; regionId: number; message: Message; sink: RecordingSink }[] = [];
  rejection: string | undefined;
  sink: () => RecordingSink = () => new RecordingSink();

  receiveSnapshot(from: number, { regionId, message }: IncomingSnapshot): SnapshotSink | string {
    if (this.rejection !== undefined) return this.rejection;
    const sink = this.sink();
    this.offers.push({ from, regionId, message, sink });
    return sink;
  }
}

/** A snapshot source of `count` distinct chunks of `chunkBytes` each. */
export class Source implements AsyncIterable<Uint8Array> {
  closed = false;
  read = 0;
  readonly hash: Hash = createHash("sha256");
  readonly #count: number;
  readonly #chunkBytes: number;

  constructor(count: number, chunkBytes: number) {
    this.#count = count;
    this.#chunkBytes = chunkBytes;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    try {
      for (let at = 0; at < this.#count; at++) {
        const chunk = new Uint8Array(this.#chunkBytes).fill(at + 1);
        new DataView(chunk.buffer).setUint32(0, at);
        this.hash.update(chunk);
        this.read += chunk.length;
        yield await Promise.resolve(chunk);
      }
    } finally {
      this.closed = true;
    }
  }
}

/** A `snapshot` message for peer 2 of region 7. */
export const OFFER: IncomingSnapshot = {
  regionId: 7,
  message: createMessage({
    type: "snapshot",
    to: 2,
    from: 1,
    term: 1,
    snapshot: {
      metadata: { index: 9, term: 1, confState: createConfState({ voters: [1, 2] }) },
      data: new Uint8Array(0),
    },
  }),
};
