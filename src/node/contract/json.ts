/**
 * The default codec. Its output is stored in logs, snapshots and session rows, so the format may be
 * extended but never changed.
 *
 * | value | UTF-8 text |
 * |---|---|
 * | `undefined` | empty |
 * | one that JSON represents exactly | its JSON |
 * | any other | `!`, then the JSON of its tagged form |
 *
 * In the tagged form, every array is a tag followed by contents, so no key or string is reserved:
 * `["undefined"]`, `["number", "NaN"]`, `["bigint", "1"]`, `["Date", ms]`, `["Uint8Array", base64]`,
 * `["Array", ...items]`, `["Set", ...items]` or `["Map", key, value, ...]`.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import type { Codec } from "./state_machine.ts";

const ENCODER = new TextEncoder();
const DECODER = new TextDecoder();
const TAGGED = "!";

/** Maximum nesting. A stack overflow would depend on the runtime, and stop the member. */
const DEPTH_MAX = 256;
/** Number of path segments that an error shows. */
const PATH_SEGMENTS_MAX = 16;

/**
 * Returns a codec that writes JSON, extended to preserve `undefined`, `NaN`, `Infinity`, `-0`,
 * `bigint`, `Date`, `Uint8Array`, `Map` and `Set`. Its output is the same on all runtimes.
 *
 * A `Buffer` is decoded as a `Uint8Array`, and an object without a prototype as a plain object. Only
 * enumerable string keys are kept, and an object that occurs twice is decoded as two.
 *
 * `encode` throws a `TypeError` with the path of a function, symbol, instance of any other class,
 * extra property of an array, `Map`, `Set` or `Date`, cycle, or value nested more than 256 deep.
 * `propose` then fails with `InvalidCommandError`.
 */
export function json<Value>(): Codec<Value> {
  return {
    encode(value) {
      if (value === undefined) return new Uint8Array();
      const text = isJson(value, 0)
        ? JSON.stringify(value)
        : TAGGED + JSON.stringify(tag(value, []));
      return ENCODER.encode(text);
    },
    decode(bytes) {
      if (bytes.length === 0) return undefined;
      const text = DECODER.decode(bytes);
      return text[0] === TAGGED ? untag(JSON.parse(text.slice(1))) : JSON.parse(text);
    },
  };
}

/** Returns whether JSON represents a value exactly. */
function isJson(value: unknown, depth: number): boolean {
  if (typeof value === "string" || typeof value === "boolean" || value === null) return true;
  if (typeof value === "number") return Number.isFinite(value) && !Object.is(value, -0);
  if (typeof value !== "object" || depth >= DEPTH_MAX) return false;
  const name = classOf(value);
  if (name !== "Object" && name !== "Array") return false;
  const items = Object.values(value);
  if (Array.isArray(value) && value.length !== items.length) return false;
  // An array is read by index, because a hole could make up for an extra property.
  for (const item of Array.isArray(value) ? value : items) {
    if (!isJson(item, depth + 1)) return false;
  }
  return true;
}

/** Returns the name of an object's class. Unlike `instanceof`, it works across `node:vm` contexts. */
function classOf(value: object): string {
  const prototype = Object.getPrototypeOf(value);
  if (prototype === Object.prototype || prototype === null) return "Object";
  if (prototype === Array.prototype) return "Array";
  return (Object.hasOwn(prototype, "constructor") && prototype.constructor?.name) || "anonymous";
}

/** Returns the tagged form of the value at `path`. */
function tag(value: unknown, path: (string | number)[]): unknown {
  if (typeof value === "string" || typeof value === "boolean" || value === null) return value;
  if (value === undefined) return ["undefined"];
  if (typeof value === "bigint") return ["bigint", String(value)];
  if (typeof value === "number") {
    if (Object.is(value, -0)) return ["number", "-0"];
    return Number.isFinite(value) ? value : ["number", String(value)];
  }
  if (typeof value !== "object") throw unsupported(`a ${typeof value}`, path);
  if (path.length >= DEPTH_MAX) throw unsupported(`a cycle or nesting beyond ${DEPTH_MAX}`, path);
  const tagAt = (item: unknown, key: string | number): unknown => {
    path.push(key);
    const tagged = tag(item, path);
    path.pop();
    return tagged;
  };
  const name = classOf(value);
  const extra = /^(Array|Set|Map|Date)$/.test(name) ? Object.keys(value).at(-1) : undefined;
  // `Object.keys` lists array indexes first, so the last key shows whether there is an extra
  // property, which the encoding would silently drop.
  if (extra !== undefined && !(name === "Array" && /^(0|[1-9]\d*)$/.test(extra))) {
    throw unsupported(`an extra property of ${name}`, [...path, extra]);
  }
  switch (name) {
    case "Object":
      return Object.fromEntries(Object.entries(value).map(([key, it]) => [key, tagAt(it, key)]));
    case "Array":
    case "Set":
      return [name, ...Array.from(value as Iterable<unknown>, tagAt)];
    case "Map":
      return [
        name,
        ...[...value as Map<unknown, unknown>].flatMap((pair, at) =>
          pair.map((it) => tagAt(it, typeof pair[0] === "string" ? pair[0] : at))
        ),
      ];
    case "Date":
      return [name, tag((value as Date).getTime(), path)];
    case "Buffer":
    case "Uint8Array":
      return ["Uint8Array", Buffer.from(value as Uint8Array).toString("base64")];
    default:
      throw unsupported(`an instance of ${name}`, path);
  }
}

/** Reverses `tag`. */
function untag(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (!Array.isArray(value)) {
    return Object.fromEntries(Object.entries(value).map(([key, it]) => [key, untag(it)]));
  }
  const items = value.slice(1).map(untag);
  switch (value[0]) {
    case "undefined":
      return undefined;
    case "number":
      return Number(items[0]);
    case "bigint":
      return BigInt(items[0] as string);
    case "Date":
      return new Date(items[0] as number);
    case "Uint8Array":
      // A small `Buffer` is a view of a shared pool. Without a copy, its `buffer` would expose
      // unrelated bytes that differ between members.
      return new Uint8Array(Buffer.from(items[0] as string, "base64"));
    case "Array":
      return items;
    case "Set":
      return new Set(items);
    case "Map": {
      const map = new Map();
      for (let at = 0; at < items.length; at += 2) map.set(items[at], items[at + 1]);
      return map;
    }
    default:
      throw new TypeError(`unknown tag ${JSON.stringify(value[0])}`);
  }
}

function unsupported(what: string, path: readonly (string | number)[]): TypeError {
  const segments = path.slice(0, PATH_SEGMENTS_MAX).map((key) =>
    /^[A-Za-z_$][\w$]*$/.test(`${key}`) ? `.${key}` : `[${JSON.stringify(key)}]`
  );
  const more = path.length > PATH_SEGMENTS_MAX ? "..." : "";
  return new TypeError(
    `cannot encode ${what} at $${segments.join("")}${more}: use plain data, or another codec`,
  );
}
