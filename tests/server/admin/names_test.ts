/** Tests that a service with named members shows its operator no IDs and no etcd terms. */
import assert from "node:assert/strict";
import { flaredb, LONG } from "../../embed/open/support.ts";
import { withLoopbackCluster } from "../../harness/loopback_cluster.ts";
import { RecordingLogger } from "../../harness/manual_cluster.ts";
import { until } from "../../harness/wait.ts";
import { integrationTest } from "../../harness/tiers.ts";

integrationTest(
  "logs, errors, status, metrics and member operations use names",
  { timeout: 120_000 },
  () =>
    withLoopbackCluster({ initial: [1, 2, 3] }, async ({ start, admin, peer }) => {
      const logger = new RecordingLogger();
      const members = { a: peer(1), b: peer(2), c: peer(3) };
      const apply = ([fails]: Uint8Array) => assert.ok(!fails);
      const [a, b, c] = await Promise.all(["a", "b", "c"].map((id, at) => {
        const machine = { apply, snapshot: () => new Uint8Array(), restore() {} };
        // A long election timeout keeps the leader in place under load.
        return start(at + 1, { id, members, logger, machine, version: 4, electionTick: 30 });
      }));
      const isDone = (call: Promise<unknown>) => call.then(() => true, () => false);
      await until("the transfer", () => isDone(b.transferLeader("a", LONG)));
      assert.deepEqual([b.status().name, b.status().leaderName], ["b", "a"]);
      await assert.rejects(b.transferLeader("d"), /no member has the name "d"/);
      await assert.rejects(b.rebuild("c", { source: "c", ...LONG }), /cannot rebuild c: /);
      await until("the rebuild", () => isDone(b.rebuild("c", { source: "a", ...LONG })));
      await until(
        "the update",
        () => isDone(b.updateMember({ name: "c", address: peer(3) }, LONG)),
      );

      await assert.rejects(a.propose(Uint8Array.of(1), LONG), { name: "ApplyError" });
      const metrics = await (await fetch(`http://${admin(1)}/metrics`)).text();
      assert.match(metrics, /^flaredb_node_commands_rejected_total 1$/m);
      assert.match(metrics, /^flaredb_proposal_duration_seconds_count [1-9]/m);
      assert.match(metrics, /^flaredb_member_version 4$/m);
      assert.doesNotMatch(metrics, /etcd_(server|cluster)_version/);
      const status = await flaredb("status", "--endpoints", admin(3), "--timeout-ms", "30000");
      assert.match(status.text, new RegExp(`^${admin(3)} +c `, "m"));
      assert.doesNotMatch(status.text, /REVISION|3\.7\./);

      await c.stop();
      await until("the diagnosis", async () => {
        const { text } = await flaredb("doctor", admin(1), "--timeout-ms", "1000");
        return text.includes("Member c does not respond");
      });
      assert.ok(logger.lines.includes("info b: a is leader in term " + b.status().term));
      for (const line of logger.lines) {
        assert.match(line, /^\w+ [abc]: /);
        assert.doesNotMatch(line, /\b(node|peer|region)s? \d/i);
      }
    }),
);
