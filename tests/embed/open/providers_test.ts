/** Tests the `storage` and `transport` options of `open`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Registry } from "prom-client";
import { initCluster, openMultiRegion, type TransportSettings } from "../../../mod.ts";
import { MemoryNodeStorage } from "../../../src/storage/mod.ts";
import { addressOf, Sum, withMemoryReplicas } from "./memory_replicas.ts";
import { catchUpBySnapshot } from "./snapshot_scenario.ts";

test("open() keeps names and metrics with a custom storage and transport", () =>
  withMemoryReplicas(async (replicas) => {
    const metrics = new Registry();
    await replicas.bootstrap({ metrics });
    assert.deepEqual(replicas.nodes.a.members().map(({ name }) => name), ["a", "b", "c"]);
    const text = await metrics.metrics();
    assert.match(text, /^etcd_server_has_leader\{raft_cluster="shop",raft_node="a"\} 1$/m);
    assert.match(text, /^etcd_network_peer_sent_bytes_total\{.*"b"\} [1-9]/m);
    assert.doesNotMatch(text, /NaN|undefined/i);
  }));

test("a named node joins, resumes from its custom storage, and is replaced if it loses it", () =>
  withMemoryReplicas(async (replicas) => {
    await replicas.bootstrap();
    const runOnce = async () => {
      const node = await replicas.run(replicas.open("d"));
      const voters = () => node.members().map(({ name, voter }) => voter ? name : "?").join("");
      await replicas.until(() => voters() === "abcd" && replicas.machines.d.sum === 7);
      await replicas.run(node.stop());
      return node.nodeId;
    };
    const id = await runOnce();
    assert.equal(await runOnce(), id);
    await assert.rejects(
      replicas.open("e", { storage: replicas.storage("d") }),
      /belongs to the member "d"/,
    );
    replicas.disks.delete("d");
    assert.notEqual(await runOnce(), id);
    assert.deepEqual(replicas.discarded, []);
  }));

test("open() discards the custom storage of an interrupted join", () =>
  withMemoryReplicas(async (replicas) => {
    await replicas.bootstrap();
    await (await replicas.storage("d").open({ cluster: "shop", id: 99 })).close();
    const { nodeId } = await replicas.run(replicas.open("d"));
    assert.deepEqual(replicas.discarded, ["d"]);
    assert.equal(replicas.disks.get("d")!.identity!.id, nodeId);
  }));

test("open() keeps a custom storage that became a member's while it asked for an ID", () =>
  withMemoryReplicas(async (replicas) => {
    await replicas.bootstrap();
    await replicas.run(replicas.nodes.c.stop());
    const transport = (settings: TransportSettings) => {
      replicas.disks.set("d", replicas.disks.get("c")!);
      return replicas.transport(settings);
    };
    await assert.rejects(replicas.run(replicas.open("d", { transport })), { name: "StorageError" });
    assert.deepEqual(replicas.discarded, []);
  }));

test("open() closes the transport and the machine once if the storage or the node fails", () =>
  withMemoryReplicas(async (replicas) => {
    const storage = { ...replicas.storage("a"), open: () => Promise.reject(new Error("offline")) };
    for (
      const [options, message] of [[{ storage }, /offline/], [{ tickMs: -1 }, /tickMs/]] as const
    ) {
      let closes = 0;
      const close = () => Promise.resolve(void closes++);
      const transport = (settings: TransportSettings) =>
        Object.assign(replicas.transport(settings), { close });
      await assert.rejects(replicas.open("a", { ...options, autoJoin: false, transport }), message);
      assert.deepEqual([closes, replicas.machines.a.closes], [1, 1]);
      assert.ok(!replicas.disks.get("a")?.locked);
    }
  }));

test("open() rejects a storage or transport that it cannot use", () =>
  withMemoryReplicas(async (replicas) => {
    const transport = (settings: TransportSettings) =>
      Object.assign(replicas.transport(settings), { discover: undefined });
    const cases = [
      [{ storage: undefined }, /data must be a path/],
      [{ storage: {} as never }, /storage must be a provider/],
      [{ storage: { open: replicas.storage("a").open } }, /identity and discard/],
      [{ transport: {} as never }, /transport must be a function/],
      [{ transport }, /no discover method/],
      [{ insecure: false }, /autoJoin would admit any caller/],
    ] as const;
    for (const [options, message] of cases) {
      await assert.rejects(replicas.open("a", options), { code: "INVALID_CONFIG", message });
    }
    await assert.rejects(initCluster(addressOf("a"), { transport }), /no discover method/);
    assert.equal(replicas.disks.size, 0);
    // An initial member without autoJoin derives its ID from the member list.
    assert.equal((await replicas.open("b", { transport, autoJoin: false })).nodeId, 2);
  }));

test("openMultiRegion() reopens its regions from a custom storage", () =>
  withMemoryReplicas(async (replicas) => {
    for (const expected of [5, 10]) {
      const node = replicas.nodes.a = await openMultiRegion({
        id: 1,
        cluster: "shop",
        members: { 1: addressOf("a") },
        storage: { open: replicas.storage("a").open },
        transport: replicas.transport,
        clock: replicas.clock,
        machine: () => new Sum(),
      });
      if (expected === 5) {
        await replicas.run(node.createRegion({ regionId: 7, members: [{ peerId: 1 }] }));
      }
      const { result } = await replicas.run(node.propose(Uint8Array.of(5), { regionId: 7 }));
      assert.equal(result, expected);
      await replicas.run(node.stop());
    }
  }));

test("a cluster in memory compacts its log and catches up by snapshot", catchUpBySnapshot);

test("a diverged member in memory is rebuilt, and keeps its former state as a backup", () =>
  withMemoryReplicas(async (replicas) => {
    const { nodes, machines } = replicas;
    await replicas.bootstrap();
    await replicas.run(nodes.c.read());
    machines.c.apply = () => assert.fail("only on c");
    await replicas.run(nodes.a.propose(Uint8Array.of(1)));
    await replicas.until(() => nodes.a.status().divergences.some(({ isStopped }) => isStopped));
    const { keptAt } = await replicas.run(nodes.a.rebuild("c"));
    await replicas.run(nodes.c.read());
    assert.equal(machines.c.sum, 8);

    await replicas.run(nodes.c.stop());
    const disk = replicas.disks.get("c")!;
    const storage = new MemoryNodeStorage(disk.identity!, disk);
    // A backup ends with the state, its length and its checksum.
    assert.equal(storage.keptBackup(keptAt)?.at(-3)?.at(-1), 7);
    assert.equal(storage.keptBackup("elsewhere"), undefined);
    await storage.close();
  }));
