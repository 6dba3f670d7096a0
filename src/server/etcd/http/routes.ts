/**
 * HTTP routes on the client port, as in etcd: the JSON gateway, `/health`, `/livez`, `/metrics`,
 * `/readyz` and `/version`.
 *
 * @module
 */

import {
  GrpcStatus,
  type HttpHandler,
  type HttpRequest,
  type HttpResponse,
  type ServerCounts,
  textResponse,
} from "../../client_port/mod.ts";
import { isEmbedded } from "../protocol/embedded.ts";
import { MEMBER, rangeRequest } from "../../kv/mod.ts";
import { alarmName, type EtcdHandlers } from "../services/kv.ts";
import { isJsonPath, JsonGateway } from "./json_gateway.ts";
import type { Metrics } from "../../../api/internal.ts";
import { ownStop } from "../member/divergence.ts";
import type { MemberHandlers } from "../member/handlers.ts";
import type { Lessor } from "../lease/lessor.ts";
import { metricsText, serverMetrics } from "./metrics.ts";
import type { MemberOptions } from "../options.ts";

/** A health check. Returns undefined on success; returns a reason or throws on failure. */
type Check = () => Promise<string | undefined> | string | undefined;

/** Creates the HTTP handlers of the client listeners and of the metrics listeners. */
export function httpHandlers(
  handlers: EtcdHandlers,
  lessor: Lessor,
  counts: () => ServerCounts,
): { client: HttpHandler; probes: HttpHandler } {
  const { store, paths } = handlers.options;
  const gateway = new JsonGateway(handlers, counts);
  const monitoring = monitoringHandler(handlers, {
    read: () => store.as(MEMBER).range(rangeRequest({ key: Uint8Array.of(0), limit: 1 })),
    alarms: () => store.alarms.map(({ type }) => alarmName(type)),
    metrics: () => serverMetrics(counts(), handlers, lessor),
  });
  const client: HttpHandler = async (request) => {
    const { url } = request;
    if (isJsonPath(url.pathname)) return await gateway.respond(request);
    if (Object.hasOwn(paths, url.pathname)) {
      try {
        if (url.pathname !== "/") await handlers.authenticator.require(request, "user");
      } catch (error) {
        const { code, details } = handlers.statusOf(error);
        return textResponse(code === GrpcStatus.UNAVAILABLE ? 503 : 401, `${details}\n`);
      }
      return paths[url.pathname]!(request);
    }
    return await monitoring(request);
  };
  const probes: HttpHandler = (request) =>
    request.url.pathname === "/version"
      ? textResponse(404, "404 page not found\n")
      : monitoring(request);
  return { client, probes };
}

/** The inputs of the monitoring endpoints that depend on the state machine. */
interface MonitoredState {
  /** Throws if the local state is unavailable. */
  read(): void;
  /** Returns the names of the stored alarms. */
  alarms(): string[];
  metrics(): Metrics;
}

/** Creates the handler of the health checks, `/metrics` and `/version`. */
export function monitoringHandler(handlers: MemberHandlers, state: MonitoredState): HttpHandler {
  const { options } = handlers;
  const checks = checksOf(options, state);
  const runCheck = async (name: string, request: HttpRequest): Promise<string | undefined> => {
    if (name === "linearizable_read" && !request.hasCapacity()) {
      return "response memory is exhausted";
    }
    try {
      return await checks[name]!();
    } catch (error) {
      return handlers.statusOf(error).details;
    }
  };
  const healthChecks = { success: 0, failures: 0 };
  let metricsBytes = METRICS_BYTES;
  /** The rendering in progress, which concurrent requests share. */
  let rendering: Promise<Uint8Array> | undefined;
  const render = async ({ hold }: HttpRequest, reservedBytes: number): Promise<Uint8Array> => {
    let metrics: Metrics;
    // Exclude the request's own reservation from the reported memory.
    hold(-reservedBytes);
    try {
      metrics = state.metrics();
    } finally {
      hold(reservedBytes);
    }
    for (const [outcome, count] of Object.entries(healthChecks)) {
      const help = `Requests to /health, by outcome: ${outcome}.`;
      metrics.addAs("counter", `etcd_server_health_${outcome}`, help, count);
    }
    const body = new TextEncoder().encode(await metricsText(metrics));
    metricsBytes = body.length;
    return body;
  };
  return async (request) => {
    const { method, url } = request;
    if (!MONITORING_PATHS.includes(url.pathname)) return textResponse(404, "404 page not found\n");
    const [, endpoint, check] = url.pathname.split("/");
    if (method !== "GET") {
      const response = textResponse(405, "Method Not Allowed\n");
      return { ...response, headers: { ...response.headers, allow: "GET" } };
    }
    if (endpoint === "metrics") {
      const headers = { "content-type": "text/plain; version=0.0.4; charset=utf-8" };
      const reservedBytes = metricsBytes;
      await request.reserve(reservedBytes);
      rendering ??= render(request, reservedBytes).finally(() => rendering = undefined);
      return { status: 200, headers, body: await rendering };
    }
    if (endpoint === "version") return versionOf(options.version);
    const run: Run = (name) => runCheck(name, request);
    if (endpoint === "health") {
      const response = await health(options, state, run, url.searchParams);
      healthChecks[response.status === 200 ? "success" : "failures"]++;
      return response;
    }
    const names = check === undefined ? CHECKS_BY_ENDPOINT.get(endpoint!)! : [check];
    return await report(names, run, url.searchParams);
  };
}

/** Estimated size of the first `/metrics` response. */
const METRICS_BYTES = 64 * 1024;

/** Health checks of each probe. Each check is also served at `/<probe>/<check>`. */
const CHECKS_BY_ENDPOINT: ReadonlyMap<string, readonly string[]> = new Map(Object.entries({
  livez: ["serializable_read"],
  readyz: ["serializable_read", "linearizable_read", "non_learner", "data_corruption"],
}));

/** The paths that `monitoringHandler` serves. */
export const MONITORING_PATHS: readonly string[] = [
  "/health",
  "/metrics",
  "/version",
  ...[...CHECKS_BY_ENDPOINT].flatMap((
    [probe, checks],
  ) => [`/${probe}`, ...checks.map((check) => `/${probe}/${check}`)]),
];

/** Returns the names of the alarms that affect this member. Another member's stop does not. */
function alarmsOf(node: MemberOptions["node"], state: MonitoredState): string[] {
  return [...state.alarms(), ...ownStop(node.status()) ? ["CORRUPT"] : []];
}

function checksOf(
  { node, requestTimeoutMs }: MemberOptions,
  state: MonitoredState,
): Record<string, Check> {
  return {
    serializable_read: () => {
      state.read();
      return undefined;
    },
    linearizable_read: async () => {
      await node.read({ timeoutMs: requestTimeoutMs });
      return undefined;
    },
    non_learner: () => {
      const { learners, peerId } = node.status();
      return learners.includes(peerId) ? "not supported for learner" : undefined;
    },
    data_corruption: () => {
      const isCorrupt = alarmsOf(node, state).includes("CORRUPT");
      return isCorrupt ? "alarm activated: CORRUPT" : undefined;
    },
  };
}

type Run = (name: string) => Promise<string | undefined>;

async function health(
  { node, regions }: MemberOptions,
  state: MonitoredState,
  run: Run,
  parameters: URLSearchParams,
): Promise<HttpResponse> {
  const isSerializable = parameters.get("serializable") === "true";
  const excluded = parameters.getAll("exclude");
  const alarm = alarmsOf(node, state).sort().findLast((name) => !excluded.includes(name));
  let reason = "";
  if (alarm !== undefined) reason = `ALARM ${alarm}`;
  else if (!isSerializable && !regions && node.status().leaderNodeId === 0) {
    reason = "RAFT NO LEADER";
  } else {
    const failure = await run(isSerializable ? "serializable_read" : "linearizable_read");
    if (failure !== undefined) reason = `RANGE ERROR:${failure}`;
  }
  const body = JSON.stringify({ health: String(reason === ""), reason });
  return textResponse(reason === "" ? 200 : 503, body);
}

async function report(
  names: readonly string[],
  run: Run,
  parameters: URLSearchParams,
): Promise<HttpResponse> {
  const excluded = parameters.getAll("exclude");
  let text = "";
  let isHealthy = true;
  for (const name of names.filter((name) => !excluded.includes(name))) {
    const failure = await run(name);
    isHealthy &&= failure === undefined;
    text += failure === undefined ? `[+]${name} ok\n` : `[-]${name} failed: ${failure}\n`;
  }
  if (!isHealthy) return textResponse(503, text);
  return textResponse(200, parameters.has("verbose") ? `${text}ok\n` : "ok\n");
}

/**
 * Builds the `/version` response. As in etcd, the cluster and storage versions have patch level 0.
 * Build metadata is removed because Python's etcd3gw accepts only `major.minor.patch`.
 */
function versionOf(reported: string): HttpResponse {
  const [version] = reported.split("+");
  const minor = `${version.split(".").slice(0, 2).join(".")}.0`;
  const versions = isEmbedded({ version: reported })
    ? { flaredb: version }
    : { etcdserver: version, etcdcluster: minor, storage: minor };
  return {
    status: 200,
    headers: { "content-type": "application/json" },
    body: JSON.stringify(versions),
  };
}

/**
 * Whether a request target is served under a lowercase host name. Monitoring answers under any name.
 * The rest needs a name in `hostNames` or in a member's client URLs, or this member's name or peer
 * host.
 */
export function isServedAs(name: string, path: string, options: MemberOptions): boolean {
  if (MONITORING_PATHS.includes(path.split("?")[0])) return true;
  if (options.hostNames.some((known) => known === "*" || known.toLowerCase() === name)) return true;
  const isHostOf = (url: string) => URL.parse(url)?.hostname === name;
  const { nodeId } = options.node.status();
  return options.members().some((member) =>
    member.clientUrls.some(isHostOf) ||
    member.nodeId === nodeId &&
      (member.name.toLowerCase() === name || member.peerUrls.some(isHostOf))
  );
}
