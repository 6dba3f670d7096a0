/**
 * Exchanges the reports with which replicas detect divergence, starts digest checks, and takes
 * findings and rebuilds to the log. One request per node carries the queries of many regions. A
 * region without new commands causes no traffic, and a comparison does not wake a quiesced one.
 *
 * @module
 */

import {
  type ComparisonQuery,
  type ComparisonReport,
  type ComparisonRequest,
  ComparisonResponse,
  PeerRequest,
} from "../../proto/generated/raft.ts";
import type { PeerId } from "../../raft/mod.ts";
import type { Rebuild } from "../../base/members.ts";
import { inDoubt, throwIfCancelled } from "../common/cancellation.ts";
import { CHECK_COMMAND } from "../common/envelope.ts";
import { decodePayload } from "../common/payloads.ts";
import { findingOf, runningRebuild } from "../common/repairs.ts";
import { InternalError, MembershipError, RequestError, TimedOutError } from "../contract/errors.ts";
import type { RequestOptions } from "../contract/options.ts";
import type { Divergence, ReplicaCheck } from "../contract/status.ts";
import type { NodeContext } from "../context/node_context.ts";
import type { Region } from "../region/region.ts";
import type { Calls } from "./calls.ts";
import type { Reports } from "../divergence/comparison.ts";
import type { RepairRequest } from "../contract/events.ts";

/** Timeout of a request for reports. */
const REQUEST_MS = 2_000;

/** Regions in one request. */
const QUERIES_MAX = 256;

/** Failures after which a response omits the remaining regions' outcomes, to stay within 64 KiB. */
const RESPONSE_FAILURES_MAX = 4_096;

/** Failures that take about as much of a response as the digest of one table. */
const TABLE_FAILURES = 8;

/** Election timeouts between rounds while each one succeeds. A round costs a call per node. */
const STEADY_TIMEOUTS = 3;

/** Longest pause, in rounds, between attempts to decide a comparison. */
const BACKOFF_ROUNDS_MAX = 8;

/** Minimum ratio of the time between periodic checks to the time that a digest takes. */
const CHECK_COST_RATIO = 100;

/** Election timeouts without progress after which a requested check ends. */
const STALL_TIMEOUTS = 3;

/** Election timeouts for which a check awaits a member that went silent while it was hashing. */
const SILENT_TIMEOUTS = 10;

/** Dependencies of a `DivergenceMonitor`. */
export interface DivergenceMonitorDeps extends NodeContext {
  readonly calls: Calls;
}

/** A region's query, and the members to send it to. */
interface Inquiry {
  readonly region: Region;
  readonly query: ComparisonQuery;
  readonly peerIds: readonly PeerId[];
}

/** Runs the comparisons of all regions of a node. */
export class DivergenceMonitor {
  readonly #deps: DivergenceMonitorDeps;
  /** Regions with something to compare, and the tick from which their next round is due. */
  readonly #pending = new Map<Region, number>();
  /** Regions that await a periodic check: when it is due, and the index of their previous one. */
  readonly #unchecked = new Map<Region, { readonly dueAt: number; readonly after: number }>();
  /** Regions in which this node may have a part in a rebuild. */
  readonly #rebuilding = new Set<Region>();
  /** Regions with a request to their leader in flight. */
  readonly #requesting = new Set<Region>();
  /** The region whose periodic check this node started last. */
  #checking: Region | undefined;
  #ticks = 0;
  /** The tick before which only an urgent round starts. */
  #nextRoundTick = 0;
  #isUrgent = false;
  #isBusy = false;

  constructor(deps: DivergenceMonitorDeps) {
    this.#deps = deps;
  }

  /** Schedules a region for the next round, which starts at the next tick if `isUrgent`. */
  readonly changed = (region: Region, isUrgent: boolean): void => {
    if (isUrgent || !this.#pending.has(region)) this.#pending.set(region, 0);
    this.#isUrgent ||= isUrgent;
    if (isUrgent) this.#rebuilding.add(region);
    if (this.#unchecked.get(region)?.after !== region.comparison.checkIndex) this.#plan(region);
  };

  /** Forgets a region that was destroyed or replaced. */
  release(region: Region): void {
    this.#pending.delete(region);
    this.#unchecked.delete(region);
    this.#rebuilding.delete(region);
    if (this.#checking === region) this.#checking = undefined;
  }

  tick(now: number): void {
    const isDue = ++this.#ticks % this.#deps.electionTick === 0 &&
      this.#ticks >= this.#nextRoundTick;
    this.#startPeriodicCheck(now);
    for (const region of this.#rebuilding) this.#advanceRebuild(region);
    if (this.#isBusy || this.#pending.size === 0 || !(isDue || this.#isUrgent)) return;
    this.#isBusy = true;
    this.#isUrgent = false;
    this.#round().then(() => this.#isBusy = false, (cause) => {
      this.#deps.fail(new InternalError(`cannot compare the replicas: ${cause}`, { cause }));
    });
  }

  /** Reports on the regions in which the caller is a member. */
  respond(fromNodeId: number, comparison: ComparisonRequest): Uint8Array {
    const { regions, members } = this.#deps;
    const reports: Partial<ComparisonReport>[] = [];
    let failures = 0;
    for (const query of comparison.queries.slice(0, QUERIES_MAX)) {
      const region = regions.get(query.regionId);
      if (region === undefined || region.isStopped) continue;
      const { peerId } = query;
      if (members.nodeOf(region.peer, peerId) !== fromNodeId) continue;
      if (!otherMembers(region).includes(peerId)) continue;
      if (query.urgent && region.comparison.isPending) this.changed(region, true);
      const report = reportOf(region, query);
      const count = (report.failures?.length ?? 0) + TABLE_FAILURES * (report.tables?.length ?? 0);
      if (failures + count > RESPONSE_FAILURES_MAX) {
        reports.push({ ...report, lastIndex: 0, failures: [], tables: [] });
      } else {
        failures += count;
        reports.push(report);
      }
    }
    return ComparisonResponse.encode({ reports });
  }

  /** Implements `Node.checkReplicas`. */
  async check(options: RequestOptions): Promise<ReplicaCheck> {
    const { calls, clock, electionTick, tickMs } = this.#deps;
    const { index } = await calls.propose(CHECK_COMMAND, options);
    const timeoutMs = electionTick * tickMs;
    /** When each member was last seen hashing, unless it has reported since. */
    const hashingAt = new Map<PeerId, number>();
    /** How far each member has been seen to apply the entries up to the check. */
    const applied = new Map<PeerId, number>();
    for (let progressAt = clock.now();; await this.#pause("check", options)) {
      const region = calls.region(options.regionId);
      const peerIds = otherMembers(region);
      const query = { ...statusQuery(region), digestIndex: index, urgent: true };
      if (region.comparison.isPending) this.changed(region, true);
      const [reports] = await this.#ask([{ region, query, peerIds }]);
      const all = [region.comparison.report(query), ...reports.values()];
      const now = clock.now();
      for (const { peerId = 0, lastApplied = 0, hashing } of all) {
        const [before, reached] = [applied.get(peerId) ?? 0, Math.min(lastApplied, index)];
        if (reached > before || hashing) progressAt = now;
        applied.set(peerId, Math.max(before, reached));
      }
      for (const [id, { hashing }] of reports) hashingAt.set(id, hashing ? now : -Infinity);
      if (now - Math.max(...hashingAt.values()) < SILENT_TIMEOUTS * timeoutMs) continue;
      const { members, configuredIndex } = region.peer;
      // A member moves past a difference only after its finding is in the log. Wait until this
      // member has applied as much, or the result would omit that finding.
      const isDone = all.every(({ peerId, comparedIndex = 0, confStateIndex: known = 0 }) =>
        known <= configuredIndex &&
        (comparedIndex >= index || findingOf(members, peerId!)?.isStopped)
      );
      if (!isDone && now - progressAt < STALL_TIMEOUTS * timeoutMs) continue;
      const divergences = this.findings(region);
      const decided = [
        ...divergences,
        ...all.filter(({ verifiedIndex = 0 }) => verifiedIndex >= index),
      ];
      return {
        index,
        divergences,
        unchecked: [region.peerId, ...peerIds].sort((a, b) => a - b)
          .filter((id) => !decided.some(({ peerId }) => peerId === id)),
      };
    }
  }

  /** Returns the findings of a region, with the names of their members. */
  findings({ regionId, peer }: Region): Divergence[] {
    const { members } = this.#deps;
    return (peer.members.repairs?.findings ?? []).map((finding) => {
      const name = members.names(regionId).find((it) => it.peerId === finding.peerId)?.name;
      return { ...finding, ...(name && { name }) };
    });
  }

  /** Implements `Node.rebuild`. `source` is 0 for the default. */
  async rebuild(peerId: PeerId, source: PeerId, options: RequestOptions): Promise<Rebuild> {
    const { calls } = this.#deps;
    const deadline = calls.deadline(options);
    if (source !== 0) await this.#checkSource(calls.region(options.regionId), source);
    const request = { start: { peerId, source } };
    const { index } = await calls.changeMembers({ kind: "repair", request }, options);
    try {
      for (;; await this.#pause("rebuild", options)) {
        const { members, confStateIndex, describe } = calls.region(options.regionId).peer;
        const rebuild = members.repairs?.rebuilds.find((it) => it.peerId === peerId);
        const isSuperseded = rebuild === undefined || (source !== 0 && source !== rebuild.source);
        if (confStateIndex >= index && (isSuperseded || !rebuild.isRunning)) {
          const failure = isSuperseded ? "a later change superseded it" : rebuild.failure;
          if (failure === "") return rebuild!;
          const text = `the rebuild of ${describe("peer", peerId)} has failed: ${failure}`;
          throw new MembershipError("CANNOT_REBUILD", text, true);
        }
        if (calls.now() >= deadline) throw new TimedOutError("rebuild", true, "it continues");
      }
    } catch (error) {
      throw error instanceof RequestError ? inDoubt("rebuild", error) : error;
    }
  }

  /** Rejects a source that no longer has the state for which the operator would choose it. */
  async #checkSource(region: Region, source: PeerId): Promise<void> {
    const query = statusQuery(region);
    const report = source === region.peerId
      ? reportOf(region, query)
      : (await this.#ask([{ region, query, peerIds: [source] }]))[0].get(source);
    if (!report?.isReplaced) return;
    const text = `${region.peer.describe("peer", source)} cannot be the source: the quorum ` +
      "needed it, so it has taken the leader's state. To use its former state, restore the " +
      "backup in its `replaced` directory. If it never installed that snapshot, move the " +
      "backup elsewhere and retry";
    throw new MembershipError("CANNOT_REBUILD", text, false);
  }

  /** Does this replica's part in a rebuild: as its target, as its source, or as the leader. */
  #advanceRebuild(region: Region): void {
    const { peer, replacement, regionId } = region;
    const { source = 0, index = 0 } = runningRebuild(peer.members) ?? {};
    const end = replacement.outcome;
    const fail = (failure: string) => this.#submit(region, { end: { index, keptAt: "", failure } });
    const report = source === 0 && !region.isStopped ? damageReport(region) : undefined;
    if (report !== undefined) this.#submit(region, { report });
    else if (region.isStopped || (source === 0 && !replacement.isRebuilding)) {
      this.#rebuilding.delete(region);
    } else if (end !== undefined) {
      this.#submit(region, { end }, () => replacement.reported(end.index));
    } else if (peer.progress?.get(source)?.state === "snapshot") {
      // The source must lead, and cannot without a snapshot, which would replace the state that is
      // to be copied. The rebuild would never end.
      fail("its source has fallen too far behind to catch up from the log");
    } else if (source !== peer.id) return;
    else if (peer.phase === "lost") fail("its source has lost its state");
    else if (peer.damage !== undefined) fail(`on its source, ${peer.damage.cause}`);
    else if (peer.state !== "leader" && peer.lastApplied >= index) {
      // Only a leader sends snapshots, so the rebuild makes no progress until its source leads.
      this.#request(region, () => this.#deps.calls.transferLeader(peer.id, { regionId }));
    }
  }

  /** Sends a request to the leader. Calls `decided` if it was recorded or is outdated. */
  #submit(region: Region, request: RepairRequest, decided?: () => void): void {
    const { regionId } = region;
    this.#request(region, async () => {
      await this.#deps.calls.changeMembers({ kind: "repair", request }, { regionId })
        .catch((error) => error.code === "OUTDATED" || Promise.reject(error));
      decided?.();
    });
  }

  /** Runs at most one request per region at a time. A later tick or round repeats a failed one. */
  #request(region: Region, send: () => Promise<unknown>): void {
    if (this.#requesting.has(region)) return;
    this.#requesting.add(region);
    send().catch((error) => this.#deps.names.logger(region.regionId).debug(error.message))
      .finally(() => this.#requesting.delete(region));
  }

  async #pause(operation: string, { signal }: RequestOptions): Promise<void> {
    const { clock, tickMs } = this.#deps;
    await new Promise<void>((resolve) => clock.after(tickMs, resolve));
    throwIfCancelled(operation, signal);
  }

  /** Sets the time of a region's next periodic check, if it needs one. */
  #plan(region: Region): void {
    const { checkIntervalMs, quiesce, clock } = this.#deps;
    const { hasDigest, hasNewCommands, checkIndex } = region.comparison;
    this.#unchecked.delete(region);
    if (checkIntervalMs === 0 || !hasDigest || region.isStopped) return;
    if (quiesce && !hasNewCommands) return;
    this.#unchecked.set(region, { dueAt: clock.now() + checkIntervalMs, after: checkIndex });
  }

  /** Starts at most one check per tick, and none while this node's previous one is hashing. */
  #startPeriodicCheck(now: number): void {
    if (this.#checking?.comparison.isHashing) return;
    const { calls, names, checkIntervalMs } = this.#deps;
    // The map is ordered by due time, so returning at the first region that is not due misses none.
    for (const [region, { dueAt, after }] of this.#unchecked) {
      if (dueAt > now) return;
      const extraMs = CHECK_COST_RATIO * region.comparison.digestMs - checkIntervalMs;
      const leads = !region.isStopped && region.peer.establishedTerm !== 0;
      if (leads && now < dueAt + extraMs) continue;
      this.#plan(region);
      if (!leads || after !== region.comparison.checkIndex) continue;
      if (otherMembers(region).length === 0) continue;
      this.#checking = region;
      calls.propose(CHECK_COMMAND, { regionId: region.regionId }).catch((error) =>
        names.logger(region.regionId).debug(`skipped a periodic check: ${error.message}`)
      );
      return;
    }
  }

  async #round(): Promise<void> {
    const due = [...this.#pending].filter(([, tick]) => tick <= this.#ticks);
    if (due.length === 0) return;
    this.#nextRoundTick = this.#ticks + STEADY_TIMEOUTS * this.#deps.electionTick;
    for (let start = 0; start < due.length; start += QUERIES_MAX) {
      const inquiries = [];
      for (const [region] of due.slice(start, start + QUERIES_MAX)) {
        const { comparison } = region;
        this.#pending.delete(region);
        if (region.isStopped || !comparison.isPending) continue;
        const query = comparison.query();
        inquiries.push({ region, comparison, query, peerIds: otherMembers(region) });
      }
      const responses = await this.#ask(inquiries);
      for (const [at, { region, comparison, query, peerIds }] of inquiries.entries()) {
        // A snapshot may have replaced the state that the query was about. Judging the responses
        // could then stop this replica for a state that it no longer has.
        if (region.isStopped || region.comparison !== comparison) continue;
        const report = region.installing
          ? undefined
          : comparison.judge(query, peerIds, responses[at]);
        if (report !== undefined) {
          this.#submit(region, { report }, () => this.changed(region, true));
        }
        if (comparison.attempts > 0) this.#nextRoundTick = 0;
        if (!comparison.isPending || this.#pending.has(region)) continue;
        const rounds = Math.min(Math.max(0, comparison.attempts - 1), BACKOFF_ROUNDS_MAX);
        this.#pending.set(region, this.#ticks + rounds * this.#deps.electionTick);
      }
    }
  }

  /** Sends one request to each node. Members that fail to respond are missing from the result. */
  async #ask(inquiries: readonly Inquiry[]): Promise<Reports[]> {
    const { members, transport } = this.#deps;
    const results = inquiries.map(() => new Map<PeerId, ComparisonReport>());
    const targets = inquiries.flatMap(({ region, query, peerIds }, at) =>
      peerIds.map((peerId) => ({ region, query, peerId, reports: results[at] }))
    );
    const byNode = Map.groupBy(
      targets,
      ({ region, peerId }) => members.nodeOf(region.peer, peerId),
    );
    byNode.delete(0);
    await Promise.allSettled([...byNode].map(async ([nodeId, sent]) => {
      const request = PeerRequest.encode({ comparison: { queries: sent.map((it) => it.query) } });
      const bytes = await transport.request(nodeId, request, REQUEST_MS, { reuseConnection: true });
      const { reports } = decodePayload(ComparisonResponse, bytes);
      const byRegion = new Map(reports.map((report) => [report.regionId, report]));
      for (const { region, peerId, reports } of sent) {
        const report = byRegion.get(region.regionId);
        if (report?.peerId === peerId) reports.set(peerId, report);
      }
    }));
    return results;
  }
}

function otherMembers({ peer }: Region): PeerId[] {
  const { voters, votersOutgoing, learners } = peer.status();
  return [...new Set([...voters, ...votersOutgoing, ...learners])].filter((id) => id !== peer.id);
}

/** Returns the finding with which a damaged replica stops itself, unless the log has one. */
function damageReport({ peer }: Region): RepairRequest["report"] {
  const isStopped = (id: PeerId) => findingOf(peer.members, id)?.isStopped;
  if (peer.damage === undefined || isStopped(peer.id)) return undefined;
  const differsFrom = peer.status().voters.filter((id) => id !== peer.id && !isStopped(id));
  // Only a rebuild lifts a stop in the log, and the last voter would have no source.
  if (differsFrom.length === 0) return undefined;
  // The leader rejects a finding that is older than another member's latest rebuild.
  const index = Math.max(peer.damage.index, peer.confStateIndex);
  return { peerId: peer.id, index, cause: peer.damage.cause, isStopped: true, differsFrom };
}

function reportOf({ comparison, replacement }: Region, query: ComparisonQuery) {
  // `isDisplaced` reads a directory, which would slow down every round of comparison. Only a
  // `statusQuery` needs it.
  const isDisplaced = query.lastIndex === 0 && replacement.isDisplaced;
  return { ...comparison.report(query), ...isDisplaced && { isReplaced: true } };
}

/** Returns a query that asks for no outcomes. */
function statusQuery({ comparison }: Region): ComparisonQuery {
  return { ...comparison.query(), lastIndex: 0, digestIndex: 0, detailIndex: 0 };
}
