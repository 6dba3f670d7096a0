/**
 * Finds a key's older versions without a secondary index. Each `history` row links to the preceding
 * version (`previous`) and to an earlier one (`jump`). The jump pointers follow Myers, "An
 * applicative random-access stack" (1983): they need no extra writes and reach any version in O(log
 * n) steps. A historical read of a key with a million versions takes about 40 steps, and a put
 * writes two rows instead of three.
 *
 * Compaction deletes only tombstones and superseded versions before the compacted revision. So the
 * only dangling link that a valid read can follow leads from a re-created key to its earlier
 * tombstone.
 *
 * @module
 */

/** A node in a key's version chain. */
export interface ChainNode {
  readonly sequence: number;
  /** 1-based position in the version chain. */
  readonly ordinal: number;
  /** Sequence number of the earlier row that this node jumps to, or 0 for the first version. */
  readonly jump: number;
  /** Cached jump target: undefined until loaded, null if the row does not exist. */
  target: ChainNode | null | undefined;
}

/**
 * Returns the jump target for a new version after `head`: the node two jumps back if both jumps
 * have equal length, otherwise `head`.
 *
 * @param read Loads a row, or returns null if it does not exist.
 */
export function jumpAfter(
  head: ChainNode,
  read: (sequence: number) => ChainNode | null,
): ChainNode {
  const first = head.target === undefined ? head.target = read(head.jump) : head.target;
  if (first === null) return head;
  const second = first.target === undefined ? first.target = read(first.jump) : first.target;
  if (second === null) return head;
  return head.ordinal - first.ordinal === first.ordinal - second.ordinal ? second : head;
}

/** A `history` row's links to older versions of its key. */
export interface ChainLink {
  readonly sequence: number;
  /** Key version: 0 for a tombstone, 1 for a newly created key. */
  readonly version: number;
  /** Sequence number of the previous version, or 0 if none. */
  readonly previous: number;
  readonly jump: number;
}

/**
 * Walks back from `start` to the latest version at or before row `last`. Returns null if the key
 * did not exist then, or undefined if a required row is missing.
 *
 * @param row Loads a row, or returns undefined if it does not exist.
 */
export function versionAt<Link extends ChainLink>(
  start: Link,
  last: number,
  row: (sequence: number) => Link | undefined,
): Link | null | undefined {
  let link = start;
  while (link.sequence > last) {
    const older = row(link.jump > last ? link.jump : link.previous);
    // A newly created key has no predecessor, or compaction has removed its earlier tombstone.
    if (older === undefined) return link.version === 1 ? null : undefined;
    link = older;
  }
  return link;
}
