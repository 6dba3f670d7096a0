/** Recovery from permanent quorum loss, on real processes. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { fullTest } from "../harness/tiers.ts";
import { assertHolds, Nodes, Writer } from "./nodes.ts";
import { withSandbox } from "./support.ts";
import { until } from "../harness/wait.ts";

fullTest(
  "a cluster is recovered from one of three members and rejects the old members",
  () =>
    withSandbox(async (sandbox) => {
      const nodes = await Nodes.start(sandbox, 3);
      const members = nodes.listing([...nodes.running.values()]);
      const writer = new Writer(nodes);
      await writer.more(100);
      // Recover from the leader, which has every acknowledged write.
      const leader = await nodes.leader();
      await writer.stop();
      const [destroyed, returning] = [1, 2, 3].filter((id) => id !== leader);
      await nodes.lose(destroyed);
      const old = await nodes.kill(returning);
      const [endpoint] = nodes.endpoints;
      const unhealthy = await sandbox.run(["doctor", endpoint]);
      assert.equal(unhealthy.code, 1, unhealthy.stderr);
      assert.match(unhealthy.stdout, /^! Only 1 of 3 voters respond: .*`flaredb recover`/);
      assert.match(unhealthy.stdout, new RegExp(`^! Member ${destroyed} does not respond: `, "m"));
      const survivor = await nodes.kill(leader);

      const dryRun = await sandbox.run(["recover", survivor.data]);
      assert.equal(dryRun.code, 1);
      assert.match(dryRun.stdout, /^Missing: every write after index \d+/m);
      assert.match(dryRun.stderr, /no changes were made/);
      const data = join(sandbox.directory, "recovered");
      const recovered = await sandbox.run(["recover", survivor.data, "--data-dir", data, "--yes"]);
      assert.equal(recovered.code, 0, recovered.stderr);

      // Restart with the original flags and the recovered data directory.
      const first = nodes.run({ ...survivor, data }, members);
      await nodes.votersAre([leader]);
      await assertHolds(first, writer.acknowledged);
      for (const id of [4, 5]) {
        const place = nodes.allocate(id);
        assert.equal((await nodes.member("add", place.peer)).nodeId, id);
        nodes.join(place);
      }
      await nodes.votersAre([leader, 4, 5]);

      const { process } = nodes.run(old, members);
      nodes.running.delete(returning);
      const rejection = new RegExp(
        `node ID ${returning} belongs to another cluster named "${nodes.clusterId}"`,
      );
      await until(
        () => `the rejection\n${process.transcript()}\n${nodes.transcripts()}`,
        () => rejection.test(first.process.standardError),
      );
      for (const node of nodes.running.values()) await assertHolds(node, writer.acknowledged);
      await nodes.votersAre([leader, 4, 5]);
      const healthy = await sandbox.run(["doctor", endpoint]);
      // Ignore findings about the test host's disk speed and free space.
      assert.doesNotMatch(
        healthy.stdout + healthy.stderr,
        /voters|respond|vote|lags|versions|clock/i,
      );
    }),
);
