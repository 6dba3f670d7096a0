/**
 * Messages between replicas as bytes: `eraftpb.Message`. Only kinds that travel between processes
 * have a number here; local kinds and the storage's are refused in both directions.
 *
 * @module
 */

import * as pb from "../proto/generated/raft.ts";
import { type Init, WireError } from "../proto/mod.ts";
import type { Message, MessageType, RaftLogEntry } from "../raft/mod.ts";
import { entryFromProto, entryToProto, entryWireSize } from "./entry.ts";
import { bytesFieldSize, lengthFieldSize, outOfRange, uintFieldSize, varintSize } from "./sizes.ts";
import { snapshotFromProto } from "./snapshot.ts";

/**
 * Most entries in one message: 2^20. An append paged by 6 MiB or less never reaches it, however
 * small its entries are; the limit keeps a small message from growing into gigabytes of objects.
 */
export const ENTRIES_PER_MESSAGE_MAX = 1_048_576;

const MESSAGE = pb.Message.with({ strict: true, elementsMax: ENTRIES_PER_MESSAGE_MAX });

/** The kinds by their number in `eraftpb.MessageType`; undefined where the kind is local. */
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
 * Bytes of `message` on the wire, without a length before them. Checks everything that writing it
 * relies on.
 *
 * @throws WireError `WIRE_LOCAL_TYPE`, `WIRE_INTEGER_RANGE`, `WIRE_LIMIT`, `WIRE_UNKNOWN_TYPE`, or
 * `WIRE_NOT_ENCODABLE` when it holds what exists in memory only (`vote`, `responses`).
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
  // Snapshots are rare, and their state travels apart.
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
 * Encodes a message. An empty context is not written, and so is read as no context.
 *
 * @throws WireError when the message is of a local kind, or holds what cannot be written.
 */
export function encodeMessage(message: Message): Uint8Array {
  return MESSAGE.encode(messageToProto(message));
}

/**
 * Decodes a message. Byte arrays in it (commands, contexts, a snapshot's data) are views of
 * `bytes`, which must not change afterwards.
 *
 * @throws WireError when the bytes are no message, or one of a local kind.
 */
export function decodeMessage(bytes: Uint8Array): Message {
  return messageFromProto(MESSAGE.decode(bytes));
}

function checkEncodable(message: Message): void {
  const { type } = message;
  if (!NUMBERS.has(type)) {
    const text = `Cannot encode a message of type ${String(type)} as it never leaves its process`;
    throw new WireError("WIRE_LOCAL_TYPE", text);
  }
  if (message.vote !== 0 || message.responses !== undefined) {
    throw new WireError(
      "WIRE_NOT_ENCODABLE",
      `Cannot encode a message of type ${type} as vote and responses belong to storage messages only`,
    );
  }
  if (message.entries.length > ENTRIES_PER_MESSAGE_MAX) {
    const text = `Cannot encode a message of more than ${ENTRIES_PER_MESSAGE_MAX} entries`;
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
    `Cannot decode a message of type ${number} as ` +
      (isLocal ? "it never leaves its process" : "this version does not know it"),
  );
}
