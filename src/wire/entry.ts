/**
 * Log entries as bytes: `eraftpb.Entry`.
 *
 * Entries are not kept encoded: a `WeakMap` from entry to bytes costs more to fill (0.7 to 0.9 µs
 * on V8) than encoding the entry again for every follower.
 *
 * @module
 */

import type * as pb from "../proto/generated/raft.ts";
import { type Init, WireError } from "../proto/mod.ts";
import type { EntryType, RaftLogEntry } from "../raft/mod.ts";
import { bytesFieldSize, uintFieldSize } from "./sizes.ts";

const TYPES: readonly EntryType[] = ["normal", "conf-change", "conf-change-v2"];

/**
 * Bytes of `entry` on the wire, without a length before them.
 *
 * @throws WireError when a number is no integer from 0 to 2^53-1, or the type is unknown.
 */
export function entryWireSize(entry: RaftLogEntry): number {
  return (entry.type === "normal" ? 0 : uintFieldSize("Entry.type", numberOf(entry.type))) +
    uintFieldSize("Entry.term", entry.term) +
    uintFieldSize("Entry.index", entry.index) +
    bytesFieldSize(entry.command) +
    bytesFieldSize(entry.context);
}

/** Converts an entry for encoding. */
export function entryToProto(entry: RaftLogEntry): Init<pb.Entry> {
  const { type, term, index, command, context } = entry;
  return { type: numberOf(type), term, index, data: command, context };
}

/** Converts a decoded entry. An empty context becomes no context. */
export function entryFromProto({ index, term, type, data, context }: pb.Entry): RaftLogEntry {
  return {
    index,
    term,
    type: entryType(type),
    command: data,
    context: context.length === 0 ? undefined : context,
  };
}

function numberOf(type: EntryType): number {
  const number = TYPES.indexOf(type);
  if (number >= 0) return number;
  const known = TYPES.join(", ");
  const text = `Cannot encode the type of an entry as it must be one of ${known}: found ${type}`;
  throw new WireError("WIRE_UNKNOWN_TYPE", text);
}

function entryType(number: number): EntryType {
  const type = TYPES[number];
  if (type !== undefined) return type;
  const text = `Cannot decode the type of an entry as it must be from 0 to 2: found ${number}`;
  throw new WireError("WIRE_UNKNOWN_TYPE", text);
}
