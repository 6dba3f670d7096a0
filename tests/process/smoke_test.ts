/** The only test with real processes that `deno task test` runs by default. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { type EtcdClient, EtcdError } from "../../src/server/etcd/mod.ts";
import {
  allocateMembers,
  flaredbArguments,
  ProcessCluster,
  withClient,
} from "../harness/process_cluster.ts";
import { smokeTest } from "../harness/tiers.ts";
import { until } from "../harness/wait.ts";
import { withSandbox } from "./support.ts";

/** Repeats an idempotent call, because a busy machine can cause an election at any time. */
function untilServed<T>(
  cluster: ProcessCluster,
  endpoint: string,
  call: (client: EtcdClient) => Promise<T>,
): Promise<T> {
  let failure: unknown;
  return until(() => `a response from ${endpoint}: ${failure}\n${cluster.transcripts()}`, () => {
    cluster.checkRunning();
    return withClient([endpoint], call).catch((error) => {
      if (!(error instanceof EtcdError)) throw error;
      failure = error;
      return undefined;
    });
  });
}

smokeTest(
  "three processes keep their writes when the leader is killed and restarted",
  () =>
    withSandbox(async (sandbox) => {
      const members = await allocateMembers(sandbox.directory, 3);
      const cluster = new ProcessCluster(
        members,
        (member) => sandbox.flaredb(flaredbArguments(member, members)),
      );
      const put = (key: string, value: string) =>
        untilServed(cluster, cluster.endpoints[0], (client) => client.put(key, value));

      await put("key-1", "before");
      // A member that is still bootstrapping cannot vote, so the others could not replace the leader.
      for (const endpoint of cluster.endpoints) {
        await untilServed(cluster, endpoint, (client) => client.get("key-1"));
      }
      const killed = await cluster.kill(await cluster.leader());
      await put("key-2", "after");
      cluster.run(killed);

      for (const { client: endpoint } of members) {
        const { kvs } = await untilServed(
          cluster,
          endpoint,
          (client) => client.get("key-", { prefix: true }),
        );
        assert.deepEqual(kvs.map(({ value }) => Buffer.from(value).toString()), [
          "before",
          "after",
        ]);
      }
    }),
);
