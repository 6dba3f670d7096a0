/**
 * Gives a continuous backup access to the only replica of a node.
 *
 * @module
 */

import { NO_PEER } from "../../raft/mod.ts";
import { IMPORT_ORIGIN } from "../bootstrap/codec.ts";
import { agreedVersions } from "../common/versions.ts";
import type { CommittedLog } from "../contract/backup_agent.ts";
import { type BackupDeps, streamBackup } from "./backup_stream.ts";

/** Returns the view. Its methods throw `StoppedError` once the node has stopped. */
export function committedLogOf(deps: BackupDeps): CommittedLog {
  const { clock, logger, calls, bootstrap } = deps;
  // Bootstrap replaces the region, so it must not be cached.
  const region = () => calls.region(undefined);
  const state = () => {
    const { peer, firstIndex } = region();
    return {
      firstIndex,
      leaderTerm: peer.establishedTerm,
      hasLeader: peer.leader !== NO_PEER,
      lastApplied: peer.lastApplied,
      commitIndex: peer.commitIndex,
      members: peer.members,
    };
  };
  return {
    clock,
    logger,
    state,
    wallMs: () => Math.floor(region().peer.wallMs()),
    identity() {
      const { clusterId, fingerprint = "" } = region().describeBackup();
      const { origin } = bootstrap.report;
      const isRestored = origin !== "" && !origin.startsWith(IMPORT_ORIGIN);
      return { clusterId, fingerprint, isRestored };
    },
    build() {
      const { peer, stateMachine } = region();
      return agreedVersions(peer.members).build || (stateMachine.replayBuild?.() ?? "");
    },
    entries(index, bytesMax) {
      const { firstIndex, lastApplied } = state();
      if (index < firstIndex || index > lastApplied) return [];
      const entries = region().peer.logEntries(index, bytesMax);
      return entries.at(0)?.index === index ? entries.slice(0, lastApplied - index + 1) : [];
    },
    barrier: () => calls.read({}),
    snapshot: (describe, signal) =>
      streamBackup(deps, { stale: true, signal }, async function* (description, chunks) {
        describe(description);
        for await (const bytes of chunks) yield { bytes, isEnd: false };
      }),
  };
}
