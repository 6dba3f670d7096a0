/**
 * Protobuf codec errors. Decoding throws only `WireError`, for any input.
 *
 * @module
 */

import { RaftError } from "../raft/errors.ts";

/**
 * Reason for an encoding or decoding failure:
 *
 * - `WIRE_TRUNCATED`: a value reaches beyond the end of its message or of the buffer.
 * - `WIRE_MALFORMED`: the bytes are not protobuf, or not of the shape the field has.
 * - `WIRE_INTEGER_RANGE`: an integer is fractional, or beyond what its field can hold.
 * - `WIRE_UNKNOWN_TYPE`: an enumeration has a value that this version does not know.
 * - `WIRE_LOCAL_TYPE`: the message is of a kind that never leaves its process.
 * - `WIRE_NOT_ENCODABLE`: the value holds something that exists in memory only.
 * - `WIRE_LIMIT`: more elements, or longer ones, than the limit allows.
 */
export type WireErrorCode =
  | "WIRE_TRUNCATED"
  | "WIRE_MALFORMED"
  | "WIRE_INTEGER_RANGE"
  | "WIRE_UNKNOWN_TYPE"
  | "WIRE_LOCAL_TYPE"
  | "WIRE_NOT_ENCODABLE"
  | "WIRE_LIMIT";

/** Bytes cannot be read as a message, or a message cannot be written as bytes. */
export class WireError extends RaftError {
  /** Failure category. */
  declare readonly code: WireErrorCode;
  /** Set if a message exceeded its total number of list elements, as opposed to another limit. */
  declare limit?: "elementsMax";

  /** Creates an error whose message names the field, the rule and the value. */
  constructor(code: WireErrorCode, message: string) {
    super(code, message);
  }
}
