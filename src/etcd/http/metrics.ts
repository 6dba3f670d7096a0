/**
 * `/metrics`: what a member has counted, in the text format of Prometheus. What etcd has too has etcd's
 * name, so that its dashboards and alerts work.
 *
 * @module
 */

import { readdirSync, readFileSync } from "node:fs";
import process from "node:process";
import type { Metric, MetricValue, Registry } from "prom-client";
import type { Histogram } from "../../base/histogram.ts";
import { GRPC_STATUS_NAMES, GrpcStatus, type ServerCounts } from "../../grpc/mod.ts";
import type { Counters } from "../api/messages.ts";
import { API_METHODS } from "../api/services.ts";
import type { EtcdHandlers } from "../services/kv.ts";
import { formatMemberId, memberIdOf } from "../api/member_id.ts";
import {
  type CheckedServerOptions,
  type DurationName,
  STORAGE_VERSION,
} from "../member/options.ts";

type Labels = Readonly<Record<string, string>>;

/** A value as the registry writes it; the lines of a histogram have names of their own. */
type Sample = MetricValue<string> & { readonly metricName?: string };

/** Metrics with what was counted already. */
class Metrics {
  readonly #registry: Registry;

  constructor(registry: Registry) {
    this.#registry = registry;
  }

  /** A metric with its values; nothing when it has none. By the rule of Prometheus, totals are counters. */
  add(
    name: string,
    help: string,
    ...samples: readonly (number | undefined | readonly [Labels, number])[]
  ): void {
    const known = samples.filter((sample) => sample !== undefined);
    if (known.length === 0) return;
    const values = known.map((sample) => {
      const [labels, value] = typeof sample === "number" ? [{}, sample] : sample;
      return { labels, value };
    });
    this.#register(name, name.endsWith("_total") ? "counter" : "gauge", help, values);
  }

  /** How long something took, in seconds. */
  addHistogram(name: string, help: string, { bounds, counts, sum }: Histogram): void {
    let total = 0;
    const buckets = counts.map((count, at) => {
      const labels = { le: String(bounds[at] ?? "+Inf") };
      return { metricName: `${name}_bucket`, labels, value: total += count };
    });
    this.#register(name, "histogram", help, [
      ...buckets,
      { metricName: `${name}_sum`, labels: {}, value: sum },
      { metricName: `${name}_count`, labels: {}, value: total },
    ]);
  }

  /** The library's own metrics count for themselves; the registry needs no more than this of one. */
  #register(name: string, type: string, help: string, values: Sample[]): void {
    const read = () => Promise.resolve({ name, type, help, values });
    this.#registry.registerMetric({ name, get: read } as unknown as Metric);
  }
}

/** All metrics of a member. */
export async function metricsText(
  options: CheckedServerOptions,
  handlers: EtcdHandlers,
  counts: ServerCounts,
): Promise<string> {
  const { Registry } = await import("prom-client");
  const registry = new Registry();
  const metrics = new Metrics(registry);
  addServer(metrics, options, handlers);
  addStore(metrics, options, handlers);
  addCalls(metrics, counts);
  const counters = options.counters();
  for (const [name, help, ...parts] of ETCD_COUNTERS) {
    const known = parts.map((part) => counters[part]).filter((count) => count !== undefined);
    if (known.length > 0) metrics.add(name, help, known.reduce((a, b) => a + b));
  }
  for (const [name, histogram] of Object.entries(options.durations())) {
    metrics.addHistogram(name, DURATIONS[name as DurationName], histogram);
  }
  addProcess(metrics);
  addOwn(metrics, counters);
  return await registry.metrics();
}

function addServer(
  metrics: Metrics,
  { node, clusterId, version }: CheckedServerOptions,
  handlers: EtcdHandlers,
): void {
  const status = node.status();
  const { nodeId, leaderNodeId } = status;
  const id = formatMemberId(memberIdOf(clusterId, nodeId));
  const minor = STORAGE_VERSION.split(".").slice(0, 2).join(".");
  const is = (fact: boolean): number => fact ? 1 : 0;
  metrics.add("etcd_server_id", "The id of this member.", [{ server_id: id }, 1]);
  metrics.add("etcd_server_version", "Its version.", [{ server_version: version }, 1]);
  metrics.add("etcd_cluster_version", "That of the API.", [{ cluster_version: minor }, 1]);
  metrics.add(
    "etcd_server_has_leader",
    "Whether it knows a leader.",
    is(leaderNodeId !== 0),
  );
  metrics.add("etcd_server_is_leader", "Whether it leads.", is(leaderNodeId === nodeId));
  metrics.add(
    "etcd_server_is_learner",
    "Whether it has no vote.",
    is(status.learners.includes(status.peerId)),
  );
  const indexes = [
    ["committed", "The highest index that it knows to be committed.", status.commitIndex],
    ["applied", "The last index that its store has applied.", status.lastApplied],
  ] as const;
  for (const [what, help, index] of indexes) {
    metrics.add(`etcd_server_proposals_${what}_total`, help, index);
  }
  metrics.add("etcd_server_proposals_pending", "Proposals under way.", status.pendingProposals);
  const { proposalsFailed } = handlers;
  metrics.add(
    "etcd_server_proposals_failed_total",
    "Those that failed.",
    proposalsFailed,
  );
}

function addStore(
  metrics: Metrics,
  { store }: CheckedServerOptions,
  { quota: { bytesMax } }: EtcdHandlers,
): void {
  const { bytes, inUseBytes } = store.size();
  const size = "etcd_mvcc_db_total_size";
  metrics.add(`${size}_in_bytes`, "Bytes of the store on disk.", bytes);
  metrics.add(`${size}_in_use_in_bytes`, "Bytes of it in use.", inUseBytes);
  const quota = bytesMax === Infinity ? 0 : bytesMax;
  metrics.add("etcd_server_quota_backend_bytes", "Bytes that it may have.", quota);
  const revision = "etcd_debugging_mvcc";
  metrics.add(`${revision}_current_revision`, "The newest revision.", store.revision);
  const { compactedRevision } = store;
  metrics.add(
    `${revision}_compact_revision`,
    "Up to where it is compacted.",
    compactedRevision,
  );
}

function addCalls(metrics: Metrics, { calls, traffic }: ServerCounts): void {
  const started: [Labels, number][] = [];
  const handled: [Labels, number][] = [];
  for (const [path, { started: begun, ended }] of calls) {
    const [grpc_service, grpc_method] = path.slice(1).split("/") as [string, string];
    const labels = { grpc_method, grpc_service, grpc_type: callType(path) };
    started.push([labels, begun]);
    for (const [code, count] of ended.entries()) {
      // Dashboards subtract the calls that have ended: there must be a number also before the first.
      if (count > 0 || code === GrpcStatus.OK) {
        handled.push([{ grpc_code: CODES[code]!, ...labels }, count]);
      }
    }
  }
  metrics.add("grpc_server_started_total", "Calls that began.", ...started);
  metrics.add("grpc_server_handled_total", "Calls that ended.", ...handled);
  const network = "etcd_network_client_grpc";
  const { receivedBytes, sentBytes } = traffic;
  metrics.add(`${network}_received_bytes_total`, "Bytes from clients.", receivedBytes);
  metrics.add(`${network}_sent_bytes_total`, "Bytes to clients.", sentBytes);
}

/** The statuses as Go has them: `InvalidArgument`. */
const CODES = GRPC_STATUS_NAMES.map((name) =>
  name === "OK" ? name : name === "CANCELLED" ? "Canceled" : name.toLowerCase()
    .replace(/(?:^|_)(.)/g, (_, letter: string) => letter.toUpperCase())
);

function callType(path: string): string {
  const method = API_METHODS.get(path);
  if (method?.requestStream) return method.responseStream ? "bidi_stream" : "client_stream";
  return method?.responseStream ? "server_stream" : "unary";
}

/** What etcd counts, with its help, and our counters of it. */
const ETCD_COUNTERS: readonly (readonly [string, string, ...string[]])[] = [
  [
    "etcd_server_leader_changes_seen_total",
    "Leaders that it has seen begin.",
    "node.leaderChanges",
  ],
  [
    "etcd_network_peer_sent_bytes_total",
    "Bytes to other members.",
    "transport.bytesSent",
    "transport.snapshotBytesSent",
  ],
  [
    "etcd_network_peer_received_bytes_total",
    "Bytes from other members.",
    "transport.bytesReceived",
    "transport.snapshotBytesReceived",
  ],
  [
    "etcd_network_peer_sent_failures_total",
    "Messages to other members that did not leave.",
    "transport.droppedUnreachable",
    "transport.droppedQueueFull",
  ],
];

/** The durations that a node may tell, with their help. */
const DURATIONS: Readonly<Record<DurationName, string>> = {
  etcd_disk_wal_fsync_duration_seconds: "How long it takes to write and sync the log.",
  etcd_disk_backend_commit_duration_seconds: "How long it takes to commit changes of the store.",
};

/** The metrics that the libraries of Prometheus have for every process. */
function addProcess(metrics: Metrics): void {
  const { user, system } = process.cpuUsage();
  const cpuSeconds = (user + system) / 1e6;
  metrics.add(
    "process_cpu_seconds_total",
    "Time of processors, in seconds.",
    cpuSeconds,
  );
  const { rss } = process.memoryUsage();
  metrics.add("process_resident_memory_bytes", "Bytes in memory.", rss);
  const startedAt = performance.timeOrigin / 1000;
  metrics.add("process_start_time_seconds", "When it began, since 1970.", startedAt);
  const [open, most] = fileDescriptors();
  metrics.add("process_open_fds", "File descriptors that are open.", open);
  metrics.add("process_max_fds", "File descriptors that may be.", most);
}

/** Only Linux tells. */
function fileDescriptors(): [number?, number?] {
  try {
    const limit = /^Max open files\s+(\d+)/m.exec(readFileSync("/proc/self/limits", "utf8"));
    return [readdirSync("/proc/self/fd").length, limit === null ? undefined : Number(limit[1])];
  } catch {
    return [];
  }
}

/** Our counters: `transport.bytesSent` is `flaredb_transport_sent_bytes_total`. */
function addOwn(metrics: Metrics, counters: Counters): void {
  for (const [counter, count] of Object.entries(counters)) {
    const words = counter.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`).split(/[._]/);
    const unit = words.includes("bytes") ? ["bytes"] : [];
    const name = ["flaredb", ...words.filter((word) => word !== "bytes"), ...unit].join("_");
    if (name.endsWith("_days_left")) {
      const seconds = `${name.slice(0, -"days_left".length)}left_seconds`;
      metrics.add(seconds, "How long the certificate still holds.", count * 86_400);
      continue;
    }
    const help = `\`${counter}\` of the member's counters.`;
    metrics.add(/_(now|left)$/.test(name) ? name : `${name}_total`, help, count);
  }
}
