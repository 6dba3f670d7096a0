/**
 * The `/metrics` endpoint, in Prometheus text format. Metrics that etcd also exports use etcd's
 * names, so existing dashboards and alerts work.
 *
 * @module
 */

import { readdirSync, readFileSync } from "node:fs";
import process from "node:process";
import type { Metric } from "prom-client";
import { GrpcStatus, type ServerCounts } from "../../client_port/mod.ts";
import { type Labels, type Metrics, raftMetrics } from "../../../api/internal.ts";
import { API_METHODS } from "../protocol/services.ts";
import type { EtcdHandlers } from "../services/kv.ts";
import { formatMemberId, memberIdOf } from "../protocol/member_id.ts";
import { isEmbedded } from "../protocol/embedded.ts";
import { METHODS } from "../protocol/methods.ts";
import { GO_STATUS_NAMES } from "../rpc/status_errors.ts";
import type { Lessor } from "../lease/lessor.ts";
import {
  type CheckedServerOptions,
  type MemberOptions,
  type PeerMetrics,
  type ReadableStore,
  STORAGE_VERSION,
} from "../options.ts";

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
  const { node, regions, clusterId, version } = options;
  const status = node.status();
  const metrics = raftMetrics(
    regions ? { ...regions.summary(), divergences: regions.divergences() } : status,
    options.counters(),
    options.durations(),
  );
  const id = formatMemberId(memberIdOf(clusterId, status.nodeId));
  const minor = STORAGE_VERSION.split(".").slice(0, 2).join(".");
  metrics.add("etcd_server_id", "Member ID in hexadecimal.", [{ server_id: id }, 1]);
  if (isEmbedded(options)) metrics.add("flaredb_build_info", "FlareDB version.", [{ version }, 1]);
  else {
    metrics.add("etcd_server_version", "Server version.", [{ server_version: version }, 1]);
    metrics.add("etcd_cluster_version", "etcd API version.", [{ cluster_version: minor }, 1]);
  }
  addCalls(metrics, counts);
  addProcess(metrics);
  return metrics;
}

/** Collects the metrics of an etcd server. */
export function serverMetrics(
  counts: ServerCounts,
  handlers: EtcdHandlers,
  lessor: Lessor,
): Metrics {
  const { options } = handlers;
  const metrics = memberMetrics(options, counts);
  const watch = counts.calls.get(METHODS.watch.path)!;
  const streams = watch.ended.reduce((open, count) => open - count, watch.started);
  metrics.addAs("gauge", "etcd_debugging_mvcc_watch_stream_total", "Open watch streams.", streams);
  addStore(metrics, options.store, handlers);
  addOperations(metrics, options.store, lessor);
  addDurations(metrics, handlers);
  addPeers(metrics, options);
  return metrics;
}

function addStore(metrics: Metrics, store: ReadableStore, handlers: EtcdHandlers): void {
  const { proposalsFailed, quotaBytes, defragments } = handlers;
  metrics.add(
    "etcd_server_proposals_failed_total",
    "Client proposals that failed.",
    proposalsFailed,
  );
  const { bytes, inUseBytes } = store.size();
  const { keys, watchers, slowWatchers } = store.usage();
  const gauges = [
    ["mvcc_db_total_size_in_bytes", "Database size on disk, in bytes.", bytes],
    ["mvcc_db_total_size_in_use_in_bytes", "Database bytes in use.", inUseBytes],
    ["server_quota_backend_bytes", "Storage quota in bytes; negative if disabled.", quotaBytes],
    ["disk_defrag_inflight", "1 during a defragmentation.", Math.sign(defragments.inFlight)],
    ["debugging_auth_revision", "Current auth revision.", store.authState.revision],
    ["debugging_mvcc_current_revision", "Current store revision.", store.revision],
    ["debugging_mvcc_compact_revision", "Last compacted revision.", store.compactedRevision],
    ["debugging_mvcc_keys_total", "Keys at the current revision.", keys],
    ["debugging_mvcc_watcher_total", "Open watches.", watchers],
    ["debugging_mvcc_slow_watcher_total", "Watches that are behind the store.", slowWatchers],
  ] as const;
  for (const [name, help, value] of gauges) metrics.addAs("gauge", `etcd_${name}`, help, value);
}

function addOperations(metrics: Metrics, { counts }: ReadableStore, lessor: Lessor): void {
  const { renewed, expired } = lessor.expiry.counts;
  const counters = [
    ["mvcc_put", "Puts applied.", counts.puts],
    ["mvcc_delete", "Range deletions applied.", counts.deletes],
    ["mvcc_range", "Range requests served, and ranges in applied transactions.", counts.ranges],
    ["mvcc_txn", "Transactions applied or, if read-only, served.", counts.transactions],
    ["server_slow_apply", "Batches that took over 100 ms to apply.", counts.slowApplies],
    ["debugging_lease_granted", "Leases granted.", counts.leasesGranted],
    ["debugging_lease_revoked", "Leases revoked or expired.", counts.leasesRevoked],
    ["debugging_lease_renewed", "Leases renewed by this member as leader.", renewed],
    ["debugging_server_lease_expired", "Leases expired by this member as leader.", expired],
  ] as const;
  for (const [name, help, count] of counters) metrics.add(`etcd_${name}_total`, help, count);
}

function addDurations(metrics: Metrics, { calls, defragments }: EtcdHandlers): void {
  metrics.addHistogram(
    "grpc_server_handling_seconds",
    "Time to handle a unary call, in seconds.",
    ...[...calls.handling].map(([path, times]) => [callLabels(path), times] as const),
  );
  metrics.addHistogram(
    "etcd_server_request_duration_seconds",
    "Time to execute a store request, in seconds.",
    ...Object.entries(calls.requests).flatMap(([success, byType]) =>
      [...byType].map(([type, times]) => [{ success, type }, times] as const)
    ),
  );
  metrics.addHistogram(
    "etcd_disk_backend_defrag_duration_seconds",
    "Time to defragment the store, in seconds.",
    [{}, defragments.durations],
  );
}

/** Adds the metrics of each peer. They replace the totals that `raftMetrics` has added. */
function addPeers(metrics: Metrics, options: CheckedServerOptions): void {
  const idOf = (nodeId: number) => formatMemberId(memberIdOf(options.clusterId, nodeId));
  const Local = idOf(options.node.status().nodeId);
  const known = options.members().map(({ nodeId }) =>
    [{ Local, Remote: idOf(nodeId) }, 1] as const
  );
  metrics.add("etcd_network_known_peers", "1 for each member of the cluster.", ...known);
  const peers = options.peers();
  if (peers.length === 0) return;
  const add = (name: string, help: string, label: string, field: keyof PeerMetrics) => {
    const samples = peers.map((peer): [Labels, number] => [
      { ...(label === "Remote" && { Local }), [label]: idOf(peer.nodeId) },
      Number(peer[field]),
    ]);
    metrics.add(`etcd_network_${name}`, help, ...samples);
  };
  add("active_peers", "1 if the peer is connected, otherwise 0.", "Remote", "isActive");
  add("disconnected_peers_total", "Connections to a peer that were lost.", "Remote", "disconnects");
  add("peer_sent_bytes_total", "Bytes sent to a peer.", "To", "sentBytes");
  add("peer_received_bytes_total", "Bytes received from a peer.", "From", "receivedBytes");
  add("peer_sent_failures_total", "Peer messages dropped before sending.", "To", "sendFailures");
  metrics.addHistogram(
    "etcd_network_peer_round_trip_time_seconds",
    "Round-trip time to a peer, in seconds.",
    ...peers.map(({ nodeId, roundTrips }) => [{ To: idOf(nodeId) }, roundTrips] as const),
  );
}

function addCalls(metrics: Metrics, counts: ServerCounts): void {
  const { calls, traffic, memory, waits, evictions } = counts;
  const started: [Labels, number][] = [];
  const handled: [Labels, number][] = [];
  for (const [path, { started: begun, ended }] of calls) {
    const labels = callLabels(path);
    started.push([labels, begun]);
    for (const [code, count] of ended.entries()) {
      // Dashboards subtract handled from started calls, so export the OK series even at zero.
      if (count > 0 || code === GrpcStatus.OK) {
        handled.push([{ grpc_code: GO_STATUS_NAMES[code], ...labels }, count]);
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

function callLabels(path: string): Labels {
  const [grpc_service, grpc_method] = path.slice(1).split("/") as [string, string];
  return { grpc_method, grpc_service, grpc_type: callType(path) };
}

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
