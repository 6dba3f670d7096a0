/**
 * What opens a stream between two nodes, and what comes back on it, as bytes: `Frame.hello` and
 * `Reply` in `proto/raft_service.proto`. What the values mean is the transport's business.
 *
 * @module
 */

import * as pb from "../proto/generated/raft.ts";
import { WireError } from "../proto/mod.ts";

/** Most bytes of a cluster id or of a feature's name, as UTF-8: 128. */
export const NAME_BYTES_MAX = 128;

/** Most features in a hello or a welcome: 64. */
export const FEATURES_MAX = 64;

/** Who calls, and whom it means to reach. */
export interface Hello {
  /** The version of the protocol the dialer speaks. */
  readonly protocolVersion: number;
  /** The dialer's cluster. */
  readonly clusterId: string;
  /** The dialer. */
  readonly fromNode: number;
  /** The node it means to reach. */
  readonly toNode: number;
  /** Names of what the dialer understands beyond the protocol's version. */
  readonly features: readonly string[];
  /** Names the dialer's cluster as it was founded; "" when it takes no part yet. */
  readonly identity: string;
}

/** A listener's consent. */
export interface Welcome {
  /** The version of the protocol the listener speaks. */
  readonly protocolVersion: number;
  /** The listener. */
  readonly node: number;
  /** Names of what the listener understands beyond the protocol's version. */
  readonly features: readonly string[];
  /** The largest message the listener takes, in bytes; 0 when it does not say. */
  readonly messageBytesMax: number;
  /** Bytes of frames that may be under way before `receivedBytes` confirms some; 0: no limit. */
  readonly windowBytes: number;
}

/** What a listener sends: its consent first, then how far it has come. */
export interface Reply {
  /** In the first reply: the consent. */
  readonly welcome: Welcome | undefined;
  /** Bytes of all frames after the hello that the listener is done with; 0 when it does not say. */
  readonly receivedBytes: number;
}

const OPENING = pb.Frame.with({ elementsMax: FEATURES_MAX });
const REPLY = pb.Reply.with({ elementsMax: FEATURES_MAX });

/**
 * Encodes the first frame of a stream.
 *
 * @throws WireError when a number or a name is out of its range.
 */
export function encodeHello(hello: Hello): Uint8Array {
  return OPENING.encode({ hello: checkNames(hello) });
}

/**
 * Decodes the first frame of a stream.
 *
 * @throws WireError when it is no hello, or holds messages too.
 */
export function decodeHello(bytes: Uint8Array): Hello {
  const { hello, messages } = OPENING.decode(bytes);
  if (hello !== undefined && messages.length === 0) return checkNames(hello);
  const text = "Cannot decode the first frame of a stream as it must be a hello, and that alone";
  throw new WireError("WIRE_MALFORMED", text);
}

/**
 * Encodes a reply of a listener.
 *
 * @throws WireError when a number or a name is out of its range.
 */
export function encodeReply(reply: Partial<Reply>): Uint8Array {
  if (reply.welcome !== undefined) checkNames(reply.welcome);
  return REPLY.encode(reply);
}

/**
 * Decodes what a listener sent.
 *
 * @throws WireError when it cannot be read.
 */
export function decodeReply(bytes: Uint8Array): Reply {
  const { welcome, receivedBytes } = REPLY.decode(bytes);
  return { welcome: welcome && checkNames(welcome), receivedBytes };
}

/** Returns a hello or a welcome after checking the number and length of its names. */
export function checkNames<
  Names extends { features: readonly string[]; clusterId?: string; identity?: string },
>(names: Names): Names {
  const { features, clusterId = "", identity = "" } = names;
  if (features.length > FEATURES_MAX) {
    throw new WireError("WIRE_LIMIT", `A node must name at most ${FEATURES_MAX} features`);
  }
  for (const name of [clusterId, identity, ...features]) {
    const { length } = new TextEncoder().encode(name);
    if (length <= NAME_BYTES_MAX) continue;
    const text = `A name must have at most ${NAME_BYTES_MAX} bytes: ${length} found in one`;
    throw new WireError("WIRE_LIMIT", text);
  }
  return names;
}
