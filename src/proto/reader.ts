/**
 * A protobufjs reader that enforces limits and returns `number` or `bigint` instead of `Long`.
 *
 * @module
 */

import protobuf from "protobufjs/light.js";
import { WireError, type WireErrorCode } from "./errors.ts";
import { type FieldInfo, type FieldTable, FIXED64, LENGTH_DELIMITED, NO_BYTES } from "./fields.ts";

/** Decoding options. Exceeding a limit throws `WIRE_LIMIT` before the excess is allocated. */
export interface DecodeOptions {
  /**
   * Whether `bytes` fields are copied. Otherwise they are views that retain the input, which must
   * not be modified while they are in use.
   *
   * @default false
   */
  readonly copyBytes?: boolean;
  /**
   * Maximum levels of sub-messages.
   *
   * @default 100
   */
  readonly depthMax?: number;
  /**
   * Maximum number of elements in all repeated fields together, at any depth.
   *
   * @default 1048576
   */
  readonly elementsMax?: number;
  /**
   * Whether a known field with the wrong wire type is rejected instead of skipped.
   *
   * @default false
   */
  readonly strict?: boolean;
  /**
   * Whether an unknown field is rejected instead of skipped.
   *
   * @default false
   */
  readonly rejectUnknown?: boolean;
}

/** A message without its static type. */
export type Fields = Record<string, unknown>;

const DEPTH_MAX = 100;
const ELEMENTS_MAX = 1 << 20;
const VARINT_BYTES_MAX = 10;
const START_GROUP = 3;

/** protobufjs's reader, typed so that a subclass can change the result of the 64-bit methods. */
const Reader: new (bytes: Uint8Array) => Omit<protobuf.Reader, keyof Overridden> & Overridden =
  protobuf.Reader;

interface Overridden {
  tag(): number;
  skip(length?: number): unknown;
  raw(start: number, end: number): Uint8Array;
  uint32(): number;
  int32(): number;
  uint64(): protobuf.Long | number | bigint;
  int64(): protobuf.Long | number | bigint;
}

/** Reader for one call of `decode`. */
export class CheckedReader extends Reader {
  readonly #options: DecodeOptions;
  #fields: FieldTable = [];
  #message: Fields = {};
  #field: FieldInfo | undefined;
  /** Cached `buf.buffer`, whose getter is a runtime call on V8. */
  #buffer: ArrayBufferLike | undefined;
  #depth = 0;
  #elements = 0;

  constructor(bytes: Uint8Array, options: DecodeOptions) {
    super(bytes);
    this.discardUnknown = true;
    this.#options = options;
  }

  /** Runs a protobufjs decoder that fills `message` from the next `length` bytes. */
  read(decode: Decoder, fields: FieldTable, message: Fields, length: number | undefined): Fields {
    const depthMax = this.#options.depthMax ?? DEPTH_MAX;
    if (this.#depth++ > depthMax) {
      throw this.#error("WIRE_LIMIT", `messages must be nested at most ${depthMax} deep`);
    }
    const outerFields = this.#fields;
    const outerMessage = this.#message;
    this.#fields = fields;
    this.#message = message;
    // Depth 0 disables protobufjs's process-wide recursion limit in favor of `depthMax`.
    decode(this, length, undefined, 0, message);
    this.#fields = outerFields;
    this.#message = outerMessage;
    this.#depth--;
    return message;
  }

  /** Converts an error thrown by protobufjs, unless the runtime caused it. */
  wireError(error: unknown): Error {
    if (error instanceof WireError) return error;
    const { message } = error as Error;
    if (message.startsWith("index out of range")) {
      return this.#error("WIRE_TRUNCATED", `it extends beyond the end of its message: ${message}`);
    }
    // Out of memory, or code generation is disabled: the input may be valid.
    if (error instanceof RangeError || error instanceof EvalError) return error;
    const rule = error instanceof TypeError ? "it must be UTF-8" : "it is malformed";
    return this.#error("WIRE_MALFORMED", `${rule}: ${message}`);
  }

  /** Reads a tag and applies the rules of its field before protobufjs reads the value. */
  override tag(): number {
    const tag = super.tag();
    const wireType = tag & 7;
    const field = this.#field = this.#fields[tag >>> 3];
    if (wireType === START_GROUP || tag >>> 3 === 0) {
      throw this.#error("WIRE_MALFORMED", `its tag is invalid in proto3: found ${tag}`);
    }
    if (field === undefined) {
      if (!this.#options.rejectUnknown) return tag;
      throw this.#error("WIRE_MALFORMED", `its field number is unknown: found ${tag >>> 3}`);
    }
    if (wireType === field.wireType) {
      if (field.repeated) this.#count(1);
      else if (field.oneof !== undefined) {
        const previous = this.#message[field.oneof] as string | undefined;
        if (previous !== undefined && previous !== field.name) delete this.#message[previous];
      }
    } else if (field.repeated && wireType === LENGTH_DELIMITED) {
      this.#count(this.#packedLength(field));
    } else if (this.#options.strict) {
      throw this.#error("WIRE_MALFORMED", `it must not have wire type ${wireType}`);
    }
    return tag;
  }

  /** Returns a plain `Uint8Array` even for a `Buffer`, whose `slice` would not copy. */
  override raw(start: number, end: number): Uint8Array {
    if (start === end) return NO_BYTES;
    this.#buffer ??= this.buf.buffer;
    const view = new Uint8Array(this.#buffer, this.buf.byteOffset + start, end - start);
    return this.#options.copyBytes ? view.slice() : view;
  }

  override uint32(): number {
    const value = this.#integer(false);
    if (value <= 0xffffffff) return value as number;
    throw this.#error(
      "WIRE_INTEGER_RANGE",
      `it must be an integer from 0 to 2^32-1: found ${value}`,
    );
  }

  /** Keeps the low 32 bits, as proto3 specifies for enums. */
  override int32(): number {
    return this.#varint() | 0;
  }

  override uint64(): number | bigint {
    return this.#integer(false);
  }

  override int64(): number | bigint {
    return this.#integer(true);
  }

  override skip(length?: number): this {
    if (length === undefined) this.#varint();
    else super.skip(length);
    return this;
  }

  /** Reads a varint of at most 64 bits and returns the low 32. */
  #varint(): number {
    const start = this.pos;
    const low = super.uint32();
    if (this.pos - start < VARINT_BYTES_MAX || this.buf[this.pos - 1]! <= 1) return low;
    throw this.#error("WIRE_MALFORMED", "an integer must have at most 64 bits");
  }

  #integer(signed: boolean): number | bigint {
    const field = this.#field!;
    const start = this.pos;
    // Four bytes hold 28 bits, which covers most values without allocating a `Long`.
    const small = this.#varint();
    if (this.pos - start <= 4) return field.bigint ? BigInt(small) : small;
    this.pos = start;
    const long = super.int64() as protobuf.Long;
    const high = signed ? long.high : long.high >>> 0;
    const nearest = high * 2 ** 32 + (long.low >>> 0);
    if (!field.bigint && Number.isSafeInteger(nearest)) return nearest;
    const exact = BigInt(high) << 32n | BigInt(long.low >>> 0);
    if (field.bigint) return exact;
    if (field.overflow === "clamp") return Math.sign(nearest) * Number.MAX_SAFE_INTEGER;
    const range = `from ${signed ? "-(2^53-1)" : 0} to 2^53-1`;
    throw this.#error("WIRE_INTEGER_RANGE", `it must be an integer ${range}: found ${exact}`);
  }

  /** Counts the elements of a packed list without consuming them. */
  #packedLength(field: FieldInfo): number {
    const start = this.pos;
    const bytes = this.bytes();
    this.pos = start;
    if (field.wireType === FIXED64) return bytes.length >>> 3;
    let count = 0;
    for (let at = 0; at < bytes.length; at++) if (bytes[at]! < 0x80) count++;
    return count;
  }

  #count(added: number): void {
    const { elementsMax = ELEMENTS_MAX } = this.#options;
    if ((this.#elements += added) > elementsMax) {
      const reason = `a message must have at most ${elementsMax} list elements`;
      const error = this.#error("WIRE_LIMIT", reason);
      error.limit = "elementsMax";
      throw error;
    }
  }

  #error(code: WireErrorCode, reason: string): WireError {
    return new WireError(code, `cannot decode ${this.#field?.path ?? "a field"} as ${reason}`);
  }
}

/** Signature of the decoders that protobufjs generates. */
export type Decoder = (
  reader: CheckedReader,
  length?: number,
  endTag?: number,
  depth?: number,
  target?: Fields,
) => Fields;
