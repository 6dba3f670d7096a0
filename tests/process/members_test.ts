/**
 * Membership changes on real processes, with `flaredb` and etcdctl: replacing failed nodes under
 * load, and rejecting nodes that were removed or lost their data.
 */
import assert from "node:assert/strict";
import { cpSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { EtcdError, formatMemberId, memberIdOf } from "../../src/server/etcd/mod.ts";
import { fullTest } from "../harness/tiers.ts";
import { assertHolds, CLUSTER, HOST, Nodes, Writer } from "./nodes.ts";
import { hasProgram, withSandbox } from "./support.ts";
import { withClient } from "../harness/process_cluster.ts";
import { until } from "../harness/wait.ts";

const JOIN = "--initial-cluster-state=existing";

fullTest(
  "failed nodes are replaced under load without losing acknowledged writes",
  () =>
    withSandbox(async (sandbox) => {
      const nodes = await Nodes.start(sandbox, 3);
      const writer = new Writer(nodes);
      await writer.more(100);

      const leader = await nodes.leader();
      const [first] = [1, 2, 3].filter((id) => id !== leader);
      await nodes.lose(first);
      const fourth = nodes.allocate(4);
      assert.equal((await nodes.member("replace", `${first}`, fourth.peer)).nodeId, 4);
      nodes.join(fourth);
      await nodes.votersAre([1, 2, 3, 4].filter((id) => id !== first));
      await writer.more(100);

      // Lose the leader next, and replace it with a separate remove and add.
      const second = await nodes.leader();
      await nodes.lose(second);
      await nodes.leader();
      await nodes.member("remove", `${second}`);
      const fifth = nodes.allocate(5);
      assert.equal((await nodes.member("add", fifth.peer)).nodeId, 5);
      nodes.join(fifth);
      const left = [1, 2, 3, 4, 5].filter((id) => id !== first && id !== second);
      await nodes.votersAre(left);
      await writer.more(100);

      // A member that has joined restarts from its data, without the --initial-… flags.
      const again = nodes.running.has(4) ? 4 : 5;
      const { peer, client, data } = await nodes.kill(again);
      nodes.run({ id: again, peer, client, data }, []);
      await writer.more(20);
      await writer.stop();
      assert.deepEqual([...nodes.running.keys()].sort(), left);
      for (const node of nodes.running.values()) {
        await assertHolds(node, writer.acknowledged).catch((error) => {
          throw new Error(`${error.message}\n${nodes.transcripts()}`);
        });
      }
    }),
);

fullTest(
  "a removed node shuts down and cannot rejoin with its ID",
  () =>
    withSandbox(async (sandbox) => {
      const nodes = await Nodes.start(sandbox, 3);
      const leader = await nodes.leader();
      const removed = nodes.running.get(leader)!;
      await nodes.member("remove", `${leader}`);
      assert.equal(await removed.process.exitCode(), 4, removed.process.transcript());
      assert.match(removed.process.standardError, /was removed from the cluster "etcd-/);
      nodes.running.delete(leader);
      await nodes.votersAre([1, 2, 3].filter((id) => id !== leader));

      const again = nodes.run(removed, []);
      nodes.running.delete(leader);
      assert.equal(await again.process.exitCode(), 4, again.process.transcript());
      assert.match(again.process.standardError, /was removed from the cluster "etcd-/);

      rmSync(removed.data, { recursive: true });
      const empty = nodes.join(removed);
      nodes.running.delete(leader);
      assert.equal(await empty.process.exitCode(), 1, empty.process.transcript());
      assert.match(empty.process.standardError, /lists no learner with the name .*member add/);

      // A node that was down during its removal learns of it from its peers.
      const [other] = nodes.running.keys();
      const added = nodes.allocate(4);
      await nodes.member("add", added.peer);
      nodes.join(added);
      await nodes.votersAre([...nodes.running.keys()].sort());
      const down = await nodes.kill(other);
      await nodes.member("remove", `${other}`);
      const late = nodes.run(down, []);
      nodes.running.delete(other);
      assert.equal(await late.process.exitCode(), 4, late.process.transcript());
      assert.match(late.process.standardError, /was removed from the cluster "etcd-/);
    }),
);

fullTest(
  "a voter that lost its data exits with 4 and suggests member replace",
  () =>
    withSandbox(async (sandbox) => {
      const nodes = await Nodes.start(sandbox, 3);
      const leader = await nodes.leader();
      const [id] = [1, 2, 3].filter((nodeId) => nodeId !== leader);
      const members = nodes.listing([...nodes.running.values()]);
      const place = nodes.running.get(id)!;
      await until("a committed write", async () => {
        const endpoint = nodes.running.get(leader)!.client;
        return await withClient([endpoint], (client) => client.put("a", "1"));
      });
      await nodes.lose(id);
      for (const options of [members, [JOIN, ...members]]) {
        const { process } = nodes.run(place, options);
        nodes.running.delete(id);
        assert.equal(await process.exitCode(), 4, process.transcript());
        assert.match(process.standardError, /cannot safely rejoin.*flaredb member replace/);
        rmSync(place.data, { recursive: true, force: true });
      }
      await withClient(nodes.endpoints, (client) => client.put("b", "2"));
    }),
);

fullTest(
  "a node started with the wrong join flags reports the fix",
  () =>
    withSandbox(async (sandbox) => {
      const nodes = await Nodes.start(sandbox, 1);
      const outsider = nodes.allocate(2);
      const outcome = async (options: readonly string[]) => {
        const { process } = nodes.run(outsider, options);
        nodes.running.delete(2);
        return [await process.exitCode(), process.standardError] as const;
      };
      const both = nodes.listing([...nodes.running.values(), outsider]);
      const [notAdded, why] = await outcome([JOIN, ...both]);
      assert.deepEqual(
        [notAdded, /lists no learner with the name .*member add/.test(why)],
        [1, true],
        why,
      );
      const [noList, usage] = await outcome([JOIN]);
      assert.deepEqual([noList, /List the members in --initial-cluster/.test(usage)], [2, true]);
      // Another member list means another cluster, which waits for its own members.
      const { process } = nodes.run(outsider, both);
      await until(() => process.transcript(), () =>
        /member add.*state existing/.test(process.standardError));
      await nodes.lose(2);

      await nodes.member("add", outsider.peer);
      nodes.join(outsider);
      await nodes.votersAre([1, 2]);
    }),
);

fullTest(
  "joining over TLS requires the node's own certificate, signed by the cluster's CA",
  () =>
    withSandbox(async (sandbox) => {
      const certificates = join(sandbox.directory, "certificates");
      const foreign = join(sandbox.directory, "foreign");
      for (const directory of [certificates, foreign]) {
        mkdirSync(directory);
        const dir = ["--dir", directory];
        assert.equal((await sandbox.run(["cert", "ca", ...dir])).code, 0);
        for (const id of ["1", "2"]) {
          const node = ["cert", "node", "--name", id, "--cluster", CLUSTER, ...dir];
          assert.equal((await sandbox.run(node)).code, 0);
        }
      }
      const nodes = await Nodes.start(sandbox, 1, certificates);
      const ca = join(certificates, "ca.pem");
      const second = nodes.allocate(2);
      const plain = await withClient(
        nodes.endpoints,
        (client) => client.memberAdd(`http://${second.peer}`).catch((error) => error),
        { tls: nodes.tls },
      );
      assert.match(plain.reason, /given member URLs are invalid: .* requires https URLs/);
      const add = [
        "member",
        "add",
        second.peer,
        "--learner",
        "--endpoints",
        nodes.endpoints.join(","),
      ];
      const added = await sandbox.run([...add, "--cacert", ca]);
      assert.match(
        added.stdout,
        /--initial-cluster-state existing [^]* --listen-peer-urls https:[^]*TLS flags/,
      );

      // The node itself rejects a certificate issued for another name.
      const own = (name: string): string => join(certificates, name);
      cpSync(own("node-2.pem"), own("kept.pem"));
      cpSync(own("node-2.key"), own("kept.key"));
      cpSync(own("node-1.pem"), own("node-2.pem"));
      cpSync(own("node-1.key"), own("node-2.key"));
      const misnamed = nodes.join(second).process;
      nodes.running.delete(2);
      assert.equal(await misnamed.exitCode(), 1, misnamed.transcript());
      assert.match(misnamed.standardError, /must carry the name node-2\.CLUSTER\.flaredb/);

      // Peers reject a certificate from another CA: the node waits, and the cluster is unaffected.
      for (const name of ["node-2.pem", "node-2.key"]) cpSync(join(foreign, name), own(name));
      rmSync(second.data, { recursive: true, force: true });
      const outsider = nodes.join(second).process;
      nodes.running.delete(2);
      await until("the join warning", () =>
        /is waiting: .*may not trust this node.s CA/.test(outsider.standardError));
      const members = await nodes.members();
      assert.deepEqual(members.map(({ nodeId, clientUrls }) => [nodeId, clientUrls.length]), [
        [1, 1],
        [2, 0],
      ]);
      outsider.kill("SIGTERM");
      assert.equal(await outsider.exitCode(), 0, outsider.transcript());

      cpSync(own("kept.pem"), own("node-2.pem"));
      cpSync(own("kept.key"), own("node-2.key"));
      rmSync(second.data, { recursive: true, force: true });
      nodes.join(second);
      await until("the learner's promotion", async () => {
        const endpoints = ["--endpoints", nodes.endpoints.join(","), "--cacert", ca];
        return (await sandbox.run(["member", "promote", "2", ...endpoints])).code === 0;
      });
      await nodes.votersAre([1, 2]);
    }),
);

const skip = hasProgram("etcdctl") ? false : "etcdctl is not installed";

fullTest(
  "etcdctl adds, lists, promotes, updates and removes members at any endpoint",
  { skip },
  () =>
    withSandbox(async (sandbox) => {
      const nodes = await Nodes.start(sandbox, 3);
      const leader = await nodes.leader();
      const follower = [...nodes.running.values()].find(({ id }) => id !== leader)!;
      const etcdctl = async (...args: string[]) =>
        await sandbox.runProgram("env", [
          "ETCDCTL_API=3",
          "etcdctl",
          `--endpoints=${follower.client}`,
          "member",
          ...args,
        ]);
      const succeed = async (...args: string[]): Promise<string> => {
        const { code, stdout, stderr } = await etcdctl(...args);
        assert.equal(code, 0, `${args.join(" ")}: ${stderr}\n${nodes.transcripts()}`);
        return stdout;
      };
      const assertRejected = async (reason: string, ...args: string[]): Promise<void> => {
        const { code, stderr } = await etcdctl(...args);
        assert.notEqual(code, 0, args.join(" "));
        assert.match(stderr, new RegExp(reason), args.join(" "));
      };

      const fourth = nodes.allocate(4);
      const [first, fourthId] = [1, 4].map((id) => formatMemberId(memberIdOf(nodes.clusterId, id)));
      const added = await succeed(
        "add",
        "fourth",
        "--learner",
        `--peer-urls=http://${fourth.peer}`,
      );
      assert.match(added, new RegExp(`Member +${fourthId} added (as learner )?to cluster`));
      assert.match(added, new RegExp(`fourth=http://${fourth.peer}`));
      assert.match(
        await succeed("list"),
        new RegExp(`^${fourthId}, unstarted, , http://${fourth.peer}, , true$`, "m"),
      );
      await assertRejected(
        "Peer URLs already exists",
        "add",
        "x",
        `--peer-urls=http://${fourth.peer}`,
      );
      await assertRejected(
        "given member URLs are invalid",
        "add",
        "x",
        `--peer-urls=https://${HOST}:1`,
      );
      await assertRejected("which is in sync with leader", "promote", fourthId);
      await assertRejected("can only promote a learner member", "promote", first);
      // Node IDs are not accepted as member IDs: etcdctl parses hexadecimal, so 10 would mean 16.
      await assertRejected("member not found", "promote", "4");
      await assertRejected("member not found", "remove", "1");

      nodes.join(fourth);
      await until("the learner's promotion", async () =>
        (await etcdctl("promote", fourthId)).code === 0);
      await nodes.votersAre([1, 2, 3, 4]);
      await until("node 4 publishes its client URL", async () =>
        (await succeed("list")).includes(
          `${fourthId}, started, 4, http://${fourth.peer}, http://${fourth.client}, false`,
        ));

      const moved = nodes.allocate(4);
      assert.match(
        await succeed("update", fourthId, `--peer-urls=http://${moved.peer}`),
        /updated/,
      );
      const { data } = await nodes.kill(4);
      nodes.run({ ...moved, data, client: fourth.client }, []);
      await until("node 4 serves on its new address", async () => {
        try {
          return await withClient([fourth.client], (client) =>
            client.get("a"));
        } catch (error) {
          if (error instanceof EtcdError) return false;
          throw error;
        }
      });

      assert.match(
        await succeed("remove", formatMemberId(memberIdOf(nodes.clusterId, leader))),
        /removed from cluster/,
      );
      assert.equal(await nodes.running.get(leader)!.process.exitCode(), 4);
      nodes.running.delete(leader);
      await nodes.votersAre([1, 2, 3, 4].filter((id) => id !== leader));
    }),
);
