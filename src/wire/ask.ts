/**
 * A request that one node asks another, and its response, as bytes: `AskRequest` and `AskResponse` in
 * `proto/raft_service.proto`. What is asked is the host's business.
 *
 * @module
 */

import * as pb from "../proto/generated/raft.ts";
import { WireError } from "../proto/mod.ts";
import { checkNames, FEATURES_MAX, type Hello } from "./handshake.ts";

/** Most bytes of the body of a request or a response: 64 KiB. */
export const ASK_BYTES_MAX: number = 64 * 1024;

/** A request, and who asks whom. */
export interface AskRequest {
  /** Who calls, and whom it means to reach. */
  readonly hello: Hello;
  /** What is asked. */
  readonly body: Uint8Array;
}

const ASK_REQUEST = pb.AskRequest.with({ elementsMax: FEATURES_MAX });

/** Encodes a request. @throws WireError when the hello cannot be encoded, or the body is too large */
export function encodeAskRequest({ hello, body }: AskRequest): Uint8Array {
  return ASK_REQUEST.encode({ hello: checkNames(hello), body: checkLength(body) });
}

/** Decodes a request; the body is a view of `bytes`. @throws WireError when it cannot be read */
export function decodeAskRequest(bytes: Uint8Array): AskRequest {
  const { hello, body } = ASK_REQUEST.decode(bytes);
  if (hello !== undefined) return { hello: checkNames(hello), body: checkLength(body) };
  throw new WireError("WIRE_MALFORMED", "Cannot decode a request that does not say who asks");
}

/** Encodes a response. @throws WireError when it is too large */
export function encodeAskResponse(body: Uint8Array): Uint8Array {
  return pb.AskResponse.encode({ body: checkLength(body) });
}

/** Decodes a response: a view of `bytes`. @throws WireError when it cannot be read */
export function decodeAskResponse(bytes: Uint8Array): Uint8Array {
  return checkLength(pb.AskResponse.decode(bytes).body);
}

function checkLength(body: Uint8Array): Uint8Array {
  if (body.length <= ASK_BYTES_MAX) return body;
  const text = `A request and a response must have at most ${ASK_BYTES_MAX} bytes: ` +
    `found ${body.length}`;
  throw new WireError("WIRE_LIMIT", text);
}
