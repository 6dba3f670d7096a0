/**
 * Frames as bytes: many messages of many regions that travel together from one node to another
 * (`Frame.messages` in `proto/raft_service.proto`). A message that is refused does not take the
 * rest of its frame with it.
 *
 * Decoded byte arrays are views of the frame, because a copy of each costs more than all other work
 * on an entry (1 µs against 40 ns on V8). A view keeps the memory behind it alive; so that a small
 * entry never holds a large buffer, a message that is a small part of the buffer is copied once, as
 * a whole ({@linkcode VIEW_SHARE}).
 *
 * @module
 */

import * as pb from "../proto/generated/raft.ts";
import { WireError } from "../proto/mod.ts";
import type { Message } from "../raft/mod.ts";
import { decodeMessage, messageToProto } from "./message.ts";
import { lengthFieldSize, uintFieldSize } from "./sizes.ts";

/** A message and the region it belongs to. */
export interface RegionMessage {
  /** The region: an integer from 1. */
  readonly regionId: number;
  /** A message between peers; never of a local or storage kind. */
  readonly message: Message;
}

/** Most messages in a frame: 65,536. */
export const MESSAGES_PER_FRAME_MAX = 65_536;

/** Most refused messages in a frame, 64, before the frame as a whole counts as malformed. */
export const REJECTED_PER_FRAME_MAX = 64;

/**
 * A message of less than one part in this many, 8, of the buffer its frame lies in is copied: what is
 * decoded never keeps more than about eight times its own size in memory.
 */
export const VIEW_SHARE = 8;

/** Below this size a message, a heartbeat or an acknowledgement, holds nothing that is kept for long. */
const COPY_BYTES_MIN = 64;

const FRAME = pb.Frame.with({ strict: true, elementsMax: MESSAGES_PER_FRAME_MAX });
const REGION_MESSAGE = pb.RegionMessage.with({ strict: true });

/** What a frame held. */
export interface DecodedFrame {
  /** The messages that were accepted, in the order of the frame. */
  readonly messages: readonly RegionMessage[];
  /** One error for each message that was refused. */
  readonly refused: readonly WireError[];
}

/** Limits on what a frame may hold. */
export interface FrameLimits {
  /** Most bytes of one message, as an `eraftpb.Message`. Default: no limit but the frame itself. */
  readonly messageBytesMax?: number;
}

/**
 * Bytes that a region's message takes in a frame, when the message alone takes `messageBytes`, as
 * `messageWireSize` measures.
 *
 * @throws WireError `WIRE_INTEGER_RANGE` when the region is no integer from 1 to 2^53-1.
 */
export function frameItemSize(regionId: number, messageBytes: number): number {
  if (regionId === 0) throw regionZero("encode");
  return lengthFieldSize(
    uintFieldSize("RegionMessage.regionId", regionId) + lengthFieldSize(messageBytes),
  );
}

/**
 * Encodes a frame of messages.
 *
 * @param allocate makes the buffer of the frame.
 * @throws WireError when one of them cannot be encoded, or there are more than
 * {@linkcode MESSAGES_PER_FRAME_MAX}.
 */
export function encodeFrame<Bytes extends Uint8Array = Uint8Array>(
  items: readonly RegionMessage[],
  allocate?: (length: number) => Bytes,
): Bytes {
  if (items.length > MESSAGES_PER_FRAME_MAX) throw tooManyMessages(items.length);
  const messages = items.map(({ regionId, message }) => {
    if (regionId === 0) throw regionZero("encode");
    return { regionId, message: messageToProto(message) };
  });
  return FRAME.encode({ messages }, allocate) as Bytes;
}

/**
 * Decodes a frame of messages. `bytes` must not change afterwards: what is decoded holds views of it.
 *
 * @throws WireError when the frame itself cannot be read, holds a hello, more than
 * {@linkcode MESSAGES_PER_FRAME_MAX} messages, or more than {@linkcode REJECTED_PER_FRAME_MAX} that
 * must be refused.
 */
export function decodeFrame(bytes: Uint8Array, limits: FrameLimits = {}): DecodedFrame {
  const messageBytesMax = limits.messageBytesMax ?? Infinity;
  const messages: RegionMessage[] = [];
  const refused: WireError[] = [];
  const frame = FRAME.decode(bytes);
  if (frame.hello !== undefined) throw unexpectedHello();
  for (const item of frame.messages) {
    const copy = item.length >= COPY_BYTES_MIN && item.length < item.buffer.byteLength / VIEW_SHARE;
    try {
      messages.push(decodeRegionMessage(copy ? item.slice() : item, messageBytesMax));
    } catch (error) {
      if (!(error instanceof WireError) || refused.length >= REJECTED_PER_FRAME_MAX) throw error;
      refused.push(error);
    }
  }
  return { messages, refused };
}

function decodeRegionMessage(bytes: Uint8Array, messageBytesMax: number): RegionMessage {
  const { regionId, message } = REGION_MESSAGE.decode(bytes);
  if (regionId === 0) throw regionZero("decode");
  if (message === undefined) {
    throw new WireError("WIRE_MALFORMED", "Cannot decode a RegionMessage without a message");
  }
  checkMessageBytes(message.length, messageBytesMax);
  return { regionId, message: decodeMessage(message) };
}

function checkMessageBytes(length: number, messageBytesMax: number): void {
  if (length <= messageBytesMax) return;
  const text = `Cannot decode a message of more than ${messageBytesMax} bytes: it has ${length}`;
  throw new WireError("WIRE_LIMIT", text);
}

function regionZero(action: string): WireError {
  const text = `Cannot ${action} a message of region 0: regions are numbered from 1`;
  return new WireError("WIRE_INTEGER_RANGE", text);
}

function unexpectedHello(): WireError {
  const text = "Cannot decode a frame with a hello: only the first one of a stream may have one";
  return new WireError("WIRE_MALFORMED", text);
}

function tooManyMessages(count: number): WireError {
  const text = `Cannot encode a frame of more than ${MESSAGES_PER_FRAME_MAX} messages: ` +
    `found ${count}`;
  return new WireError("WIRE_LIMIT", text);
}
