/**
 * The types of the transport contract.
 *
 * @module
 */

export type * from "./log.ts";
export type { Message, MessageType } from "../../raft/mod.ts";
export type {
  IncomingSnapshot,
  LinkStatus,
  OutgoingSnapshot,
  SnapshotChunks,
  SnapshotOutcome,
  SnapshotProgress,
  SnapshotSink,
  SnapshotTransfer,
  Transport,
  TransportHandler,
} from "../../transport/mod.ts";
export type { RegionMessage } from "../../transport/wire/mod.ts";
