/** Tests the metrics and warnings of `open`. */
import assert from "node:assert/strict";
import { chmodSync } from "node:fs";
import process from "node:process";
import { Gauge, type OpenMetricsContentType, Registry } from "prom-client";
import { CertificateFiles } from "../../../mod.ts";
import { SILENT_LOGGER } from "../../../src/raft/mod.ts";
import { until } from "../../harness/wait.ts";
import { createCertificates, LONG } from "./support.ts";
import { withLoopbackCluster } from "../../harness/loopback_cluster.ts";
import { integrationTest } from "../../harness/tiers.ts";

async function sample(registry: Pick<Registry, "metrics">, name: string, id: number) {
  const series = `${name}{raft_cluster="shop",raft_node="${id}"} `;
  const line = (await registry.metrics()).split("\n").find((line) => line.startsWith(series));
  return line === undefined ? undefined : Number(line.slice(series.length));
}

integrationTest(
  "nodes share a registry, and their metrics are current until they stop",
  () =>
    withLoopbackCluster({ initial: [1, 2] }, async ({ start }) => {
      const metrics = new Registry();
      new Gauge({ name: "orders", help: "Orders.", registers: [metrics] });
      const first = await start(1, { metrics });
      assert.equal(await sample(metrics, "etcd_server_has_leader", 1), 0);
      const second = await start(2, { metrics });
      const { index } = await first.propose(Uint8Array.of(1), LONG);
      metrics.resetMetrics();
      assert.equal(await sample(metrics, "etcd_server_has_leader", 1), 1);
      assert.ok((await sample(metrics, "etcd_server_proposals_applied_total", 1))! >= index);
      for (
        const name of [
          "etcd_server_leader_changes_seen_total",
          "etcd_disk_wal_fsync_duration_seconds_count",
          "etcd_network_peer_sent_bytes_total",
          "flaredb_log_entries",
          "flaredb_node_disk_percent_left",
        ]
      ) assert.ok((await sample(metrics, name, 1))! > 0, name);
      await first.stop();
      assert.equal(await sample(metrics, "etcd_server_is_learner", 1), undefined);
      assert.equal(await sample(metrics, "etcd_server_is_learner", 2), 0);
      await second.stop();
      assert.deepEqual(metrics.getMetricsAsArray().map(({ name }) => name), ["orders"]);
    }),
);

integrationTest(
  "counters keep their names in an OpenMetrics registry, also after a restart",
  () =>
    withLoopbackCluster({}, async ({ start }) => {
      const metrics = new Registry<OpenMetricsContentType>();
      metrics.setContentType(Registry.OPENMETRICS_CONTENT_TYPE);
      for (let run = 0; run < 2; run++) {
        const node = await start(1, { metrics });
        await node.read(LONG);
        assert.equal(await sample(metrics, "etcd_server_leader_changes_seen_total", 1), 1);
        await node.stop();
        assert.deepEqual(metrics.getMetricsAsArray(), []);
      }
    }),
);

integrationTest(
  "open() rejects invalid monitoring options and leaves the registry unchanged",
  () =>
    withLoopbackCluster({}, async ({ start }) => {
      await assert.rejects(start(1, { metrics: true as never }), /must be a prom-client Registry/);
      await assert.rejects(start(1, { admin: { address: "a:1" } as never }), /result of adminPort/);
      const metrics = new Registry();
      new Gauge({ name: "flaredb_log_entries", help: "Taken.", registers: [metrics] });
      await assert.rejects(start(1, { metrics }), /already contains flaredb_log_entries/);
      assert.equal(metrics.getMetricsAsArray().length, 1);
      await start(1);
    }),
);

integrationTest(
  "open() warns about exposed files and expiring certificates",
  () =>
    withLoopbackCluster({}, async ({ start, directory }) => {
      const files = await createCertificates(directory, 3);
      for (const path of [directory, files.privateKey]) chmodSync(path, 0o755);
      const certificates = new CertificateFiles(files);
      certificates.close();
      let log = "";
      const logger = { ...SILENT_LOGGER, warn: (text: string) => log += `${text}\n` };
      await start(1, { data: directory, tls: { certificates }, logger });
      assert.ok(log.includes(`${directory} is accessible to all local users`), log);
      assert.match(log, /node-1\.key is accessible to all local users/);
      assert.match(log, /certificate of the peer port or its CA expires/);
    }),
);

integrationTest(
  "open() without a logger emits a process warning on a faulty runtime",
  () =>
    withLoopbackCluster({}, async ({ start }) => {
      const warnings: string[] = [];
      const listener = (warning: Error) => warnings.push(String(warning));
      const versions = Object.getOwnPropertyDescriptor(process, "versions")!;
      const value = { ...process.versions, deno: "2.9.5" };
      Object.defineProperty(process, "versions", { value, configurable: true });
      process.on("warning", listener);
      try {
        await start(1, { admin: undefined });
        await until(
          "the warning is emitted",
          () => warnings.some((text) => text.startsWith("FlareDBWarning: Deno 2.9.5 can abort")),
        );
      } finally {
        process.off("warning", listener);
        Object.defineProperty(process, "versions", versions);
      }
    }),
);
