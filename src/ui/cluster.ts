/**
 * The state of the cluster, polled every second while the page is visible, and kept for as long as it is open.
 *
 * @module
 */

import { useEffect, useState } from "preact/hooks";
import type { MemberReport } from "../cli/start/member_reports.ts";
import { call, route, send } from "./api.ts";
import { type Calls, Meter } from "./meter.ts";

const POLL_MS = 1000;
const TIMEOUT_MS = 2500;
/** A member whose last report is older than this is unreachable. */
const UNREACHABLE_MS = 3500;
const EVENTS_MAX = 60;
/** How many seconds the charts show. */
export const SECONDS_SHOWN = 120;

/** A member, with its last report. */
export interface MemberView {
  readonly nodeId: number;
  readonly report?: MemberReport;
  /** Undefined until the first request to it has ended or timed out. */
  readonly responds: boolean | undefined;
  /** On `flaredb dev`: the state of its process. */
  readonly process?: "running" | "paused" | "stopped" | "ended";
}

/** An election, or a member that failed or came back. */
export interface ClusterEvent {
  readonly at: number;
  readonly text: string;
  readonly kind: "leader" | "candidate" | "good" | "bad";
}

/** One second in the charts. */
export interface Sample {
  readonly at: number;
  readonly reads: Calls;
  readonly writes: Calls;
}

/** The response of `/ui/members`. */
interface MembersResponse {
  readonly clusterId: string;
  readonly nodeId: number;
  readonly voters: readonly number[];
  readonly control?: string;
  readonly reports: readonly { nodeId: number; ageMs: number; report?: MemberReport }[];
}

/** The state that all views share. */
export class Cluster {
  clusterId = "";
  /** The node that served this page. */
  homeId = 0;
  /** The node that serves the requests of this page; 0 while none does. */
  nodeId = 0;
  /** Where the nodes of `flaredb dev` are stopped and started. */
  control: string | undefined;
  voters: readonly number[] = [];
  members: readonly MemberView[] = [];
  samples: Sample[] = [];
  /** The newest first. */
  events: readonly ClusterEvent[] = [];
  /** Alarms of the API, such as a store that is full. */
  alarms: readonly string[] = [];
  /** Where the members serve clients, and perhaps this page. */
  addresses: readonly string[] = [];
  /** The most bytes that the store may have; 0 for any number. */
  quotaBytes = 0;
  /** The end of the log, and by how much it grew since the last look. */
  lastIndex = 0;
  growth = 0;
  readonly #meter = new Meter();
  readonly #elections = new Map<string, ClusterEvent>();
  readonly #failures: ClusterEvent[] = [];
  readonly #listeners = new Set<() => void>();
  #polls = 0;

  /** The leader of the newest term that a member reports; undefined while there is none. */
  get leaderId(): number | undefined {
    const reports = this.members.filter(({ responds }) => responds).map(({ report }) => report!);
    const newest = Math.max(...reports.map(({ term }) => term));
    return reports.find((one) => one.term === newest && one.leaderNodeId !== 0)?.leaderNodeId;
  }

  /** Polls for as long as the page is open; not while it is hidden. */
  async follow(): Promise<void> {
    for (;;) {
      const startedAt = performance.now();
      if (!document.hidden) await this.#poll();
      const wait = POLL_MS - (performance.now() - startedAt);
      await new Promise((resolve) => setTimeout(resolve, Math.max(100, wait)));
    }
  }

  /** Stops, pauses or starts a node of `flaredb dev`. */
  async command(nodeId: number, what: "stop" | "pause" | "start"): Promise<void> {
    const isPaused = this.members.find((one) => one.nodeId === nodeId)?.process === "paused";
    const words = { stop: "stopped", pause: "paused", start: isPaused ? "resumed" : "started" };
    this.#addFailure(`You ${words[what]} node ${nodeId}`, what === "start" ? "good" : "bad");
    await fetch(`${this.control}/nodes/${nodeId}/${what}`, { method: "POST" });
    await this.#poll();
  }

  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  async #poll(): Promise<void> {
    let processes = await this.#processes();
    const candidates = [
      this.homeId,
      ...[...processes.keys()].filter((nodeId) => nodeId !== this.homeId),
    ].filter((nodeId) => (processes.get(nodeId) ?? "running") === "running");
    let response: MembersResponse | undefined;
    for (const nodeId of candidates) {
      route.prefix = nodeId === this.homeId ? "" : `${this.control}/through/${nodeId}`;
      response = await this.#request().catch(() => undefined);
      if (response !== undefined) break;
    }
    if (response === undefined) {
      this.nodeId = 0;
      this.members = this.members.map((member) => {
        return { ...member, responds: false, process: processes.get(member.nodeId) };
      });
    } else {
      const isFirst = this.homeId === 0;
      this.control = response.control;
      if (isFirst) processes = await this.#processes();
      this.#update(response, processes);
    }
    for (const listener of this.#listeners) listener();
  }

  async #request(): Promise<MembersResponse> {
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    if (this.#polls++ % 5 === 0) void this.#requestStatus().catch(() => {});
    return await (await send("/ui/members", undefined, signal)).json();
  }

  async #requestStatus(): Promise<void> {
    const status = await call<{ errors?: string[]; dbSizeQuota?: string }>(
      "maintenance/status",
      {},
      AbortSignal.timeout(TIMEOUT_MS),
    );
    this.alarms = (status.errors ?? []).filter((text) => /^alarm|alarm:/i.test(text));
    this.quotaBytes = Number(status.dbSizeQuota ?? 0);
    const { members } = await call<{ members: { clientURLs?: string[] }[] }>(
      "cluster/member/list",
      { linearizable: false },
      AbortSignal.timeout(TIMEOUT_MS),
    );
    this.addresses = members.flatMap(({ clientURLs = [] }) => clientURLs.slice(0, 1));
  }

  async #processes(): Promise<Map<number, Required<MemberView>["process"]>> {
    if (this.control === undefined) return new Map();
    const nodes = await fetch(`${this.control}/nodes`).then((one) => one.json()).catch(() => []);
    return new Map(nodes.map(({ nodeId, state }: Record<string, never>) => [nodeId, state]));
  }

  #update(response: MembersResponse, processes: Map<number, MemberView["process"]>): void {
    const { clusterId, nodeId, voters, reports } = response;
    this.homeId ||= nodeId;
    Object.assign(this, { clusterId, nodeId, voters });
    const before = new Map(this.members.map((member) => [member.nodeId, member]));
    this.members = reports.map(({ nodeId, ageMs, report }) => {
      const process = processes.get(nodeId);
      const isRecent = ageMs < UNREACHABLE_MS && (process ?? "running") === "running";
      const responds = isRecent && report === undefined ? undefined : isRecent;
      return { nodeId, report: report ?? before.get(nodeId)?.report, process, responds };
    });
    for (const { nodeId, responds } of this.members) {
      const did = before.get(nodeId)?.responds;
      if (did === undefined || responds === undefined || did === responds) continue;
      const text = responds ? "responds again" : "does not respond";
      this.#addFailure(`Node ${nodeId} ${text}`, responds ? "good" : "bad");
    }
    const now = Date.now();
    this.samples = [
      ...this.samples.filter(({ at }) => at > now - (SECONDS_SHOWN + 5) * 1000),
      { at: now, ...this.#meter.read(reports) },
    ];
    const lastIndex = Math.max(0, ...reports.map(({ report }) => report?.lastIndex ?? 0));
    this.growth = lastIndex - (this.lastIndex || lastIndex);
    this.lastIndex = lastIndex;
    this.#addElections(reports.flatMap(({ report }) => report?.elections ?? []));
  }

  #addElections(steps: MemberReport["elections"]): void {
    for (const { at, term, nodeId, role } of steps) {
      // Members learn of a leader one after the other: the first one counts.
      const id = `${term} ${nodeId} ${role}`;
      if ((this.#elections.get(id)?.at ?? Infinity) <= at) continue;
      const text = `Node ${nodeId} ${role === "leader" ? "leads" : "is a candidate"}, term ${term}`;
      this.#elections.set(id, { at, text, kind: role });
    }
    this.#sortEvents();
  }

  #addFailure(text: string, kind: ClusterEvent["kind"]): void {
    this.#failures.push({ at: Date.now(), text, kind });
    this.#sortEvents();
  }

  #sortEvents(): void {
    this.events = [...this.#elections.values(), ...this.#failures].sort((a, b) => b.at - a.at)
      .slice(0, EVENTS_MAX);
  }
}

/** The one cluster of this page. */
export const cluster = new Cluster();

/** Renders a component again after each poll. */
export function useCluster(): Cluster {
  const [, draw] = useState(0);
  useEffect(() => cluster.subscribe(() => draw((times) => times + 1)), []);
  return cluster;
}
