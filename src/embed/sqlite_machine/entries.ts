/**
 * Commands of the SQLite state machine: one byte of flags, then a `SqlGroup` (`proto/sql.proto`).
 * The flags hold what decides how a group is batched, so that batching decodes nothing.
 *
 * @module
 */

import type { Codec } from "../../node/mod.ts";
import * as pb from "../../proto/generated/raft.ts";
import type { Init } from "../../proto/mod.ts";
import type { SqlValue, Write } from "./engine/model.ts";

const BACKGROUND = 1;
const DOUBLE_QUOTED_STRINGS = 2;
const NO_STATEMENTS = 4;
const ALL_FLAGS = BACKGROUND | DOUBLE_QUOTED_STRINGS | NO_STATEMENTS;

const KINDS = ["batch", "transaction", "migrations"] as const;

/** Upper bounds on the encoding of tags, lengths, numbers and IDs. */
const [ENTRY_OVERHEAD_BYTES, STATEMENT_OVERHEAD_BYTES, VALUE_OVERHEAD_BYTES] = [160, 48, 16];
/** Bytes of UTF-8 per UTF-16 code unit. */
const UTF8_BYTES_MAX = 3;

/** The size limit of a command already bounds the number of elements. */
const MESSAGE = pb.SqlGroup.with({ strict: true, rejectUnknown: true, elementsMax: Infinity });

/** Schedules the attempts of conflicting transactions. Never affects a verdict. */
export type TurnNotice = pb.SqlTurn;

/** A write with its own verdict. `proto/sql.proto` describes the fields. */
export interface Entry extends Write {
  readonly term: number;
  readonly doubleQuotedStrings: boolean;
  readonly build: string;
  readonly turn?: TurnNotice | undefined;
}

/**
 * The entries of one member that share a command, and so a log index. They have the same `build` and
 * `doubleQuotedStrings`. A background entry is alone in its group.
 */
export type Group = readonly Entry[];

/** Returns whether an encoded group has statements, rather than only a turn. */
export function hasStatements(bytes: Uint8Array): boolean {
  return (bytes[0] & NO_STATEMENTS) === 0;
}

/**
 * Returns whether an encoded group runs on a worker thread: because it may take long, or because it
 * needs a connection with another setting than the member's own.
 */
export function needsThread(bytes: Uint8Array, doubleQuotedStrings: boolean): boolean {
  if (!hasStatements(bytes)) return false;
  if ((bytes[0] & BACKGROUND) !== 0) return true;
  return ((bytes[0] & DOUBLE_QUOTED_STRINGS) !== 0) !== doubleQuotedStrings;
}

/** Returns an upper bound on the bytes that an entry adds to an encoded group. */
export function sizeBound({ statements, build }: Entry): number {
  let bytes = ENTRY_OVERHEAD_BYTES + build.length;
  for (const { sql, args, digest = "", name = "" } of statements) {
    bytes += STATEMENT_OVERHEAD_BYTES + UTF8_BYTES_MAX * (sql.length + digest.length + name.length);
    for (const value of args) {
      bytes += VALUE_OVERHEAD_BYTES;
      if (typeof value === "string") bytes += UTF8_BYTES_MAX * value.length;
      else if (value instanceof Uint8Array) bytes += value.length;
    }
  }
  return bytes;
}

/** Codec for the commands in the log. */
export const GROUP_CODEC: Codec<Group> = { encode, decode };

function encode(group: Group): Uint8Array {
  if (!KINDS.includes(group?.[0]?.kind)) {
    throw new TypeError("a SQL database takes no commands: use the methods of Database.of(node)");
  }
  const [{ build, isBackground, doubleQuotedStrings }] = group;
  const texts = new Map<string, number>();
  const entries = group.map((entry) => ({
    id: entry.id,
    kind: KINDS.indexOf(entry.kind),
    statements: entry.statements.map(({ sql, args, digest, changes, rowid, name }) => {
      if (!texts.has(sql)) texts.set(sql, texts.size);
      return { text: texts.get(sql), args: args.map(encodeValue), digest, changes, rowid, name };
    }),
    timeMs: entry.timeMs,
    term: entry.term,
    allowsRecursion: entry.allowsRecursion,
    follows: entry.follows,
    turn: entry.turn,
  }));
  const message = { texts: [...texts.keys()], entries, build };
  let bytes!: Uint8Array;
  MESSAGE.encode(message, (length) => (bytes = new Uint8Array(1 + length)).subarray(1));
  bytes[0] = (isBackground ? BACKGROUND : 0) |
    (doubleQuotedStrings ? DOUBLE_QUOTED_STRINGS : 0) |
    (texts.size === 0 ? NO_STATEMENTS : 0);
  return bytes;
}

function decode(bytes: Uint8Array): Group {
  const flags = bytes[0];
  if ((flags & ~ALL_FLAGS) !== 0) throw new RangeError(`unknown entry flags ${flags}`);
  const { texts, entries, build } = MESSAGE.decode(bytes.subarray(1));
  const isBackground = (flags & BACKGROUND) !== 0;
  if (entries.length === 0 || (isBackground && entries.length > 1)) {
    throw new RangeError(`a group with the flags ${flags} cannot have ${entries.length} entries`);
  }
  return entries.map((entry) => {
    const kind = KINDS[entry.kind];
    if (kind === undefined) throw new RangeError(`unknown entry kind ${entry.kind}`);
    return {
      id: entry.id,
      kind,
      statements: entry.statements.map(({ text, args, digest, changes, rowid, name }) => {
        const sql = texts[text] ?? "";
        return { sql, args: args.map(decodeValue), digest, changes, rowid, name };
      }),
      timeMs: entry.timeMs,
      term: entry.term,
      isBackground,
      doubleQuotedStrings: (flags & DOUBLE_QUOTED_STRINGS) !== 0,
      allowsRecursion: entry.allowsRecursion,
      build,
      follows: entry.follows,
      turn: entry.turn,
    };
  });
}

function encodeValue(value: SqlValue): Init<pb.SqlEntryValue> {
  if (typeof value === "string") return { text: value };
  if (typeof value === "bigint") return { integer: value };
  if (typeof value === "number") return { real: value };
  return value === null ? {} : { blob: value };
}

function decodeValue({ text, integer, real, blob }: pb.SqlEntryValue): SqlValue {
  return text ?? integer ?? real ?? blob ?? null;
}
