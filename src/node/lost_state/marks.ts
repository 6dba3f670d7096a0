/**
 * Marks: what the members of a region know about each other's disks and logs. See
 * `docs/contributing/lost-state.md`.
 *
 * @module
 */

import { Witness } from "../../proto/generated/raft.ts";
import { WireError } from "../../proto/mod.ts";
import type { LogStorage, Message, PeerId } from "../../raft/mod.ts";
import type { ReplicaFacts } from "../../storage/contract.ts";

/** A committed entry that a replica has durably stored, and the disk that it was stored on. */
export type Mark = ReplicaFacts["marks"][number];

/** The position of a log entry. */
export type Position = Pick<Mark, "term" | "index">;

/** A message with its `RegionMessage.witness`, between the transport and the peer. */
export interface WitnessedMessage extends Message {
  readonly witness?: Uint8Array;
}

/** Bounds what a faulty member can make the others store and send. */
const MARKS_MAX = 256;

const WITNESS = Witness.with({ elementsMax: MARKS_MAX });

/** Decodes a witness. Returns undefined if it is malformed. */
export function decodeWitness(bytes: Uint8Array): Witness | undefined {
  try {
    return WITNESS.decode(bytes);
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}

/** Shortens a disk ID to the positive integer that marks carry. */
export function diskNumber(diskId: string): number {
  return 1 + parseInt(diskId.slice(-12), 16);
}

/** Returns whether a log that ends at `end` is less up to date than one that has `entry`. */
export function isBefore(end: Position, entry: Position): boolean {
  return (end.term - entry.term || end.index - entry.index) < 0;
}

/** Returns the position of a log's last entry. */
export function endOf(log: LogStorage): Position {
  const index = log.lastIndex();
  return { index, term: log.term(index) };
}

/** Returns whether a log certainly lacks an entry. A compacted entry may be undecidable. */
export function lacks(log: LogStorage, { index, term }: Position): boolean {
  const base = log.firstIndex() - 1;
  if (index < base) return term > log.term(base);
  return index > log.lastIndex() || log.term(index) !== term;
}

/** Returns a member's mark, if it has one. */
export function markOf(marks: readonly Mark[], peerId: PeerId): Mark | undefined {
  return marks.find((mark) => mark.peerId === peerId);
}

/** Returns the latest mark of each member that was not removed, or `known` if none is new. */
export function mergeMarks(
  known: readonly Mark[],
  given: readonly Mark[],
  isRemoved: (peerId: PeerId) => boolean,
): readonly Mark[] {
  let marks = known;
  for (const { peerId, disk, term, index } of given) {
    const old = markOf(marks, peerId);
    if (isRemoved(peerId) || (old !== undefined && !isBefore(old, { term, index }))) continue;
    const others = marks.filter((mark) => mark !== old && !isRemoved(mark.peerId));
    if (others.length < MARKS_MAX) marks = [...others, { peerId, disk, term, index }];
  }
  return marks;
}
