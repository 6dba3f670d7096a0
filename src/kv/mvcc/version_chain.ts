/**
 * How an older version of a key is found without an index of its own. Each row of `history` links to
 * the version before it (`previous`) and to one further back (`jump`). The jumps are those of
 * Myers' random-access stack ("An applicative random-access stack", 1983): they cost nothing more to
 * write, and any version is reached in a number of steps logarithmic in how many there are. A key
 * written a million times thus reads at an old revision in about forty steps, and a put writes two
 * rows, never three.
 *
 * Compaction removes rows that only reads before the compacted revision would meet, and tombstones
 * before it. A link to a row that is gone is therefore never followed but from a creation to the
 * deletion before it.
 *
 * @module
 */

/** A version by its place in the chain of its key. */
export interface ChainNode {
  readonly sequence: number;
  /** How many versions the chain has up to here. */
  readonly ordinal: number;
  /** A row further back, or the one before; 0 for the first. */
  readonly jump: number;
  /** The row that it jumps to: null where it is gone, undefined until it was read. */
  target: ChainNode | null | undefined;
}

/**
 * Where a new version after `head` jumps to: past two jumps of equal length, else to the head.
 *
 * @param read returns the row that a jump leads to, or null for one that does not exist.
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

/** The links of one row. */
export interface ChainLink {
  readonly sequence: number;
  /** 0 for a tombstone, 1 for a creation. */
  readonly version: number;
  /** The row of the version before; 0 for the first. */
  readonly previous: number;
  readonly jump: number;
}

/**
 * The newest version that is no later row than `last`, starting at any newer one; null when the key did
 * not exist then, undefined when a row is missing that should be there.
 *
 * @param row returns the row that a link leads to, or undefined for one that does not exist.
 */
export function versionAt<Link extends ChainLink>(
  start: Link,
  last: number,
  row: (sequence: number) => Link | undefined,
): Link | null | undefined {
  let link = start;
  while (link.sequence > last) {
    const older = row(link.jump > last ? link.jump : link.previous);
    // The deletion before a creation is gone once nobody can read what was before it.
    if (older === undefined) return link.version === 1 ? null : undefined;
    link = older;
  }
  return link;
}
