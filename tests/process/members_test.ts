/**
 * Real processes whose cluster gets other members: dead nodes are replaced while writes go on, with
 * `flaredb` and with etcdctl, and who has no place in the cluster any more says so.
 */
import assert from "node:assert/strict";
import { cpSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { EtcdError, formatMemberId, memberIdOf } from "../../src/etcd/mod.ts";
import { fullTest } from "../harness/tiers.ts";
import { assertHolds, CLUSTER, HOST, listOf, Nodes, withClient, Writer } from "./nodes.ts";
import { hasProgram, until, withSandbox } from "./support.ts";

fullTest(
  "dead nodes are replaced one after another while writes go on, and nothing acknowledged is lost",
  () =>
    withSandbox(async (sandbox) => {
      const nodes = await Nodes.start(sandbox, 3);
      const writer = new Writer(nodes);
      await writer.more(100);

      const leader = await nodes.leader();
      const [first] = [1, 2, 3].filter((id) => id !== leader);
      await nodes.lose(first);
      const fourth = nodes.place(4);
      assert.equal((await nodes.member("replace", `${first}`, fourth.peer)).nodeId, 4);
      nodes.join(fourth);
      await nodes.votersAre([1, 2, 3, 4].filter((id) => id !== first));
      await writer.more(100);

      // The leader goes next, and its place is taken in two steps.
      const second = await nodes.leader();
      await nodes.lose(second);
      await nodes.leader();
      await nodes.member("remove", `${second}`);
      const fifth = nodes.place(5);
      assert.equal((await nodes.member("add", fifth.peer)).nodeId, 5);
      nodes.join(fifth);
      const left = [1, 2, 3, 4, 5].filter((id) => id !== first && id !== second);
      await nodes.votersAre(left);
      await writer.more(100);

      // A member that joined starts again with what it has: no list of members, and not to join.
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
  "a node that was removed stops by itself, and neither it nor its id comes back",
  () =>
    withSandbox(async (sandbox) => {
      const nodes = await Nodes.start(sandbox, 3);
      const leader = await nodes.leader();
      const removed = nodes.running.get(leader)!;
      await nodes.member("remove", `${leader}`);
      assert.equal(await removed.process.exitCode(), 4, removed.process.transcript());
      assert.match(removed.process.standardError, /was removed from the cluster "shop"/);
      nodes.running.delete(leader);
      await nodes.votersAre([1, 2, 3].filter((id) => id !== leader));

      const again = nodes.run(removed, []);
      nodes.running.delete(leader);
      assert.equal(await again.process.exitCode(), 4, again.process.transcript());
      assert.match(again.process.standardError, /was removed from the cluster "shop"/);

      rmSync(removed.data, { recursive: true });
      const empty = nodes.join(removed);
      nodes.running.delete(leader);
      assert.equal(await empty.process.exitCode(), 4, empty.process.transcript());
      assert.match(empty.process.standardError, /its id is never used again/);

      // One that was down at its removal finds out from the others.
      const [other] = nodes.running.keys();
      const added = nodes.place(4);
      await nodes.member("add", added.peer);
      nodes.join(added);
      await nodes.votersAre([...nodes.running.keys()].sort());
      const down = await nodes.kill(other);
      await nodes.member("remove", `${other}`);
      const late = nodes.run(down, ["--members", listOf([down, ...nodes.running.values()])]);
      nodes.running.delete(other);
      assert.equal(await late.process.exitCode(), 4, late.process.transcript());
      assert.match(late.process.standardError, /was removed from the cluster "shop"/);
    }),
);

fullTest(
  "a voter that lost its data is kept out, and told what to do",
  () =>
    withSandbox(async (sandbox) => {
      const nodes = await Nodes.start(sandbox, 3);
      const leader = await nodes.leader();
      const [id] = [1, 2, 3].filter((one) => one !== leader);
      const members = listOf([...nodes.running.values()]);
      const place = nodes.running.get(id)!;
      await until("the leader knows that it has the log", async () => {
        const endpoint = nodes.running.get(leader)!.client;
        return await withClient([endpoint], (client) => client.put("a", "1"));
      });
      await nodes.lose(id);
      for (const options of [["--members", members], ["--join", "--members", members]]) {
        const { process } = nodes.run(place, options);
        nodes.running.delete(id);
        assert.equal(await process.exitCode(), 4, process.transcript());
        assert.match(process.standardError, /its data is not in .*flaredb member replace/);
        rmSync(place.data, { recursive: true, force: true });
      }
      await withClient(nodes.endpoints, (client) => client.put("b", "2"));
    }),
);

fullTest(
  "a node that is started in the wrong way says which way is right",
  () =>
    withSandbox(async (sandbox) => {
      const nodes = await Nodes.start(sandbox, 1);
      const members = listOf([...nodes.running.values()]);
      const stranger = nodes.place(2);
      const outcome = async (options: readonly string[]) => {
        const { process } = nodes.run(stranger, options);
        nodes.running.delete(2);
        return [await process.exitCode(), process.standardError] as const;
      };
      const both = listOf([...nodes.running.values(), stranger]);
      const [notAdded, why] = await outcome(["--join", "--members", members]);
      assert.deepEqual(
        [notAdded, /is no member of the cluster.*member add/.test(why)],
        [1, true],
        why,
      );
      const [notJoining, text] = await outcome(["--members", both]);
      assert.deepEqual([notJoining, /runs already.*--join/.test(text)], [1, true], text);
      const [noList, usage] = await outcome([]);
      assert.deepEqual([noList, /--members is required/.test(usage)], [2, true], usage);

      await nodes.member("add", stranger.peer);
      nodes.join(stranger);
      await nodes.votersAre([1, 2]);
    }),
);

fullTest(
  "over TLS whoever joins must show the certificate of its own id, of the cluster's authority",
  () =>
    withSandbox(async (sandbox) => {
      const certificates = join(sandbox.folder, "certificates");
      const strange = join(sandbox.folder, "strange");
      for (const folder of [certificates, strange]) {
        mkdirSync(folder);
        const dir = ["--dir", folder];
        assert.equal((await sandbox.run(["cert", "ca", ...dir])).code, 0);
        for (const id of ["1", "2"]) {
          const node = ["cert", "node", "--id", id, "--cluster-id", CLUSTER, ...dir];
          assert.equal((await sandbox.run(node)).code, 0);
        }
      }
      const nodes = await Nodes.start(sandbox, 1, certificates);
      const ca = join(certificates, "ca.pem");
      const second = nodes.place(2);
      const plain = await withClient(
        nodes.endpoints,
        (client) => client.memberAdd(`http://${second.peer}`).catch((error) => error),
        ca,
      );
      assert.match(plain.reason, /given member URLs are invalid: .* speak https/);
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
        /start --join --id 2 [^]* --peer-key-file node-2.key[^]* --key-file/,
      );

      // The certificate of another node is refused by the node itself, which knows its name.
      const own = (name: string): string => join(certificates, name);
      cpSync(own("node-2.pem"), own("kept.pem"));
      cpSync(own("node-2.key"), own("kept.key"));
      cpSync(own("node-1.pem"), own("node-2.pem"));
      cpSync(own("node-1.key"), own("node-2.key"));
      const misnamed = nodes.join(second).process;
      nodes.running.delete(2);
      assert.equal(await misnamed.exitCode(), 1, misnamed.transcript());
      assert.match(misnamed.standardError, /must carry the name node-2\.shop\.flaredb/);

      // One of another authority is refused by the others: it waits, and they go on.
      for (const name of ["node-2.pem", "node-2.key"]) cpSync(join(strange, name), own(name));
      rmSync(second.data, { recursive: true, force: true });
      const stranger = nodes.join(second).process;
      nodes.running.delete(2);
      await until("it finds nobody", () => /joins, but none/.test(stranger.standardError));
      const members = await nodes.members();
      assert.deepEqual(members.map(({ nodeId, clientUrls }) => [nodeId, clientUrls.length]), [
        [1, 1],
        [2, 0],
      ]);
      stranger.kill("SIGTERM");
      assert.equal(await stranger.exitCode(), 0, stranger.transcript());

      cpSync(own("kept.pem"), own("node-2.pem"));
      cpSync(own("kept.key"), own("node-2.key"));
      rmSync(second.data, { recursive: true, force: true });
      nodes.join(second);
      await until("its promotion", async () => {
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
      const refused = async (reason: string, ...args: string[]): Promise<void> => {
        const { code, stderr } = await etcdctl(...args);
        assert.notEqual(code, 0, args.join(" "));
        assert.match(stderr, new RegExp(reason), args.join(" "));
      };

      const fourth = nodes.place(4);
      const [first, fourthId] = [1, 4].map((id) => formatMemberId(memberIdOf(CLUSTER, id)));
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
      await refused("Peer URLs already exists", "add", "x", `--peer-urls=http://${fourth.peer}`);
      await refused("given member URLs are invalid", "add", "x", `--peer-urls=https://${HOST}:1`);
      await refused("which is in sync with leader", "promote", fourthId);
      await refused("can only promote a learner member", "promote", first);
      // A node's id is no member's: etcdctl would read that of node 10 as 16.
      await refused("member not found", "promote", "4");
      await refused("member not found", "remove", "1");

      nodes.join(fourth);
      await until("its promotion", async () => (await etcdctl("promote", fourthId)).code === 0);
      await nodes.votersAre([1, 2, 3, 4]);
      await until("its client's address", async () =>
        (await succeed("list")).includes(
          `${fourthId}, started, node-4, http://${fourth.peer}, http://${fourth.client}, false`,
        ));

      const moved = nodes.place(4);
      assert.match(
        await succeed("update", fourthId, `--peer-urls=http://${moved.peer}`),
        /updated/,
      );
      const { data } = await nodes.kill(4);
      nodes.run({ ...moved, data, client: fourth.client }, []);
      await until("the fourth serves from its new address", async () => {
        try {
          return await withClient([fourth.client], (client) => client.get("a"));
        } catch (error) {
          if (error instanceof EtcdError) return false;
          throw error;
        }
      });

      assert.match(
        await succeed("remove", formatMemberId(memberIdOf(CLUSTER, leader))),
        /removed from cluster/,
      );
      assert.equal(await nodes.running.get(leader)!.process.exitCode(), 4);
      nodes.running.delete(leader);
      await nodes.votersAre([1, 2, 3, 4].filter((id) => id !== leader));
    }),
);
