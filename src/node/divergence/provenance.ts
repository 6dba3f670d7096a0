/**
 * Records durably where a replica's state comes from, because only independent replicas are
 * evidence against another. See `docs/contributing/divergence.md`.
 *
 * @module
 */

import type { PeerId } from "../../raft/mod.ts";
import type { RaftStorage } from "../../storage/contract.ts";

/** The source that all replicas share that applied commands with a release above the cluster's. */
export const NEWER_RELEASE = 0;

/** The unconfirmed sources of a replica's state. */
export class Provenance {
  readonly #storage: Pick<RaftStorage, "facts" | "append">;
  #sources: readonly PeerId[];
  /** The last index at which the state depended on a source. An earlier digest confirms nothing. */
  #index = 0;

  constructor(storage: Pick<RaftStorage, "facts" | "append">) {
    this.#storage = storage;
    this.#sources = storage.facts().sources;
  }

  /** The replicas from whose snapshots the state derives, and possibly `NEWER_RELEASE`. */
  get sources(): readonly PeerId[] {
    return this.#sources;
  }

  /** Adds the sources of the state at `index`. It must not change until the write, if any, ends. */
  add(sources: readonly PeerId[], index: number): Promise<void> | undefined {
    this.#index = Math.max(this.#index, index);
    const all = [...new Set([...this.#sources, ...sources])];
    return all.length > this.#sources.length ? this.#save(all) : undefined;
  }

  /** Records that independent evidence has confirmed the state at `index`. */
  confirm(index: number): Promise<void> | undefined {
    return index >= this.#index && this.#sources.length > 0 ? this.#save([]) : undefined;
  }

  #save(sources: readonly PeerId[]): Promise<void> {
    this.#sources = sources;
    return this.#storage.append({ facts: { sources } });
  }
}
