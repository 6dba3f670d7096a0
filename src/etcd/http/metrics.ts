/**
 * The `/metrics` endpoint, in Prometheus text format. Metrics that etcd also exports use etcd's
 * names, so existing dashboards and alerts work.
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

/** A metric sample. Histogram samples set `metricName` to add `_bucket`, `_sum` or `_count`. */
type Sample = MetricValue<string> & { readonly metricName?: string };

/** Adds precomputed values to a prom-client registry. */
class Metrics {
  readonly #registry: Registry;

  constructor(registry: Registry) {
    this.#registry = registry;
  }

  /** Adds a metric, unless it has no samples. Names that end in `_total` are counters. */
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

  /** Adds a histogram of durations in seconds. */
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

  /** Registers a minimal metric object, because prom-client's classes keep their own counts. */
  #register(name: string, type: string, help: string, values: Sample[]): void {
    const read = () => Promise.resolve({ name, type, help, values });
    this.#registry.registerMetric({ name, get: read } as unknown as Metric);
  }
}

/** Renders all metrics of a member in Prometheus text format. */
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
  addInternalCounters(metrics, counters);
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
  metrics.add("etcd_server_id", "Member ID in hexadecimal.", [{ server_id: id }, 1]);
  metrics.add("etcd_server_version", "Server version.", [{ server_version: version }, 1]);
  metrics.add("etcd_cluster_version", "etcd API version.", [{ cluster_version: minor }, 1]);
  metrics.add(
    "etcd_server_has_leader",
    "1 if this member knows a leader, otherwise 0.",
    is(leaderNodeId !== 0),
  );
  metrics.add(
    "etcd_server_is_leader",
    "1 if this member is the leader, otherwise 0.",
    is(leaderNodeId === nodeId),
  );
  metrics.add(
    "etcd_server_is_learner",
    "1 if this member is a learner, otherwise 0.",
    is(status.learners.includes(status.peerId)),
  );
  const indexes = [
    ["committed", "Raft commit index of this member.", status.commitIndex],
    ["applied", "Last Raft log index applied to the store.", status.lastApplied],
  ] as const;
  for (const [what, help, index] of indexes) {
    metrics.add(`etcd_server_proposals_${what}_total`, help, index);
  }
  metrics.add("etcd_server_proposals_pending", "Proposals in flight.", status.pendingProposals);
  const { proposalsFailed } = handlers;
  metrics.add(
    "etcd_server_proposals_failed_total",
    "Client proposals that failed.",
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
  metrics.add(`${size}_in_bytes`, "Database size on disk, in bytes.", bytes);
  metrics.add(`${size}_in_use_in_bytes`, "Database bytes in use.", inUseBytes);
  const quota = bytesMax === Infinity ? 0 : bytesMax;
  metrics.add("etcd_server_quota_backend_bytes", "Storage quota in bytes; 0 if unlimited.", quota);
  const revision = "etcd_debugging_mvcc";
  metrics.add(`${revision}_current_revision`, "Current store revision.", store.revision);
  const { compactedRevision } = store;
  metrics.add(
    `${revision}_compact_revision`,
    "Revision of the last compaction.",
    compactedRevision,
  );
}

function addCalls(metrics: Metrics, counts: ServerCounts): void {
  const { calls, traffic, memory, waits, evictions } = counts;
  const started: [Labels, number][] = [];
  const handled: [Labels, number][] = [];
  for (const [path, { started: begun, ended }] of calls) {
    const [grpc_service, grpc_method] = path.slice(1).split("/") as [string, string];
    const labels = { grpc_method, grpc_service, grpc_type: callType(path) };
    started.push([labels, begun]);
    for (const [code, count] of ended.entries()) {
      // Dashboards subtract handled from started calls, so export the OK series even at zero.
      if (count > 0 || code === GrpcStatus.OK) {
        handled.push([{ grpc_code: CODES[code]!, ...labels }, count]);
      }
    }
  }
  metrics.add("grpc_server_started_total", "gRPC calls started.", ...started);
  metrics.add("grpc_server_handled_total", "gRPC calls completed, by status.", ...handled);
  const network = "etcd_network_client_grpc";
  const { receivedBytes, sentBytes } = traffic;
  metrics.add(`${network}_received_bytes_total`, "Bytes received from clients.", receivedBytes);
  metrics.add(`${network}_sent_bytes_total`, "Bytes sent to clients.", sentBytes);
  const samples = (field: "used" | "limit") =>
    memory.map((usage): [Labels, number] => [{ budget: usage.budget }, usage[field]]);
  metrics.add("flaredb_client_memory_bytes", "Memory in use, by budget.", ...samples("used"));
  metrics.add("flaredb_client_memory_limit_bytes", "Size of each budget.", ...samples("limit"));
  metrics.add("flaredb_client_response_waits_total", "Waits for response memory.", waits);
  metrics.add("flaredb_client_evictions_total", "Stalled connections closed.", evictions);
}

/** gRPC status names in Go's spelling, such as `InvalidArgument`. */
const CODES = GRPC_STATUS_NAMES.map((name) =>
  name === "OK" ? name : name === "CANCELLED" ? "Canceled" : name.toLowerCase()
    .replace(/(?:^|_)(.)/g, (_, letter: string) => letter.toUpperCase())
);

function callType(path: string): string {
  const method = API_METHODS.get(path);
  if (method?.requestStream) return method.responseStream ? "bidi_stream" : "client_stream";
  return method?.responseStream ? "server_stream" : "unary";
}

/** etcd counters: metric name, help text, and the internal counters to sum. */
const ETCD_COUNTERS: readonly (readonly [string, string, ...string[]])[] = [
  [
    "etcd_server_leader_changes_seen_total",
    "Leader changes observed by this member.",
    "node.leaderChanges",
  ],
  [
    "etcd_network_peer_sent_bytes_total",
    "Bytes sent to peers.",
    "transport.bytesSent",
    "transport.snapshotBytesSent",
  ],
  [
    "etcd_network_peer_received_bytes_total",
    "Bytes received from peers.",
    "transport.bytesReceived",
    "transport.snapshotBytesReceived",
  ],
  [
    "etcd_network_peer_sent_failures_total",
    "Peer messages dropped before sending.",
    "transport.droppedUnreachable",
    "transport.droppedQueueFull",
  ],
];

/** Help texts of the duration histograms. */
const DURATIONS: Readonly<Record<DurationName, string>> = {
  etcd_disk_wal_fsync_duration_seconds: "Time to write and fsync the Raft log, in seconds.",
  etcd_disk_backend_commit_duration_seconds: "Time to commit store changes, in seconds.",
};

/** Adds the standard Prometheus process metrics. */
function addProcess(metrics: Metrics): void {
  const { user, system } = process.cpuUsage();
  const cpuSeconds = (user + system) / 1e6;
  metrics.add(
    "process_cpu_seconds_total",
    "User and system CPU time, in seconds.",
    cpuSeconds,
  );
  const { rss } = process.memoryUsage();
  metrics.add("process_resident_memory_bytes", "Resident set size, in bytes.", rss);
  const startedAt = performance.timeOrigin / 1000;
  metrics.add("process_start_time_seconds", "Process start as Unix time, in seconds.", startedAt);
  const [open, max] = fileDescriptors();
  metrics.add("process_open_fds", "Open file descriptors.", open);
  metrics.add("process_max_fds", "Limit on open file descriptors.", max);
}

/** Returns the number of open file descriptors and their limit. Available only on Linux. */
function fileDescriptors(): [number?, number?] {
  try {
    const limit = /^Max open files\s+(\d+)/m.exec(readFileSync("/proc/self/limits", "utf8"));
    return [readdirSync("/proc/self/fd").length, limit === null ? undefined : Number(limit[1])];
  } catch {
    return [];
  }
}

/** Adds FlareDB's counters: `transport.bytesSent` becomes `flaredb_transport_sent_bytes_total`. */
function addInternalCounters(metrics: Metrics, counters: Counters): void {
  for (const [counter, count] of Object.entries(counters)) {
    const words = counter.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`).split(/[._]/);
    const unit = words.includes("bytes") ? ["bytes"] : [];
    const name = ["flaredb", ...words.filter((word) => word !== "bytes"), ...unit].join("_");
    if (name.endsWith("_days_left")) {
      const seconds = `${name.slice(0, -"days_left".length)}left_seconds`;
      metrics.add(seconds, "Seconds until the certificate expires.", count * 86_400);
      continue;
    }
    const help = `Internal counter \`${counter}\`.`;
    metrics.add(/_(now|left)$/.test(name) ? name : `${name}_total`, help, count);
  }
}
