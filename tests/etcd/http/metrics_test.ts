/** `/metrics`, in the text format of Prometheus. */

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { Histogram } from "../../../src/base/histogram.ts";
import { readSource } from "../../../scripts/project_files.ts";
import { hasProgram } from "../../process/support.ts";
import { withServer } from "../support.ts";

/**
 * Metrics and labels that the dashboard and alerts of etcd's 3.7 mixin query. `up` is omitted
 * because Prometheus generates it.
 */
const MIXIN_METRICS = [
  "etcd_disk_backend_commit_duration_seconds_bucket le",
  "etcd_disk_wal_fsync_duration_seconds_bucket le",
  "etcd_mvcc_db_total_size_in_bytes",
  "etcd_mvcc_db_total_size_in_use_in_bytes",
  "etcd_network_client_grpc_received_bytes_total",
  "etcd_network_client_grpc_sent_bytes_total",
  "etcd_network_peer_received_bytes_total",
  "etcd_network_peer_round_trip_time_seconds_bucket le",
  "etcd_network_peer_sent_bytes_total",
  "etcd_network_peer_sent_failures_total",
  "etcd_server_has_leader",
  "etcd_server_leader_changes_seen_total",
  "etcd_server_proposals_failed_total",
  "etcd_server_quota_backend_bytes",
  "grpc_server_handled_total grpc_code grpc_method grpc_service grpc_type",
  "grpc_server_handling_seconds_bucket le",
  "grpc_server_started_total grpc_method grpc_service grpc_type",
  "process_resident_memory_bytes",
];

/** etcd metrics that the compatibility reference lists as not exported. */
const ABSENT = [
  ...readSource("docs/reference/etcd-compatibility.md").matchAll(
    /^\| `(\w+_seconds)_bucket` +\|/gm,
  ),
]
  .map(([, name]) => `${name}_bucket le`);

/** Parses Prometheus text into values by metric and labels. Throws on a malformed line. */
function parse(text: string): Map<string, number> {
  const values = new Map<string, number>();
  let name = "";
  for (const line of text.trimEnd().split(/\n+/)) {
    const head = /^# (HELP|TYPE) ([a-z_][a-z0-9_]*) (.+)$/.exec(line);
    if (head !== null) {
      name = head[2]!;
      if (head[1] === "TYPE") assert.match(head[3]!, /^(counter|gauge|histogram)$/);
      continue;
    }
    const sample = /^([a-z0-9_]+)(\{(?:[a-z_]+="[^"\\]*",?)+\})? (-?[0-9.e+-]+)$/.exec(line);
    assert.ok(sample !== null && sample[1]!.startsWith(name), line);
    const key = `${sample[1]}${sample[2] ?? ""}`;
    assert.ok(!values.has(key), `duplicate sample ${key}`);
    values.set(key, Number(sample[3]));
  }
  return values;
}

const counted = {
  "node.leaderChanges": 2,
  "transport.bytesSent": 10,
  "transport.snapshotBytesSent": 5,
  "transport.bytesReceived": 1,
  "transport.droppedUnreachable": 0,
  "certificates.peerDaysLeft": 30,
  "node.diskPercentLeft": 7,
};

test("every metric in etcd's dashboard and alerts is exported or documented as absent", async () => {
  const durations = new Histogram();
  for (const seconds of [0.0005, 0.003, 0.0031, 100]) durations.observe(seconds);
  const options = {
    counters: () => counted,
    durations: () => ({
      etcd_disk_wal_fsync_duration_seconds: durations,
      etcd_disk_backend_commit_duration_seconds: new Histogram(),
    }),
  };
  await withServer(async ({ address, client }) => {
    await client.put("a", "1");
    await client.put("a", "2");
    await assert.rejects(client.get(""), { code: "INVALID_ARGUMENT" });
    const response = await fetch(`http://${address}/metrics`);
    assert.match(response.headers.get("content-type")!, /^text\/plain; version=0\.0\.4/);
    const values = parse(await response.text());
    const names = new Set([...values.keys()].map((key) => {
      const labels = [...key.matchAll(/([a-z_]+)="/g)].map(([, label]) => label);
      return [key.split("{")[0], ...labels].join(" ");
    }));
    assert.deepEqual(MIXIN_METRICS.filter((name) => !names.has(name)), ABSENT);
    // Dashboards compute open streams as started minus handled, so both series must exist.
    for (const service of ["Watch", "Lease"]) {
      const method = service === "Watch" ? "Watch" : "LeaseKeepAlive";
      const labels = `grpc_method="${method}",grpc_service="etcdserverpb.${service}"`;
      const type = 'grpc_type="bidi_stream"';
      assert.equal(values.get(`grpc_server_started_total{${labels},${type}}`), 0);
      assert.equal(values.get(`grpc_server_handled_total{grpc_code="OK",${labels},${type}}`), 0);
    }
    const labels = 'grpc_service="etcdserverpb.KV",grpc_type="unary"';
    const expected = {
      [`grpc_server_started_total{grpc_method="Put",${labels}}`]: 2,
      [`grpc_server_handled_total{grpc_code="OK",grpc_method="Put",${labels}}`]: 2,
      [`grpc_server_handled_total{grpc_code="InvalidArgument",grpc_method="Range",${labels}}`]: 1,
      "etcd_debugging_mvcc_current_revision": 3,
      "etcd_network_peer_sent_bytes_total": 15,
      "flaredb_transport_snapshot_sent_bytes_total": 5,
      "flaredb_certificates_peer_left_seconds": 30 * 86_400,
      "flaredb_node_disk_percent_left": 7,
      'etcd_disk_wal_fsync_duration_seconds_bucket{le="0.002"}': 1,
      'etcd_disk_wal_fsync_duration_seconds_bucket{le="0.004"}': 3,
      'etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"}': 4,
      "etcd_disk_wal_fsync_duration_seconds_count": 4,
    };
    for (const [key, value] of Object.entries(expected)) assert.equal(values.get(key), value, key);
  }, options);
});

test("the output passes promtool check metrics", {
  skip: hasProgram("promtool") ? false : "promtool is not installed",
}, () =>
  withServer(async ({ address }) => {
    const input = await (await fetch(`http://${address}/metrics`)).text();
    const options = { input, encoding: "utf8" } as const;
    const { status, stdout, stderr } = spawnSync("promtool", ["check", "metrics"], options);
    assert.deepEqual([status, stdout, stderr], [0, "", ""]);
  }, { counters: () => counted }));

test("latestMedian reflects only recent durations", () => {
  const durations = new Histogram();
  const observe = (times: number, seconds: number): void => {
    for (let time = 0; time < times; time++) durations.observe(seconds);
  };
  observe(99, 0.001);
  assert.equal(durations.latestMedian, undefined);
  // An outlier, as after a machine pause.
  observe(1, 600);
  assert.equal(durations.latestMedian, 0.001);
  observe(10_000, 0.001);
  observe(60, 0.1);
  assert.equal(durations.latestMedian, 0.1);
});
