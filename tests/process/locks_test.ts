/** `flaredb lock` and `elect` on real processes, while members are killed. */

import assert from "node:assert/strict";
import process from "node:process";
import { EtcdClient } from "../../src/server/etcd/mod.ts";
import { fullTest } from "../harness/tiers.ts";
import { withSandbox } from "./support.ts";
import { killPid } from "../harness/process.ts";
import { until } from "../harness/wait.ts";

fullTest(
  "locks and elections stay mutually exclusive when the Raft leader is killed",
  () =>
    withSandbox(async (sandbox) => {
      const dev = await sandbox.dev();
      const endpoints = dev.nodes.map(({ client }) => client);
      const all = ["--endpoints", endpoints.join(","), "--ttl", "60"];
      const client = new EtcdClient({ endpoints, timeoutMs: 30_000 });
      const untilQueued = (prefix: string, count: number) =>
        until(`${count} keys below ${prefix}`, async () => {
          return (await client.get(prefix, { prefix: true })).count === count;
        });
      const holder = sandbox.flaredb(["lock", "m", ...all, "--json"]);
      await until("the lock", () => holder.lines.length === 1);
      const script =
        "console.log(process.env.ETCD_LOCK_KEY, process.env.ETCD_LOCK_REV); process.exit(7)";
      const command = [
        process.execPath,
        process.versions.deno === undefined ? "-e" : "eval",
        script,
      ];
      const waiter = sandbox.flaredb(["lock", "m", ...all, "--", ...command]);
      const leader = sandbox.flaredb(["elect", "e", "first", ...all]);
      await until("a leader", () => leader.lines.length === 2);
      const next = sandbox.flaredb(["elect", "e", "second", ...all]);
      await untilQueued("m/", 2);
      await untilQueued("e/", 2);
      killPid(dev.nodes.find(({ id }) => id === dev.leader)!.pid);
      await untilQueued("m/", 2);
      assert.deepEqual([waiter.lines, next.lines], [[], []]);
      for (const owner of [holder, leader]) {
        owner.kill("SIGINT");
        assert.equal(await owner.exitCode(), 0, owner.transcript());
      }
      assert.equal(await waiter.exitCode(), 7, waiter.transcript());
      assert.match(waiter.standardOutput, /^m\/[0-9a-f]+ \d+\n$/);
      await until("the next leader", () => next.lines[1] === "second");
      next.kill("SIGTERM");
      assert.equal(await next.exitCode(), 0, next.transcript());
      assert.deepEqual(await client.leases(), []);
      client.close();
    }),
);
