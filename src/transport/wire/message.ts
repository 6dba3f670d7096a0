/**
 * Codec for Raft messages (`eraftpb.Message`). Both encoder and decoder reject local-only and
 * storage message types.
 *
 * @module
 */

import { varintSize } from "../../raft/size.ts";
import * as pb from "../../proto/generated/raft.ts";
import { type Init, outOfRange, WireError } from "../../proto/mod.ts";
import type { Message, MessageType, RaftLogEntry, Snapshot } from "../../raft/mod.ts";
import { entryFromProto, entryToProto, entryWireSize } from "./entry.ts";
import { bytesFieldSize, lengthFieldSize, uintFieldSize } from "./sizes.ts";
import { decodeMemberList } from "../../base/members.ts";

/**
 * Maximum number of entries in a message or frame. Prevents a small message from decoding into gigabytes
 * of objects. An append of up to 6 MiB never reaches this limit.
 */
export const ENTRIES_PER_MESSAGE_MAX = 1_048_576;

const MESSAGE = pb.Message.with({ strict: true, elementsMax: ENTRIES_PER_MESSAGE_MAX });

/** Message types indexed by `eraftpb.MessageType` value. Local-only types are undefined. */
const TYPES: readonly (MessageType | undefined)[] = [
  undefined,
  undefined,
  "propose",
  "append",
  "append-response",
  "vote",
  "vote-response",
  "snapshot",
  "heartbeat",
  "heartbeat-response",
  undefined,
  undefined,
  undefined,
  "transfer-leader",
  "timeout-now",
  "read-index",
  "read-index-response",
  "pre-vote",
  "pre-vote-response",
];

const NUMBERS: ReadonlyMap<MessageType, number> = new Map(
  TYPES.flatMap((type, number) => type === undefined ? [] : [[type, number] as const]),
);

const NO_ENTRIES: readonly RaftLogEntry[] = Object.freeze([]);

/**
 * Validates a message for encoding and returns its size in bytes, excluding the length prefix.
 *
 * @throws WireError `WIRE_LOCAL_TYPE`, `WIRE_INTEGER_RANGE`, `WIRE_LIMIT` or `WIRE_UNKNOWN_TYPE`;
 * `WIRE_NOT_ENCODABLE` if the in-memory field `vote` or `responses` is set.
 */
export function messageWireSize(message: Message): number {
  checkEncodable(message);
  let size = 2 +
    uintFieldSize("Message.to", message.to) +
    uintFieldSize("Message.from", message.from) +
    uintFieldSize("Message.term", message.term) +
    uintFieldSize("Message.logTerm", message.logTerm) +
    uintFieldSize("Message.index", message.index) +
    uintFieldSize("Message.commit", message.commit) +
    (message.reject ? 2 : 0) +
    uintFieldSize("Message.rejectHint", message.rejectHint) +
    bytesFieldSize(message.context) +
    uintFieldSize("Message.requestSnapshot", message.requestSnapshot) +
    uintFieldSize("Message.commitTerm", message.commitTerm);
  for (const entry of message.entries) size += lengthFieldSize(entryWireSize(entry));
  // Measuring by encoding is cheap enough: snapshots are rare and their data is streamed
  // separately.
  if (message.snapshot !== undefined) {
    size += lengthFieldSize(pb.Snapshot.encode(message.snapshot).length);
  }
  return message.priority === 0 ? size : size + prioritySize(message.priority);
}

/** Checks a message and converts it for encoding. */
export function messageToProto(message: Message): Init<pb.Message> {
  checkEncodable(message);
  return {
    type: NUMBERS.get(message.type),
    to: message.to,
    from: message.from,
    term: message.term,
    logTerm: message.logTerm,
    index: message.index,
    entries: message.entries.map(entryToProto),
    commit: message.commit,
    snapshot: message.snapshot,
    reject: message.reject,
    rejectHint: message.rejectHint,
    context: message.context,
    requestSnapshot: message.requestSnapshot,
    deprecatedPriority: message.priority > 0 ? message.priority : 0,
    commitTerm: message.commitTerm,
    priority: message.priority,
  };
}

function snapshotFromProto({ data, metadata }: pb.Snapshot): Snapshot {
  const { index, term, confState, members } = metadata;
  // A malformed member list would otherwise fail the write of the snapshot, which stops the node.
  if (members !== undefined) decodeMemberList(members);
  return { data, metadata: { index, term, confState, ...(members && { members }) } };
}

/** Converts a decoded message. */
export function messageFromProto(message: pb.Message): Message {
  const { entries, snapshot, context, priority } = message;
  return {
    type: messageType(message.type),
    to: message.to,
    from: message.from,
    term: message.term,
    logTerm: message.logTerm,
    index: message.index,
    entries: entries.length === 0 ? NO_ENTRIES : entries.map(entryFromProto),
    commit: message.commit,
    vote: 0,
    snapshot: snapshot && snapshotFromProto(snapshot),
    reject: message.reject,
    rejectHint: message.rejectHint,
    context: context.length === 0 ? undefined : context,
    responses: undefined,
    priority: priority === 0 ? message.deprecatedPriority : priority,
    requestSnapshot: message.requestSnapshot,
    commitTerm: message.commitTerm,
  };
}

/**
 * Encodes a Raft message. An empty context is omitted and decodes as undefined.
 *
 * @throws WireError if the message is local-only or has an invalid field.
 */
export function encodeMessage(message: Message): Uint8Array {
  return MESSAGE.encode(messageToProto(message));
}

/**
 * Decodes a Raft message. Its byte arrays are views of `bytes`, which must not be modified.
 *
 * @throws WireError if the message is malformed or local-only.
 */
export function decodeMessage(bytes: Uint8Array): Message {
  return messageFromProto(MESSAGE.decode(bytes));
}

function checkEncodable(message: Message): void {
  const { type } = message;
  if (!NUMBERS.has(type)) {
    const text = `cannot encode a message of type ${String(type)}: the type is local-only`;
    throw new WireError("WIRE_LOCAL_TYPE", text);
  }
  if (message.vote !== 0 || message.responses !== undefined) {
    throw new WireError(
      "WIRE_NOT_ENCODABLE",
      `cannot encode a message of type ${type}: only storage messages may set vote or responses`,
    );
  }
  if (message.entries.length > ENTRIES_PER_MESSAGE_MAX) {
    const text = `cannot encode a message of more than ${ENTRIES_PER_MESSAGE_MAX} entries`;
    throw new WireError("WIRE_LIMIT", text);
  }
}

function prioritySize(priority: number): number {
  if (!Number.isSafeInteger(priority)) {
    throw outOfRange("Message.priority", "-(2^53-1) to 2^53-1", priority);
  }
  if (priority < 0) return 2 + 10;
  const size = varintSize(priority);
  return 1 + size + 2 + size;
}

function messageType(number: number): MessageType {
  const type = TYPES[number];
  if (type !== undefined) return type;
  const isLocal = number >= 0 && number < TYPES.length;
  throw new WireError(
    isLocal ? "WIRE_LOCAL_TYPE" : "WIRE_UNKNOWN_TYPE",
    `cannot decode a message of type ${number}: the type is ${isLocal ? "local-only" : "unknown"}`,
  );
}
