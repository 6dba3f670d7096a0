/**
 * Raft metrics in the Prometheus data model. Metrics that etcd also exports use etcd's names, so
 * existing dashboards and alerts work.
 *
 * @module
 */

import type { Histogram } from "../../base/histogram.ts";
import type { Divergence, Node, NodeStatus, NodeSummary } from "../../node/mod.ts";
import type { Counters } from "./counters.ts";

/** Label values by name. */
export type Labels = Readonly<Record<string, string>>;

/** A metric sample. Histogram samples set `metricName` to add `_bucket`, `_sum` or `_count`. */
interface Sample {
  readonly labels: Labels;
  readonly value: number;
  readonly metricName?: string;
}

/** A metric and its samples, as prom-client's `Metric.get` returns them. */
export interface MetricFamily {
  readonly name: string;
  readonly type: string;
  readonly help: string;
  readonly values: readonly Sample[];
}

/** A value, with or without labels. Undefined adds no sample. */
type Value = number | undefined | readonly [Labels, number];

/** The metrics of one scrape. */
export class Metrics {
  /** Metrics by name. Includes those that have no samples. */
  readonly families: Map<string, MetricFamily> = new Map();

  /** Adds a metric. Names that end in `_total` are counters. */
  add(name: string, help: string, ...samples: readonly Value[]): void {
    this.addAs(name.endsWith("_total") ? "counter" : "gauge", name, help, ...samples);
  }

  /** Adds a metric whose type in etcd does not follow from its name. */
  addAs(type: "counter" | "gauge", name: string, help: string, ...samples: readonly Value[]): void {
    const known = samples.filter((sample) => sample !== undefined);
    const values = known.map((sample) => {
      const [labels, value] = typeof sample === "number" ? [{}, sample] : sample;
      return { labels, value };
    });
    this.#register(name, type, help, values);
  }

  /** Adds histograms of durations in seconds. */
  addHistogram(
    name: string,
    help: string,
    ...series: readonly (readonly [Labels, Histogram])[]
  ): void {
    const values = series.flatMap(([labels, { bounds, counts, sum }]) => {
      let total = 0;
      const buckets = counts.map((count, at) => {
        const le = String(bounds[at] ?? "+Inf");
        return { metricName: `${name}_bucket`, labels: { ...labels, le }, value: total += count };
      });
      return [
        ...buckets,
        { metricName: `${name}_sum`, labels, value: sum },
        { metricName: `${name}_count`, labels, value: total },
      ];
    });
    this.#register(name, "histogram", help, values);
  }

  #register(name: string, type: string, help: string, values: Sample[]): void {
    this.families.set(name, { name, type, help, values });
  }
}

/** The status fields that have metrics. */
type Status =
  & Pick<NodeStatus, "nodeId" | "peerId" | "leaderNodeId" | "learners">
  & Pick<NodeStatus, "commitIndex" | "lastApplied">
  & Partial<NodeStatus>;

/**
 * Collects the metrics that every node has, whatever its state machine.
 *
 * @param status The status of a node's only region, or the summary of a multi-region node with
 * the findings of all its regions.
 */
export function raftMetrics(
  status: Status | NodeSummary & Pick<NodeStatus, "divergences">,
  counters: Partial<Counters>,
  durations: Partial<Record<keyof typeof DURATIONS, Histogram>>,
): Metrics {
  const metrics = new Metrics();
  if ("regions" in status) addSummary(metrics, status);
  else addStatus(metrics, status);
  addLinks(metrics, status.links ?? []);
  const { divergences = [] } = status;
  const stopped = divergences.filter(({ isStopped }) => isStopped).length;
  metrics.add(
    "flaredb_diverged_replicas",
    "Replicas whose state differs: stopped by a majority, or disputed without one.",
    [{ state: "stopped" }, stopped],
    [{ state: "disputed" }, divergences.length - stopped],
  );
  for (const [name, help, ...parts] of ETCD_COUNTERS) {
    const known = parts.map((part) => counters[part]).filter((count) => count !== undefined);
    if (known.length > 0) metrics.add(name, help, known.reduce((a, b) => a + b));
  }
  for (const [name, histogram] of Object.entries(durations)) {
    metrics.addHistogram(name, DURATIONS[name as keyof typeof DURATIONS], [{}, histogram]);
  }
  addInternalCounters(metrics, counters);
  return metrics;
}

/** Returns the findings of all regions of a node. Wakes no region. */
export function allDivergences(node: Pick<Node<unknown>, "regionIds" | "status">): Divergence[] {
  return node.regionIds().flatMap((regionId) => node.status(regionId).divergences);
}

function addLinks(metrics: Metrics, links: NodeStatus["links"]): void {
  const add = (
    name: string,
    help: string,
    valueOf: (link: typeof links[number]) => number | undefined,
  ) =>
    metrics.add(
      name,
      help,
      ...links.map((link): Value => {
        const value = valueOf(link);
        return value === undefined ? undefined : [{ to_node: String(link.nodeId) }, value];
      }),
    );
  add(
    "flaredb_peer_round_trip_seconds",
    "Latest round trip of the connection for heartbeats, in seconds.",
    ({ roundTripMs }) => roundTripMs && roundTripMs / 1000,
  );
  add(
    "flaredb_peer_queued_bytes",
    "Bytes of entries that are queued or in flight to a peer.",
    ({ queuedBytes }) => queuedBytes,
  );
}

function addSummary(metrics: Metrics, summary: NodeSummary): void {
  const { regions, leaders, quiesced, leaderless, failures } = summary;
  metrics.add("flaredb_regions", "Open replicas on this node.", regions);
  metrics.add("flaredb_regions_led", "Replicas that lead their region.", leaders);
  metrics.add("flaredb_regions_quiesced", "Quiesced replicas.", quiesced);
  metrics.add("flaredb_regions_leaderless", "Replicas that know no leader.", leaderless);
  metrics.add("flaredb_regions_failed", "Replicas that failed to open.", failures.size);
}

function addStatus(metrics: Metrics, status: Status): void {
  const { nodeId, leaderNodeId, firstIndex, lastIndex } = status;
  const is = (fact: boolean): number => fact ? 1 : 0;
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
    ["applied", "Last Raft log index applied to the state machine.", status.lastApplied],
  ] as const;
  for (const [what, help, index] of indexes) {
    metrics.addAs("gauge", `etcd_server_proposals_${what}_total`, help, index);
  }
  metrics.add("etcd_server_proposals_pending", "Proposals in flight.", status.pendingProposals);
  const versions = [
    ["member", "Application version that this member supports.", status.version],
    ["cluster", "Agreed application version.", status.clusterVersion],
  ] as const;
  for (const [what, help, version] of versions) {
    metrics.add(`flaredb_${what}_version`, help, version);
  }
  const { backup } = status;
  if (backup !== undefined) {
    metrics.add(
      "flaredb_backup_age_seconds",
      "Seconds since the continuous backup could last restore every committed write.",
      backup.ageMs / 1000,
    );
    metrics.add(
      "flaredb_backup_gaps_total",
      "Gaps that this member left in the continuous backup.",
      backup.gaps,
    );
  }
  if (firstIndex === undefined || lastIndex === undefined) return;
  metrics.add("flaredb_log_entries", "Entries in the Raft log.", lastIndex - firstIndex + 1);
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
const DURATIONS = {
  etcd_disk_wal_fsync_duration_seconds: "Time to write and fsync the Raft log, in seconds.",
  etcd_disk_backend_commit_duration_seconds: "Time to commit store changes, in seconds.",
  flaredb_proposal_duration_seconds:
    "Time from a proposal until this member applied it, in seconds.",
};

/** Adds FlareDB's counters: `transport.bytesSent` becomes `flaredb_transport_sent_bytes_total`. */
function addInternalCounters(metrics: Metrics, counters: Partial<Counters>): void {
  for (const [counter, count] of Object.entries(counters)) {
    const words = counter.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`).split(/[._]/);
    const unit = words.includes("bytes") ? ["bytes"] : [];
    const name = ["flaredb", ...words.filter((word) => word !== "bytes"), ...unit].join("_");
    if (name.endsWith("_days_left")) {
      const seconds = `${name.slice(0, -"days_left".length)}left_seconds`;
      metrics.add(seconds, "Seconds until the certificate expires.", count && count * 86_400);
      continue;
    }
    const help = `Internal counter \`${counter}\`.`;
    metrics.add(/_(now|left)$/.test(name) ? name : `${name}_total`, help, count);
  }
}
