/**
 * Coverage counters for the rare events that simulation should exercise. A sweep over many seeds
 * fails if any event never occurs.
 *
 * @module
 */

/** Events that must each occur at least once in a large sweep of seeds. */
export const RARE_EVENTS = [
  "elections",
  "concurrent leaders",
  "leaders stepped down",
  "leaders elected with old entries to commit",
  "written entries replaced",
  "durable entries replaced",
  "leadership transfers requested",
  "leadership passed to the transferee",
  "reads issued before the term's first commit",
  "appends merged",
  "read rounds pipelined",
  "read rounds repeated",
  "reads served",
  "reads served by followers",
  "serializable reads served",
  "stale serializable reads",
  "writes acknowledged",
  "comparisons succeeded",
  "comparisons failed",
  "writes of unknown outcome",
  "sessions opened",
  "sessions kept alive",
  "sessions expired",
  "sessions evicted",
  "session commands retried",
  "retained results returned",
  "results too large to retain",
  "commands with a stale sequence number",
  "commands of expired sessions",
  "proposals repeated",
  "requests timed out",
  "calls aborted before they began",
  "calls aborted in flight",
  "client connections lost",
  "requests rejected by limits",
  "forwarded proposals rejected",
  "snapshots sent",
  "snapshots interrupted",
  "snapshots installed",
  "machines restored from the stored snapshot",
  "snapshots rejected by the receiver",
  "slow snapshots",
  "failed snapshots",
  "damaged snapshots read",
  "replicas started without state",
  "leaders without state",
  "snapshots to a dead receiver",
  "compactions",
  "entries applied again after a restart",
  "commit index behind the applied one at a restart",
  "learners added",
  "learners promoted",
  "voters demoted",
  "voters removed",
  "leaders removed",
  "members stopped after removal",
  "replacements of lost voters requested",
  "replacements retried",
  "membership changes requested",
  "membership changes applied",
  "membership changes rejected",
  "attempts to reuse a peer id",
  "joint configurations entered",
  "joint configurations left",
  "transactions lost in a crash",
  "transactions durable but unacknowledged",
  "crashes during event processing",
  "crashes of all nodes",
  "disk write failures",
  "disk stalls",
  "disk-full errors",
  "corrupt disks detected at startup",
  "lost disks detected at startup",
  "disks lost before bootstrap",
  "disks wiped",
  "restarts with an empty disk",
  "messages rejected by wiped voters",
  "older copies put back among other faults",
  "older copies refused",
  "older copies needed for a majority",
  "clusters started from copies of different ages",
  "copies of a sole voter refused",
  "wiped initial members refused",
  "wiped added members refused",
  "wiped sole first members refused",
  "wiped voters beside stale voters",
  "restored members refused",
  "restored members left waiting",
  "second clusters behind a partition",
  "packets lost",
  "packets duplicated",
  "packets dropped by a partition",
  "packets replayed",
  "packets queued for bandwidth",
  "links reset",
  "connections refused",
  "proposals never sent",
  "pauses longer than an election timeout",
  "clock jumps",
  "partitions along the two majorities of a joint configuration",
  "leaders re-elected with a shorter log",
  "disk stalls between a new leader's term and entry writes",
  "slow disks on all members",
  "reads issued on a deposed leader",
  "reads pending across a leader's re-election",
  "wiped voters needed for a majority",
  "crashes while a snapshot is installed",
  "disks cloned",
  "clones rejected",
  "clones rejected while the original is down",
  "clones taken for a move",
  "pods added",
  "pods that claim a used name",
  "IDs assigned to pods",
  "assigned IDs abandoned",
  "voters replaced by their namesake",
  "wiped followers back in time",
  "wiped leaders back in time",
  "majorities wiped",
  "all initial members wiped",
  "initial members waiting with all survivors down",
  "late inits refused",
  "failed lookups",
  "pods of removed names started",
  "added learners claimed by pods",
  "learners succeeded by their namesake",
  "voters replaced by the operator",
  "replicas quiesced",
  "quiesced replicas woken",
  "quiesced leaders lost",
  "replicas created on running nodes",
  "replicas created over a tombstone",
  "replicas that failed to open",
  "removed replicas destroyed",
  "members destroyed",
  "crashes while a replica is created or destroyed",
  "version upgrades",
  "first versions recorded without a member",
  "rollbacks that the status allowed",
  "proposals rejected for their version",
  "members stopped as too old",
  "quiescence drills",
  "availability drills",
  "leaders kept on a busy link",
  "leaders deposed by a black hole",
  "leadership drills",
  "writes committed by a bare majority",
  "majorities that needed a stale member",
  "divergences injected",
  "diverged members stopped",
  "replaced states kept",
  "replaced states without room",
  "corrupt snapshots installed",
  "changes followed",
  "change readers reloaded",
] as const;

/** Name of a coverage event. */
export type RareEvent = (typeof RARE_EVENTS)[number];

const POSITIONS: ReadonlyMap<RareEvent, number> = new Map(
  RARE_EVENTS.map((event, position) => [event, position]),
);

/** Counts of rare events. */
export class Coverage {
  /** Event counts, in the order of `RARE_EVENTS`. */
  readonly counts: number[] = RARE_EVENTS.map(() => 0);

  /** Counts an event. */
  add(event: RareEvent, times = 1): void {
    this.counts[POSITIONS.get(event)!] += times;
  }

  /** Returns the number of occurrences of an event. */
  get(event: RareEvent): number {
    return this.counts[POSITIONS.get(event)!];
  }

  /** Adds the counts of another run. */
  addAll(counts: readonly number[]): void {
    for (let position = 0; position < this.counts.length; position++) {
      this.counts[position] += counts[position];
    }
  }
}
