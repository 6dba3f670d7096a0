/**
 * The content of a log segment, and the positions that chain segments together.
 *
 * Each entry is a term (float64), the lengths of its context and command (uint32 each), all
 * big-endian, and then both. An entry without a command has neither, because a restore resets the
 * membership.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { carriesCommand } from "../../node/mod.ts";
import { createEntry, type RaftLogEntry } from "../../raft/mod.ts";

const PREFIX_BYTES = 16;
/** The start of a context, which holds the proposal's unique ID and its time. */
const PROPOSAL_ID_BYTES = 33;

/**
 * A place in one log. Index and term do not suffice: after all disks were rolled back, a cluster
 * uses both again for other entries.
 */
export interface Position {
  readonly index: number;
  readonly term: number;
  /** ID of the last proposal up to `index`. Absent if it had been compacted. */
  readonly proposal?: string | undefined;
}

/** Returns whether an entry is a command with a proposal ID. */
export function isProposal(entry: RaftLogEntry): boolean {
  return entry.context !== undefined && carriesCommand(entry);
}

/** Returns the position after `entries`, which follow `start`. */
export function positionAfter(start: Position, entries: readonly RaftLogEntry[]): Position {
  const { index, term } = entries.at(-1) ?? start;
  const id = entries.findLast(isProposal)?.context?.subarray(0, PROPOSAL_ID_BYTES);
  return { index, term, proposal: id ? Buffer.from(id).toString("hex") : start.proposal };
}

/** Returns whether two positions at one index belong to different logs. */
export function conflicts(a: Position, b: Position): boolean {
  return a.term !== b.term || (a.proposal ?? b.proposal) !== (b.proposal ?? a.proposal);
}

/** Encodes consecutive entries. Encodings can be concatenated. */
export function encodeEntries(entries: readonly RaftLogEntry[]): Uint8Array {
  const kept = entries.map((it) => carriesCommand(it) ? it : createEntry({ term: it.term }));
  const bytes = new Uint8Array(
    kept.reduce((sum, it) => sum + PREFIX_BYTES + (it.context?.length ?? 0) + it.command.length, 0),
  );
  const view = new DataView(bytes.buffer);
  let at = 0;
  for (const { term, context, command } of kept) {
    const contextBytes = context?.length ?? 0;
    view.setFloat64(at, term);
    view.setUint32(at + 8, contextBytes);
    view.setUint32(at + 12, command.length);
    if (context !== undefined) bytes.set(context, at + PREFIX_BYTES);
    bytes.set(command, at + PREFIX_BYTES + contextBytes);
    at += PREFIX_BYTES + contextBytes + command.length;
  }
  return bytes;
}

/** Decodes the entries after the index `after`. They share the memory of `bytes`. */
export function decodeEntries(bytes: Uint8Array, after: number): RaftLogEntry[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const entries: RaftLogEntry[] = [];
  for (let at = 0; at < bytes.length;) {
    const contextAt = at + PREFIX_BYTES;
    const commandAt = contextAt + view.getUint32(at + 8);
    const end = commandAt + view.getUint32(at + 12);
    entries.push(createEntry({
      index: after + entries.length + 1,
      term: view.getFloat64(at),
      context: commandAt > contextAt ? bytes.subarray(contextAt, commandAt) : undefined,
      command: bytes.subarray(commandAt, end),
    }));
    at = end;
  }
  return entries;
}
