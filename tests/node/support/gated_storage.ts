/**
 * A storage wrapper that can stall or fail writes.
 *
 * @module
 */

import type { LogWrite, NodeStorage, RaftStorage } from "../../../src/storage/contract.ts";

/** Blocks writes while closed, and releases them in order. */
export class Gate {
  #open = true;
  #waiting: (() => void)[] = [];
  /** If set, all further writes fail with this error. */
  failure: Error | undefined = undefined;

  hang(): void {
    this.#open = false;
  }

  release(): void {
    this.#open = true;
    for (const proceed of this.#waiting.splice(0)) proceed();
  }

  async pass(): Promise<void> {
    if (!this.#open) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    if (this.failure !== undefined) throw this.failure;
  }
}

/** Routes the writes of `inner` through `gate`. `writes` is called as each append is issued. */
export function gated(
  inner: NodeStorage,
  gate: Gate,
  writes: (regionId: number, write: LogWrite) => void = () => {},
): NodeStorage {
  const regions = new Map<number, RaftStorage>();
  const wrap = (region: RaftStorage): RaftStorage => {
    const known = regions.get(region.regionId);
    if (known !== undefined) return known;
    const wrapped: RaftStorage = {
      regionId: region.regionId,
      peerId: region.peerId,
      initialState: () => region.initialState(),
      confStateIndex: () => region.confStateIndex(),
      members: () => region.members(),
      facts: () => region.facts(),
      entries: (low, high, sizeMax) => region.entries(low, high, sizeMax),
      term: (index) => region.term(index),
      firstIndex: () => region.firstIndex(),
      lastIndex: () => region.lastIndex(),
      snapshot: () => region.snapshot(),
      append: async (write) => {
        writes(region.regionId, write);
        await gate.pass();
        await region.append(write);
      },
      saveConfState: async (confState, index, members) => {
        await gate.pass();
        await region.saveConfState(confState, index, members);
      },
      compact: (index, snapshot) => region.compact(index, snapshot),
    };
    regions.set(region.regionId, wrapped);
    return wrapped;
  };
  return {
    identity: inner.identity,
    openSnapshots: () => inner.openSnapshots(),
    bootstrapRecord: () => inner.bootstrapRecord(),
    destroyRegion: async (regionId) => {
      await gate.pass();
      regions.delete(regionId);
      await inner.destroyRegion(regionId);
    },
    tombstones: () => inner.tombstones(),
    saveBootstrapRecord: (bootstrap) => inner.saveBootstrapRecord(bootstrap),
    regionIds: () => inner.regionIds(),
    region: (regionId) => {
      const region = inner.region(regionId);
      return region && wrap(region);
    },
    createRegion: async (bootstrap) => wrap(await inner.createRegion(bootstrap)),
    close: () => {
      gate.release();
      return inner.close();
    },
  };
}
