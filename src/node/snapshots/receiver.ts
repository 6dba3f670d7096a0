/**
 * Receives snapshot streams, one per region at a time. A newer snapshot or a retry supersedes the
 * current transfer, and obsolete snapshots are rejected.
 *
 * @module
 */

import type { Logger, Message } from "../../raft/mod.ts";
import type { IncomingSnapshot, SnapshotSink } from "../../transport/contract.ts";
import type { IncomingSnapshotStatus } from "../contract/status.ts";
import type { SnapshotFailures } from "./failures.ts";
import {
  type SnapshotStore,
  SnapshotStoreError,
  type SnapshotWriter,
  type StoredSnapshot,
} from "../../storage/snapshot_store.ts";

/** The subset of `Region` that the snapshot receiver needs. */
export interface ReceivingRegion {
  readonly regionId: number;
  readonly commitIndex: number;
  /** Whether a snapshot is being installed. */
  readonly installing: boolean;
  /** Whether the state machine writes its own copy of a snapshot to disk. */
  readonly copiesSnapshots: boolean;
  readonly receiveFailures: SnapshotFailures;
  readonly replacement: {
    /** Returns the reason to reject a snapshot, or a function to call before it is stored. */
    admit(message: Message): string | (() => Promise<void>);
  };
  /** Responds to the Raft message of an obsolete snapshot. */
  respond(message: Message): void;
  /** Processes the Raft message of a fully received snapshot. */
  install(message: Message, stored: StoredSnapshot): void;
}

/** Bytes received between checks that the snapshot is still needed. */
const CHECK_INTERVAL_BYTES = 1024 * 1024;

/** The incoming snapshots of a node. */
export class SnapshotReceiver {
  readonly #store: SnapshotStore;
  readonly #logger: Logger;
  readonly #incoming = new Map<number, ReceivedSnapshot>();

  constructor(store: SnapshotStore, logger: Logger) {
    this.#store = store;
    this.#logger = logger;
  }

  /** Returns a sink for an offered snapshot, or the reason for rejecting it. */
  receive(
    region: ReceivingRegion,
    fromNodeId: number,
    { message }: IncomingSnapshot,
  ): SnapshotSink | string {
    const metadata = message.snapshot?.metadata;
    if (metadata === undefined || metadata.index === 0) return "the snapshot has no log index";
    if (metadata.index <= region.commitIndex) {
      region.respond(message);
      return `the log is already committed up to ${region.commitIndex}`;
    }
    if (region.installing) return "another snapshot is being installed";
    const before = this.#incoming.get(region.regionId);
    if (before !== undefined && !supersedes(message, before.message)) {
      return `another snapshot is being received from node ${before.fromNodeId}`;
    }
    const prepare = region.replacement.admit(message);
    if (typeof prepare === "string") return prepare;
    before?.supersede("superseded by a newer transfer");
    const writer = prepare().then(() => this.#store.create(region.regionId, metadata));
    const received = new ReceivedSnapshot(
      this.#store,
      writer,
      region,
      fromNodeId,
      message,
      (ended) => {
        if (this.#incoming.get(region.regionId) === ended) this.#incoming.delete(region.regionId);
        if (ended.outcome !== undefined) this.#logger.info(`${ended.name}: ${ended.outcome}`);
      },
    );
    this.#incoming.set(region.regionId, received);
    this.#logger.info(`${received.name} is being received from node ${fromNodeId}`);
    return received;
  }

  /** Returns the progress of a region's incoming snapshot, if any. */
  status(regionId: number): IncomingSnapshotStatus | undefined {
    return this.#incoming.get(regionId)?.status();
  }

  /** Cancels the incoming snapshot of a destroyed region. */
  release(regionId: number): void {
    this.#incoming.get(regionId)?.supersede("the region was destroyed");
    this.#incoming.delete(regionId);
  }

  /** Cancels all incoming snapshots. */
  stop(): void {
    for (const received of this.#incoming.values()) received.supersede("the node is stopping");
    this.#incoming.clear();
  }
}

/**
 * Compares snapshot messages by leader term, then by snapshot index. A leader repeats an offer only
 * after abandoning the previous transfer, which the receiver may not have noticed.
 */
function supersedes(message: Message, before: Message): boolean {
  if (message.term !== before.term) return message.term > before.term;
  return message.snapshot!.metadata.index >= before.snapshot!.metadata.index;
}

class ReceivedSnapshot implements SnapshotSink {
  readonly fromNodeId: number;
  readonly message: Message;
  /** How the transfer ended, for logging. */
  outcome: string | undefined;
  readonly #region: ReceivingRegion;
  readonly #ended: (received: ReceivedSnapshot) => void;
  readonly #store: SnapshotStore;
  readonly #writer: Promise<SnapshotWriter>;
  #superseded: string | undefined;
  #bytes = 0;
  #nextCheckBytes = CHECK_INTERVAL_BYTES;

  constructor(
    store: SnapshotStore,
    writer: Promise<SnapshotWriter>,
    region: ReceivingRegion,
    fromNodeId: number,
    message: Message,
    ended: (received: ReceivedSnapshot) => void,
  ) {
    this.fromNodeId = fromNodeId;
    this.message = message;
    this.#region = region;
    this.#ended = ended;
    this.#store = store;
    this.#writer = writer;
    // `write` and `finish` report the error.
    this.#writer.catch(() => {});
  }

  get name(): string {
    return `the snapshot of index ${this.#index} of region ${this.#region.regionId}`;
  }

  get #index(): number {
    return this.message.snapshot!.metadata.index;
  }

  status(): IncomingSnapshotStatus {
    return { fromNodeId: this.fromNodeId, index: this.#index, receivedBytes: this.#bytes };
  }

  /** Cancels the transfer: the next chunk is rejected with `reason`. */
  supersede(reason: string): void {
    this.#superseded ??= reason;
  }

  async write(bytes: Uint8Array): Promise<void> {
    this.#throwIfSuperseded();
    await this.#use((writer) => writer.write(bytes));
    this.#bytes += bytes.length;
    if (this.#bytes < this.#nextCheckBytes) return;
    this.#nextCheckBytes = this.#bytes + CHECK_INTERVAL_BYTES;
    if (this.#region.commitIndex >= this.#index) this.supersede("the snapshot is no longer needed");
  }

  async finish(): Promise<void> {
    this.#throwIfSuperseded();
    const stored = await this.#use((writer) => {
      if (this.#region.copiesSnapshots) this.#store.guardSpace?.()(this.#bytes);
      return writer.seal();
    });
    if (this.#superseded !== undefined) {
      await stored.remove();
      this.#throwIfSuperseded();
    }
    this.outcome = `received all ${this.#bytes} bytes`;
    this.#ended(this);
    this.#region.install(this.message, stored);
  }

  abort(reason: string): void {
    this.outcome ??= `aborted after ${this.#bytes} bytes: ${this.#superseded ?? reason}`;
    this.#ended(this);
    this.#writer.then((writer) => writer.discard(), () => {});
  }

  /** Runs an operation of the writer, and records its failure. */
  async #use<Result>(operation: (writer: SnapshotWriter) => Promise<Result>): Promise<Result> {
    try {
      return await operation(await this.#writer);
    } catch (error) {
      if (this.outcome === undefined) this.#region.receiveFailures.failed(error);
      throw error;
    }
  }

  #throwIfSuperseded(): void {
    if (this.#superseded !== undefined) throw new SnapshotStoreError(this.#superseded);
  }
}
