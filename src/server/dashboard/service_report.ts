/**
 * The dashboard's report of an embedded service. It is one member's local state, so it needs no
 * quorum. Other members are not queried, because `Node.serveRequests` belongs to the application.
 *
 * @module
 */

/** A member, as the reporting member sees it. */
export interface ServiceMember {
  readonly nodeId: number;
  readonly name: string;
  /** "voter" and "node" say nothing about whether the member is running. */
  readonly role: "leader" | "follower" | "learner" | "unreachable" | "voter" | "node";
  /** URL of the member's admin port, if known. */
  readonly url: string | undefined;
  /** Committed entries that the member lacks, or the reporting member has not applied, if known. */
  readonly lag?: number | undefined;
}

/** The state of an embedded service. */
export interface ServiceReport {
  readonly members: readonly ServiceMember[];
  readonly problems: readonly string[];
  /** Absent on a multi-region node. `leaderNodeId` is 0 without a leader. */
  readonly raft?: { leaderNodeId: number; term: number; commitIndex: number };
  /** Region counts of a multi-region node. */
  readonly regions?: { regions: number; leaders: number; leaderless: number };
  /** Absent without a continuous backup. */
  readonly backup?: { index: number; ageMs: number; problem: string | undefined } | undefined;
}
