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
import type { Describe, MemberNames } from "../common/member_names.ts";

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

/** A transfer in progress. */
interface Incoming {
  readonly fromNodeId: number;
  readonly message: Message;
  readonly index: number;
  receivedBytes: number;
  /** Set to cancel the transfer: the next chunk is rejected with this reason. */
  cancelReason?: string;
}

/** The incoming snapshots of a node. */
export class SnapshotReceiver {
  readonly #store: SnapshotStore;
  readonly #names: MemberNames;
  readonly #describe: Describe;
  readonly #logger: Logger;
  readonly #incoming = new Map<number, Incoming>();

  constructor(store: SnapshotStore, names: MemberNames) {
    this.#store = store;
    this.#names = names;
    this.#describe = names.describer();
    this.#logger = names.logger();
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
      return `another snapshot is being received from ${this.#describe("node", before.fromNodeId)}`;
    }
    const prepare = region.replacement.admit(message);
    if (typeof prepare === "string") return prepare;
    this.release(region.regionId, "superseded by a newer transfer");
    const writer = prepare().then(() => this.#store.create(region.regionId, metadata));
    // The promise may reject before `write` or `finish` awaits it and reports the error. An
    // unhandled rejection would crash the process.
    writer.catch(() => {});
    const incoming = { fromNodeId, message, index: metadata.index, receivedBytes: 0 };
    this.#incoming.set(region.regionId, incoming);
    return this.#sink(region, incoming, writer);
  }

  /** Returns the progress of a region's incoming snapshot, if any. */
  status(regionId: number): IncomingSnapshotStatus | undefined {
    const incoming = this.#incoming.get(regionId);
    if (incoming === undefined) return undefined;
    const { fromNodeId, index, receivedBytes } = incoming;
    return { fromNodeId, index, receivedBytes };
  }

  /** Cancels the incoming snapshot of a region. */
  release(regionId: number, reason = "the region was destroyed"): void {
    const incoming = this.#incoming.get(regionId);
    if (incoming !== undefined) incoming.cancelReason ??= reason;
    this.#incoming.delete(regionId);
  }

  /** Cancels all incoming snapshots. */
  stop(): void {
    for (const regionId of this.#incoming.keys()) this.release(regionId, "the node is stopping");
  }

  #sink(
    region: ReceivingRegion,
    incoming: Incoming,
    writer: Promise<SnapshotWriter>,
  ): SnapshotSink {
    const { regionId } = region;
    const name = `the snapshot of index ${incoming.index}${this.#names.ofRegion(regionId)}`;
    this.#logger.info(
      `${name} is being received from ${this.#describe("node", incoming.fromNodeId)}`,
    );
    let hasEnded = false;
    const end = (outcome: string): void => {
      hasEnded = true;
      if (this.#incoming.get(regionId) === incoming) this.#incoming.delete(regionId);
      this.#logger.info(`${name}: ${outcome}`);
    };
    /** Runs an operation of the writer, and records its failure. */
    const use = async <Result>(operation: (writer: SnapshotWriter) => Promise<Result>) => {
      if (incoming.cancelReason) throw new SnapshotStoreError(incoming.cancelReason);
      try {
        return await operation(await writer);
      } catch (error) {
        if (!hasEnded) region.receiveFailures.failed(error);
        throw error;
      }
    };
    return {
      async write(bytes) {
        if (region.commitIndex >= incoming.index) {
          incoming.cancelReason ??= "the snapshot is no longer needed";
        }
        await use((writer) => writer.write(bytes));
        incoming.receivedBytes += bytes.length;
      },
      finish: async () => {
        const stored = await use((writer) => {
          if (region.copiesSnapshots) this.#store.guardSpace?.()(incoming.receivedBytes);
          return writer.seal();
        });
        if (incoming.cancelReason) {
          await stored.remove();
          throw new SnapshotStoreError(incoming.cancelReason);
        }
        end(`received all ${incoming.receivedBytes} bytes`);
        region.install(incoming.message, stored);
      },
      abort(reason) {
        end(`aborted after ${incoming.receivedBytes} bytes: ${incoming.cancelReason ?? reason}`);
        writer.then((writer) => writer.discard(), () => {});
      },
    };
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
