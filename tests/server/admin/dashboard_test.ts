/** Tests the dashboard on the admin port of embedded nodes. */
import assert from "node:assert/strict";
import { get } from "node:http";
import { openMultiRegion } from "../../../mod.ts";
import { adminPort } from "../../../src/server/api/admin.ts";
import type { ServiceReport } from "../../../src/server/dashboard/service_report.ts";
import { withLoopbackCluster } from "../../harness/loopback_cluster.ts";
import { fullTest } from "../../harness/tiers.ts";
import { until } from "../../harness/wait.ts";

const SLOW = { timeout: 120_000 };

fullTest(
  "the admin dashboard is read-only and refuses unknown host names",
  SLOW,
  () =>
    withLoopbackCluster({}, async ({ start, admin }) => {
      await start(1);
      assert.match(await (await fetch(`http://${admin(1)}/`)).text(), /^<!doctype html>/);
      for (const path of ["/", "/ui/members"]) {
        const statusOf = (options: object) =>
          new Promise((resolve, reject) => {
            get(
              `http://${admin(1)}${path}`,
              { agent: false, ...options },
              (response) => resolve(response.resume().statusCode),
            ).on("error", reject);
          });
        assert.equal(await statusOf({ method: "POST" }), 405);
        assert.match(String(await statusOf({ headers: { host: "other.example" } })), /^4/);
      }
    }),
);

fullTest(
  "the admin dashboard reports lag, a stopped member and a lost quorum",
  SLOW,
  () =>
    withLoopbackCluster({ initial: [1, 2, 3] }, async (cluster) => {
      const reportOf = async (id: number): Promise<ServiceReport> =>
        (await (await fetch(`http://${cluster.admin(id)}/ui/members`)).json()).service;
      await Promise.all([1, 2, 3].map((id) => cluster.start(id)));
      await until("no lag and no problems", async () => {
        const { members, problems } = await reportOf(await cluster.leader());
        return members.filter(({ lag }) => lag === 0).length === 3 && problems.length === 0;
      });
      await cluster.stop(3);
      await until(
        "the stopped member",
        async () =>
          (await reportOf(await cluster.leader())).problems.includes("node-3 is unreachable"),
      );
      await cluster.stop(2);
      await until("the lost quorum", async () => {
        const { raft, members } = await reportOf(1);
        return raft?.leaderNodeId === 0 &&
          members.map(({ role }) => role).join() === "voter,unreachable,unreachable";
      });
    }),
);

fullTest(
  "the admin dashboard of a multi-region node counts regions",
  SLOW,
  () =>
    withLoopbackCluster({}, async (cluster) => {
      await cluster.adopt(
        openMultiRegion({
          ...cluster.placement(1),
          admin: adminPort({ address: cluster.admin(1) }),
          machine: () => ({ apply() {}, snapshot: () => new Uint8Array(), restore() {} }),
        }),
      );
      const { clusterId, service } = await (await fetch(`http://${cluster.admin(1)}/ui/members`))
        .json();
      assert.equal(clusterId, "shop");
      assert.equal(service.raft, undefined);
      assert.deepEqual(service.regions, { regions: 0, leaders: 0, leaderless: 0 });
    }),
);
