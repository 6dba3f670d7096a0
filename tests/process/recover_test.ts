/** The way back from a lost quorum, with real processes: a new cluster begins with what one member has. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { fullTest } from "../harness/tiers.ts";
import { assertHolds, listOf, Nodes, Writer } from "./nodes.ts";
import { until, withSandbox } from "./support.ts";

fullTest(
  "a cluster that lost two of three members goes on from the third, and keeps the old ones out",
  () =>
    withSandbox(async (sandbox) => {
      const nodes = await Nodes.start(sandbox, 3);
      const members = listOf([...nodes.running.values()]);
      const writer = new Writer(nodes);
      await writer.more(100);
      // The leader has every write that was acknowledged.
      const leader = await nodes.leader();
      await writer.stop();
      const [destroyed, returning] = [1, 2, 3].filter((id) => id !== leader);
      await nodes.lose(destroyed);
      const old = await nodes.kill(returning);
      const [endpoint] = nodes.endpoints;
      const ill = await sandbox.run(["doctor", endpoint]);
      assert.equal(ill.code, 1, ill.stderr);
      assert.match(ill.stdout, /^! Only 1 of 3 voters respond: .*`flaredb recover`/);
      assert.match(ill.stdout, new RegExp(`^! Member ${destroyed} does not respond: `, "m"));
      const survivor = await nodes.kill(leader);

      const looked = await sandbox.run(["recover", survivor.data]);
      assert.equal(looked.code, 1);
      assert.match(looked.stdout, /^Missing: every write after index \d+/m);
      assert.match(looked.stderr, /nothing was done yet/);
      const data = join(sandbox.folder, "recovered");
      const recovered = await sandbox.run(["recover", survivor.data, "--data", data, "--yes"]);
      assert.equal(recovered.code, 0, recovered.stderr);

      // The same command line as before, but for the folder.
      const first = nodes.run({ ...survivor, data }, ["--members", members]);
      await nodes.votersAre([leader]);
      await assertHolds(first, writer.acknowledged);
      for (const id of [4, 5]) {
        const place = nodes.place(id);
        assert.equal((await nodes.member("add", place.peer)).nodeId, id);
        nodes.join(place);
      }
      await nodes.votersAre([leader, 4, 5]);

      const { process } = nodes.run(old, ["--members", members]);
      nodes.running.delete(returning);
      const refusal = new RegExp(
        `node ${returning} is of another cluster that is called "shop" too`,
      );
      await until(
        () => `the refusal\n${process.transcript()}\n${nodes.transcripts()}`,
        () => refusal.test(first.process.standardError),
      );
      for (const node of nodes.running.values()) await assertHolds(node, writer.acknowledged);
      await nodes.votersAre([leader, 4, 5]);
      const well = await sandbox.run(["doctor", endpoint]);
      // The disk of this machine may be slow or full.
      assert.doesNotMatch(well.stdout + well.stderr, /voters|answer|vote|lags|versions|clocks/i);
    }),
);
