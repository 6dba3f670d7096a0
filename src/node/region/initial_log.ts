/**
 * The log of a replica that takes no part yet, as its storage will be created: for the peer that stands in
 * until the cluster is founded, so that the node can say who its members are. It is never written to.
 *
 * @module
 */

import { createConfState, NO_MEMBERS } from "../../raft/mod.ts";
import type { RaftStorage, RegionBootstrap } from "../../storage/contract.ts";

/** The log that a region begins with. */
export function untouchedLog({ regionId, peerId, initial }: RegionBootstrap): RaftStorage {
  const metadata = initial ?? { index: 0, term: 0, confState: createConfState() };
  const { index, term, confState } = metadata;
  const refuse = (): Promise<never> =>
    Promise.reject(new Error("a replica that takes no part writes nothing"));
  return {
    regionId,
    peerId,
    initialState: () => ({
      hardState: { currentTerm: term, votedFor: 0, commitIndex: index },
      confState,
    }),
    confStateIndex: () => index,
    members: () => NO_MEMBERS,
    lostTerm: () => 0,
    entries: () => [],
    term: () => term,
    firstIndex: () => index + 1,
    lastIndex: () => index,
    snapshot: () => ({ metadata, data: new Uint8Array(0) }),
    append: refuse,
    saveConfState: refuse,
    compact: refuse,
  };
}
