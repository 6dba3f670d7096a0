/** `/metrics`, in the text format of Prometheus. */

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { Histogram } from "../../../../src/base/histogram.ts";
import { memberIdOf } from "../../../../src/server/etcd/mod.ts";
import { MEMBER } from "../../../../src/server/kv/mod.ts";
import { hasProgram } from "../../../process/support.ts";
import { until } from "../../../harness/wait.ts";
import { withUsers } from "../users.ts";
import { withServer } from "../support.ts";
import { integrationTest } from "../../../harness/tiers.ts";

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
  "etcd_network_peer_received_bytes_total From",
  "etcd_network_peer_round_trip_time_seconds_bucket To le",
  "etcd_network_peer_sent_bytes_total To",
  "etcd_network_peer_sent_failures_total To",
  "etcd_server_has_leader",
  "etcd_server_leader_changes_seen_total",
  "etcd_server_proposals_failed_total",
  "etcd_server_quota_backend_bytes",
  "grpc_server_handled_total grpc_code grpc_method grpc_service grpc_type",
  "grpc_server_handling_seconds_bucket grpc_method grpc_service grpc_type le",
  "grpc_server_started_total grpc_method grpc_service grpc_type",
  "process_resident_memory_bytes",
];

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
    const sample = /^([a-z0-9_]+)(\{(?:[A-Za-z_]+="[^"\\]*",?)+\})? (-?[0-9.e+-]+)$/.exec(line);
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

test("every metric in etcd's dashboard and alerts is exported", async () => {
  const durations = new Histogram();
  for (const seconds of [0.0005, 0.003, 0.0031, 100]) durations.observe(seconds);
  const options = {
    counters: () => counted,
    peers: () => [{
      ...{ nodeId: 1, isActive: true, roundTrips: durations },
      ...{ sentBytes: 15, receivedBytes: 1, sendFailures: 0, disconnects: 0 },
    }],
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
      const labels = [...key.matchAll(/([A-Za-z_]+)="/g)].map(([, label]) => label);
      return [key.split("{")[0], ...labels].join(" ");
    }));
    assert.deepEqual(MIXIN_METRICS.filter((name) => !names.has(name)), []);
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
      [`etcd_network_peer_sent_bytes_total{To="${memberIdOf("test", 1).toString(16)}"}`]: 15,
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

const scrape = async (address: string) => await (await fetch(`http://${address}/metrics`)).text();

async function assertMetrics(address: string, expected: Record<string, number>): Promise<void> {
  const values = parse(await scrape(address));
  const found = Object.keys(expected).map((key) => [key, values.get(key)]);
  assert.deepEqual(Object.fromEntries(found), expected);
}

test("keys, operations, leases and watches are counted", () =>
  withServer(async ({ address, client }) => {
    for (const key of ["a", "a", "b", "c"]) await client.put(key, "1");
    await client.delete("b");
    await client.get("a");
    const post = async (path: string, body = "{}") =>
      await (await fetch(`http://${address}/v3/${path}`, { method: "POST", body })).text();
    await post("kv/txn");
    for (const id of [1, 2]) await post("lease/grant", `{"ID":${id},"TTL":600}`);
    await post("lease/keepalive", '{"ID":1}');
    await post("lease/revoke", '{"ID":1}');
    await post("maintenance/defragment");
    const watch = client.watch("a");
    await watch.created;
    await assertMetrics(address, {
      etcd_debugging_mvcc_keys_total: 2,
      etcd_mvcc_put_total: 4,
      etcd_mvcc_delete_total: 1,
      etcd_mvcc_range_total: 1,
      etcd_mvcc_txn_total: 1,
      etcd_debugging_lease_granted_total: 2,
      etcd_debugging_lease_renewed_total: 1,
      etcd_debugging_lease_revoked_total: 1,
      etcd_debugging_mvcc_watch_stream_total: 1,
      etcd_debugging_mvcc_watcher_total: 1,
      etcd_debugging_mvcc_slow_watcher_total: 0,
      etcd_disk_backend_defrag_duration_seconds_count: 1,
      etcd_disk_defrag_inflight: 0,
      'etcd_server_request_duration_seconds_count{success="true",type="Put"}': 4,
      'etcd_server_request_duration_seconds_count{success="true",type="ReadonlyTxn"}': 1,
    });
    watch.end();
    const text = await scrape(address);
    for (const name of ["server_proposals_applied_total", "debugging_mvcc_keys_total"]) {
      assert.ok(text.includes(`# TYPE etcd_${name} gauge`), name);
    }
  }));

test("slow watchers and slow applies are counted", () =>
  withServer(async ({ address, store }) => {
    const request = { key: Uint8Array.of(97), rangeEnd: new Uint8Array(), startRevision: 1 };
    const filters = { prevKv: false, noPut: false, noDelete: false };
    store.as(MEMBER).watch({ ...request, ...filters }, { isFull: true, take() {}, compacted() {} });
    store.onLeaseChange = () => {
      for (const end = performance.now() + 101; performance.now() < end;);
    };
    await (await fetch(`http://${address}/v3/lease/grant`, { method: "POST", body: "{}" })).text();
    await assertMetrics(address, {
      etcd_debugging_mvcc_slow_watcher_total: 1,
      etcd_server_slow_apply_total: 1,
    });
  }));

test("a disabled quota is reported as the negative value that was set", () =>
  withServer(async ({ address, client }) => {
    await assertMetrics(address, { etcd_server_quota_backend_bytes: -1 });
    assert.equal((await client.status()).dbSizeQuotaBytes, -1);
  }, { quotaBackendBytes: -1 }));

test("JSON calls count as gRPC calls", () =>
  withUsers({}, async ({ address, logIn }) => {
    const token = logIn("root");
    const post = (path: string, body: string, authorization = token) =>
      fetch(`http://${address}/v3/${path}`, { method: "POST", body, headers: { authorization } });
    await (await post("kv/put", '{"key":"YQ=="}')).text();
    await (await post("kv/put", '{"key":"YQ==","lease":7}')).text();
    await (await post("kv/put", '{"key":"YQ=="}', "expired")).text();
    const put = 'grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"';
    const watch = await post("watch", '{"create_request":{"key":"YQ=="}}');
    await assertMetrics(address, {
      [`grpc_server_started_total{${put}}`]: 3,
      [`grpc_server_handled_total{grpc_code="OK",${put}}`]: 1,
      [`grpc_server_handled_total{grpc_code="NotFound",${put}}`]: 1,
      [`grpc_server_handled_total{grpc_code="Unauthenticated",${put}}`]: 1,
      etcd_debugging_mvcc_watch_stream_total: 1,
    });
    await watch.body!.cancel();
    const cancelled = 'grpc_code="Canceled",grpc_method="Watch"';
    await until("the watch has ended", async () => (await scrape(address)).includes(cancelled));
  }));

integrationTest("the output passes promtool check metrics", {
  skip: hasProgram("promtool") ? false : "promtool is not installed",
}, () =>
  withServer(async ({ address }) => {
    const input = await (await fetch(`http://${address}/metrics`)).text();
    const options = { input, encoding: "utf8" } as const;
    const { stdout, stderr } = spawnSync("promtool", ["check", "metrics"], options);
    // Some of etcd's own names and types break the convention for `_total`.
    const problems = (stdout + stderr).replace(/^etcd_\w+ .*"_total" suffix\n/gm, "");
    assert.equal(problems, "");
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
