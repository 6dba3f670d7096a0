/**
 * Claims: how a cluster with a live quorum stops a member that runs as another cluster. See
 * `docs/contributing/lost-state.md`.
 *
 * @module
 */

import type { Claim } from "../../proto/generated/raft.ts";
import type { PeerId } from "../../raft/mod.ts";
import { isMajority, type Voters } from "../common/quorum.ts";
import { SupersededError } from "../contract/errors.ts";

/** Election timeouts that a sole initial member listens. A leader claims it within two. */
export const CLAIM_WAIT_TIMEOUTS = 2.5;

/** How a superseded member returns to its cluster. */
export const REJOIN_ADVICE = "With autoJoin, restart the member; if this error repeats, move its " +
  "data aside first. Otherwise replace the member, and start it empty, as a joining member and " +
  "not as an initial one";

/** The receiver of a claim. */
interface Claimed extends Omit<Claim, "liveVoters"> {
  /** Whether its data comes from a restore or recovery, which may change its cluster ID and node ID. */
  readonly isRestored: boolean;
  /** Whether it began its cluster alone. */
  readonly isAlone: boolean;
}

/** Returns the number of a leader's live voters, or 0 if they are no quorum. */
export function liveQuorumSize(config: Voters, isAlive: (peerId: PeerId) => boolean): number {
  const live = [...config.voters, ...config.votersOutgoing].filter(isAlive);
  return isMajority(config, live) ? config.voters.filter(isAlive).length : 0;
}

/** Decides whether a claim concerns a node, and if so whether the node must stop. */
export function judgeClaim(claim: Claim, own: Claimed): "unrelated" | "contested" | "upheld" {
  const hasName = own.name !== "" && claim.name === own.name;
  const isListed = claim.cluster === own.cluster
    ? hasName || claim.nodeId === own.nodeId
    : hasName && own.isRestored;
  if (!isListed || claim.fingerprint === own.fingerprint) return "unrelated";
  // An empty node has nothing to lose, and its cluster may lack a quorum only because it is missing.
  if (own.fingerprint === "" && !own.isRestored) return "upheld";
  // A restore or recovery is how the operator leaves a cluster without a quorum behind.
  if (claim.liveVoters === 0) return "unrelated";
  // A claim cannot be verified, so any holder of a node certificate could otherwise stop a whole
  // cluster. At most one member of a cluster began it alone.
  return own.isAlone && claim.liveVoters > 1 ? "upheld" : "contested";
}

/** Creates the error of a node that another cluster has claimed. */
export function claimedError(
  node: string,
  isBootstrapped: boolean,
  isRecorded: boolean,
): SupersededError {
  const keep = isBootstrapped
    ? "run `flaredb recover` on this one"
    : isRecorded
    ? "restore the backup again"
    : "restart this one";
  return new SupersededError(
    `a running cluster lists ${node} as its member, but this data directory ` +
      `${isBootstrapped ? "has started" : "would start"} another cluster: it was wiped, ` +
      `restored or recovered alone. Its data is unchanged. ${REJOIN_ADVICE}. To keep this data ` +
      `instead, stop all members of the other cluster, then ${keep}`,
  );
}
