/** Tests creating and destroying regions on running nodes. */

import assert from "node:assert/strict";
import { mkdirSync, readdirSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { decodeBootstrapRecord, encodeBootstrapRecord } from "../../../src/node/bootstrap/codec.ts";
import { json, type Member, type NodeOptions, type ReplicaId } from "../../../src/node/mod.ts";
import { createConfState } from "../../../src/raft/mod.ts";
import { type NodeStorage, StorageError } from "../../../src/storage/mod.ts";
import type { TransportHandler } from "../../../src/transport/mod.ts";
import { fullTest } from "../../harness/tiers.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";
import { ManualCluster, settle } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { Gate, gated } from "../support/gated_storage.ts";
import { command, emptyState, ListMachine, type ListState } from "../../harness/list_machine.ts";
import { snapshotMessage } from "../support/snapshot_messages.ts";

const regionId = 7;
const THREE: Member[] = [{ peerId: 1 }, { peerId: 2 }, { peerId: 3 }];
const ALONE = { regionId, members: [{ peerId: 1 }] };
const SUCCESSOR = { regionId, members: [{ peerId: 2, nodeId: 1 }] };

/** The application's data, which outlives its nodes. Peer IDs are unique across nodes. */
class Application {
  readonly states = new Map<number, ListState>();
  readonly machines: ListMachine[] = [];
  failsToDestroy = false;
  /** Peer IDs whose state machine cannot be opened. */
  readonly broken = new Set<number>();

  /** Returns the options of nodes 1 to `count`, without any region. */
  options(count: number): Partial<NodeOptions> {
    const nodes = Object.fromEntries(
      Array.from({ length: count }, (_, at) => [at + 1, "memory:1"]),
    );
    const open = ({ peerId }: ReplicaId) => {
      if (this.broken.has(peerId)) throw new Error("the file is corrupt");
      if (!this.states.has(peerId)) this.states.set(peerId, emptyState());
      this.machines.push(new ListMachine(this.states.get(peerId)));
      return { machine: this.machines.at(-1)! };
    };
    const destroy = ({ peerId }: ReplicaId) => {
      if (this.failsToDestroy) throw new Error("the file is busy");
      this.states.delete(peerId);
    };
    return { nodes, regions: [], replicas: { open, destroy } };
  }

  texts(peerId: number): string[] | undefined {
    return this.states.get(peerId)?.applied.map(({ text }) => text);
  }
}

async function withApplication(
  nodes: number,
  body: (cluster: ManualCluster, app: Application) => Promise<void>,
) {
  const app = new Application();
  const cluster = await ManualCluster.open({ nodes, node: app.options(nodes) });
  await withResource(cluster, () => body(cluster, app));
  assert.ok(app.machines.every(({ closed }) => closed));
}

async function createOnThree(cluster: ManualCluster): Promise<void> {
  await Promise.all(
    [1, 2, 3].map((id) => cluster.node(id).createRegion({ regionId, members: THREE })),
  );
  await cluster.complete(cluster.node(1).propose(command("a"), { regionId }));
}

test("a node that was declared lost stops, also if its storage has no directory", () =>
  withApplication(3, async (cluster) => {
    await createOnThree(cluster);
    await cluster.crash(1);
    const disk = cluster.disk(1);
    const record = decodeBootstrapRecord(disk.bootstrapRecord!);
    disk.bootstrapRecord = encodeBootstrapRecord({ ...record, lostNodes: [3] });
    await cluster.start(1);
    assert.match((await cluster.complete(cluster.node(3).stopped))!.message, /lost/);
  }));

test("an aborted createRegion() creates nothing, also while it waits for another change", () =>
  withApplication(1, async (cluster) => {
    const node = cluster.node(1);
    const cancelled = { code: "CANCELLED", mayHaveTakenEffect: false };
    await assert.rejects(node.createRegion({ ...ALONE, signal: AbortSignal.abort() }), cancelled);
    const controller = new AbortController();
    const destroyed = node.destroyRegion(regionId);
    const queued = node.createRegion({ ...ALONE, signal: controller.signal });
    controller.abort();
    await Promise.all([assert.rejects(queued, cancelled), destroyed]);
    await cluster.ticks(1);
    assert.deepEqual(node.regionIds(), []);
  }));

test("a created region is reopened after a restart, and creating it again changes nothing", () =>
  withApplication(3, async (cluster, app) => {
    await createOnThree(cluster);
    for (const id of [1, 2, 3]) await cluster.crash(id);
    for (const id of [1, 2, 3]) assert.deepEqual((await cluster.start(id)).regionIds(), [regionId]);
    await createOnThree(cluster);
    assert.deepEqual(app.texts(1), ["a", "a"]);
    await assert.rejects(cluster.node(1).propose(command("b")), /no default region: set regionId/);
  }));

test("a replica moves to another node and back, and the old ones are destroyed", () =>
  withApplication(4, async (cluster, app) => {
    await createOnThree(cluster);
    const via = cluster.node(2);
    for (const [from, to] of [[1, 4], [4, 1]]) {
      const [members, peerId] = [via.members(regionId), via.nextPeerId(regionId)];
      await cluster.node(to).createRegion({ regionId, peerId, members, join: true });
      await cluster.crash(to);
      await cluster.start(to);
      await cluster.complete(
        via.replace(from, { peerId, nodeId: to }, { regionId, timeoutMs: 30_000 }),
      );
      await cluster.until("the old replica is destroyed", () => !app.states.has(from));
      assert.deepEqual(cluster.node(from).regionIds(), []);
    }
    await cluster.complete(cluster.node(1).propose(command("b"), { regionId }));
    assert.deepEqual(app.texts(5), ["a", "b"]);
  }));

test("neither messages nor a repeated creation revive a destroyed replica", () =>
  withApplication(3, async (cluster, app) => {
    await createOnThree(cluster);
    await cluster.node(3).destroyRegion(regionId);
    await cluster.crash(3);
    const node = await cluster.start(3);
    await cluster.complete(cluster.node(1).propose(command("b"), { regionId }));
    await assert.rejects(
      node.createRegion({ regionId, members: THREE }),
      /peer 3 of region 7 was destroyed/,
    );
    await cluster.ticks(5);
    assert.deepEqual([node.regionIds(), app.texts(3), cluster.disk(3).regions.size], [
      [],
      undefined,
      0,
    ]);
  }));

test("neither messages nor snapshots create a replica where none has existed", () =>
  withApplication(2, async (cluster, app) => {
    const [node, other] = [cluster.node(1), cluster.node(2)];
    await node.createRegion(ALONE);
    await other.destroyRegion(regionId);
    await cluster.complete(node.addLearner({ peerId: 2 }, { regionId }));
    await cluster.ticks(5);
    await cluster.crash(1);
    const sender = await cluster.stranger(1);
    const message = snapshotMessage({ from: 1, to: 2, index: 90, term: 9 });
    const chunks = { async *[Symbol.asyncIterator]() {} };
    const outcome = await sender.sendSnapshot(2, { regionId, message, chunks }).done;
    await sender.close();
    assert.match(JSON.stringify(outcome), /is not hosted by node 2/);
    assert.deepEqual([cluster.disk(2).regions.size, app.texts(2)], [0, undefined]);
  }));

test("a removed replica that is not destroyed yet does not satisfy a creation", () =>
  withApplication(3, async (cluster, app) => {
    await createOnThree(cluster);
    const leader = await cluster.leader(undefined, regionId);
    const [via, node] = [cluster.node(leader), cluster.node(cluster.others(leader)[0])];
    await via.transferLeader(node.nodeId, { regionId });
    await cluster.complete(node.remove(node.nodeId, { regionId }));
    const back = { regionId, peerId: node.nodeId, members: via.members(regionId), join: true };
    await assert.rejects(node.createRegion(back), /was removed, and this node is about to destroy/);
    await cluster.until("it is destroyed", () => !app.states.has(node.nodeId));
    await assert.rejects(node.createRegion(back), /was destroyed on this node/);
  }));

test("nextPeerId() is above the tombstone of every removed member", () =>
  withApplication(2, async (cluster, app) => {
    const [via, node] = [cluster.node(1), cluster.node(2)];
    const members = [{ peerId: 1 }, { peerId: 9, nodeId: 2 }];
    await Promise.all([via, node].map((each) => each.createRegion({ regionId, members })));
    await cluster.complete(via.remove(9, { regionId }));
    await cluster.until("it is destroyed", () => !app.states.has(9));
    const peerId = via.nextPeerId(regionId);
    await node.createRegion({ regionId, peerId, members: via.members(regionId), join: true });
  }));

test("a destroyed region stays destroyed although the options list it", async () => {
  await withResource(await ManualCluster.open({ nodes: 1, regionIds: [1, 2] }), async (cluster) => {
    await cluster.node(1).destroyRegion(2);
    await cluster.crash(1);
    assert.deepEqual((await cluster.start(1)).regionIds(), [1]);
    assert.equal(cluster.machine(1, 2).closed, true);
    assert.ok(
      cluster.logger.lines.some((line) => line.includes("region 2 was destroyed: remove it")),
    );
    await assert.rejects(cluster.node(1).createRegion(ALONE), /set the replicas option/);
  });
});

test("destroying a region rejects its pending requests and ends its leader tasks", () =>
  withApplication(3, async (cluster) => {
    await createOnThree(cluster);
    const leader = await cluster.leader(undefined, regionId);
    const node = cluster.node(leader);
    const signal = await new Promise<AbortSignal>((resolve) =>
      node.whileLeader(({ signal }) => resolve(signal), { regionId })
    );
    cluster.isolate(leader);
    const rejects = (request: Promise<unknown>, mayHaveTakenEffect: boolean) =>
      assert.rejects(request, { code: "UNKNOWN_REGION", mayHaveTakenEffect });
    const pending = [
      rejects(node.propose(command("b"), { regionId }), true),
      rejects(node.read({ regionId }), false),
      rejects(node.addLearner({ peerId: 9 }, { regionId }), true),
      rejects(node.transferLeader(cluster.others(leader)[0], { regionId }), false),
    ];
    await settle();
    await Promise.all([node.destroyRegion(regionId), ...pending]);
    await rejects(node.propose(command("c"), { regionId }), false);
    assert.equal(signal.aborted, true);
  }));

test("the next start deletes the data that a destruction left behind", () =>
  withApplication(1, async (cluster, app) => {
    await cluster.node(1).createRegion(ALONE);
    app.failsToDestroy = true;
    await assert.rejects(
      cluster.node(1).destroyRegion(regionId),
      /the file is busy; the next start will retry/,
    );
    await cluster.crash(1);
    app.failsToDestroy = false;
    assert.equal(app.states.size, 1);
    assert.deepEqual([(await cluster.start(1)).regionIds(), app.states.size], [[], 0]);
  }));

test("data that cannot be deleted does not prevent the start, and a repeated call deletes it", () =>
  withApplication(1, async (cluster, app) => {
    await cluster.node(1).createRegion(ALONE);
    app.failsToDestroy = true;
    await assert.rejects(cluster.node(1).destroyRegion(regionId), /the file is busy/);
    await cluster.crash(1);
    const node = await cluster.start(1);
    assert.ok(cluster.logger.lines.some((line) => /^error .*the file is busy/.test(line)));
    await assert.rejects(node.destroyRegion(regionId), /the file is busy/);
    app.failsToDestroy = false;
    await node.destroyRegion(regionId);
    assert.equal(app.states.size, 0);
  }));

test("a replica that fails to open keeps its state, and the other regions start", () =>
  withApplication(1, async (cluster, app) => {
    for (const id of [1, 2, 3]) {
      await cluster.node(1).createRegion({ regionId: id, members: [{ peerId: id, nodeId: 1 }] });
      await cluster.node(1).propose(command("a"), { regionId: id });
    }
    await cluster.crash(1);
    const stored = structuredClone(cluster.disk(1).regions.get(1)!.log.state);
    app.broken.add(1);
    app.states.get(2)!.lastApplied = 99;
    const node = await cluster.start(1);
    await node.propose(command("b"), { regionId: 3 });
    const { failures } = node.summary();
    assert.deepEqual([node.regionIds(), [...failures.keys()].sort()], [[3], [1, 2]]);
    assert.match(failures.get(2)!.message, /has applied index 99/);
    assert.ok(
      cluster.logger.lines.some((line) => /^error node \d: region 1: .*is corrupt/.test(line)),
    );
    assert.equal(app.machines.filter(({ closed }) => !closed).length, 1);
    await assert.rejects(node.read({ regionId: 1 }), { code: "UNKNOWN_REGION" });

    const again = { regionId: 1, members: [{ peerId: 1 }] };
    await assert.rejects(node.createRegion(again), /the file is corrupt/);
    await assert.rejects(node.createRegion({ ...SUCCESSOR, regionId: 1 }), /already hosts peer 1/);
    assert.deepEqual(cluster.disk(1).regions.get(1)!.log.state, stored);
    app.broken.clear();
    await node.createRegion(again);
    await cluster.complete(node.propose(command("b"), { regionId: 1 }));
    await node.destroyRegion(2);
    assert.deepEqual([app.texts(1), node.summary().failures.size], [["a", "b"], 0]);
  }));

test("a quiesced leader knows that a removal would leave a closed replica in the quorum", () =>
  withApplication(3, async (cluster, app) => {
    await createOnThree(cluster);
    // A second region keeps the node heartbeats going.
    const members = [1, 2, 3].map((nodeId) => ({ peerId: 10 + nodeId, nodeId }));
    for (const node of cluster.nodes.values()) await node.createRegion({ regionId: 8, members });
    const leader = await cluster.leader(undefined, regionId);
    const [closed, healthy] = cluster.others(leader);
    await cluster.ticks(6);
    await cluster.crash(closed);
    app.broken.add(closed);
    await cluster.start(closed);
    await cluster.ticks(15);
    const removal = () => cluster.complete(cluster.node(leader).remove(healthy, { regionId }));
    await assert.rejects(removal(), { code: "QUORUM_AT_RISK" });
    app.broken.clear();
    await cluster.node(closed).createRegion({ regionId, members: THREE });
    await cluster.ticks(6);
    await removal();
  }));

test("a state machine that is rejected as invalid is closed", async () => {
  const machine = new ListMachine();
  const node = { regions: [], replicas: { open: () => ({ machine, commands: json() }) } };
  await withResource(await ManualCluster.open({ nodes: 1, node }), async (cluster) => {
    await assert.rejects(cluster.node(1).createRegion(ALONE), /codecs cannot be used/);
    assert.equal(machine.closed, true);
  });
});

test("a storage without a snapshot store is rejected", async () => {
  const storage = (inner: NodeStorage) => Object.assign(inner, { openSnapshots: undefined });
  await assert.rejects(ManualCluster.open({ nodes: 1, storage }), /openSnapshots must be/);
});

test("a storage whose directory is a path is rejected", async () => {
  const storage = (inner: NodeStorage) => Object.assign(inner, { directory: "data" });
  await assert.rejects(ManualCluster.open({ nodes: 1, storage }), /must be a DataDirectory/);
});

test("a region is not restored from a backup on a storage without a directory", () =>
  withApplication(1, async (cluster) => {
    const restored = cluster.node(1).createRegion({ ...ALONE, backup: "region.backup" });
    await assert.rejects(restored, { code: "INVALID_CONFIG", message: /without a data directory/ });
    assert.deepEqual(cluster.node(1).regionIds(), []);
  }));

test("a region that was stored before bootstrap opens its state machine once", async () => {
  const app = new Application();
  const cluster = await ManualCluster.open({
    nodes: 2,
    node: app.options(2),
    storage(inner, peerId) {
      // As in a restored data directory.
      const confState = createConfState({ voters: [1, 2] });
      void inner.createRegion({ regionId, peerId, initial: { index: 1, term: 1, confState } });
      return inner;
    },
  });
  await withResource(cluster, () => {
    assert.equal(cluster.node(1).status(regionId).waitsFor, undefined);
  });
  assert.deepEqual(app.machines.map(({ closed }) => closed), [true, true]);
});

test("an event that arrives as bootstrap completes does not start the placeholder", async () => {
  let handler: TransportHandler;
  const cluster = await ManualCluster.open({
    started: [2, 3],
    storage(inner, nodeId) {
      const create = inner.createRegion.bind(inner);
      inner.createRegion = (init) => {
        if (nodeId === 1) handler.unreachable(2);
        return create(init);
      };
      return inner;
    },
  });
  await withResource(cluster, async () => {
    const transport = cluster.network.transport(1);
    const start = transport.start.bind(transport);
    transport.start = (given) => start(handler = given);
    await cluster.start(1, { transport });
    await cluster.leader();
    await cluster.ticks(25);
    const { messagesSent } = cluster.node(1).status().nodeCounters;
    assert.equal(messagesSent, cluster.node(1).status().counters.messagesSent);
  });
});

test("concurrent creations and destructions of a region take effect in call order", () =>
  withApplication(1, async (cluster, app) => {
    const node = cluster.node(1);
    await Promise.all([
      node.createRegion(ALONE),
      node.createRegion(ALONE),
      node.destroyRegion(regionId),
      node.destroyRegion(regionId),
      node.createRegion({ regionId, members: [{ peerId: 2, nodeId: 1 }] }),
    ]);
    await node.propose(command("a"), { regionId });
    assert.deepEqual([app.texts(1), app.texts(2), app.machines.length], [undefined, ["a"], 2]);
  }));

test("an invalid creation stores nothing and leaves the node running", () =>
  withApplication(1, async (cluster, app) => {
    const node = cluster.node(1);
    app.states.set(5, { lastApplied: 9, applied: [] });
    const cases = [
      [{ ...ALONE, regionId: 0 }, /regionId must be an integer >= 1/],
      [{ ...ALONE, regionId: Number.MAX_SAFE_INTEGER }, /is reserved/],
      [{ regionId, members: [{ peerId: 2 }] }, /peerId is required/],
      [{ regionId, peerId: 3, members: [{ peerId: 2 }] }, /not an initial member/],
      [{ ...ALONE, join: true }, /must list a current member/],
      [
        { regionId, members: [{ peerId: 5, nodeId: 1 }] },
        /must be empty, but it has applied index 9/,
      ],
    ] as const;
    for (const [options, error] of cases) await assert.rejects(node.createRegion(options), error);
    assert.equal(cluster.disk(1).regions.size, 0);
    await node.createRegion(ALONE);
    const other = node.createRegion({ regionId, members: [{ peerId: 2, nodeId: 1 }] });
    await assert.rejects(other, /already hosts peer 1 of region 7/);
  }));

test("a disk failure during a creation stops the node", () =>
  withApplication(1, async (cluster) => {
    cluster.disk(1).failNextWrite = new StorageError("STORAGE_FULL", "the disk is full");
    await assert.rejects(cluster.node(1).createRegion(ALONE), { code: "STORAGE_FULL" });
    assert.equal((await cluster.node(1).stopped)?.code, "STORAGE_FULL");
  }));

test("a disk failure while a new replica opens stops the node", async () => {
  const storage = (inner: NodeStorage) => {
    const create = inner.createRegion.bind(inner);
    inner.createRegion = async (init) => {
      const created = await create(init);
      cluster.disk(1).failNextWrite = new StorageError("STORAGE_FULL", "the disk is full");
      return created;
    };
    return inner;
  };
  const node = new Application().options(1);
  const cluster: ManualCluster = await ManualCluster.open({ nodes: 1, node, storage });
  await withResource(cluster, async () => {
    await assert.rejects(cluster.node(1).createRegion(ALONE), { code: "STORAGE_FULL" });
    assert.equal((await cluster.complete(cluster.node(1).stopped))?.code, "STORAGE_FULL");
  });
});

test("a session stops its keep-alives once its replica is destroyed", async () => {
  const open = () => ({
    machine: { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} },
    results: json(),
  });
  const options = { nodes: 1, node: { regions: [], replicas: { open } } };
  await withResource(await ManualCluster.open(options), async (cluster) => {
    const node = cluster.node(1);
    await node.createRegion(ALONE);
    await node.openSession({ regionId, idleTimeoutMs: 1_500 });
    await node.destroyRegion(regionId);
    await cluster.ticks(6);
    await node.createRegion(SUCCESSOR);
    await cluster.ticks(12);
    assert.equal(node.status(regionId).counters.proposals, 0);
  });
});

test("sessions are refused only in a region that has no result codec", async () => {
  const open = ({ regionId }: ReplicaId) => ({
    machine: { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} },
    results: regionId === 1 ? undefined : json(),
  });
  const node = { ...new Application().options(3), replicas: { open } };
  await withResource(await ManualCluster.open({ node }), async (cluster) => {
    for (const regionId of [1, 2]) {
      for (const id of [1, 2, 3]) await cluster.node(id).createRegion({ regionId, members: THREE });
    }
    const openIn = (regionId: number) =>
      cluster.complete(cluster.node(1).openSession({ regionId }));
    await assert.rejects(openIn(1), { code: "SESSIONS_UNSUPPORTED" });
    await openIn(2);
  });
});

test("a node accepts the requests of a node that addNode() registered", async () => {
  const node = { ...new Application().options(1), initialNodes: [1] };
  await withResource(await ManualCluster.open({ nodes: 1, node }), async (cluster) => {
    const [first, joined] = [cluster.node(1), await cluster.start(2)];
    await settle();
    first.serveRequests((request) => Promise.resolve(request));
    await assert.rejects(joined.request(1, command("a"), 1_000), /node 2 is not a member/);
    first.addNode(2, "memory:1");
    assert.deepEqual([...await joined.request(1, command("a"), 1_000)], [...command("a")]);
  });
});

test("stop() waits for a creation in progress, and closes its state machine", async () => {
  const [app, gate] = [new Application(), new Gate()];
  const cluster = await ManualCluster.open({
    nodes: 1,
    node: app.options(1),
    storage: (inner) => gated(inner, gate),
  });
  await withResource(cluster, async () => {
    gate.hang();
    const creation = assert.rejects(cluster.node(1).createRegion(ALONE), {
      code: "STOPPED",
      mayHaveTakenEffect: true,
    });
    await settle();
    const stopping = cluster.crash(1);
    await settle();
    gate.release();
    await Promise.all([creation, stopping]);
    assert.equal(app.machines[0].closed, true);
    assert.deepEqual((await cluster.start(1)).regionIds(), [regionId]);
  });
});

test("a region that is created again first deletes the data that a destruction left behind", () =>
  withApplication(1, async (cluster, app) => {
    const node = cluster.node(1);
    await node.createRegion(ALONE);
    app.failsToDestroy = true;
    await assert.rejects(node.destroyRegion(regionId), /the file is busy/);
    app.failsToDestroy = false;
    await node.createRegion(SUCCESSOR);
    assert.deepEqual([...app.states.keys()], [2]);
  }));

test("a replica that was stored but failed to open can be destroyed", async () => {
  const app = new Application();
  const storage = (inner: NodeStorage) => {
    const create = inner.createRegion.bind(inner);
    inner.createRegion = (init) => {
      app.states.get(init.peerId)!.lastApplied = 9;
      return create(init);
    };
    return inner;
  };
  const cluster = await ManualCluster.open({ nodes: 1, node: app.options(1), storage });
  await withResource(cluster, async () => {
    await assert.rejects(cluster.node(1).createRegion(ALONE), /has applied index 9/);
    await cluster.node(1).destroyRegion(regionId);
    assert.deepEqual([cluster.disk(1).regions.size, app.states.size], [0, 0]);
  });
});

/** Runs `body` on a node with snapshot files, whose region has applied and compacted "abc". */
function withCompactedRegion(
  body: (cluster: ManualCluster, files: () => string[], directory: string) => Promise<void>,
) {
  return withDirectory(async (directory) => {
    mkdirSync(join(directory, "1"));
    const open = () => {
      let state: number[] = [];
      const machine = {
        apply: (bytes: Uint8Array) => String.fromCharCode(...state = [...state, ...bytes]),
        snapshot: () => Uint8Array.from(state),
        restore: (bytes: Uint8Array) => void (state = [...bytes]),
      };
      return { machine };
    };
    const node = { regions: [], replicas: { open }, compaction: { entriesMax: 2 } };
    await withResource(await ManualCluster.open({ nodes: 1, node, directory }), async (cluster) => {
      await cluster.node(1).createRegion(ALONE);
      for (const text of "abc") await cluster.node(1).propose(command(text), { regionId });
      const isCompacted = () => cluster.node(1).status(regionId).firstIndex > 2;
      await cluster.until("the log is compacted", isCompacted);
      const snapshots = join(directory, "1", "snapshots");
      await body(cluster, () => readdirSync(snapshots), snapshots);
    });
  });
}

test("destroying a region deletes its snapshot files", () =>
  withCompactedRegion(async (cluster, files) => {
    assert.equal(files().length, 1);
    await cluster.node(1).destroyRegion(regionId);
    assert.deepEqual(files(), []);
  }));

test("a region that is created again never restores a snapshot of its predecessor", () =>
  withCompactedRegion(async (cluster) => {
    const node = cluster.node(1);
    // An unfinished backup postpones the deletion of the file that it reads.
    const backup = node.backup({ regionId })[Symbol.asyncIterator]();
    for (let chunk = 0; chunk < 2; chunk++) await backup.next();
    try {
      await node.destroyRegion(regionId);
      await node.createRegion(SUCCESSOR);
      for (const text of "xyz") await node.propose(command(text), { regionId });
      await cluster.crash(1);
      const proposal = (await cluster.start(1)).propose(command("!"), { regionId });
      assert.equal((await cluster.complete(proposal)).result, "xyz!");
    } finally {
      await backup.return?.();
    }
  }));

test("a start without the replicas option keeps the snapshots of the created regions", () =>
  withCompactedRegion(async (cluster, files) => {
    await cluster.crash(1);
    const regions = [{ members: [{ peerId: 1 }], machine: new ListMachine() }];
    await cluster.start(1, { regions, replicas: undefined });
    await cluster.crash(1);
    assert.equal(files().length, 1);
    const { result } = await (await cluster.start(1)).propose(command("!"), { regionId });
    assert.equal(result, "abc!");
  }));

test("a replica that fails to open keeps its snapshot files, even corrupt ones", () =>
  withCompactedRegion(async (cluster, files, directory) => {
    await cluster.crash(1);
    truncateSync(join(directory, files()[0]), 3);
    await cluster.start(1, { replicas: { open: () => ({ machine: new ListMachine() }) } });
    assert.match(
      cluster.node(1).summary().failures.get(regionId)!.message,
      /entries in between are missing/,
    );
    assert.equal(files().length, 1);
  }));

fullTest(
  "a cluster with 1,000 configured regions completes bootstrap",
  { timeout: 60_000 },
  async () => {
    const regionIds = Array.from({ length: 1_000 }, (_, at) => at + 1);
    await withResource(await ManualCluster.open({ nodes: 2, regionIds }), (cluster) => {
      for (const node of cluster.nodes.values()) assert.equal(node.status().waitsFor, undefined);
    });
  },
);
