/**
 * Typed protobuf codecs over protobufjs. The messages are in `generated/`, which
 * `deno task generate` builds from `proto/`.
 *
 * @module
 */

export { Codec, type Init } from "./codec.ts";
export { outOfRange, WireError, type WireErrorCode } from "./errors.ts";
export { type FieldRule, fieldRule, NO_BYTES } from "./fields.ts";
export type { DecodeOptions } from "./reader.ts";
