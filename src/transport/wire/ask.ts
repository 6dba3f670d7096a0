/**
 * Codec for non-Raft requests between nodes: `AskRequest` and `AskResponse` in
 * `proto/raft_service.proto`. Bodies are opaque at this layer.
 *
 * @module
 */

import * as pb from "../../proto/generated/raft.ts";
import { WireError } from "../../proto/mod.ts";
import { checkNames, FEATURES_MAX } from "./handshake.ts";

/** Maximum size of a request or response body: 64 KiB. */
export const ASK_BYTES_MAX: number = 64 * 1024;

/** A peer request with its handshake. */
export type AskRequest = Required<pb.AskRequest>;

const ASK_REQUEST = pb.AskRequest.with({ elementsMax: FEATURES_MAX });

/**
 * Encodes a request.
 *
 * @throws WireError if the handshake is invalid or the body is too large.
 */
export function encodeAskRequest({ hello, body, probe }: AskRequest): Uint8Array {
  return ASK_REQUEST.encode({ hello: checkNames(hello), body: checkLength(body), probe });
}

/**
 * Decodes a request. The body is a view of `bytes`.
 *
 * @throws WireError if the request is malformed or too large.
 */
export function decodeAskRequest(bytes: Uint8Array): AskRequest {
  const { hello, body, probe } = ASK_REQUEST.decode(bytes);
  if (hello !== undefined) return { hello: checkNames(hello), body: checkLength(body), probe };
  throw new WireError("WIRE_MALFORMED", "cannot decode a peer request without a hello");
}

/**
 * Encodes a response.
 *
 * @throws WireError if the body is too large.
 */
export function encodeAskResponse({ body, process }: pb.AskResponse): Uint8Array {
  return pb.AskResponse.encode({ body: checkLength(body), process });
}

/**
 * Decodes a response. The body is a view of `bytes`.
 *
 * @throws WireError if the response is malformed or too large.
 */
export function decodeAskResponse(bytes: Uint8Array): pb.AskResponse {
  const { body, process } = pb.AskResponse.decode(bytes);
  checkNames({ process });
  return { body: checkLength(body), process };
}

function checkLength(body: Uint8Array): Uint8Array {
  if (body.length <= ASK_BYTES_MAX) return body;
  const text = `a peer request or response must have at most ${ASK_BYTES_MAX} bytes: ` +
    `found ${body.length}`;
  throw new WireError("WIRE_LIMIT", text);
}
