/**
 * Cluster state, polled every second while the dashboard is visible. History is kept only in the
 * browser tab.
 *
 * @module
 */

import type { MemberReport } from "../member_reports.ts";
import type { ServiceReport } from "../service_report.ts";
import { call, route, send, sleep } from "./api.ts";
import { type Calls, Meter } from "./meter.ts";

const POLL_MS = 1000;
const TIMEOUT_MS = 2500;
/** A member whose last report is older than this is unreachable. */
const UNREACHABLE_MS = 3500;
const EVENTS_MAX = 60;
/** Time window of the charts, in seconds. */
export const SECONDS_SHOWN = 120;

/** A member and its latest status report. */
export interface MemberView {
  readonly nodeId: number;
  readonly report?: MemberReport;
  /** Whether the member is reachable; undefined until its first report or timeout. */
  readonly isReachable: boolean | undefined;
  /** Process state. Only known under `flaredb dev`. */
  readonly process?: "running" | "paused" | "stopped" | "ended";
}

/** An entry in the event list: an election, a member failure or a recovery. */
export interface ClusterEvent {
  readonly at: number;
  readonly text: string;
  readonly kind: "leader" | "candidate" | "good" | "bad";
}

/** Chart data from one poll. */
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
  /** Sent by an admin port, which leaves `voters` and `reports` empty. */
  readonly service?: ServiceReport;
  readonly reports: readonly { nodeId: number; ageMs: number; report?: MemberReport }[];
}

/** The state that all views share. */
export class Cluster {
  clusterId = "";
  /** Set if an embedded service serves the dashboard. It has no keys and no JSON gateway. */
  service: ServiceReport | undefined;
  /** ID of the node that served the dashboard. */
  homeId = 0;
  /** ID of the node that currently handles the dashboard's requests; 0 if none is reachable. */
  nodeId = 0;
  /** URL of the `flaredb dev` control API, which stops and starts nodes. */
  control: string | undefined;
  voters: readonly number[] = [];
  members: readonly MemberView[] = [];
  samples: Sample[] = [];
  /** Active alarms, such as `NOSPACE`. */
  alarms: readonly string[] = [];
  /** Client URLs of the members. */
  addresses: readonly string[] = [];
  /** Storage quota in bytes; 0 for none. */
  quotaBytes = 0;
  /** Highest log index of any member. `growth` is its increase since the previous poll. */
  lastIndex = 0;
  growth = 0;
  /** Called after each poll. */
  onPoll = (): void => {};
  readonly #meter = new Meter();
  /** Events by an ID that is equal for all reports of the same event. */
  readonly #events = new Map<string | symbol, ClusterEvent>();
  #polls = 0;

  /** Node ID of the leader in the highest reported term, if there is a leader. */
  get leaderId(): number | undefined {
    const reports = this.members.filter(({ isReachable }) => isReachable).map(({ report }) =>
      report!
    );
    const newest = Math.max(...reports.map(({ term }) => term));
    return reports.find((member) => member.term === newest && member.leaderNodeId !== 0)
      ?.leaderNodeId;
  }

  /** Recent events, newest first. */
  get events(): ClusterEvent[] {
    return [...this.#events.values()].sort((a, b) => b.at - a.at).slice(0, EVENTS_MAX);
  }

  /** Polls the cluster indefinitely, except while the browser tab is hidden. */
  async follow(): Promise<void> {
    for (;;) {
      const startedAt = performance.now();
      if (!document.hidden) await this.#poll();
      const wait = POLL_MS - (performance.now() - startedAt);
      await sleep(Math.max(100, wait));
    }
  }

  /** Stops, pauses or starts a node of `flaredb dev`. */
  async command(nodeId: number, action: "stop" | "pause" | "start"): Promise<void> {
    const isPaused = this.members.find((member) => member.nodeId === nodeId)?.process === "paused";
    const words = { stop: "stopped", pause: "paused", start: isPaused ? "resumed" : "started" };
    this.#addFailure(`You ${words[action]} node ${nodeId}`, action === "start" ? "good" : "bad");
    await fetch(`${this.control}/nodes/${nodeId}/${action}`, { method: "POST" });
    await this.#poll();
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
        return { ...member, isReachable: false, process: processes.get(member.nodeId) };
      });
    } else {
      const isFirst = this.homeId === 0;
      this.control = response.control;
      if (isFirst) processes = await this.#processes();
      this.#update(response, processes);
    }
    // A rendering error must not end the polling.
    queueMicrotask(this.onPoll);
  }

  async #request(): Promise<MembersResponse> {
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    const response: MembersResponse = await (await send("/ui/members", undefined, signal)).json();
    if (response.service !== undefined) {
      this.addresses = response.service.members.flatMap(({ url }) => url ?? []);
    } else if (this.#polls++ % 5 === 0) void this.#requestStatus().catch(() => {});
    return response;
  }

  async #requestStatus(): Promise<void> {
    const status = await call<{ errors?: string[]; dbSizeQuota?: string }>(
      "maintenance/status",
      {},
      AbortSignal.timeout(TIMEOUT_MS),
    );
    this.alarms = (status.errors ?? []).filter((text) => /^alarm|alarm:|has diverged/i.test(text));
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
    const nodes = await fetch(`${this.control}/nodes`).then((response) => response.json()).catch(
      () => [],
    );
    return new Map(nodes.map(({ nodeId, state }: Record<string, never>) => [nodeId, state]));
  }

  #update(response: MembersResponse, processes: Map<number, MemberView["process"]>): void {
    const { clusterId, nodeId, voters, reports, service } = response;
    this.homeId ||= nodeId;
    Object.assign(this, { clusterId, nodeId, voters, service });
    const before = new Map(this.members.map((member) => [member.nodeId, member]));
    this.members = reports.map(({ nodeId, ageMs, report }) => {
      const process = processes.get(nodeId);
      const isRecent = ageMs < UNREACHABLE_MS && (process ?? "running") === "running";
      const isReachable = isRecent && report === undefined ? undefined : isRecent;
      return { nodeId, report: report ?? before.get(nodeId)?.report, process, isReachable };
    });
    for (const { nodeId, isReachable } of this.members) {
      const wasReachable = before.get(nodeId)?.isReachable;
      if (wasReachable === undefined || isReachable === undefined || wasReachable === isReachable) {
        continue;
      }
      const text = isReachable ? "is reachable again" : "is unreachable";
      this.#addFailure(`Node ${nodeId} ${text}`, isReachable ? "good" : "bad");
    }
    const now = Date.now();
    this.samples = [
      ...this.samples.filter(({ at }) => at > now - (SECONDS_SHOWN + 5) * 1000),
      { at: now, ...this.#meter.read(reports) },
    ];
    const lastIndex = service?.raft?.commitIndex ??
      Math.max(0, ...reports.map(({ report }) => report?.lastIndex ?? 0));
    this.growth = lastIndex - (this.lastIndex || lastIndex);
    this.lastIndex = lastIndex;
    this.#addElections(reports.flatMap(({ report }) => report?.elections ?? []));
  }

  #addElections(steps: MemberReport["elections"]): void {
    for (const { at, term, nodeId, role } of steps) {
      // Members report the same election at different times. Keep the earliest.
      const id = `${term} ${nodeId} ${role}`;
      if ((this.#events.get(id)?.at ?? Infinity) <= at) continue;
      const text = `Node ${nodeId} became ${role}, term ${term}`;
      this.#events.set(id, { at, text, kind: role });
    }
  }

  #addFailure(text: string, kind: ClusterEvent["kind"]): void {
    this.#events.set(Symbol(), { at: Date.now(), text, kind });
  }
}

/** The dashboard's shared cluster state. */
export const cluster = new Cluster();
