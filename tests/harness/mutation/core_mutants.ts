/**
 * Mutants of the Raft core, and the subset that the simulator must kill.
 *
 * Six safety-related mutants are not in the subset, because each is harmless in isolation:
 *
 * - "replaces committed entries": removes an assertion that no correct leader triggers.
 * - "changes two voters without a joint configuration": removes a redundant check. A multi-step
 *   change is already encoded as a joint change.
 * - "discards acknowledged entries for an old snapshot": affects only requested snapshots, which
 *   `Peer` does not use.
 * - "commits beyond the last new entry": rejections lead the leader to the point of divergence, so
 *   the first accepted append of a term truncates any mismatch.
 * - "marks unwritten entries as stable": a storage response counts only in its own term, during
 *   which the leader's log only grows.
 * - "mistakes an old write's response for the newest (ABA)": entries of an earlier term return only
 *   after a rejection, which is sent once all earlier writes are durable.
 *
 * @module
 */

import { ELECTION_MUTANTS } from "./election_mutants.ts";
import { MEMBERSHIP_MUTANTS } from "./membership_mutants.ts";
import { REPLICATION_MUTANTS } from "./replication_mutants.ts";
import type { Mutant } from "./mutant.ts";

const NAMES: readonly string[] = [
  "votes for every candidate in a term",
  "votes for a candidate with a shorter log",
  "does not remember its vote",
  "forgets its vote within a term",
  "keeps its vote across terms",
  "appends no empty entry on becoming leader",
  "does not step down for a later term",
  "handles messages of earlier terms",
  "accepts a configuration change before the log it inherited is applied",
  "requests votes only from incoming voters",
  "campaigns with committed configuration changes to apply",
  "appends after an entry that does not match",
  "keeps entries that conflict with the leader's",
  "truncates entries that it has already",
  "commits entries of older terms by counting",
  "prefers the longer log to the later term",
  "treats any log of the same last term as up to date",
  "applies entries that are not stable although writes are asynchronous",
  "applies entries before a pending snapshot",
  "reads unstable entries from storage",
  "treats replaced entries as stable",
  "does not write what replaces entries in flight",
  "does not hand the vote to the append thread",
  "lets a response overtake the writes before it",
  "sends a commit index above the peer's match index",
  "installs a snapshot without committing it",
  "installs a snapshot from before its commit index",
  "lowers its commit index",
  "sends a vote before it is durable",
  "acknowledges an append before it is durable",
  "loses its vote on restart",
  "keeps peer progress across terms",
  "counts old acknowledgements in a new term",
  "treats half of the voters as a majority",
  "commits without the outgoing majority",
  "elects without the outgoing majority",
  "counts learners in the quorum",
  "forgets an outgoing voter immediately",
  "loses outgoing voters on restart",
  "accepts a second change before the first is applied",
  "leaves a joint configuration before it is applied",
  "counts a pre-vote as its vote",
  "serves reads before its term's first commit",
  "serves reads without a quorum",
  "serves a follower's read itself",
  "confirms all pending reads on any heartbeat response",
  "serves reads of an earlier term",
];

/** All mutants of the core. The core's own tests must kill each. */
export const CORE_MUTANTS: readonly Mutant[] = [
  ...ELECTION_MUTANTS,
  ...REPLICATION_MUTANTS,
  ...MEMBERSHIP_MUTANTS,
];

/** The core mutants that violate safety. The simulator must kill each. */
export const SAFETY_MUTANTS: readonly Mutant[] = NAMES.map((name) => {
  const mutant = CORE_MUTANTS.find((mutant) => mutant.name === name);
  if (mutant === undefined) throw new Error(`unknown core mutant "${name}"`);
  return mutant;
});
