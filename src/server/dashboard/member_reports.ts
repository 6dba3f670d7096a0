/**
 * The state of each member, for the page. The member that serves the page requests the reports of the others
 * over the transport of the nodes, so the page needs no other address, certificate or user.
 *
 * @module
 */

import process from "node:process";
import type { CallTimes, Histogram } from "../../etcd/mod.ts";
import type { KvStore } from "../../kv/mod.ts";
import type { Node, Observer } from "../../node/mod.ts";
import { DashboardReport, PeerRequest } from "../../proto/generated/raft.ts";
import type { SqliteNodeStorage } from "../../storage/sqlite/mod.ts";
import { GrpcTransport } from "../../transport/grpc/mod.ts";
import type { TransportHandler } from "../../transport/contract.ts";
import { VERSION } from "../../base/version.ts";

/** The least time between two requests to a member, in milliseconds. */
const REQUEST_INTERVAL_MS = 900;

/** How long a member has to respond, in milliseconds. */
const REQUEST_TIMEOUT_MS = 3_000;

/** How long the page waits for the first reports, in milliseconds. */
const FIRST_REPORTS_MS = 500;

/** Without requests for so long, in milliseconds, nobody has the page open, and what is known is too old. */
const IDLE_MS = 3_000;

const ELECTIONS_KEPT = 60;

/** A node that became a candidate or the leader. */
interface ElectionStep {
  /** In milliseconds since 1970, by the clock of the member that reports it. */
  readonly at: number;
  readonly term: number;
  readonly nodeId: number;
  readonly role: "candidate" | "leader";
}

/** The state of a member. */
export type MemberReport = ReturnType<typeof reportOf>;

/** Keeps the last elections, as an observer of the node. */
export class ElectionLog implements Observer {
  readonly steps: ElectionStep[] = [];
  /** How many leaders this member has seen since it was started. */
  leaderChanges = 0;

  leaderChanged(...[, { leaderNodeId, term }]: Parameters<Required<Observer>["leaderChanged"]>) {
    if (leaderNodeId === 0) return;
    this.leaderChanges++;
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

/** The parts of a node that a report is made from. */
export interface ReportedParts {
  readonly node: Node;
  readonly store: KvStore;
  readonly storage: SqliteNodeStorage;
  readonly elections: ElectionLog;
  readonly callTimes: CallTimes;
}

/** The report of this member. */
export function reportOf({ node, store, storage, elections, callTimes }: ReportedParts) {
  const status = node.status();
  const { nodeId, role, term, leaderNodeId, commitIndex, lastApplied, lastIndex } = status;
  const { problem, waitsFor, progress } = status;
  const { reads, writes } = callTimes.look();
  const nodes = new Map(node.members().map((member) => [member.peerId, member.nodeId]));
  const { user, system } = process.cpuUsage();
  return {
    ...{ nodeId, role, term, leaderNodeId, commitIndex, lastApplied, lastIndex },
    problem: problem ?? waitsFor,
    /** The positions of the others in the log; only the leader knows them. */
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
    reads: counted(reads),
    writes: counted(writes),
    syncs: counted(storage.commitDurations()),
  };
}

function decodeReport(bytes: Uint8Array): MemberReport {
  const report = DashboardReport.decode(bytes);
  const empty = { bounds: [], counts: [] };
  const problem = report.problem || undefined;
  return { reads: empty, writes: empty, syncs: empty, ...report, problem } as MemberReport;
}

function counted({ bounds, counts }: Histogram) {
  return { bounds, counts };
}

/** The transport of a node, which also carries reports. */
export class ReportingTransport extends GrpcTransport {
  /** Makes the report of this member; set once its node is open. */
  report: () => MemberReport = () => {
    throw new Error("this member has not started yet");
  };
  readonly #latest = new Map<number, { report?: MemberReport; at: number; requestedAt: number }>();

  override start(handler: TransportHandler): Promise<void> {
    const respond = handler.respond?.bind(handler);
    handler.respond = async (fromNodeId, request) => {
      if (PeerRequest.decode(request).request === "dashboard") {
        return DashboardReport.encode(this.report());
      }
      return await respond!(fromNodeId, request);
    };
    return super.start(handler);
  }

  /**
   * The last report of each of these nodes, and its age in milliseconds. Newer ones are requested, but not
   * waited for, except for a moment where there is none of late.
   */
  async reports(nodeIds: readonly number[], self: number) {
    const first = nodeIds.flatMap((nodeId) => {
      const { requestedAt = -Infinity } = this.#latest.get(nodeId) ?? {};
      const isNew = performance.now() - requestedAt > IDLE_MS;
      if (isNew) this.#latest.delete(nodeId);
      const response = nodeId === self ? undefined : this.#request(nodeId);
      return isNew && response !== undefined ? [response] : [];
    });
    let timer: ReturnType<typeof setTimeout> | undefined;
    const late = new Promise((resolve) => timer = setTimeout(resolve, FIRST_REPORTS_MS));
    if (first.length > 0) await Promise.race([Promise.all(first), late]);
    clearTimeout(timer);
    const now = performance.now();
    return nodeIds.map((nodeId) => {
      if (nodeId === self) return { nodeId, ageMs: 0, report: this.report() };
      const { report, at } = this.#latest.get(nodeId)!;
      return { nodeId, ageMs: Math.round(now - at), report };
    });
  }

  /** Requests the report of a node, unless that was done just now. */
  #request(nodeId: number): Promise<void> | undefined {
    const now = performance.now();
    const latest = this.#latest.get(nodeId) ?? { at: now, requestedAt: -Infinity };
    this.#latest.set(nodeId, latest);
    if (now - latest.requestedAt < REQUEST_INTERVAL_MS) return undefined;
    latest.requestedAt = now;
    const request = PeerRequest.encode({ dashboard: {} });
    return this.request(nodeId, request, REQUEST_TIMEOUT_MS).then((response) => {
      latest.report = decodeReport(response);
      latest.at = performance.now();
    }).catch(() => {
      // The member is down or sent no valid report; its last one ages.
    });
  }
}
