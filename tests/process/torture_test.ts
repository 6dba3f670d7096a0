/**
 * Short torture run: checks client histories of three processes behind the fault proxy for
 * linearizability, and verifies that the checker detects a stale read.
 */
import assert from "node:assert/strict";
import { TortureCluster } from "../harness/torture/cluster.ts";
import { untilAllServe } from "../harness/torture/convergence.ts";
import { FAULT_KINDS, held } from "../harness/torture/faults.ts";
import { GET, type KeyInput } from "../harness/torture/model.ts";
import { perform, readVersion } from "../harness/torture/operation.ts";
import { Recorder } from "../harness/torture/recorder.ts";
import { torture } from "../harness/torture/run.ts";
import { tortureSql } from "../harness/torture/sql/run.ts";
import { EtcdClient } from "../../src/server/etcd/mod.ts";
import { fullTest } from "../harness/tiers.ts";
import { withSandbox } from "./support.ts";
import { TIMEOUT_MS, until } from "../harness/wait.ts";

const LONG = { timeout: 300_000 };

fullTest(
  "three processes under partitions, delays, cuts, pauses and kills stay linearizable",
  LONG,
  async () => {
    const report = await torture({ seed: 5, seconds: 30, roundSeconds: 30, clients: 10, keys: 6 });
    assert.ok(report.answered > 50, `only ${report.answered} operations completed`);
    assert.ok(report.elections > 1, `only ${report.elections} elections`);
    assert.ok(report.leaseRenewals > 0, "no lease was renewed");
    assert.ok(report.snapshotsToNew > 0, "no snapshots");
    assert.ok(report.readRoundsPipelined > 0, "no pipelined ReadIndex rounds");
    for (const kind of FAULT_KINDS) assert.ok(report.faults[kind] > 0, `no ${kind}`);
  },
);

fullTest("SQL transactions on three processes stay strictly serializable", LONG, async () => {
  let [committed, observed, snapshots] = [0, 0, 0];
  // A busy machine completes few operations between the faults, and may need another run.
  for (let run = 0; committed <= 50 || observed <= 10 || snapshots === 0; run++) {
    assert.ok(run < 3, `only ${committed} commits, ${observed} reads and ${snapshots} snapshots`);
    const report = await tortureSql({ seed: 5, seconds: 20, roundSeconds: 20, clients: 10 });
    assert.ok(report.elections > 1, `only ${report.elections} elections`);
    for (const kind of FAULT_KINDS) assert.ok(report.faults[kind] > 0, `no ${kind}`);
    committed += report.responses.committed;
    observed += report.responses.observed;
    snapshots += report.snapshots;
  }
});

fullTest(
  "the checker detects a stale serializable read from a partitioned member",
  LONG,
  () =>
    withSandbox(async ({ directory }) => {
      const cluster = await TortureCluster.start(directory, 3);
      const { endpoints, network, ids } = cluster;
      const client = new EtcdClient({ endpoints });
      try {
        await untilAllServe({ endpoints, timeoutMs: TIMEOUT_MS, check: () => cluster.check() });
        const recorder = new Recorder();
        const request = async (
          input: KeyInput,
          id: number,
          serializable: boolean,
        ): Promise<number> => {
          const open = recorder.call(id, input);
          const call = { endpoint: endpoints[id - 1], timeoutMs: 5_000, serializable };
          const response = await perform(client, input, call);
          recorder.completed(open, response);
          return response.output.value;
        };
        const put = (value: number): KeyInput => ({
          key: "k",
          then: { type: "put", value },
          else: GET,
        });
        const get: KeyInput = { key: "k", then: GET, else: GET };
        const { leader } = cluster;
        const stale = ids.find((id) => id !== leader)!;

        await request(put(1), leader, false);
        await until(
          "the value on the follower",
          async () => await request(get, stale, false) === 1,
        );
        const others = ids.filter((id) => id !== stale);
        network.apply(others.flatMap((id) => [held(id, stale), held(stale, id)]));
        await request(put(2), leader, false);
        await assert.rejects(
          client.get("k", { endpoint: endpoints[stale - 1], timeoutMs: 500 }),
          { name: "EtcdError" },
        );
        const problem = async (): Promise<string | undefined> =>
          (await recorder.check((key, revision) => readVersion(client, key, revision))).problem;
        assert.equal(await problem(), undefined);

        assert.equal(await request(get, stale, true), 1);
        assert.equal(await problem(), "the history of key k is not linearizable");
      } finally {
        client.close();
        await cluster.close();
      }
    }),
);
