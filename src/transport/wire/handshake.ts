/**
 * Codec for the peer handshake and acknowledgements: `Frame.hello` and `Reply` in
 * `proto/raft_service.proto`.
 *
 * @module
 */

import { Frame, type Hello, Reply } from "../../proto/generated/raft.ts";
import { WireError } from "../../proto/mod.ts";

/** Maximum size of a cluster ID or feature name, in UTF-8 bytes. */
export const NAME_BYTES_MAX = 128;

/** Maximum number of features in a handshake message. */
export const FEATURES_MAX = 64;

const HELLO_FRAME = Frame.with({ elementsMax: FEATURES_MAX });
const REPLY = Reply.with({ elementsMax: FEATURES_MAX });

/**
 * Encodes the handshake frame that opens a stream.
 *
 * @throws WireError if a number is out of range or a name is too long.
 */
export function encodeHello(hello: Hello): Uint8Array {
  return HELLO_FRAME.encode({ hello: checkNames(hello) });
}

/**
 * Decodes the handshake frame that opens a stream.
 *
 * @throws WireError if the frame has no valid hello or also contains messages.
 */
export function decodeHello(bytes: Uint8Array): Hello {
  const { hello, messages } = HELLO_FRAME.decode(bytes);
  if (hello !== undefined && messages.length === 0) return checkNames(hello);
  const text = "cannot decode the handshake: a stream's first frame must contain only a hello";
  throw new WireError("WIRE_MALFORMED", text);
}

/**
 * Encodes a listener's reply.
 *
 * @throws WireError if a number is out of range or a name is too long.
 */
export function encodeReply(reply: Partial<Reply>): Uint8Array {
  if (reply.welcome !== undefined) checkNames(reply.welcome);
  return REPLY.encode(reply);
}

/**
 * Decodes a listener's reply.
 *
 * @throws WireError if the reply is malformed.
 */
export function decodeReply(bytes: Uint8Array): Reply {
  const reply = REPLY.decode(bytes);
  if (reply.welcome !== undefined) checkNames(reply.welcome);
  return reply;
}

/** Validates the feature count and name lengths of a handshake message, and returns the message. */
export function checkNames<Names extends Partial<Hello>>(names: Names): Names {
  const { features = [], clusterId = "", identity = "", process = "" } = names;
  if (features.length > FEATURES_MAX) {
    throw new WireError("WIRE_LIMIT", `a handshake must list at most ${FEATURES_MAX} features`);
  }
  for (const name of [clusterId, identity, process, ...features]) {
    const { length } = new TextEncoder().encode(name);
    if (length <= NAME_BYTES_MAX) continue;
    const text = `a name in a handshake must have at most ${NAME_BYTES_MAX} bytes: found ${length}`;
    throw new WireError("WIRE_LIMIT", text);
  }
  return names;
}
