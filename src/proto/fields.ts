/**
 * Per-field rules shared by the generator, the reader and the writer.
 *
 * @module
 */

import protobuf from "protobufjs/light.js";

/** The value of an empty or absent `bytes` field. */
export const NO_BYTES: Uint8Array = new Uint8Array(0);

/** TypeScript mapping of a field, stored in the options of its descriptor. */
export interface FieldRule {
  /** Name in the `.proto` file. */
  readonly protoName: string;
  /** Whether a 64-bit integer is an exact `bigint` instead of a `number`. */
  readonly bigint: boolean;
  /** Decoding of a `number` beyond the safe integers. By default only `int64` is clamped. */
  readonly overflow: "clamp" | "reject";
  /** Whether an absent sub-message decodes as one with default values. */
  readonly always: boolean;
  /** Whether a sub-message is left encoded, for the caller to decode separately. */
  readonly lazy: boolean;
}

/** Returns the TypeScript mapping of a field. */
export function fieldRule(field: protobuf.Field): FieldRule {
  const options = field.options ?? {};
  return {
    protoName: options.protoName ?? field.name,
    bigint: options.jstype === "JS_STRING",
    overflow: options.overflow ?? (field.type === "int64" ? "clamp" : "reject"),
    always: options.always === true,
    lazy: options.lazy === true,
  };
}

/** Wire type of integers, booleans and enums. */
const VARINT = 0;
/** Wire type of `double`. */
export const FIXED64 = 1;
/** Wire type of bytes, strings, sub-messages and packed lists. */
export const LENGTH_DELIMITED = 2;

/** Properties of a field, precomputed for the hot paths. */
export interface FieldInfo extends FieldRule {
  readonly name: string;
  /** `Message.field`, as used in errors. */
  readonly path: string;
  readonly wireType: number;
  readonly repeated: boolean;
  readonly oneof: string | undefined;
  /** Whether a default value is encoded, as it is in lists and oneofs. */
  readonly encodesDefault: boolean;
}

/** The fields of a message, indexed by field number. */
export type FieldTable = readonly (FieldInfo | undefined)[];

/** Builds the field table of a resolved type. */
export function fieldTable(type: protobuf.Type): FieldTable {
  const table: FieldInfo[] = [];
  for (const field of type.fieldsArray) {
    const { protoName, bigint, overflow, always, lazy } = fieldRule(field);
    const delimited = field.resolvedType instanceof protobuf.Type || field.type === "bytes" ||
      field.type === "string";
    table[field.id] = {
      protoName,
      bigint,
      overflow,
      always,
      lazy,
      name: field.name,
      path: `${type.name}.${field.name}`,
      wireType: delimited ? LENGTH_DELIMITED : field.type === "double" ? FIXED64 : VARINT,
      repeated: field.repeated,
      oneof: field.partOf?.name,
      encodesDefault: field.repeated || field.partOf !== null,
    };
  }
  return table;
}
