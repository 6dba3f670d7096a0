/**
 * A sorted list of 32-bit IDs, stored in blocks of typed arrays: a B+ tree of height two.
 *
 * The ordered maps on npm (sorted-btree, js-sdsl) hold a heap object for each key. At a million
 * keys that exceeds a 256 MiB heap, and none of them can count a range as of an older revision.
 *
 * @module
 */

/** Capacity of a block. */
const BLOCK_IDS = 512;

/** Distance between the positions of two consecutive blocks. Includes one end position. */
const STRIDE = 2 * BLOCK_IDS;

/** Consecutive IDs of the list. */
export interface Block<Summary> {
  readonly ids: Uint32Array;
  size: number;
  /** Data that the caller caches for these IDs. Cleared when the block is split or merged. */
  summary: Summary | undefined;
  /** A caller-defined timestamp. A split copies it, and a merge keeps the later one. */
  changedAt: number;
}

/**
 * A position in the list. Positions increase in list order, and are valid until the list changes.
 */
export type Position = number;

/** Returns the offset of a position within its block. */
export function offsetOf(position: Position): number {
  return position % STRIDE;
}

/** A list of nonzero IDs, in an order that the caller defines. */
export class OrderedIds<Summary = never> {
  /** No block is empty, unless it is the only one. */
  readonly #blocks: Block<Summary>[] = [emptyBlock()];

  /** The position after the last ID. The first position is 0. */
  get end(): Position {
    const last = this.#blocks.length - 1;
    return last * STRIDE + this.#blocks[last].size;
  }

  /** Returns the first position whose ID is not before the target, or `end`. */
  seek(isBefore: (id: number) => boolean): Position {
    const blocks = this.#blocks;
    let block = 0;
    for (let high = blocks.length - 1; block < high;) {
      const middle = (block + high) >>> 1;
      const { ids, size } = blocks[middle];
      if (isBefore(ids[size - 1])) block = middle + 1;
      else high = middle;
    }
    const { ids, size } = blocks[block];
    let offset = 0;
    for (let high = size; offset < high;) {
      const middle = (offset + high) >>> 1;
      if (isBefore(ids[middle])) offset = middle + 1;
      else high = middle;
    }
    return block * STRIDE + offset;
  }

  /** Returns the block that contains a position. */
  blockAt(position: Position): Block<Summary> {
    return this.#blocks[Math.floor(position / STRIDE)];
  }

  /** Returns the ID at a position, or 0 if there is none. */
  at(position: Position): number {
    const block: Block<Summary> | undefined = this.blockAt(position);
    const offset = offsetOf(position);
    return block !== undefined && offset < block.size ? block.ids[offset] : 0;
  }

  /** Returns the ID before a position, or 0 if there is none. */
  before(position: Position): number {
    if (position === 0) return 0;
    if (offsetOf(position) > 0) return this.at(position - 1);
    const { ids, size } = this.blockAt(position - STRIDE);
    return ids[size - 1];
  }

  /** Returns the position after the ID at `position`. */
  next(position: Position): Position {
    return this.at(position + 1) === 0 ? this.nextBlock(position) : position + 1;
  }

  /** Returns the first position of the following block, or `end`. */
  nextBlock(position: Position): Position {
    return Math.min(position - offsetOf(position) + STRIDE, this.end);
  }

  /** Inserts an ID before the one at `position`, and returns the new ID's position. */
  insert(position: Position, id: number): Position {
    if (this.blockAt(position).size === BLOCK_IDS) position = this.#split(position);
    const block = this.blockAt(position);
    const offset = offsetOf(position);
    if (offset < block.size) block.ids.copyWithin(offset + 1, offset, block.size);
    block.ids[offset] = id;
    block.size++;
    return position;
  }

  /** Removes the ID at a position. */
  remove(position: Position): void {
    const number = Math.floor(position / STRIDE);
    const block = this.#blocks[number];
    const offset = offsetOf(position);
    block.ids.copyWithin(offset, offset + 1, block.size--);
    if (block.size === 0 && this.#blocks.length > 1) this.#blocks.splice(number, 1);
    else if (!this.#merge(number)) this.#merge(number - 1);
  }

  /** Splits a full block and returns where `position` has moved. */
  #split(position: Position): Position {
    const number = Math.floor(position / STRIDE);
    const [left, right] = [this.#blocks[number], emptyBlock<Summary>()];
    const offset = offsetOf(position);
    // When appending, keep the old block full instead of splitting it in half.
    const kept = offset === BLOCK_IDS ? BLOCK_IDS : BLOCK_IDS / 2;
    right.ids.set(left.ids.subarray(kept));
    right.size = BLOCK_IDS - kept;
    right.changedAt = left.changedAt;
    left.size = kept;
    left.summary = undefined;
    this.#blocks.splice(number + 1, 0, right);
    return offset < kept ? position : position + STRIDE - kept;
  }

  /** Merges a block with the next if they fill at most half a block. Returns whether it did. */
  #merge(number: number): boolean {
    if (number < 0 || number + 1 === this.#blocks.length) return false;
    const left = this.#blocks[number];
    const right = this.#blocks[number + 1];
    if (left.size + right.size > BLOCK_IDS / 2) return false;
    left.ids.set(right.ids.subarray(0, right.size), left.size);
    left.size += right.size;
    left.changedAt = Math.max(left.changedAt, right.changedAt);
    left.summary = undefined;
    this.#blocks.splice(number + 1, 1);
    return true;
  }
}

function emptyBlock<Summary>(): Block<Summary> {
  return { ids: new Uint32Array(BLOCK_IDS), size: 0, summary: undefined, changedAt: 0 };
}
