/**
 * Per-member state for the dashboard. The serving member fetches the others' reports over the peer
 * transport, so the browser needs no additional addresses or credentials.
 *
 * @module
 */

import process from "node:process";
import { setTimeout } from "node:timers/promises";
import type { Histogram, RequestLatency } from "../etcd/mod.ts";
import type { KvStore } from "../kv/mod.ts";
import type { Node, Observer } from "../../api/node.ts";
import { DashboardReport, ServerRequest } from "../proto/generated/etcd.ts";
import type { SqliteNodeStorage } from "../../api/storage_sqlite.ts";
import { VERSION } from "../base/version.ts";

/** Minimum interval between report requests to a member, in milliseconds. */
const REQUEST_INTERVAL_MS = 900;

/** Timeout of a report request in milliseconds. */
const REQUEST_TIMEOUT_MS = 3_000;

/** Maximum time a dashboard request waits for uncached reports, in milliseconds. */
const FIRST_REPORTS_MS = 500;

/** Time without dashboard requests after which cached reports are discarded, in milliseconds. */
const IDLE_MS = 3_000;

const ELECTIONS_KEPT = 60;

/** Election event: a node became a candidate or the leader. */
interface ElectionStep {
  /** Unix time in milliseconds, by the reporting member's clock. */
  readonly at: number;
  readonly term: number;
  readonly nodeId: number;
  readonly role: "candidate" | "leader";
}

/** Raft status and resource usage of a member, as shown on the dashboard. */
export type MemberReport = ReturnType<typeof reportOf>;

/** Node observer that records recent election events. */
export class ElectionLog implements Observer {
  readonly steps: ElectionStep[] = [];

  leaderChanged(...[, { leaderNodeId, term }]: Parameters<Required<Observer>["leaderChanged"]>) {
    if (leaderNodeId === 0) return;
    this.#add(term, leaderNodeId, "leader");
  }

  roleChanged(...[{ nodeId }, role, term]: Parameters<Required<Observer>["roleChanged"]>) {
    if (role === "candidate") this.#add(term, nodeId, role);
  }

  #add(term: number, nodeId: number, role: ElectionStep["role"]): void {
    this.steps.push({ at: Date.now(), term, nodeId, role });
    if (this.steps.length > ELECTIONS_KEPT) this.steps.shift();
  }
}

/** Server components that a member report is built from. */
export interface ReportSources {
  readonly node: Node;
  readonly store: KvStore;
  readonly storage: SqliteNodeStorage;
  readonly elections: ElectionLog;
  readonly requestLatency: RequestLatency;
}

/** Builds the local member's report. */
function reportOf({ node, store, storage, elections, requestLatency }: ReportSources) {
  const status = node.status();
  const { nodeId, role, term, leaderNodeId, commitIndex, lastApplied, lastIndex } = status;
  const { problem, waitsFor, progress } = status;
  const { reads, writes } = requestLatency;
  const nodes = new Map(node.members().map((member) => [member.peerId, member.nodeId]));
  const { user, system } = process.cpuUsage();
  return {
    ...{ nodeId, role, term, leaderNodeId, commitIndex, lastApplied, lastIndex },
    problem: problem ?? waitsFor,
    /** Replication progress of each follower; empty unless this member is the leader. */
    followers: [...progress ?? []].map(([peerId, { matchIndex, state }]) => ({
      ...{ nodeId: nodes.get(peerId), matchIndex, state },
    })),
    version: VERSION,
    startedAt: performance.timeOrigin,
    cpuSeconds: (user + system) / 1e6,
    memoryBytes: process.memoryUsage().rss,
    revision: store.revision,
    ...store.size(),
    elections: elections.steps,
    reads: bucketsOf(reads),
    writes: bucketsOf(writes),
    syncs: bucketsOf(storage.commitDurations()),
  };
}

function decodeReport(bytes: Uint8Array): MemberReport {
  const report = DashboardReport.decode(bytes);
  const empty = { bounds: [], counts: [] };
  const problem = report.problem || undefined;
  return { reads: empty, writes: empty, syncs: empty, ...report, problem } as MemberReport;
}

function bucketsOf({ bounds, counts }: Histogram) {
  return { bounds, counts };
}

/** Builds the local member's report, and fetches and caches those of the other members. */
export class MemberReports {
  readonly #sources: ReportSources;
  readonly #latest = new Map<number, { report?: MemberReport; at: number; requestedAt: number }>();

  constructor(sources: ReportSources) {
    this.#sources = sources;
  }

  /** Returns the local member's report, encoded for another member. */
  encoded(): Uint8Array {
    return DashboardReport.encode(reportOf(this.#sources));
  }

  /**
   * Returns each node's cached report and its age, and refreshes the cache in the background. Waits
   * briefly only for nodes that have not been queried recently.
   */
  async of(nodeIds: readonly number[], self: number) {
    const first = nodeIds.flatMap((nodeId) => {
      const { requestedAt = -Infinity } = this.#latest.get(nodeId) ?? {};
      const isNew = performance.now() - requestedAt > IDLE_MS;
      if (isNew) this.#latest.delete(nodeId);
      const response = nodeId === self ? undefined : this.#request(nodeId);
      return isNew && response !== undefined ? [response] : [];
    });
    await Promise.race([Promise.all(first), setTimeout(FIRST_REPORTS_MS, 0, { ref: false })]);
    const now = performance.now();
    return nodeIds.map((nodeId) => {
      if (nodeId === self) return { nodeId, ageMs: 0, report: reportOf(this.#sources) };
      const { report, at } = this.#latest.get(nodeId)!;
      return { nodeId, ageMs: Math.round(now - at), report };
    });
  }

  /** Requests a node's report, at most once per `REQUEST_INTERVAL_MS`. */
  #request(nodeId: number): Promise<void> | undefined {
    const now = performance.now();
    const latest = this.#latest.get(nodeId) ?? { at: now, requestedAt: -Infinity };
    this.#latest.set(nodeId, latest);
    if (now - latest.requestedAt < REQUEST_INTERVAL_MS) return undefined;
    latest.requestedAt = now;
    const request = ServerRequest.encode({ dashboard: {} });
    return this.#sources.node.request(nodeId, request, REQUEST_TIMEOUT_MS).then((response) => {
      latest.report = decodeReport(response);
      latest.at = performance.now();
    }).catch(() => {
      // The member is down or sent an invalid report. Keep its previous report.
    });
  }
}
