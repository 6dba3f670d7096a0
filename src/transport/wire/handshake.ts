/**
 * Codec for the peer handshake and acknowledgements: `Frame.hello` and `Reply` in
 * `proto/raft_service.proto`.
 *
 * @module
 */

import * as pb from "../../proto/generated/raft.ts";
import { WireError } from "../../proto/mod.ts";

/** Maximum size of a cluster ID or feature name, in UTF-8 bytes. */
export const NAME_BYTES_MAX = 128;

/** Maximum number of features in a handshake message. */
export const FEATURES_MAX = 64;

/** Handshake request that identifies the sender and the intended receiver. */
export interface Hello {
  /** The lowest protocol version that the dialer supports. */
  readonly protocolVersion: number;
  /** The highest protocol version that the dialer supports. Defaults to `protocolVersion`. */
  readonly protocolVersionMax?: number | undefined;
  /** The dialer's cluster name. */
  readonly clusterId: string;
  /** The dialer's node ID. */
  readonly fromNode: number;
  /** Node ID of the intended receiver. */
  readonly toNode: number;
  /** Optional features that the dialer supports. */
  readonly features: readonly string[];
  /** Cluster identity assigned at bootstrap; empty until the dialer has bootstrapped or joined. */
  readonly identity: string;
  /** The dialer's process ID, which is new at each start; empty while `identity` is. */
  readonly process: string;
}

/** Handshake response that accepts a stream. */
export interface Welcome {
  /** The protocol version of the stream: the highest that both sides support. */
  readonly protocolVersion: number;
  /** The listener's node ID. */
  readonly node: number;
  /** Optional features that the listener supports. */
  readonly features: readonly string[];
  /** Maximum message size that the listener accepts, in bytes; 0 if unspecified. */
  readonly messageBytesMax: number;
  /** Flow-control window: maximum unacknowledged bytes, or 0 for no limit. */
  readonly windowBytes: number;
  /** The listener's process ID. */
  readonly process: string;
}

/** A message from the listener: the handshake response or an acknowledgement. */
export interface Reply {
  /** Handshake response. Only set in the first reply. */
  readonly welcome: Welcome | undefined;
  /** Total bytes of the frames processed since the handshake; 0 if not reported. */
  readonly receivedBytes: number;
  /** Whether the dialer must respond with an empty frame. */
  readonly probe: boolean;
  /** Whether the listener is shutting down. */
  readonly stopping: boolean;
}

const HELLO_FRAME = pb.Frame.with({ elementsMax: FEATURES_MAX });
const REPLY = pb.Reply.with({ elementsMax: FEATURES_MAX });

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
  const { welcome, receivedBytes, probe, stopping } = REPLY.decode(bytes);
  return { welcome: welcome && checkNames(welcome), receivedBytes, probe, stopping };
}

/** Validates the feature count and name lengths of a handshake message, and returns the message. */
export function checkNames<
  Names extends {
    features: readonly string[];
    clusterId?: string;
    identity?: string;
    process: string;
  },
>(names: Names): Names {
  const { features, clusterId = "", identity = "", process } = names;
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
