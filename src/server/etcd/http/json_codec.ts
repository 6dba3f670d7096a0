/**
 * The proto3 JSON mapping of etcd's gateway, over protobufjs reflection: `.proto` field names,
 * 64-bit integers as strings, bytes in base64, and defaults omitted.
 *
 * protobufjs's converters do not fit: `fromObject` coerces invalid values, and `toObject` cannot
 * yield to the event loop during a large response.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { setImmediate } from "node:timers/promises";
import protobuf from "protobufjs/light.js";
import { type Codec, fieldRule } from "../../../api/internal.ts";

/** A request body is malformed, exceeds a limit or does not match its message type. */
export class JsonError extends Error {}

/** Maximum number of values in a request body, counted as commas and opening brackets. */
export const JSON_VALUES_MAX = 250_000;

/** Maximum nesting of objects and arrays. Each of 129 nested transactions takes three levels. */
export const JSON_DEPTH_MAX = 400;

/** Maximum number of messages in the body of a streaming request. */
const MESSAGES_MAX = 1000;

/** A reviver makes parsing ten times slower, so larger messages must quote unsafe integers. */
const REVIVED_VALUES_MAX = 10_000;

/** Fields from this number on are FlareDB's extensions, which the gateway does not expose. */
const FIRST_EXTENSION = 1000;

/** Characters of a response produced per turn of the event loop. */
const CHUNK_LENGTH = 64 * 1024;

/** 20 digits hold any 64-bit integer. */
const INTEGER = /^-?\d{1,20}$/;
const DECIMAL = /^-?\d{1,20}(\.\d{0,20})?(e[+-]?\d{1,3})?$/i;

const DEFAULTS = new Set(['"0"', "0", "false", '""']);

/** Converts an encoded response to JSON. `bytes` must not change until the promise settles. */
export async function toJson(codec: Codec<object>, bytes: Uint8Array): Promise<string> {
  let json = "";
  for await (const chunk of toJsonChunks(codec, [bytes])) json += chunk;
  return json;
}

/** Converts a response to JSON incrementally. Each part must consist of whole fields. */
export async function* toJsonChunks(
  { type }: Codec<object>,
  parts: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
): AsyncGenerator<string> {
  let reader: protobuf.Reader;
  let json = "{";
  const close = (last: protobuf.Field | undefined) => json += last?.repeated ? "]}" : "}";
  /** Appends the fields up to `end` and returns the last one. Yields when a chunk is complete. */
  function* append(
    { fieldsById }: protobuf.Type,
    end: number,
    previous?: protobuf.Field,
  ): Generator<undefined, protobuf.Field | undefined> {
    while (reader.pos < end) {
      const tag = reader.uint32();
      const field = fieldsById[tag >>> 3];
      if (field === undefined || field.id >= FIRST_EXTENSION) {
        reader.skipType(tag & 7);
        continue;
      }
      const nested = field.resolvedType instanceof protobuf.Type ? field.resolvedType : undefined;
      const scalar = nested === undefined ? readScalar(field, reader) : "";
      if (!field.repeated && DEFAULTS.has(scalar)) continue;
      // The server encodes the elements of a list consecutively, and no response has a packed one.
      if (field === previous && field.repeated) json += ",";
      else {
        if (previous !== undefined) json += previous.repeated ? "]," : ",";
        json += `"${fieldRule(field).protoName}":${field.repeated ? "[" : ""}`;
      }
      previous = field;
      if (nested === undefined) json += scalar;
      else {
        json += "{";
        close(yield* append(nested, reader.uint32() + reader.pos));
      }
      if (json.length >= CHUNK_LENGTH) yield;
    }
    return previous;
  }
  let last: protobuf.Field | undefined;
  for await (const part of parts) {
    reader = new protobuf.Reader(part);
    const fields = append(type, part.length, last);
    let step = fields.next();
    for (; step.done !== true; step = fields.next()) {
      yield json;
      json = "";
      await setImmediate();
    }
    last = step.value;
  }
  yield close(last);
}

function readScalar({ type, resolvedType }: protobuf.Field, reader: protobuf.Reader): string {
  if (resolvedType instanceof protobuf.Enum) {
    const number = reader.int32();
    return JSON.stringify(number === 0 ? 0 : resolvedType.valuesById[number] ?? number);
  }
  if (type === "bytes") {
    const { buffer, byteOffset, length } = reader.bytes();
    return `"${Buffer.from(buffer, byteOffset, length).toString("base64")}"`;
  }
  if (type === "int64" || type === "uint64") {
    const { low, high } = reader.int64() as protobuf.Long;
    if (high === 0) return `"${low >>> 0}"`;
    return `"${BigInt(type === "int64" ? high : high >>> 0) << 32n | BigInt(low >>> 0)}"`;
  }
  return JSON.stringify(reader[type as "string" | "bool" | "uint32"]());
}

/**
 * Converts a request body to encoded messages: exactly one, or any number for a stream. Accepts
 * both `.proto` and camelCase field names, and ignores unknown fields.
 *
 * @throws JsonError if the body is invalid.
 */
export function fromJson({ type }: Codec<object>, body: string, isStream: boolean): Uint8Array[] {
  const parts = splitWithinLimits(body);
  const texts = isStream ? parts : [body || "{}"];
  // `Codec.encode` limits most fields to safe integers, but a client may send all 64 bits.
  const encode: Encoder = type.encode.bind(type);
  // The initial depth replaces protobufjs's process-wide recursion limit with `JSON_DEPTH_MAX`.
  return texts.map((text) =>
    encode(toMessage(type, parse(text)), undefined, -JSON_DEPTH_MAX).finish()
  );
}

/** Signature of the encoders that protobufjs generates. */
type Encoder = (message: object, writer?: protobuf.Writer, depth?: number) => protobuf.Writer;

/** Splits a body into its top-level values, and enforces the limits before anything is parsed. */
function splitWithinLimits(body: string): string[] {
  const parts: string[] = [];
  const marks = /["{}[\],]/g;
  let [start, depth, values] = [0, 0, 0];
  while (marks.test(body)) {
    const mark = body[marks.lastIndex - 1];
    if (mark === '"') marks.lastIndex = endOfString(body, marks.lastIndex);
    else if (mark === "}" || mark === "]") {
      if (--depth > 0) continue;
      if (parts.length === MESSAGES_MAX) throw new JsonError(`more than ${MESSAGES_MAX} messages`);
      parts.push(body.slice(start, marks.lastIndex));
      start = marks.lastIndex;
    } else if (++values > JSON_VALUES_MAX) {
      throw new JsonError(`more than ${JSON_VALUES_MAX} values`);
    } else if (mark !== "," && ++depth > JSON_DEPTH_MAX) {
      throw new JsonError(`more than ${JSON_DEPTH_MAX} levels of nesting`);
    }
  }
  return body.slice(start).trim() === "" ? parts : [...parts, body.slice(start)];
}

/** Returns the position after the next unescaped quote. */
function endOfString(text: string, from: number): number {
  for (let end = text.indexOf('"', from); end !== -1; end = text.indexOf('"', end + 1)) {
    let at = end;
    while (text[at - 1] === "\\") at--;
    if ((end - at) % 2 === 0) return end + 1;
  }
  return text.length;
}

/** Parses JSON, with unsafe integers as `bigint`. */
function parse(text: string): unknown {
  try {
    const isLarge = text.split(",", REVIVED_VALUES_MAX).length === REVIVED_VALUES_MAX;
    if (isLarge || !/\d{16}/.test(text)) return JSON.parse(text);
    return JSON.parse(text, (_key, value, { source = "" }: { source?: string } = {}) => {
      return !Number.isSafeInteger(value) && INTEGER.test(source) ? BigInt(source) : value;
    });
  } catch (error) {
    throw new JsonError((error as Error).message);
  }
}

const jsonFields = new WeakMap<protobuf.Type, ReadonlyMap<string, protobuf.Field>>();

function fieldsByJsonName(type: protobuf.Type): ReadonlyMap<string, protobuf.Field> {
  if (!jsonFields.has(type)) {
    const entries = type.fieldsArray.filter(({ id }) => id < FIRST_EXTENSION).flatMap((field) => {
      const { protoName } = fieldRule(field);
      return [[protoName, field], [protobuf.util.camelCase(protoName), field]] as const;
    });
    jsonFields.set(type, new Map(entries));
  }
  return jsonFields.get(type)!;
}

function toMessage(type: protobuf.Type, json: unknown): object {
  if (typeof json !== "object" || json === null || Array.isArray(json)) {
    throw new JsonError(`${type.name} must be an object`);
  }
  const fields = fieldsByJsonName(type);
  const message: Record<string, unknown> = {};
  for (const [key, value] of Object.entries(json)) {
    const field = fields.get(key);
    if (field === undefined || value === null) continue;
    if (field.name in message) throw new JsonError(`duplicate field "${key}"`);
    if (field.partOf?.oneof.some((name) => name in message)) {
      throw new JsonError(`"${key}": ${field.partOf.name} of ${type.name} is already set`);
    }
    if (!field.repeated) message[field.name] = toValue(field, value);
    else if (Array.isArray(value)) {
      message[field.name] = value.map((element) => toValue(field, element));
    } else throw new JsonError(`${key} must be a list`);
  }
  return message;
}

function toValue(field: protobuf.Field, json: unknown): unknown {
  if (field.resolvedType instanceof protobuf.Type) return toMessage(field.resolvedType, json);
  const scalar = toScalar(field, json);
  if (scalar !== undefined) return scalar;
  const name = `${field.resolvedType?.name ?? field.type} field ${fieldRule(field).protoName}`;
  const found = JSON.stringify(
    json,
    (_key, element) => typeof element === "bigint" ? Number(element) : element,
  );
  throw new JsonError(`invalid value for ${name}: ${found.slice(0, 100)}`);
}

/** Returns undefined if the value does not fit the field. */
function toScalar({ type, resolvedType }: protobuf.Field, json: unknown): unknown {
  const isString = typeof json === "string";
  if (type === "bool") return typeof json === "boolean" ? json : undefined;
  if (type === "string") return isString ? json.toWellFormed() : undefined;
  if (type === "bytes") {
    return isString && /^[\w+/-]*={0,2}$/.test(json) ? Buffer.from(json, "base64") : undefined;
  }
  if (isString && resolvedType instanceof protobuf.Enum) {
    // As in etcd, an unknown name stands for the default.
    return Object.hasOwn(resolvedType.values, json) ? resolvedType.values[json] : 0;
  }
  const integer = toInteger(json);
  const bits = type.endsWith("int64") ? 64 : 32;
  const truncate = type.startsWith("uint") ? BigInt.asUintN : BigInt.asIntN;
  if (integer === undefined || truncate(bits, integer) !== integer) return undefined;
  if (bits === 32) return Number(integer);
  return { low: Number(integer & 0xffffffffn), high: Number(integer >> 32n) };
}

function toInteger(json: unknown): bigint | undefined {
  if (typeof json === "bigint") return json;
  if (typeof json === "string" && INTEGER.test(json)) return BigInt(json);
  const number = typeof json === "string" && DECIMAL.test(json) ? Number(json) : json;
  return Number.isSafeInteger(number) ? BigInt(number as number) : undefined;
}
