/**
 * Range checks and `bigint` support in front of a protobufjs writer, which on its own wraps
 * out-of-range numbers and writes a `bigint` as 0.
 *
 * @module
 */

import protobuf from "protobufjs/light.js";
import { outOfRange } from "./errors.ts";
import type { FieldInfo, FieldTable } from "./fields.ts";

type Integer = number | bigint;

/** Largest scratch buffer kept between calls. */
const SCRATCH_BYTES_MAX = 2 << 20;

/** Shared by all codecs: encoding is synchronous. */
let output = new protobuf.Writer();

/** Runs an encoder and returns its output, in memory from `allocate` if that is given. */
export function write<T>(
  encode: (message: T) => unknown,
  message: T,
  allocate?: (length: number) => Uint8Array,
): Uint8Array {
  try {
    encode(message);
    if (allocate !== undefined) return output.finishInto(allocate(output.pos));
    // A large buffer is handed over. Small results avoid protobufjs's pool, where a long-lived
    // one would retain a whole slab.
    return output.pos > SCRATCH_BYTES_MAX ? output.finish(true) : output.buf.slice(0, output.pos);
  } catch (error) {
    output = new protobuf.Writer();
    throw error;
  } finally {
    output = output.buf.length > SCRATCH_BYTES_MAX ? new protobuf.Writer() : output.reset();
  }
}

/** Writer for one message type. protobufjs encoders call `writer.uint32(tag).<type>(value)`. */
export class MessageWriter {
  readonly #fields: readonly (FieldWriter | undefined)[];

  constructor(fields: FieldTable) {
    this.#fields = fields.map((field) => field && new FieldWriter(field));
  }

  uint32(tag: number): FieldWriter {
    const field = this.#fields[tag >>> 3]!;
    field.tag = tag;
    return field;
  }

  raw(bytes: Uint8Array): this {
    output.raw(bytes);
    return this;
  }

  ldelim(): void {
    output.ldelim();
  }
}

/** Checks the values of one field and omits defaults. */
class FieldWriter {
  tag = 0;
  readonly #field: FieldInfo;
  /** The last `bigint` and its conversion, which is slow. Cluster and member IDs always repeat. */
  #lastBigint = 0n;
  #lastLong: protobuf.Long = { low: 0, high: 0, unsigned: false };

  constructor(field: FieldInfo) {
    this.#field = field;
  }

  fork(): void {
    output.uint32(this.tag).fork();
  }

  bool(value: boolean): void {
    this.#begin(!value)?.bool(value);
  }

  string(value: string): void {
    this.#begin(value === "")?.string(value.toWellFormed());
  }

  bytes(value: Uint8Array): void {
    this.#begin(value.length === 0)?.bytes(value);
  }

  uint32(value: number): void {
    if (value >>> 0 !== value) throw outOfRange(this.#field.path, "0 to 2^32-1", value);
    this.#begin(value === 0)?.uint32(value);
  }

  int32(value: number): void {
    this.#begin(value === 0)?.int32(this.#int32(value));
  }

  uint64(value: Integer): void {
    this.#integer(value, false);
  }

  int64(value: Integer): void {
    this.#integer(value, true);
  }

  double(value: number): void {
    this.#begin(Object.is(value, 0))?.double(value);
  }

  doubles(values: number[]): void {
    output.uint32(this.tag).doubles(values);
  }

  int32s(values: readonly number[]): void {
    output.uint32(this.tag).int32s(values.map((value) => this.#int32(value)));
  }

  uint64s(values: readonly Integer[]): void {
    output.uint32(this.tag).uint64s(values.map((value) => this.#long(value, false)));
  }

  int64s(values: readonly Integer[]): void {
    output.uint32(this.tag).int64s(values.map((value) => this.#long(value, true)));
  }

  /** Writes the tag, unless the value is to be omitted. */
  #begin(isDefault: boolean): protobuf.Writer | undefined {
    return isDefault && !this.#field.encodesDefault ? undefined : output.uint32(this.tag);
  }

  #integer(value: Integer, signed: boolean): void {
    if (typeof value === "number" && value >>> 0 === value) this.#begin(value === 0)?.uint32(value);
    else this.#begin(value === 0n)?.uint64(this.#long(value, signed));
  }

  #int32(value: number): number {
    if ((value | 0) !== value) throw outOfRange(this.#field.path, "-2^31 to 2^31-1", value);
    return value;
  }

  #long(value: Integer, signed: boolean): protobuf.Long | number {
    if (typeof value !== "bigint" || !this.#field.bigint) {
      if (Number.isSafeInteger(value) && (signed || value >= 0)) return value as number;
      throw outOfRange(this.#field.path, signed ? "-(2^53-1) to 2^53-1" : "0 to 2^53-1", value);
    }
    if (value === this.#lastBigint) return this.#lastLong;
    if (value !== (signed ? BigInt.asIntN(64, value) : BigInt.asUintN(64, value))) {
      throw outOfRange(this.#field.path, signed ? "-2^63 to 2^63-1" : "0 to 2^64-1", value);
    }
    const low = Number(value & 0xffffffffn) | 0;
    const high = Number(value >> 32n) | 0;
    this.#lastBigint = value;
    return this.#lastLong = { low, high, unsigned: !signed };
  }
}
