/** Shipping, gaps, histories and expiry, on virtual time. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { raftMetrics } from "../../../src/embed/monitor/mod.ts";
import { chooseHistory, rangesOf } from "../../../src/embed/shipping/mod.ts";
import { ListMachine, type ListState } from "../../harness/list_machine.ts";
import {
  HOUR_MS,
  MemoryDestination,
  outage,
  type Shipping,
  SHORT_LOG,
  withShipping,
} from "./support.ts";

const ONE = { nodes: 1 };
const never = () => new Promise(() => {});
const ranges = async (it: Shipping) => await rangesOf(await chooseHistory(it.archive));

function withDigest(state: ListState) {
  const machine = new ListMachine(state);
  return Object.assign(machine, { digest: () => machine.texts.join() });
}

async function passDays(it: Shipping, days: number): Promise<number[]> {
  const indexes = [];
  for (let day = 0; day < days; day++) {
    it.aheadMs += 24 * HOUR_MS;
    await it.shipped();
    indexes.push(await it.write());
    await it.shipped();
  }
  return indexes;
}

test("a write is restorable within a second, and followers then compact it", () =>
  withShipping({ node: SHORT_LOG }, async (it) => {
    await it.shipped();
    await it.write(80);
    await it.cluster.ticks(6);
    await it.assertRestoresAll();
    await it.cluster.ticks(110);
    await it.write();
    await it.cluster.ticks(2);
    for (const node of it.cluster.nodes.values()) assert.ok(node.status().firstIndex > 40);
  }));

test("a change of leader during an outage leaves no gap", () =>
  withShipping({ node: SHORT_LOG }, async (it) => {
    await it.shipped();
    it.destination.fault = outage;
    await it.write(80);
    await it.cluster.ticks(30);
    const status = it.cluster.node(await it.cluster.leader()).status();
    assert.match(status.problem!, /cannot ship the log to memory: the destination is down/);
    const age = raftMetrics(status, {}, {}).families.get("flaredb_backup_age_seconds")!;
    assert.ok(age.values[0].value >= 3);
    await it.cluster.crash(status.nodeId);
    await it.write();
    it.destination.fault = () => {};
    await it.shipped();
    await it.assertRestoresAll();
    assert.equal(it.destination.names("/full/").length, 1);
  }));

test("beyond its byte limit the log is compacted, and a full backup follows the gap", () =>
  withShipping({ ...ONE, node: SHORT_LOG, settings: { logBytesMax: 500 } }, async (it) => {
    await it.shipped();
    const { index } = await it.status();
    it.destination.fault = outage;
    await it.write(80);
    await it.cluster.until("compaction", () => it.cluster.node(1).status().firstIndex > 60);
    it.destination.fault = () => {};
    await it.shipped();
    await it.assertRestoresAll();
    assert.equal((await it.status()).gaps, 1);
    assert.equal((await ranges(it)).length, 2);
    assert.match(it.cluster.logger.lines.join(), new RegExp(`gap from index ${index + 1} to`));
    await assert.rejects(it.restore({ toIndex: 40 }), new RegExp(`restore is index ${index} `));
  }));

test("followers fill the gap of a leader that has installed a snapshot", () =>
  withShipping({ node: SHORT_LOG }, async (it) => {
    const { cluster } = it;
    await it.shipped();
    const [late] = cluster.others(await cluster.leader());
    await cluster.crash(late);
    await it.write(80);
    await it.shipped();
    it.destination.fault = outage;
    const toIndex = await it.write(5) - 1;
    await it.start(late);
    await cluster.until("the snapshot", () => cluster.node(late).status().lastApplied > toIndex);
    await cluster.complete(cluster.node(late).transferLeader(late));
    it.destination.fault = () => {};
    await it.shipped();
    assert.equal((await it.status()).gaps, 1);
    await cluster.ticks(110);
    assert.deepEqual((await it.restore({ toIndex })).texts, it.written.slice(0, -1));
  }));

test("a survivor without a quorum ships the last writes", () =>
  withShipping({}, async (it) => {
    await it.shipped();
    it.destination.fault = outage;
    await it.write();
    await it.cluster.ticks(2);
    const leader = await it.cluster.leader();
    for (const id of [leader, it.cluster.others(leader)[0]]) await it.cluster.crash(id);
    it.destination.fault = () => {};
    await it.cluster.ticks(60);
    await it.assertRestoresAll();
  }));

test("stop() ships the last writes and the first full backup", () =>
  withShipping(ONE, async (it) => {
    await it.write(3);
    await it.cluster.complete(it.cluster.node(1).stop());
    await it.assertRestoresAll();
  }));

test("a destination that hangs is reported, and blocks neither writes nor stop()", () =>
  withShipping(ONE, async (it) => {
    await it.shipped();
    it.destination.fault = never;
    await it.write();
    await it.cluster.ticks(6);
    await it.write();
    it.aheadMs = 200_000;
    assert.match((await it.status()).problem!, /is 20\d s old/);
    await it.cluster.complete(it.cluster.node(1).stop());
    assert.match(it.cluster.logger.lines.join(), /stopping before the continuous backup/);
  }));

test("a slow full backup does not delay the log", () =>
  withShipping(ONE, async (it) => {
    await it.shipped();
    let uploads = 0;
    it.destination.fault = (step, name) =>
      step === "put" && /full/.test(name) && ++uploads && never();
    it.aheadMs = 25 * HOUR_MS;
    await it.cluster.until("the upload", () => uploads > 0);
    await it.write();
    await it.cluster.ticks(6);
    await it.assertRestoresAll();
  }));

test("an idle cluster stays current with one request a minute", () =>
  withShipping(ONE, async (it) => {
    await it.shipped();
    const steps: string[] = [];
    it.destination.fault = (step) => steps.push(step);
    for (let step = 0; step < 25; step++) {
      it.cluster.clock.advance(4_900);
      await it.cluster.ticks(1);
    }
    assert.deepEqual(steps, ["put", "stored", "put", "stored"]);
    assert.ok((await it.status()).ageMs < 1_000);
  }));

test("an emptied destination gets a new full backup", () =>
  withShipping(ONE, async (it) => {
    await it.write();
    await it.shipped();
    it.destination.objects.clear();
    it.cluster.clock.advance(300_000);
    await it.shipped();
    await it.assertRestoresAll();
  }));

test("a new build gets a new full backup", () => {
  let build = "old";
  const machine = (state: ListState) =>
    Object.assign(new ListMachine(state), { release: { build, compatibleBuilds: ["old"] } });
  return withShipping({ ...ONE, machine }, async (it) => {
    await it.shipped();
    for (const [next, fulls] of [["old", 1], ["new", 2]] as const) {
      await it.cluster.crash(1);
      build = next;
      await it.start(1);
      await it.cluster.ticks(60);
      assert.equal(it.destination.names("/full/").length, fulls);
    }
  });
});

test("a member without the key ships nothing, and a new key gets a new full backup", () => {
  const [old, next] = [1, 2].map((byte) => new Uint8Array(32).fill(byte));
  return withShipping({ ...ONE, keys: [old] }, async (it) => {
    await it.shipped();
    const before = new Map(it.destination.objects);
    for (const keys of [[], [next], [next, old]]) {
      assert.deepEqual(it.destination.objects, before);
      await it.cluster.crash(1);
      it.keys = keys;
      await it.start(1);
      await it.write();
      await it.cluster.ticks(20);
      if (keys.length < 2) assert.match((await it.status()).problem!, /encrypted with the key/);
    }
    it.keys = [next];
    await it.assertRestoresAll();
  });
});

for (const writes of [1, 5, 9]) {
  test(`a rolled-back cluster that replaces 5 writes with ${writes} starts a new history`, () =>
    withShipping(ONE, async (it) => {
      await it.shipped();
      await it.cluster.crash(1);
      const rollBack = it.cluster.copyDisk(1);
      await it.start(1);
      await it.write(5);
      await it.shipped();
      await it.cluster.crash(1);
      rollBack();
      it.destination.fault = outage;
      await it.start(1);
      await it.write(writes);
      it.destination.fault = () => {};
      await it.shipped();
      assert.deepEqual((await it.restore({}, "1")).texts, it.written.splice(0, 5));
      await it.assertRestoresAll();
    }));
}

test("only a restored cluster of the same name may use a destination again", async () => {
  const common = { ...ONE, destination: new MemoryDestination() };
  await withShipping(common, (it) => it.write(2).then(() => it.shipped()));
  const before = new Map(common.destination.objects);
  const refused = [[{}, /started empty/], [
    { clusterId: "x", isRestored: true },
    /another cluster/,
  ]] as const;
  for (const [identity, problem] of refused) {
    await withShipping(
      { ...common, identity: { ...identity, fingerprint: "a".repeat(16) } },
      async (it) => {
        await it.cluster.ticks(20);
        assert.match((await it.status()).problem!, problem);
        assert.deepEqual(it.destination.objects, before);
      },
    );
  }
  const identity = { isRestored: true, fingerprint: "b".repeat(16) };
  await withShipping({ ...common, identity, aheadMs: HOUR_MS }, async (it) => {
    await it.shipped();
    await passDays(it, 3);
    await it.assertRestoresAll();
    assert.equal((await it.restore({}, "1")).texts.length, 2);
    await passDays(it, 2);
    assert.deepEqual(
      it.destination.names("").filter((name) => /(^|histories.)000001-/.test(name)),
      [],
    );
    await assert.rejects(it.restore({}, "1"), /no single history/);
  });
});

test("a restored copy that ran beside its original does not hide it", () =>
  withShipping(ONE, async (it) => {
    await it.shipped();
    const identity = { isRestored: true, fingerprint: "b".repeat(16) };
    await withShipping({ ...ONE, destination: it.destination, identity }, (copy) => copy.shipped());
    await it.write();
    await it.shipped();
    await assert.rejects(it.restore(), /two clusters at the same time/);
    assert.deepEqual((await it.restore({}, "1")).texts, it.written);
  }));

test("old points expire, but not those within the retention or after a jump of the clock", () =>
  withShipping(ONE, async (it) => {
    await it.shipped();
    const indexes = await passDays(it, 6);
    await assert.rejects(it.restore({ toIndex: indexes[0] }), /no intact full backup/);
    assert.equal(it.destination.names("/full/").length, 4);
    assert.equal(it.destination.names("/log/").length, 5);
    it.aheadMs += 10_000 * HOUR_MS;
    await it.shipped();
    assert.deepEqual((await it.restore({ toIndex: indexes[3] })).texts, it.written.slice(0, 4));
  }));

test("nothing expires while new full backups arrive truncated", () =>
  withShipping(ONE, async (it) => {
    await it.shipped();
    const { objects } = it.destination;
    it.destination.fault = (step, name) =>
      step === "stored" && /full/.test(name) && objects.set(name, objects.get(name)!.slice(0, -1));
    await passDays(it, 5);
    await it.assertRestoresAll();
    assert.match(it.cluster.logger.lines.join(), /cannot expire old backups: .* is truncated/);
  }));

test("a restored copy with a short retention does not expire its running original", () =>
  withShipping(ONE, async (it) => {
    await it.shipped();
    it.aheadMs = 10 * HOUR_MS;
    await it.write();
    await it.shipped();
    const identity = { isRestored: true, fingerprint: "b".repeat(16) };
    const options = { destination: it.destination, identity, settings: { retentionMs: HOUR_MS } };
    await withShipping({ ...ONE, ...options }, async (copy) => {
      for (const hours of [4, 6, 8, 10]) {
        copy.aheadMs = hours * HOUR_MS;
        await copy.shipped();
      }
    });
    assert.deepEqual((await it.restore({}, "1")).texts, it.written);
  }));

test("a restored cluster without the destination's key starts no history", () =>
  withShipping({ ...ONE, keys: [new Uint8Array(32)] }, async (it) => {
    await it.shipped();
    const identity = { isRestored: true, fingerprint: "b".repeat(16) };
    for (const keys of [[], [new Uint8Array(32).fill(1)]]) {
      await withShipping({ ...ONE, destination: it.destination, identity, keys }, async (copy) => {
        await copy.cluster.ticks(20);
        assert.match((await copy.status()).problem!, /encrypted with the key/);
      });
    }
    await it.assertRestoresAll();
  }));

test("a full backup of a diverged leader is superseded once that is detected", () =>
  withShipping({ machine: withDigest }, async (it) => {
    const { cluster } = it;
    await it.write();
    await it.shipped();
    const leader = await cluster.leader();
    Object.assign(cluster.machine(leader).state.applied[0], { text: "wrong" });
    it.aheadMs = 25 * HOUR_MS;
    await it.shipped();
    assert.deepEqual((await it.restore()).texts, ["wrong"]);
    await cluster.complete(cluster.node(cluster.others(leader)[0]).checkReplicas());
    await cluster.ticks(60);
    await it.assertRestoresAll();
  }));

test("a running cluster makes up for any object that is removed", () =>
  withShipping(ONE, async (it) => {
    await it.shipped();
    for (
      const [part, at] of [["/log/", -1], ["/log/", -2], ["/full/", -1], [".head", 0]] as const
    ) {
      for (const count of [1, 2]) await it.write(count).then(() => it.shipped());
      it.destination.objects.delete(it.destination.names(part).at(at)!);
      await assert.rejects(it.restore());
      it.cluster.clock.advance(300_000);
      await it.shipped();
      await it.assertRestoresAll();
    }
  }));
