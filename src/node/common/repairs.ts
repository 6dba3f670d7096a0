/**
 * The findings and rebuilds of a region. They are part of its replicated member list, so they are
 * decided in the log and survive restarts. See `docs/contributing/divergence.md`.
 *
 * @module
 */

import type { PeerId } from "../../raft/mod.ts";
import type { Finding, MemberList, Rebuild, Repairs } from "../../base/members.ts";
import { MembershipError } from "../contract/errors.ts";
import type { RepairRequest } from "../contract/events.ts";
import type { Describe } from "./member_names.ts";

/** The leader's view when it decides a `RepairRequest`. */
export interface RepairContext {
  /** Log index of the entry that will record the decision. */
  readonly index: number;
  readonly leader: PeerId;
  readonly voters: readonly PeerId[];
  readonly learners: readonly PeerId[];
  readonly describe: Describe;
  readonly isAlive: (peerId: PeerId) => boolean;
  /** Returns whether a member can catch up only from a snapshot. */
  readonly needsSnapshot: (peerId: PeerId) => boolean;
}

const NO_REPAIRS: Repairs = { findings: [], rebuilds: [] };

/** Returns a member's finding, if it has one. */
export function findingOf({ repairs }: MemberList, peerId: PeerId): Finding | undefined {
  return repairs?.findings.find((finding) => finding.peerId === peerId);
}

/** Returns the rebuild in progress. There is at most one. */
export function runningRebuild({ repairs }: MemberList): Rebuild | undefined {
  return repairs?.rebuilds.find(({ isRunning }) => isRunning);
}

/** Returns the findings and rebuilds after a request, or the reason to reject it. */
export function afterRequest(
  list: MemberList,
  { report, start, end }: RepairRequest,
  context: RepairContext,
): Repairs | MembershipError {
  if (report !== undefined) return afterReport(list, report, context);
  if (start !== undefined) return afterStart(list, start, context);
  const running = runningRebuild(list);
  if (running === undefined || running.index !== end?.index) {
    return outdated("the rebuild has ended");
  }
  return afterEnd(list.repairs!, { ...running, failure: end.failure, keptAt: end.keptAt });
}

/** Drops the findings and rebuilds of removed members. Undefined if nothing remains. */
export function withoutMembers(
  repairs: Repairs | undefined,
  removed: ReadonlySet<PeerId>,
): Repairs | undefined {
  if (repairs === undefined) return undefined;
  const findings = withOpponents(
    repairs.findings.filter(({ peerId }) => !removed.has(peerId)),
    (peerIds) => peerIds.filter((id) => !removed.has(id)),
  );
  const rebuilds = repairs.rebuilds.filter(({ peerId }) => !removed.has(peerId)).map((rebuild) =>
    rebuild.isRunning && removed.has(rebuild.source)
      ? { ...rebuild, isRunning: false, failure: "its source was removed" }
      : rebuild
  );
  return findings.length + rebuilds.length > 0 ? { findings, rebuilds } : undefined;
}

function afterReport(
  list: MemberList,
  report: NonNullable<RepairRequest["report"]>,
  { index, voters, learners }: RepairContext,
): Repairs | MembershipError {
  const { findings, rebuilds } = list.repairs ?? NO_REPAIRS;
  const { peerId, isStopped, differsFrom } = report;
  // The report may predate the removal, stop or rebuild of a member that it cites. If such a member
  // counted as evidence, two members could stop each other and leave none in service.
  const isOutdated = [peerId, ...differsFrom].some((id) => {
    const rebuild = rebuilds.find((it) => it.peerId === id && it.failure === "");
    return ![...voters, ...learners].includes(id) || findingOf(list, id)?.isStopped ||
      (rebuild !== undefined && (rebuild.isRunning || rebuild.index > report.index));
  });
  if (isOutdated || (isStopped && runningRebuild(list)?.source === peerId)) {
    return outdated("the members have changed since the comparison");
  }
  const earlier = findingOf(list, peerId);
  const finding = earlier === undefined || isStopped || differsFrom.length === 0
    ? { ...report, recordedAt: index }
    : { ...earlier, differsFrom: [...new Set([...earlier.differsFrom, ...differsFrom])] };
  // Stopping this member decides the disputes with it. If the others kept it as an opponent, they
  // would go on reporting a difference that no majority has decided.
  const decided = withOpponents(
    replacing(findings, finding),
    (peerIds, other) => peerIds.filter((id) => other.isStopped || !isStopped || id !== peerId),
  );
  return { findings: decided, rebuilds };
}

function afterStart(
  list: MemberList,
  { peerId, source: named }: NonNullable<RepairRequest["start"]>,
  context: RepairContext,
): Repairs | MembershipError {
  const { index, voters, learners, isAlive, describe } = context;
  const { findings, rebuilds } = list.repairs ?? NO_REPAIRS;
  if (![...voters, ...learners].includes(peerId)) {
    return new MembershipError(
      "UNKNOWN_PEER",
      `${describe("peer", peerId)} is not a member`,
      false,
    );
  }
  const source = named || defaultSource(list, peerId, context);
  const problem = sourceProblem(peerId, source, context);
  if (problem !== undefined) {
    return new MembershipError(
      "CANNOT_REBUILD",
      `cannot rebuild ${describe("peer", peerId)}: ${problem}`,
      false,
    );
  }
  const running = runningRebuild(list);
  if (running?.peerId === peerId && running.source === source) return { findings, rebuilds };
  // A rebuild whose target or source is down may never end, and would block all later ones. It is
  // superseded instead.
  if (running && running.peerId !== peerId && [running.peerId, running.source].every(isAlive)) {
    const text = `${describe("peer", running.peerId)} is being rebuilt: wait until that has ended`;
    return new MembershipError("CHANGE_IN_PROGRESS", text, false);
  }
  const ended = rebuilds.map((it) =>
    it.isRunning ? { ...it, isRunning: false, failure: "a later rebuild superseded it" } : it
  );
  return {
    // The operator may choose a source that the majority has stopped. A stopped member sends no
    // snapshot, so the rebuild would never end unless the stop is lifted.
    findings: withOpponents(
      findings.map((it) => it.peerId === source ? { ...it, isStopped: false } : it),
      (peerIds) => peerIds,
    ),
    rebuilds: replacing(ended, { peerId, source, index, isRunning: true, failure: "", keptAt: "" }),
  };
}

/** Returns a member of the majority that stopped a peer, preferably the leader, or 0. */
function defaultSource(list: MemberList, peerId: PeerId, context: RepairContext): PeerId {
  const { isStopped = false, differsFrom = [] } = findingOf(list, peerId) ?? {};
  const majority = differsFrom.filter((id) =>
    isStopped && findingOf(list, id) === undefined &&
    sourceProblem(peerId, id, context) === undefined
  );
  return majority.includes(context.leader) ? context.leader : majority[0] ?? 0;
}

function sourceProblem(
  peerId: PeerId,
  source: PeerId,
  { voters, isAlive, needsSnapshot, describe }: RepairContext,
): string | undefined {
  if (source === 0) {
    return "no majority has stopped it, or none of that majority is available: choose the " +
      "member with the correct state, and name it as the source";
  }
  if (source === peerId) return "it cannot be its own source";
  if (!voters.includes(source)) return `the source, ${describe("peer", source)}, must be a voter`;
  const silent = [peerId, source].find((id) => !isAlive(id));
  if (silent !== undefined) return `${describe("peer", silent)} does not respond: start it`;
  if (!needsSnapshot(source)) return undefined;
  return `the source, ${describe("peer", source)}, is too far behind to catch up from the log: ` +
    "to keep its state, recover the cluster from it";
}

/** Ends a rebuild. After a success, the target differs from the same members as its source. */
function afterEnd({ findings, rebuilds }: Repairs, rebuild: Rebuild): Repairs {
  const { peerId, source, failure } = rebuild;
  const ended = replacing(rebuilds, { ...rebuild, isRunning: false });
  if (failure !== "") return { findings, rebuilds: ended };
  const others = findings.filter((finding) => finding.peerId !== peerId);
  const inherited = others.find((finding) => finding.peerId === source);
  return {
    findings: withOpponents(
      inherited === undefined ? others : replacing(others, { ...inherited, peerId }),
      (
        peerIds,
      ) => [...peerIds.filter((id) => id !== peerId), ...peerIds.includes(source) ? [peerId] : []],
    ),
    rebuilds: ended,
  };
}

/** Changes whom each member differs from, and drops the disputes that have no opponent left. */
function withOpponents(
  findings: readonly Finding[],
  change: (peerIds: readonly PeerId[], finding: Finding) => readonly PeerId[],
): Finding[] {
  return findings
    .map((it) => ({ ...it, differsFrom: change(it.differsFrom, it).toSorted((a, b) => a - b) }))
    .filter(({ isStopped, differsFrom }) => isStopped || differsFrom.length > 0);
}

/** Replaces a member's item in a list that is ordered by peer ID. */
function replacing<Item extends { peerId: PeerId }>(items: readonly Item[], item: Item): Item[] {
  return [...items.filter(({ peerId }) => peerId !== item.peerId), item]
    .sort((a, b) => a.peerId - b.peerId);
}

function outdated(text: string): MembershipError {
  return new MembershipError("OUTDATED", text, false);
}
