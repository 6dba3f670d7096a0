/**
 * The caller's part in an upgrade of the runtime, and with it of the SQLite build.
 *
 * @module
 */

import type { Host } from "./host.ts";
import type { Proposer } from "./proposer.ts";

/** Interval at which a member with a new build checks whether all others have it. */
const CHECK_MS = 1_000;

/** Returns whether a member with another SQLite build may apply this member's entries. */
export function areBuildsMixed({ machine, builds }: Host): boolean {
  return machine.release.build !== "" || builds().published.some((build) => build !== "");
}

/** Makes this member's build the cluster's once all members have it. Returns a function that stops. */
export function adoptBuild({ machine, builds, clock }: Host, proposer: Proposer): () => void {
  if (machine.release.build === "") return () => {};
  return clock.every(CHECK_MS, () => {
    if (machine.metadata.build === machine.build || builds().agreed !== machine.build) return;
    void proposer.announce({ adoptsBuild: true });
  });
}
