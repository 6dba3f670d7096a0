/**
 * Log entries of the SQLite state machine: one byte of flags, then a `SqlEntry` (`proto/sql.proto`).
 * The flags hold what decides how an entry is batched, so that batching decodes nothing.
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

/** The size limit of a command already bounds the number of elements. */
const MESSAGE = pb.SqlEntry.with({ strict: true, rejectUnknown: true, elementsMax: Infinity });

/** Schedules the attempts of conflicting transactions. Never affects a verdict. */
export type TurnNotice = pb.SqlTurn;

/** A log entry. `proto/sql.proto` describes the fields. */
export interface Entry extends Write {
  readonly term: number;
  readonly doubleQuotedStrings: boolean;
  readonly build: string;
  readonly turn?: TurnNotice | undefined;
}

/** Returns whether an encoded entry has statements, rather than only a turn. */
export function hasStatements(bytes: Uint8Array): boolean {
  return (bytes[0] & NO_STATEMENTS) === 0;
}

/**
 * Returns whether an encoded entry runs on a worker thread: because it may take long, or because it
 * needs a connection with another setting than the member's own.
 */
export function needsThread(bytes: Uint8Array, doubleQuotedStrings: boolean): boolean {
  if (!hasStatements(bytes)) return false;
  if ((bytes[0] & BACKGROUND) !== 0) return true;
  return ((bytes[0] & DOUBLE_QUOTED_STRINGS) !== 0) !== doubleQuotedStrings;
}

/** Codec for log entries. */
export const ENTRY_CODEC: Codec<Entry> = { encode, decode };

function encode(entry: Entry): Uint8Array {
  if (!KINDS.includes(entry?.kind)) {
    throw new TypeError("a SQL database takes no commands: use the methods of Database.of(node)");
  }
  const texts = new Map<string, number>();
  const statements = entry.statements.map(({ sql, args, digest, changes, rowid, name }) => {
    if (!texts.has(sql)) texts.set(sql, texts.size);
    return { text: texts.get(sql), args: args.map(encodeValue), digest, changes, rowid, name };
  });
  const message = {
    ...entry,
    kind: KINDS.indexOf(entry.kind),
    texts: [...texts.keys()],
    statements,
  };
  let bytes!: Uint8Array;
  MESSAGE.encode(message, (length) => (bytes = new Uint8Array(1 + length)).subarray(1));
  bytes[0] = (entry.isBackground ? BACKGROUND : 0) |
    (entry.doubleQuotedStrings ? DOUBLE_QUOTED_STRINGS : 0) |
    (statements.length === 0 ? NO_STATEMENTS : 0);
  return bytes;
}

function decode(bytes: Uint8Array): Entry {
  const flags = bytes[0];
  if ((flags & ~ALL_FLAGS) !== 0) throw new RangeError(`unknown entry flags ${flags}`);
  const message = MESSAGE.decode(bytes.subarray(1));
  const kind = KINDS[message.kind];
  if (kind === undefined) throw new RangeError(`unknown entry kind ${message.kind}`);
  return {
    id: message.id,
    kind,
    statements: message.statements.map(({ text, args, digest, changes, rowid, name }) => {
      const sql = message.texts[text] ?? "";
      return { sql, args: args.map(decodeValue), digest, changes, rowid, name };
    }),
    timeMs: message.timeMs,
    term: message.term,
    isBackground: (flags & BACKGROUND) !== 0,
    doubleQuotedStrings: (flags & DOUBLE_QUOTED_STRINGS) !== 0,
    allowsRecursion: message.allowsRecursion,
    build: message.build,
    follows: message.follows,
    turn: message.turn,
  };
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
