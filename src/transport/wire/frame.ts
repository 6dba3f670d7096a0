/**
 * Codec for frames: batches of Raft messages from any number of regions (`Frame.messages` in
 * `proto/raft_service.proto`). An invalid message does not invalidate the rest of its frame.
 *
 * Decoded byte arrays are views of the frame, because copying costs 1 µs per entry on V8, against
 * 40 ns for the rest of decoding. A message that is much smaller than the frame's buffer is copied
 * once, so that it does not retain the buffer ({@linkcode VIEW_SHARE}).
 *
 * @module
 */

import * as pb from "../../proto/generated/raft.ts";
import { WireError } from "../../proto/mod.ts";
import { ENTRIES_PER_MESSAGE_MAX } from "./message.ts";
import {
  decodeWithSignal,
  NODE_REGION_ID,
  nodeHeartbeat,
  type RegionMessage,
  withNamedSignal,
} from "./signals.ts";
import { bytesFieldSize, lengthFieldSize, uintFieldSize } from "./sizes.ts";

/** Maximum number of messages in a frame. */
export const MESSAGES_PER_FRAME_MAX = 65_536;

/** Maximum number of invalid messages in a frame before the whole frame is rejected. */
export const REJECTED_PER_FRAME_MAX = 64;

/**
 * Maximum ratio of buffer size to message size for zero-copy decoding. Smaller messages are copied,
 * which bounds the memory that a decoded message retains.
 */
export const VIEW_SHARE = 8;

/** Messages below this size, such as heartbeats, are short-lived and never copied. */
const COPY_BYTES_MIN = 64;

const FRAME = pb.Frame.with({ strict: true, elementsMax: MESSAGES_PER_FRAME_MAX });
const REGION_MESSAGE = pb.RegionMessage.with({ strict: true });

/** Result of decoding a frame. */
export interface DecodedFrame {
  /** Valid messages, in frame order. */
  readonly messages: readonly RegionMessage[];
  /** One error per invalid message. */
  readonly rejected: readonly WireError[];
}

/** Encoded size of `RegionMessage.wallMs`: a tag and a double. */
const WALL_MS_BYTES = 9;

/**
 * Returns a message's size within a frame, given its `messageWireSize`. For a message with a
 * signal (`signals.ts`), it is an upper bound.
 *
 * @throws WireError `WIRE_INTEGER_RANGE` if the region ID is not an integer from 1 to 2^53-1.
 */
export function frameItemSize(
  regionId: number,
  messageBytes: number,
  wallMs?: number,
  witness?: Uint8Array,
): number {
  if (regionId === 0) throw invalidRegion("encode", 0);
  return lengthFieldSize(
    uintFieldSize("RegionMessage.regionId", regionId) + lengthFieldSize(messageBytes) +
      (wallMs ? WALL_MS_BYTES : 0) + bytesFieldSize(witness),
  );
}

/**
 * Encodes a frame of messages.
 *
 * @param allocate Allocates the output buffer.
 * @throws WireError if a message is invalid or the count exceeds 65,536.
 */
export function encodeFrame<Bytes extends Uint8Array = Uint8Array>(
  items: readonly RegionMessage[],
  allocate?: (length: number) => Bytes,
): Bytes {
  if (items.length > MESSAGES_PER_FRAME_MAX) throw tooManyMessages(items.length);
  const messages = items.map((item) => {
    if (item.regionId === 0) throw invalidRegion("encode", 0);
    return withNamedSignal(item);
  });
  return FRAME.encode({ messages }, allocate) as Bytes;
}

/**
 * Decodes a frame of messages. The result holds views of `bytes`, which must not be modified.
 *
 * @param messageBytesMax Maximum encoded size of one `eraftpb.Message`, in bytes.
 * @throws WireError if the frame is malformed, contains a hello, or has more than 65,536 messages,
 * 64 invalid messages or 1,048,576 entries.
 */
export function decodeFrame(bytes: Uint8Array, messageBytesMax = Infinity): DecodedFrame {
  const messages: RegionMessage[] = [];
  const rejected: WireError[] = [];
  const frame = FRAME.decode(bytes);
  if (frame.hello !== undefined) throw unexpectedHello();
  let entries = 0;
  for (const item of frame.messages) {
    const copy = item.length >= COPY_BYTES_MIN && item.length < item.buffer.byteLength / VIEW_SHARE;
    try {
      messages.push(decodeRegionMessage(copy ? item.slice() : item, messageBytesMax));
      entries += messages[messages.length - 1].message.entries.length;
    } catch (error) {
      if (!(error instanceof WireError) || rejected.length >= REJECTED_PER_FRAME_MAX) throw error;
      rejected.push(error);
    }
    if (entries > ENTRIES_PER_MESSAGE_MAX) {
      const text = `cannot decode a frame of more than ${ENTRIES_PER_MESSAGE_MAX} entries`;
      throw new WireError("WIRE_LIMIT", text);
    }
  }
  return { messages, rejected };
}

/** The first byte of a frame of messages. */
const MESSAGES_TAG = 0x12;

type LaneFrame = Pick<pb.Frame, "ping" | "part">;

/** Encodes a ping, or a part of a frame. */
export function encodeLaneFrame(
  frame: LaneFrame,
  allocate?: (length: number) => Uint8Array,
): Uint8Array {
  return FRAME.encode(frame, allocate);
}

/**
 * Decodes a frame that may be a ping or a part. Skips a frame of messages.
 *
 * @throws WireError if the frame is malformed.
 */
export function decodeLaneFrame(bytes: Uint8Array): LaneFrame | undefined {
  return bytes[0] === MESSAGES_TAG ? undefined : FRAME.decode(bytes);
}

function decodeRegionMessage(bytes: Uint8Array, messageBytesMax: number): RegionMessage {
  const item = REGION_MESSAGE.decode(bytes);
  const wallMs = item.wallMs !== 0 && Number.isFinite(item.wallMs) ? item.wallMs : undefined;
  if (item.nodeHeartbeat !== undefined) return withClock(nodeHeartbeat(item.nodeHeartbeat), wallMs);
  const { regionId, message } = item;
  if (regionId === 0 || regionId === NODE_REGION_ID) throw invalidRegion("decode", regionId);
  if (message === undefined) {
    throw new WireError("WIRE_MALFORMED", "cannot decode a RegionMessage without a message");
  }
  checkMessageBytes(message.length, messageBytesMax);
  const decoded = withClock({ regionId, message: decodeWithSignal(message, item) }, wallMs);
  return item.witness.length === 0 ? decoded : { ...decoded, witness: item.witness };
}

function withClock(item: RegionMessage, wallMs: number | undefined): RegionMessage {
  return wallMs === undefined ? item : { regionId: item.regionId, message: item.message, wallMs };
}

function checkMessageBytes(length: number, messageBytesMax: number): void {
  if (length <= messageBytesMax) return;
  const text = `cannot decode a message of more than ${messageBytesMax} bytes: it has ${length}`;
  throw new WireError("WIRE_LIMIT", text);
}

function invalidRegion(action: string, regionId: number): WireError {
  const text =
    `cannot ${action} a message of region ${regionId}: regions are numbered from 1 to 2^53-2`;
  return new WireError("WIRE_INTEGER_RANGE", text);
}

function unexpectedHello(): WireError {
  const text = "cannot decode the frame: a hello is only allowed in a stream's first frame";
  return new WireError("WIRE_MALFORMED", text);
}

function tooManyMessages(count: number): WireError {
  const text = `cannot encode a frame of more than ${MESSAGES_PER_FRAME_MAX} messages: ` +
    `found ${count}`;
  return new WireError("WIRE_LIMIT", text);
}
