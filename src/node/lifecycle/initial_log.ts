/**
 * A read-only placeholder log, which lets a node report its status and members before bootstrap
 * completes and the real storage is created.
 *
 * @module
 */

import { createConfState } from "../../raft/mod.ts";
import { NO_MEMBERS } from "../../base/members.ts";
import { NO_FACTS, type RaftStorage, type RegionInit } from "../../storage/contract.ts";

/** Returns a read-only view of a region's initial state. */
export function placeholderLog({ regionId, peerId, initial }: RegionInit): RaftStorage {
  const metadata = initial ?? { index: 0, term: 0, confState: createConfState() };
  const { index, term, confState } = metadata;
  const rejectWrite = (): Promise<never> =>
    Promise.reject(new Error("cannot write to the log before bootstrap completes"));
  return {
    regionId,
    peerId,
    initialState: () => ({
      hardState: { currentTerm: term, votedFor: 0, commitIndex: index },
      confState,
    }),
    confStateIndex: () => index,
    members: () => NO_MEMBERS,
    facts: () => NO_FACTS,
    entries: () => [],
    term: () => term,
    firstIndex: () => index + 1,
    lastIndex: () => index,
    snapshot: () => ({ metadata, data: new Uint8Array(0) }),
    append: rejectWrite,
    saveConfState: rejectWrite,
    compact: rejectWrite,
  };
}
