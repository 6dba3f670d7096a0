/** Tests creating and destroying regions on running nodes. */

import assert from "node:assert/strict";
import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { Member, NodeOptions, ReplicaId } from "../../../src/node/mod.ts";
import { type NodeStorage, StorageError } from "../../../src/storage/mod.ts";
import { fullTest } from "../../harness/tiers.ts";
import { withDirectory } from "../../tls/support.ts";
import { settle, TestCluster, withResource } from "../support/cluster.ts";
import { Gate, gated } from "../support/gated_storage.ts";
import { command, emptyState, ListMachine, type ListState } from "../support/machines.ts";

const regionId = 7;
const THREE: Member[] = [{ peerId: 1 }, { peerId: 2 }, { peerId: 3 }];
const ALONE = { regionId, members: [{ peerId: 1 }] };
const SUCCESSOR = { regionId, members: [{ peerId: 2, nodeId: 1 }] };

/** The application's data, which outlives its nodes. Peer IDs are unique across nodes. */
class Application {
  readonly states = new Map<number, ListState>();
  readonly machines: ListMachine[] = [];
  failsToDestroy = false;

  /** Returns the options of nodes 1 to `count`, without any region. */
  options(count: number): Partial<NodeOptions> {
    const nodes = Object.fromEntries(
      Array.from({ length: count }, (_, at) => [at + 1, "memory:1"]),
    );
    const open = ({ peerId }: ReplicaId) => {
      if (!this.states.has(peerId)) this.states.set(peerId, emptyState());
      this.machines.push(new ListMachine(this.states.get(peerId)));
      return { stateMachine: this.machines.at(-1)! };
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

async function withNodes(
  nodes: number,
  body: (cluster: TestCluster, app: Application) => Promise<void>,
) {
  const app = new Application();
  const cluster = await TestCluster.open({ nodes, node: app.options(nodes) });
  await withResource(cluster, () => body(cluster, app));
  assert.ok(app.machines.every(({ closed }) => closed));
}

async function createOnThree(cluster: TestCluster): Promise<void> {
  await Promise.all(
    [1, 2, 3].map((id) => cluster.node(id).createRegion({ regionId, members: THREE })),
  );
  await cluster.complete(cluster.node(1).propose(command("a"), { regionId }));
}

test("a created region is reopened after a restart, and creating it again changes nothing", () =>
  withNodes(3, async (cluster, app) => {
    await createOnThree(cluster);
    for (const id of [1, 2, 3]) await cluster.crash(id);
    for (const id of [1, 2, 3]) assert.deepEqual((await cluster.start(id)).regionIds(), [regionId]);
    await createOnThree(cluster);
    assert.deepEqual(app.texts(1), ["a", "a"]);
    await assert.rejects(cluster.node(1).propose(command("b")), /no default region: set regionId/);
  }));

test("a replica moves to another node and back, and the old ones are destroyed", () =>
  withNodes(4, async (cluster, app) => {
    await createOnThree(cluster);
    const via = cluster.node(2);
    for (const [from, to] of [[1, 4], [4, 1]]) {
      const [members, peerId] = [via.members(regionId), via.nextPeerId(regionId)];
      await cluster.node(to).createRegion({ regionId, peerId, members, join: true });
      await cluster.crash(to);
      await cluster.start(to);
      await cluster.complete(
        via.replace(from, { peerId, nodeId: to }, { regionId, deadlineMs: 30_000 }),
      );
      await cluster.until("the old replica is destroyed", () => !app.states.has(from));
      assert.deepEqual(cluster.node(from).regionIds(), []);
    }
    await cluster.complete(cluster.node(1).propose(command("b"), { regionId }));
    assert.deepEqual(app.texts(5), ["a", "b"]);
  }));

test("neither messages nor a repeated creation revive a destroyed replica", () =>
  withNodes(3, async (cluster, app) => {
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

test("a destroyed region stays destroyed although the options list it", async () => {
  await withResource(await TestCluster.open({ nodes: 1, regionIds: [1, 2] }), async (cluster) => {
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
  withNodes(3, async (cluster) => {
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
      rejects(node.transferLeader(9, { regionId }), true),
    ];
    await settle();
    await Promise.all([node.destroyRegion(regionId), ...pending]);
    await rejects(node.propose(command("c"), { regionId }), false);
    assert.equal(signal.aborted, true);
  }));

test("the next start deletes the data that a destruction left behind", () =>
  withNodes(1, async (cluster, app) => {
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

test("concurrent creations and destructions of a region take effect in call order", () =>
  withNodes(1, async (cluster, app) => {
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
  withNodes(1, async (cluster, app) => {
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
  withNodes(1, async (cluster) => {
    cluster.disk(1).failNextWrite = new StorageError("STORAGE_FULL", "the disk is full");
    await assert.rejects(cluster.node(1).createRegion(ALONE), { code: "STORAGE_FULL" });
    assert.equal((await cluster.node(1).stopped)?.code, "STORAGE_FULL");
  }));

test("stop() waits for a creation in progress, and closes its state machine", async () => {
  const [app, gate] = [new Application(), new Gate()];
  const cluster = await TestCluster.open({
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
  withNodes(1, async (cluster, app) => {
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
  const cluster = await TestCluster.open({ nodes: 1, node: app.options(1), storage });
  await withResource(cluster, async () => {
    await assert.rejects(cluster.node(1).createRegion(ALONE), /has applied index 9/);
    await cluster.node(1).destroyRegion(regionId);
    assert.deepEqual([cluster.disk(1).regions.size, app.states.size], [0, 0]);
  });
});

/** Runs `body` on a node with snapshot files, whose region has applied and compacted "abc". */
function withCompactedRegion(body: (cluster: TestCluster, files: () => string[]) => Promise<void>) {
  return withDirectory(async (directory) => {
    mkdirSync(join(directory, "1"));
    const open = () => {
      let state: number[] = [];
      const stateMachine = {
        apply: (bytes: Uint8Array) => String.fromCharCode(...state = [...state, ...bytes]),
        snapshot: () => Uint8Array.from(state),
        restore: (bytes: Uint8Array) => void (state = [...bytes]),
      };
      return { stateMachine };
    };
    const node = { regions: [], replicas: { open }, compaction: { entriesMax: 2 } };
    await withResource(await TestCluster.open({ nodes: 1, node, directory }), async (cluster) => {
      await cluster.node(1).createRegion(ALONE);
      for (const text of "abc") await cluster.node(1).propose(command(text), { regionId });
      const isCompacted = () => cluster.node(1).status(regionId).firstIndex > 2;
      await cluster.until("the log is compacted", isCompacted);
      await body(cluster, () => readdirSync(join(directory, "1", "snapshots")));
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
    const regions = [{ members: [{ peerId: 1 }], stateMachine: new ListMachine() }];
    await cluster.start(1, { regions, replicas: undefined });
    await cluster.crash(1);
    assert.equal(files().length, 1);
    const { result } = await (await cluster.start(1)).propose(command("!"), { regionId });
    assert.equal(result, "abc!");
  }));

fullTest(
  "a cluster with 1,000 configured regions completes bootstrap",
  { timeout: 60_000 },
  async () => {
    const regionIds = Array.from({ length: 1_000 }, (_, at) => at + 1);
    await withResource(await TestCluster.open({ nodes: 2, regionIds }), (cluster) => {
      for (const node of cluster.nodes.values()) assert.equal(node.status().waitsFor, undefined);
    });
  },
);
