/**
 * Protobuf codec of the peer protocol. `proto/eraftpb.proto` defines the Raft messages, which are
 * wire-compatible with tikv/raft-rs. `proto/raft_service.proto` defines frames and the handshake.
 *
 * The public entry point, `src/api/wire.ts`, documents its use.
 *
 * @module
 */

export type {
  AskResponse,
  Hello,
  SnapshotChunk,
  SnapshotEnd,
  Welcome,
} from "../../proto/generated/raft.ts";
export { WireError } from "../../proto/mod.ts";
export {
  decodeMessage,
  encodeMessage,
  ENTRIES_PER_MESSAGE_MAX,
  messageWireSize,
} from "./message.ts";
export * from "./frame.ts";
export { decodeHello, decodeReply, encodeHello, encodeReply } from "./handshake.ts";
export { NO_WAITERS, NODE_REGION_ID, nodeHeartbeat, type RegionMessage } from "./signals.ts";
export * from "./ask.ts";
export * from "./snapshot_stream.ts";
