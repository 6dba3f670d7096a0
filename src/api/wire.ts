/**
 * Protobuf codec of the peer protocol. `proto/eraftpb.proto` defines the Raft messages, which are
 * wire-compatible with tikv/raft-rs. `proto/raft_service.proto` defines frames and the handshake.
 *
 * Integers are `number`s from 0 to 2^53-1, checked on encoding and decoding; only `priority` may be
 * negative. Decoding is bounds-checked, skips unknown fields and throws only {@linkcode WireError}.
 * Decoded byte arrays are views of the input; see {@linkcode decodeFrame}.
 *
 * A transport uses {@linkcode encodeFrame}, which encodes a batch of messages with their regions.
 * {@linkcode encodeMessage} encodes one message of the Raft core.
 *
 * Configuration changes are opaque entry payloads here; the Raft core encodes them.
 *
 * @example
 * ```ts
 * import { createMessage } from "@flaredb/raft/raft";
 * import { decodeMessage, encodeMessage } from "@flaredb/raft/wire";
 *
 * const bytes = encodeMessage(createMessage({ type: "heartbeat", to: 2, from: 1, term: 3 }));
 * const message = decodeMessage(bytes);
 * if (message.term !== 3) throw new Error("unexpected term");
 * ```
 *
 * @module
 */

export { WireError } from "../proto/mod.ts";
export { decodeFrame, decodeMessage, encodeFrame, encodeMessage } from "../transport/wire/mod.ts";

export type * from "./types/log.ts";
export type { DecodedFrame, RegionMessage } from "../transport/wire/mod.ts";
export type { Message, MessageType, RaftError } from "../raft/mod.ts";
