/**
 * The `/metrics` endpoint, in Prometheus text format. Metrics that etcd also exports use etcd's
 * names, so existing dashboards and alerts work.
 *
 * @module
 */

import { readdirSync, readFileSync } from "node:fs";
import process from "node:process";
import type { Metric } from "prom-client";
import { GRPC_STATUS_NAMES, GrpcStatus, type ServerCounts } from "../../grpc/mod.ts";
import { type Labels, type Metrics, raftMetrics } from "../../monitor/mod.ts";
import { API_METHODS } from "../api/services.ts";
import type { EtcdHandlers } from "../services/kv.ts";
import { formatMemberId, memberIdOf } from "../api/member_id.ts";
import { type MemberOptions, type ReadableStore, STORAGE_VERSION } from "../member/options.ts";

/** Renders metrics in Prometheus text format. */
export async function metricsText({ families }: Metrics): Promise<string> {
  // With code splitting, a bundled CommonJS package has only a default export.
  const { default: prometheus } = await import("prom-client");
  const registry = new prometheus.Registry();
  for (const [name, family] of families) {
    // Register a minimal metric object, because prom-client's classes keep their own counts.
    const metric = { name, get: () => Promise.resolve(family) };
    if (family.values.length > 0) registry.registerMetric(metric as unknown as Metric);
  }
  return await registry.metrics();
}

/** Collects the metrics of a member, apart from those of the key-value store. */
export function memberMetrics(options: MemberOptions, counts: ServerCounts): Metrics {
  const { node, clusterId, version } = options;
  const status = node.status();
  const metrics = raftMetrics(status, options.counters(), options.durations());
  const id = formatMemberId(memberIdOf(clusterId, status.nodeId));
  const minor = STORAGE_VERSION.split(".").slice(0, 2).join(".");
  metrics.add("etcd_server_id", "Member ID in hexadecimal.", [{ server_id: id }, 1]);
  metrics.add("etcd_server_version", "Server version.", [{ server_version: version }, 1]);
  metrics.add("etcd_cluster_version", "etcd API version.", [{ cluster_version: minor }, 1]);
  addCalls(metrics, counts);
  addProcess(metrics);
  return metrics;
}

/** Adds the metrics of the key-value store. */
export function addStoreMetrics(
  metrics: Metrics,
  store: ReadableStore,
  handlers: EtcdHandlers,
): void {
  const { proposalsFailed, quota: { bytesMax } } = handlers;
  metrics.add(
    "etcd_server_proposals_failed_total",
    "Client proposals that failed.",
    proposalsFailed,
  );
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
