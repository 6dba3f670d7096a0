/** A rolling upgrade of an embedded service under load, with real processes. */
import assert from "node:assert/strict";
import { execPath, versions as runtime } from "node:process";
import { fileURLToPath } from "node:url";
import { allocateMembers, ProcessCluster } from "../harness/process_cluster.ts";
import { printed, type TestProcess } from "../harness/process.ts";
import { fullTest } from "../harness/tiers.ts";
import { until } from "../harness/wait.ts";
import { withSandbox } from "./support.ts";

const SERVICE = fileURLToPath(new URL("./upgrade_service.ts", import.meta.url));
const RUN = runtime.deno === undefined ? [] : ["run", "--quiet", "-A"];

fullTest(
  "a rolling upgrade under load survives a rollback and a member that is down",
  () =>
    withSandbox(async (sandbox) => {
      const configs = await allocateMembers(sandbox.directory, 3);
      const members = Object.fromEntries(configs.map(({ id, peer }) => [id, peer]));
      const started: TestProcess[] = [];
      const cluster = new ProcessCluster(configs, (member, [version = "1"]) => {
        const options = JSON.stringify({ ...member, members, version: Number(version) });
        started.push(sandbox.spawn(execPath, [...RUN, SERVICE, options]));
        return started.at(-1)!;
      });
      const prints = (id: number, prefix: string, count = 1) =>
        until(() => `${prefix} from ${id}\n${cluster.transcripts().slice(-4_000)}`, () => {
          cluster.checkRunning();
          return printed(cluster.running.get(id)!.process, prefix).length >= count;
        });
      const deploy = async (id: number, version: number) => {
        cluster.checkRunning();
        if (cluster.running.has(id)) await cluster.kill(id, "SIGTERM");
        cluster.run(configs[id - 1], [`${version}`]);
        await prints(id, "acknowledged add", 50);
      };
      const versions = async () =>
        (await cluster.statuses()).map((status) => status?.clusterAppVersion).join();

      for (const id of [1, 2, 3]) await prints(id, "acknowledged add", 50);
      for (const id of [1, 2]) await deploy(id, 2);
      await prints(2, "rejected tag");
      for (const id of [2, 1]) await deploy(id, 1);
      assert.equal(await versions(), "1,1,1");

      for (const id of [1, 2]) await deploy(id, 2);
      await cluster.kill(3);
      // 200 rejections take at least two election timeouts, in which the version must not rise.
      const rejections = printed(cluster.running.get(1)!.process, "rejected tag").length;
      await prints(1, "rejected tag", rejections + 200);
      assert.equal(await versions(), "1,1");
      const { stdout } = await sandbox.run(["status", "--endpoints", configs[0].client]);
      assert.match(stdout, /APP VERSION[^]* 2 \(cluster 1\)/);
      assert.match(stdout, /ROLLBACK LIMIT +UPGRADE BLOCKERS[^]*\(cluster 1\) +1 .* 3 is \w+/);

      await deploy(3, 2);
      for (const id of [1, 2, 3]) {
        const tags = printed(cluster.running.get(id)!.process, "acknowledged tag").length;
        await prints(id, "acknowledged tag", tags + 20);
      }
      assert.equal(await versions(), "2,2,2");

      for (const response of ["idle", "state "]) {
        for (const process of cluster.processes) process.writeLine("");
        for (const id of [1, 2, 3]) await prints(id, response);
      }
      const states = cluster.processes.map((process) => printed(process, "state ")[0]);
      assert.equal(new Set(states).size, 1);
      const rows: { key: string; price: number }[] = JSON.parse(states[0]);
      const keys = new Set(rows.map(({ key }) => key));
      const all = (prefix: string) => started.flatMap((process) => printed(process, prefix));
      assert.deepEqual(all("acknowledged ").filter((key) => !keys.has(key)), []);
      assert.deepEqual(all("rejected ").filter((key) => keys.has(key)), []);
      assert.deepEqual(new Set(rows.map(({ price }) => price)), new Set([0, 10, 20]));
    }),
);
