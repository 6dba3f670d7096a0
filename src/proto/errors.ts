/**
 * Protobuf codec errors. Decoding throws only `WireError`, for any input.
 *
 * @module
 */

import { RaftError } from "../raft/errors.ts";

/**
 * Reason for an encoding or decoding failure:
 *
 * - `WIRE_TRUNCATED`: a value extends beyond the end of its message or of the buffer.
 * - `WIRE_MALFORMED`: the bytes are not valid protobuf, or do not match the field's type.
 * - `WIRE_INTEGER_RANGE`: a number is not an integer, or is out of range for its field.
 * - `WIRE_UNKNOWN_TYPE`: an enum value is unknown to this version.
 * - `WIRE_LOCAL_TYPE`: the message type is local-only and cannot be sent to a peer.
 * - `WIRE_NOT_ENCODABLE`: a field that exists only in memory is set.
 * - `WIRE_LIMIT`: a size, element count or nesting limit is exceeded.
 * @ignore
 */
export type WireErrorCode =
  | "WIRE_TRUNCATED"
  | "WIRE_MALFORMED"
  | "WIRE_INTEGER_RANGE"
  | "WIRE_UNKNOWN_TYPE"
  | "WIRE_LOCAL_TYPE"
  | "WIRE_NOT_ENCODABLE"
  | "WIRE_LIMIT";

/** A protobuf message cannot be decoded or encoded. */
export class WireError extends RaftError {
  static {
    this.brand("WireError");
  }

  /** Failure category. */
  declare readonly code: WireErrorCode;
  /** Set if a message exceeded its total number of list elements, as opposed to another limit. */
  declare limit?: "elementsMax";

  /** Creates an error whose message names the field, the rule and the value. */
  constructor(code: WireErrorCode, message: string) {
    super(code, message);
  }
}

/** Creates the error for an integer that its field cannot hold. */
export function outOfRange(field: string, range: string, value: number | bigint): WireError {
  const text = `cannot encode ${field} as it must be an integer from ${range}: found ${value}`;
  return new WireError("WIRE_INTEGER_RANGE", text);
}
