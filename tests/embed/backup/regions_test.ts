/** Tests verification, recovery, restore and the admin port of multi-region nodes. */
import assert from "node:assert/strict";
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import {
  json,
  type Node,
  openMultiRegion,
  type ProposalOptions,
  type ReplicaId,
} from "../../../mod.ts";
import { adminPort } from "../../../src/server/api/admin.ts";
import { recoverRegions, saveBackup, verifyDataDirectory } from "../../../src/embed/backup/mod.ts";
import { saveSoleMember } from "../../../src/embed/backup/single_member.ts";
import { soleBootstrap, withLostNodes } from "../../../src/node/bootstrap/codec.ts";
import { seedRegion } from "../../../src/node/lifecycle/seed.ts";
import { regionInitOf } from "../../../src/node/region/recovery.ts";
import { FileSnapshotStore } from "../../../src/storage/directory/file_store.ts";
import { Database, SqliteMachine } from "../../../src/api/sqlite.ts";
import { SqliteNodeStorage } from "../../../src/storage/sqlite/mod.ts";
import { flaredb } from "../open/support.ts";
import { sqlEntry } from "../../harness/sql_entry.ts";
import { fullTest } from "../../harness/tiers.ts";
import { until } from "../../harness/wait.ts";
import { openBackup } from "../../../src/storage/directory/mod.ts";
import {
  type LoopbackCluster,
  type Placement,
  withLoopbackCluster,
} from "../../harness/loopback_cluster.ts";

type Counter = Node<unknown, unknown>;

const at = (regionId: number) => ({ regionId, timeoutMs: 60_000 });
const peers = (node: Counter, regionId: number) => node.members(regionId).map((it) => it.peerId);
const isSql = (node: Counter, regionId: number) =>
  node.localReplica(regionId).machine instanceof SqliteMachine;

/** Adds an amount to a region's counter, and returns the sum. */
async function add(
  node: Counter,
  regionId: number,
  amount: number,
  session?: ProposalOptions["session"],
): Promise<unknown> {
  const options = { ...at(regionId), session };
  if (!isSql(node, regionId)) return (await node.propose(amount, options)).result;
  const db = Database.of(node, regionId);
  const insert = "INSERT INTO amounts VALUES (?)";
  await (session ? node.propose([sqlEntry([insert, amount])], options) : db.run(insert, amount));
  return (await db.get("SELECT sum(amount) AS sum FROM amounts"))!.sum;
}

type Kind = "memory" | "sqlite";

/** A region that is in memory in either kind of cluster. */
const MEMORY_REGION = 99;

type Counters = LoopbackCluster<Counter>;

function openCounter(kind: Kind, placement: Placement, { admin }: Counters): Promise<Counter> {
  const folder = ({ regionId, peerId }: ReplicaId) => join(placement.data, `${regionId}-${peerId}`);
  const machine = (replica: ReplicaId) => {
    let sum = 0;
    if (kind === "memory" || replica.regionId === MEMORY_REGION) {
      return {
        apply: (amount: number) => sum += amount,
        snapshot: () => json<number>().encode(sum),
        restore: (bytes: Uint8Array) => void (sum = json<number>().decode(bytes)),
      };
    }
    return new SqliteMachine({ path: join(folder(replica), "app.db") });
  };
  return openMultiRegion<unknown, unknown>({
    ...placement,
    ...(kind === "memory" && { commands: json(), results: json() }),
    machine: machine as never,
    destroy: (replica) => rmSync(folder(replica), { recursive: true, force: true }),
    admin: placement.id === 1 ? adminPort({ address: admin(1) }) : undefined,
  });
}

async function create({ nodes }: Counters, regionId: number, ids: number[]): Promise<void> {
  const members = ids.map((peerId) => ({ peerId }));
  await Promise.all(ids.map((id) => nodes[id].createRegion({ ...at(regionId), members })));
  // `Database` would open a session, which wakes the region until it is closed.
  const entry = sqlEntry(["CREATE TABLE amounts (amount)"], ["INSERT INTO amounts VALUES (1)"]);
  const node = nodes[ids[0]];
  await node.propose(isSql(node, regionId) ? [{ ...entry, isBackground: true }] : 1, at(regionId));
  await Promise.all(ids.map((id) => nodes[id].read(at(regionId))));
}

/** Adds a voter on node `nodeId` to a region of node `via`. */
async function grow({ nodes }: Counters, regionId: number, via: number, nodeId: number) {
  const node = nodes[via];
  const [peerId, members] = [node.nextPeerId(regionId), node.members(regionId)];
  await nodes[nodeId].createRegion({ regionId, peerId, members, join: true });
  await node.addLearner({ peerId, nodeId, becomesVoter: true }, at(regionId));
  await until("the learner is promoted", () => node.status(regionId).voters.includes(peerId));
}

async function withStorage(
  c: Counters,
  id: number,
  body: (storage: SqliteNodeStorage) => Promise<void>,
): Promise<void> {
  const { data, cluster } = c.placement(id);
  const storage = await SqliteNodeStorage.open({ data, cluster, id });
  await body(storage).finally(() => storage.close());
}

function clusterTest(
  name: string,
  size: number,
  body: (cluster: Counters, kind: Kind) => Promise<void>,
  kinds: readonly Kind[] = ["memory", "sqlite"],
): void {
  const initial = Array.from({ length: size }, (_, index) => index + 1);
  for (const kind of kinds) {
    const launch = (placement: Placement, c: Counters) => openCounter(kind, placement, c);
    fullTest(
      `${name} (${kind})`,
      { timeout: 180_000 },
      () =>
        withLoopbackCluster({ initial, launch }, async (cluster) => {
          for (const id of initial) await cluster.start(id);
          await body(cluster, kind);
        }),
    );
  }
}

clusterTest("recover changes only regions without a quorum, and fences the lost", 4, async (c) => {
  for (const regionId of [1, 2]) await create(c, regionId, [1, 2, 3]);
  await create(c, 3, [1, 2, 4]);
  const session = { id: await c.nodes[1].openSessionId(at(2)), sequence: 1, acknowledged: 0 };
  await add(c.nodes[1], 2, 5, session);
  await c.stop(1, 2, 3, 4);
  const regions = () => verifyDataDirectory(c.data(1)).regions;
  const before = regions();
  assert.match((await flaredb("recover", c.data(1))).text, /multi-region node.*--lost-nodes/);
  const command = ["recover", c.data(1), c.data(4), "--lost-nodes", "2,3"];
  assert.match((await flaredb(...command)).text, /without a quorum: 2\.[^]*no changes were made/);
  assert.match(
    (await flaredb(...command, "--yes")).text,
    /other than 1, 2, 3, 4 .*--all-nodes-listed/,
  );
  assert.deepEqual(regions(), before);
  assert.equal((await flaredb(...command, "--all-nodes-listed", "--yes")).code, 0);
  assert.deepEqual(regions()[2], before[2]);

  await c.start(4);
  const node = await c.start(1);
  assert.equal(await add(node, 2, 5, session), 6);
  assert.deepEqual([await add(node, 1, 1), await add(node, 3, 1)], [2, 2]);
  assert.deepEqual([1, 2, 3].map((id) => peers(node, id)), [[1], [1], [1, 2, 4]]);
  for (const id of [2, 3]) {
    // A start does not wait for a slow response, so under load it may take several to get one.
    await assert.rejects(async () => {
      for (let attempt = 0; attempt < 5; attempt++) await c.start(id).then(() => c.stop(id));
    }, { code: "REMOVED" });
  }
  await grow(c, 1, 1, 4);
  assert.equal(await add(c.nodes[4], 1, 1), 3);
});

clusterTest("lost nodes that kept running stop once they reach a recovered node", 3, async (c) => {
  await create(c, 2, [1, 2, 3]);
  await c.stop(1);
  await recoverRegions({ data: c.data(1), lostNodes: [2, 3], allNodesListed: true });
  await add(c.nodes[2], 2, 100);
  const node = await c.start(1);
  for (const id of [2, 3]) assert.equal((await c.nodes[id].stopped)?.code, "REMOVED");
  assert.equal(await add(node, 2, 1), 2);
});

clusterTest("each region continues on its most up-to-date survivor", 4, async (c) => {
  for (const regionId of [1, 2]) await create(c, regionId, [1, 2, 3, 4]);
  await c.stop(1);
  await add(c.nodes[2], 1, 10);
  await c.stop(2, 3, 4);
  const recover = (id: number, others: number[]) =>
    recoverRegions({
      data: c.data(id),
      others: others.map(c.data),
      lostNodes: [3, 4],
      allNodesListed: true,
    });
  await assert.rejects(recover(1, []), /node \(2\) may have a more up-to-date log/);
  await assert.rejects(recover(1, [3]), /also as lost/);
  const plan = await recover(1, [2]);
  assert.equal(plan[0].nodeId, 2);
  await recover(2, [1]);
  await c.start(1);
  await c.start(2);
  for (const { regionId, nodeId } of plan) {
    assert.deepEqual(peers(c.nodes[nodeId], regionId), [nodeId]);
    assert.equal(await add(c.nodes[nodeId], regionId, 0), regionId === 1 ? 11 : 1);
    const other = c.nodes[3 - nodeId];
    await until("the other replica is destroyed", () => !other.regionIds().includes(regionId));
  }
});

clusterTest("a survivor that missed a move cannot recover the region alone", 4, async (c) => {
  await create(c, 1, [1, 2, 3]);
  await c.stop(1);
  await c.nodes[4].createRegion({
    regionId: 1,
    peerId: 4,
    members: c.nodes[2].members(1),
    join: true,
  });
  await c.nodes[2].replace(3, { peerId: 4 }, at(1));
  await c.nodes[4].read(at(1));
  await until("node 4 applies the removal", () => !peers(c.nodes[4], 1).includes(3));
  await c.stop(2, 3, 4);
  const recover = (...ids: number[]) =>
    flaredb("recover", ...ids.map(c.data), "--lost-nodes=2,3", "--all-nodes-listed", "--yes");
  const before = verifyDataDirectory(c.data(1)).regions;
  assert.match((await recover(1)).text, /unlisted node \(4\) may have a more up-to-date log/);
  assert.match((await recover(1, 4)).text, /No region of this node needs recovery/);
  assert.deepEqual(verifyDataDirectory(c.data(1)).regions, before);
});

clusterTest("an interrupted recovery can be repeated", 2, async (c) => {
  for (const regionId of [1, 2]) await create(c, regionId, [1, 2]);
  await c.stop(1, 2);
  await withStorage(c, 1, async (storage) => {
    await storage.saveBootstrapRecord(withLostNodes(storage.bootstrapRecord()!, [2]));
    await saveSoleMember(storage.region(1)!);
  });
  const recover = () => recoverRegions({ data: c.data(1), lostNodes: [2], allNodesListed: true });
  assert.deepEqual((await recover()).map(({ regionId }) => regionId), [2]);
  assert.deepEqual(await recover(), []);
  await assert.rejects(
    recoverRegions({ data: c.data(1), others: [c.data(2)], lostNodes: [3] }),
    /earlier recovery listed node 2 as lost/,
  );
  const node = await c.start(1);
  assert.deepEqual([await add(node, 1, 1), await add(node, 2, 1)], [2, 2]);
});

clusterTest("recovery rejects a node of another cluster with the same name", 2, async (c) => {
  await create(c, 1, [1, 2]);
  await c.stop(1, 2);
  await withStorage(c, 2, (storage) => {
    return storage.saveBootstrapRecord(soleBootstrap(2, { format: "multi-region" }));
  });
  await assert.rejects(
    recoverRegions({ data: c.data(1), others: [c.data(2)], lostNodes: [3] }),
    { code: "SURVIVOR_UNUSABLE", message: /different clusters/ },
  );
});

clusterTest("verify checks the state machine of every region", 1, async (c, kind) => {
  for (const regionId of [1, 2, 3]) await create(c, regionId, [1]);
  await saveBackup(c.nodes[1], join(c.directory, "backup"), at(2));
  await c.stop(1);
  const { problems, notes, regions } = verifyDataDirectory(c.data(1));
  assert.deepEqual([problems, notes], [[], []]);
  assert.ok(regions[1].appliedIndex! > 1);
  // Without the start of its log, a region needs its snapshot.
  await withStorage(c, 1, (storage) => storage.region(2)!.compact(regions[1].appliedIndex!));
  const file = kind === "sqlite"
    ? "2-1/app.db"
    : `snapshots/${readdirSync(join(c.data(1), "snapshots"))[0]}`;
  writeFileSync(join(c.data(1), file), "corrupt".repeat(1000));
  const { code, text } = await flaredb("storage", "verify", c.data(1));
  assert.equal(code, 1);
  assert.match(text, /! .*(2-1.app\.db|region-2-)/);
  await assert.rejects(recoverRegions({ data: c.data(1), lostNodes: [2] }), /failed verification/);
});

clusterTest("a region's backup is restored into a running cluster", 2, async (c, kind) => {
  const [node, backup] = [c.nodes[1], join(c.directory, "backup")];
  for (const regionId of [1, 2]) {
    await create(c, regionId, [1, 2]);
    const session = { id: await node.openSessionId(at(regionId)), sequence: 1, acknowledged: 0 };
    const save = ["snapshot", "save", backup, "--endpoints", c.admin(1)];
    assert.match((await flaredb(...save)).text, /choose one with --region/);
    assert.equal((await flaredb(...save, "--region", String(regionId))).code, 0);
    await add(node, regionId, 100, session);
    const restore = { regionId, backup, members: [{ peerId: 3, nodeId: 1 }] };
    await assert.rejects(node.createRegion(restore), /destroy the region on all members first/);
    if (kind === "sqlite") {
      await assert.rejects(
        node.createRegion({ ...restore, regionId: MEMORY_REGION }),
        /has format/,
      );
    }
    for (const id of [1, 2]) await c.nodes[id].destroyRegion(regionId);
    const members = [...restore.members, { peerId: 4, nodeId: 2 }];
    await assert.rejects(node.createRegion({ ...restore, members }), /only this node/);
    await node.createRegion(restore);
    await assert.rejects(add(node, regionId, 100, session), {
      code: "SESSION_EXPIRED",
    });
    await grow(c, regionId, 1, 2);
    assert.equal(await add(c.nodes[2], regionId, 1), 2);
  }
  await c.stop(1);
  assert.deepEqual(verifyDataDirectory(c.data(1)).problems, []);
  await c.start(1);
  assert.deepEqual([await add(c.nodes[1], 1, 1), await add(c.nodes[1], 2, 1)], [3, 3]);
});

clusterTest("a restore that a crash interrupts still expires the sessions", 1, async (c) => {
  const file = join(c.directory, "backup");
  await create(c, 1, [1]);
  const session = { id: await c.nodes[1].openSessionId(at(1)), sequence: 1, acknowledged: 0 };
  await saveBackup(c.nodes[1], file, at(1));
  await c.stop(1);
  await withStorage(c, 1, async (storage) => {
    const snapshots = new FileSnapshotStore(join(c.data(1), "snapshots"));
    const init = regionInitOf({
      ...at(3),
      peerId: 1,
      members: [{ peerId: 1, nodeId: 1 }],
      join: false,
    }, true);
    const crash = (write: Promise<unknown>) => write.then(() => Promise.reject(new Error("crash")));
    const seeding = seedRegion({ storage, snapshots }, init, await openBackup(file), crash);
    await assert.rejects(seeding, /crash/);
  });
  const node = await c.start(1);
  await assert.rejects(add(node, 3, 1, session), { code: "SESSION_EXPIRED" });
  assert.equal(await add(node, 3, 1), 2);
});

clusterTest(
  "status summarizes the regions without waking them, and doctor names faulty ones",
  2,
  async (c) => {
    const [node, admin] = [c.nodes[1], c.admin(1)];
    const ids = Array.from({ length: 12 }, (_, index) => 2 * index + 2);
    await Promise.all(ids.map((regionId) => create(c, regionId, [1, 2])));
    await until("all regions quiesce", () => node.summary().quiesced === 12);
    const status = await flaredb("status", "--endpoints", admin);
    assert.match(status.text, /leads \d+ of 12 regions, 12 quiesced .* -\n/);
    assert.match((await flaredb("member", "list", "--endpoints", admin)).text, /node-1[^]*node-2/);
    const get = async (path: string) => await (await fetch(`http://${admin}${path}`)).text();
    assert.equal(await get("/readyz"), "ok\n");
    assert.match(await get("/health"), /"true"/);
    assert.match(await get("/metrics"), /^flaredb_regions_quiesced 12$/m);
    assert.equal(node.summary().quiesced, 12);
    assert.doesNotMatch((await flaredb("doctor", admin)).text, /region|admin port|quorum|respond/);

    await c.stop(2);
    const finding = /without a leader or quorum \(2, 4, [\d, ]*20 and 2 more\).*--lost-nodes/;
    await until("doctor reports", async () => finding.test((await flaredb("doctor", admin)).text));
  },
);

clusterTest("doctor checks every region, and member rebuild repairs a node", 3, async (c) => {
  const run = async (...args: string[]) => (await flaredb(...args, "--endpoints", c.admin(1))).text;
  const doctor = async () => (await flaredb("doctor", c.admin(1))).text;
  await Promise.all([2, 4, 6].map((regionId) => create(c, regionId, [1, 2, 3])));
  await create(c, 8, [1, 2]);
  await c.stop(2);
  for (const regionId of [2, 6, 8]) {
    const database = new DatabaseSync(join(c.data(2), `${regionId}-2`, "app.db"));
    database.exec("UPDATE amounts SET amount = 100");
    database.close();
  }
  await c.start(2);
  for (const regionId of [2, 4, 6, 8]) await c.nodes[2].read(at(regionId));
  await c.nodes[1].transferLeader(1, at(8));
  const found = await doctor();
  assert.match(found, /diverged replica \(2, 6\).*`flaredb member rebuild node-2`/);
  assert.match(found, /replicas differ \(8\).*no majority.*--from CORRECT --region 8.*amounts/);
  assert.doesNotMatch(found, /faulty/);
  const metrics = await (await fetch(`http://${c.admin(1)}/metrics`)).text();
  assert.match(metrics, /^flaredb_diverged_replicas{state="stopped"} 2$/m);
  assert.match(metrics, /^flaredb_diverged_replicas{state="disputed"} [12]$/m);
  const rebuild = (...args: string[]) => run("member", "rebuild", "node-2", ...args);
  assert.match(await rebuild(), /in region 2\. Its former state.*\n.*in region 6\. Its former/);
  assert.match(await rebuild(), /rebuilt nothing.*--region and --from/);
  assert.match(await rebuild("--region", "9"), /not host region 9/);
  assert.match(await rebuild("--region", "8"), /no majority has stopped it.*--from/);
  assert.match(await rebuild("--region", "8", "--from", "3"), /node-3 has no replica of region 8/);
  assert.match(await rebuild("--region", "8", "--from", "1"), /from member 1 in region 8/);
  assert.equal((await flaredb("member", "rebuild", "2", "--endpoints", c.admin(1))).code, 1);
  for (const regionId of [2, 6, 8]) assert.equal(await add(c.nodes[2], regionId, 1), 2);
  assert.doesNotMatch(await doctor(), /region/);
}, ["sqlite"]);
