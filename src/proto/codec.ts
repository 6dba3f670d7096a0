/**
 * Binds the encoders and decoders that protobufjs generates to plain, typed objects.
 *
 * @module
 */

import protobuf from "protobufjs/light.js";
import { fieldRule, fieldTable, LENGTH_DELIMITED, NO_BYTES } from "./fields.ts";
import { CheckedReader, type DecodeOptions, type Decoder, type Fields } from "./reader.ts";
import { MessageWriter, write } from "./writer.ts";

/** Input of `encode`: any field may be omitted, and a sub-message may be already encoded. */
export type Init<Message> = { readonly [Name in keyof Message]?: InitValue<Message[Name]> };

/** A sub-message that `decode` leaves encoded. `lazy` exists only in the type. */
export type Lazy<Message> = Uint8Array & { readonly lazy: Message };

type InitValue<Value> = Value extends { readonly lazy: infer Message } ? Init<Message> | Uint8Array
  : Value extends Uint8Array ? Value
  : Value extends readonly (infer Element)[] ? readonly InitValue<Element>[]
  : Value extends object ? Init<Value> | Uint8Array
  : Value;

/** A gRPC method. */
export interface Method<Request, Response> {
  /** HTTP/2 path: `/package.Service/Method`. */
  readonly path: string;
  readonly request: Codec<Request>;
  readonly response: Codec<Response>;
  readonly requestStream: boolean;
  readonly responseStream: boolean;
}

/**
 * Encoder and decoder of one message type, compiled on first use.
 *
 * @internal
 */
export class Codec<Message> {
  readonly #lookup: () => protobuf.Type;
  readonly #options: DecodeOptions;
  #compiled: Compiled | undefined;

  constructor(lookup: () => protobuf.Type, options: DecodeOptions = {}) {
    this.#lookup = lookup;
    this.#options = options;
  }

  /** Reflection data. Fields have their TypeScript names; see `fieldRule`. */
  get type(): protobuf.Type {
    return this.#compile().type;
  }

  /**
   * Encodes the own properties of `message`. The result shares no memory with anything else.
   *
   * @param allocate Provides the result instead, given its length in bytes.
   * @throws WireError if an integer is out of range.
   */
  encode(message: Init<Message>, allocate?: (length: number) => Uint8Array): Uint8Array {
    return write(this.#compile().encode, message, allocate);
  }

  /**
   * Decodes a message to a plain object. Scalars and lists are always present, except in a oneof.
   *
   * @throws WireError if the input is malformed or exceeds a limit.
   */
  decode(bytes: Uint8Array, options?: DecodeOptions): Message {
    const { decode } = this.#compile();
    const merged = options === undefined ? this.#options : { ...this.#options, ...options };
    const reader = new CheckedReader(bytes, merged);
    try {
      return decode(reader) as Message;
    } catch (error) {
      throw reader.wireError(error);
    }
  }

  /** Encodes a message whose only field is the sub-message in `chunks`, without copying them. */
  embed(field: keyof Message & string, chunks: readonly Uint8Array[]): Uint8Array[] {
    const tag = this.type.fields[field].id << 3 | LENGTH_DELIMITED;
    const length = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
    return [new protobuf.Writer().uint32(tag).uint64(length).finish(), ...chunks];
  }

  /** Returns a codec with other default options. */
  with(options: DecodeOptions): Codec<Message> {
    return new Codec(this.#lookup, { ...this.#options, ...options });
  }

  #compile(): Compiled {
    return this.#compiled ??= compile(this.#lookup());
  }
}

/** Returns a codec factory for a bundle of descriptors, which is loaded on first use. */
export function bundle(
  descriptors: () => Record<string, object>,
): <Message>(fullName: string) => Codec<Message> {
  let root: protobuf.Root | undefined;
  return (fullName) => new Codec(() => (root ??= load(descriptors())).lookupType(fullName));
}

function load(descriptors: Record<string, object>): protobuf.Root {
  const root = new protobuf.Root();
  for (const [fullName, descriptor] of Object.entries(descriptors)) {
    const path = fullName.split(".");
    // With proto3's implicit presence, protobufjs deletes a property when it reads a default
    // value. Edition 2023 has explicit presence instead; the writer omits the defaults.
    root.define(path.slice(0, -1), { [path.at(-1)!]: { edition: "2023", ...descriptor } });
  }
  root.resolveAll();
  return root;
}

interface Compiled {
  readonly type: protobuf.Type;
  readonly create: () => Fields;
  readonly encode: (message: object) => MessageWriter;
  readonly decode: Decoder;
}

const compiledTypes = new WeakMap<protobuf.Type, Compiled>();

function compile(type: protobuf.Type): Compiled {
  const cached = compiledTypes.get(type);
  if (cached !== undefined) return cached;
  const fields = fieldTable(type);
  const writer = new MessageWriter(fields);
  const create = factory(type);
  const types: unknown[] = [];
  const scope = { Reader: protobuf.Reader, util: protobuf.util, types };
  let encode: ((message: object, writer: MessageWriter) => MessageWriter) | undefined;
  let decode: Decoder | undefined;
  const compiled: Compiled = {
    type,
    create,
    encode(message) {
      if (message instanceof Uint8Array) return writer.raw(message);
      encode ??= protobuf.encoder(type)(scope) as NonNullable<typeof encode>;
      return encode(message, writer);
    },
    decode(reader, length, _endTag, _depth, target) {
      decode ??= protobuf.decoder(type)(scope) as Decoder;
      return reader.read(decode, fields, target ?? create(), length);
    },
  };
  // Cached before the field types are compiled, because messages can be recursive.
  compiledTypes.set(type, compiled);
  for (const field of type.fieldsArray) {
    const { resolvedType } = field;
    const nested = resolvedType instanceof protobuf.Type ? compile(resolvedType) : resolvedType;
    types.push(fieldRule(field).lazy ? { ...nested, decode: readEncoded } : nested);
  }
  return compiled;
}

function readEncoded(reader: CheckedReader, length: number): Uint8Array {
  reader.skip(length);
  return reader.raw(reader.pos - length, reader.pos);
}

/** Safe to share: protobufjs replaces an empty list before it appends. */
const NO_ELEMENTS = Object.freeze([]);

const DEFAULTS: Readonly<Record<string, string>> = {
  bytes: "NO_BYTES",
  string: '""',
  bool: "false",
};

/** Generates a function that returns the default message as an object literal of fixed shape. */
function factory(type: protobuf.Type): () => Fields {
  const nested: (() => Fields)[] = [];
  const properties = type.fieldsArray.flatMap((field) => {
    const { name, resolvedType } = field;
    const rule = fieldRule(field);
    if (field.partOf !== null) return [];
    if (field.repeated) return `${name}:NO_ELEMENTS`;
    if (resolvedType instanceof protobuf.Type) {
      return rule.always
        ? `${name}:nested[${nested.push(compile(resolvedType).create) - 1}]()`
        : [];
    }
    return `${name}:${rule.bigint ? "0n" : DEFAULTS[field.type] ?? "0"}`;
  });
  const source = protobuf.util.codegen([])("return {%s}", properties.join()) as protobuf.Codegen;
  return source({ NO_BYTES, NO_ELEMENTS, nested }) as () => Fields;
}
