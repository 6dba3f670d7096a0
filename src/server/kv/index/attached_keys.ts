/**
 * Index of the keys that are attached to leases.
 *
 * @module
 */

import { compareBytes, successor } from "../model/key_range.ts";
import { NO_BYTES } from "../model/types.ts";
import type { KeySlots } from "./key_slots.ts";
import { OrderedIds, type Position } from "./ordered_ids.ts";
import type { VersionId, VersionSlots } from "./version_slots.ts";

/** A key, and the lease that it is attached to. */
export interface AttachedKey {
  readonly lease: bigint;
  readonly key: Uint8Array;
}

/** `latest` includes the changes of a partly applied batch, and `applied` excludes them. */
export type LeaseView = "latest" | "applied";

const BEFORE_ALL: AttachedKey = { lease: -(2n ** 63n), key: NO_BYTES };

/** Total key size at which a page ends. */
const PAGE_BYTES = 256 * 1024;

/**
 * Undo state of an apply batch: the last `history` row before it, and the keys that it has detached
 * from leases.
 */
interface Held {
  readonly last: number;
  readonly detached: OrderedIds;
}

/**
 * The latest versions that have a lease, ordered by lease ID and key. Pages may be short; only an
 * empty one marks the end.
 */
export class LeaseIndex {
  readonly #keys: KeySlots;
  readonly #versions: VersionSlots;
  readonly #attached = new OrderedIds();
  #held: Held | undefined;

  constructor(keys: KeySlots, versions: VersionSlots) {
    this.#keys = keys;
    this.#versions = versions;
  }

  /**
   * Returns the keys attached to a lease, in key order.
   *
   * @param count Maximum number of keys.
   * @param first Inclusive lower bound.
   */
  ofLease(view: LeaseView, lease: bigint, count: number, first: Uint8Array): Uint8Array[] {
    return this.#page(view, { lease, key: first }, count, lease).map(({ key }) => key);
  }

  /**
   * Returns the keys attached to any lease, ordered by lease ID and key.
   *
   * @param count Maximum number of keys.
   * @param after Last item of the previous page.
   */
  all(view: LeaseView, count: number, after: AttachedKey = BEFORE_ALL): AttachedKey[] {
    return this.#page(view, { lease: after.lease, key: successor(after.key) }, count);
  }

  /**
   * Freezes the `applied` view at `history` row `last` until `release`. No key version may be
   * removed in between.
   */
  hold(last: number): void {
    this.#held = { last, detached: new OrderedIds() };
  }

  release(): void {
    this.#held = undefined;
  }

  /** Records that version `id` of `key` supersedes its previous version `head` (0 if none). */
  replace(key: Uint8Array, head: VersionId, id: VersionId): void {
    const versions = this.#versions;
    if (head !== 0 && versions.hasLease(head)) {
      const before = { lease: versions.lease(head), key };
      this.#attached.remove(this.#seek(this.#attached, before));
      const held = this.#held;
      if (held !== undefined && versions.sequence(head) <= held.last) {
        held.detached.insert(this.#seek(held.detached, before), head);
      }
    }
    if (!versions.hasLease(id)) return;
    this.#attached.insert(this.#seek(this.#attached, { lease: versions.lease(id), key }), id);
  }

  /**
   * Reads the frozen view from `first` on: the keys that are still attached, and those that the
   * batch has detached.
   */
  #page(view: LeaseView, first: AttachedKey, count: number, only?: bigint): AttachedKey[] {
    const held = view === "applied" ? this.#held : undefined;
    const page: AttachedKey[] = [];
    const unchanged = this.#from(this.#attached, first, held?.last ?? Infinity, only);
    const detached = held && this.#from(held.detached, first, Infinity, only);
    let [a, b] = [unchanged.next().value, detached?.next().value];
    for (let bytes = 0; page.length < count && bytes < PAGE_BYTES;) {
      const next = a === undefined || b !== undefined && isBefore(b, a) ? b : a;
      if (next === undefined) break;
      page.push(next);
      bytes += next.key.length;
      if (next === a) a = unchanged.next().value;
      else b = detached!.next().value;
    }
    return page;
  }

  *#from(
    list: OrderedIds,
    first: AttachedKey,
    last: number,
    only: bigint | undefined,
  ): Generator<AttachedKey, undefined> {
    for (let at = this.#seek(list, first); at < list.end; at = list.next(at)) {
      const id = list.at(at);
      const lease = this.#versions.lease(id);
      if (only !== undefined && lease !== only) return;
      if (this.#versions.sequence(id) > last) continue;
      yield { lease, key: this.#keys.copy(this.#versions.key(id)) };
    }
  }

  #seek(list: OrderedIds, { lease, key }: AttachedKey): Position {
    return list.seek((id) => {
      const own = this.#versions.lease(id);
      return own === lease ? this.#keys.compare(this.#versions.key(id), key) < 0 : own < lease;
    });
  }
}

function isBefore(a: AttachedKey, b: AttachedKey): boolean {
  return a.lease === b.lease ? compareBytes(a.key, b.key) < 0 : a.lease < b.lease;
}
