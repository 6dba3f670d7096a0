import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  inspectSurvivor,
  recoverCluster,
  restoreBackup,
  saveBackup,
} from "../../../src/embed/backup/mod.ts";
import { open as openNode } from "../../../src/embed/open/mod.ts";
import { json, type LogCommand } from "../../../src/node/mod.ts";
import { decodeChangeContext } from "../../../src/node/common/member_list.ts";
import { decodeConfChange, type RaftLogEntry } from "../../../src/raft/mod.ts";
import { TestCluster, type TestClusterOptions } from "../../../src/embed/testing/mod.ts";
import { MemoryNetwork } from "../../../src/transport/mod.ts";
import { fullTest, integrationTest } from "../../harness/tiers.ts";
import { until } from "../../harness/wait.ts";

const UNSUPPORTED = { code: "VERSION_UNSUPPORTED", mayHaveTakenEffect: false };
const CODECS = { commands: json<null>(), results: json<number>() };

/** Records the version of each command. */
class Recorder {
  versions: number[] = [];
  apply(_: null, { version }: LogCommand): number {
    this.versions.push(version);
    return version;
  }
  snapshot(): Uint8Array {
    return json().encode(this.versions);
  }
  restore(state: Uint8Array): void {
    this.versions = json<number[]>().decode(state);
  }
}

type Cluster = TestCluster<Recorder>;

function openCluster(options: Partial<TestClusterOptions<Recorder>>): Promise<Cluster> {
  const machine = () => new Recorder();
  return TestCluster.open({ machine, ...CODECS, requestTimeoutMs: 30_000, ...options });
}

async function versionAt(cluster: Cluster, id: number): Promise<number> {
  return (await cluster.member(id).node.propose(null)).result;
}

function published(cluster: Cluster, id: number, versions: string): Promise<unknown> {
  const { node } = cluster.member(id);
  return until(versions, () => node.members().map(({ version }) => version).join() === versions);
}

async function upgrade(cluster: Cluster, version: number): Promise<void> {
  for (const { id } of cluster.members) await cluster.restart(id, { version });
  await reached(cluster, version);
}

function reached(cluster: Cluster, version: number): Promise<unknown> {
  return until(
    `version ${version}`,
    () => cluster.members.every(({ node }) => node.status().clusterVersion === version),
  );
}

/** Gives the leader three election timeouts in which to raise the version. */
async function idle(cluster: Cluster): Promise<void> {
  const { node } = await cluster.leader();
  const sent = () => node.status().counters.messagesSent;
  const before = sent();
  await until("30 heartbeats", () => sent() > before + 60);
}

for (const size of [1, 3]) {
  integrationTest(
    `a new cluster of ${size} applies its first command at its members' version`,
    async () => {
      const cluster = await openCluster({ size, version: 3, holdVersion: true });
      try {
        const { node } = cluster.member(size);
        const first = await Promise.all([node.propose(null), node.propose(null, { requires: 3 })]);
        assert.deepEqual(first.map(({ result }) => result), [3, 3]);
        await assert.rejects(node.propose(null, { requires: 4 }), UNSUPPORTED);
        await assert.rejects(node.propose(null, { requires: 1.5 }), { name: "ConfigError" });
        const session = await node.openSession();
        await assert.rejects(session.propose(null, { requires: 4 }), UNSUPPORTED);
        assert.equal((await session.propose(null, { requires: 3 })).result, 3);
        assert.deepEqual(cluster.member(size).machine.versions, [3, 3, 3]);
      } finally {
        await cluster.close();
      }
    },
  );
}

fullTest("a cluster that restarts before its first command still counts as new", async () => {
  const cluster = await openCluster({ size: 1 });
  try {
    const { node } = await cluster.restart(1, { version: 2, holdVersion: true });
    assert.equal((await node.propose(null, { requires: 2 })).result, 2);
  } finally {
    await cluster.close();
  }
});

fullTest("the version waits for a member that is down, and is the same on replay", async () => {
  const cluster = await openCluster({ version: 1 });
  try {
    await published(cluster, 1, "1,1,1");
    await versionAt(cluster, 1);
    await cluster.stop(3);
    for (const id of [1, 2]) await cluster.restart(id, { version: 2 });
    await idle(cluster);
    await assert.rejects(cluster.member(1).node.propose(null, { requires: 2 }), UNSUPPORTED);
    await versionAt(cluster, 1);
    await published(cluster, 1, "2,2,1");
    const leader = await cluster.leader();
    const blockersAt = (id: number) => cluster.member(id).node.status().upgradeBlockers;
    assert.deepEqual(blockersAt(leader.id), [{ peerId: 3, reason: "unresponsive" }]);
    assert.deepEqual(blockersAt(3 - leader.id), [{ peerId: 3, reason: "too-old" }]);
    await cluster.restart(3, { version: 3 });
    await reached(cluster, 2);
    await published(cluster, 1, "2,2,3");
    await versionAt(cluster, 1);
    const { node, machine } = await cluster.restart(2);
    await node.read();
    assert.deepEqual(machine.versions, [1, 1, 2]);
    await assert.rejects(cluster.restart(2, { version: 1 }), /at version 2, .* supports only 1/);
  } finally {
    await cluster.close();
  }
});

fullTest(
  "the version does not rise on the stale record of a member that was rolled back",
  async () => {
    const cluster = await openCluster({ version: 1 });
    try {
      await versionAt(cluster, 1);
      await cluster.restart(3, { version: 2 });
      await published(cluster, 1, "1,1,2");
      cluster.partition([3]);
      await cluster.restart(3, { version: 1 });
      for (const id of [1, 2]) await cluster.restart(id, { version: 2 });
      await published(cluster, 1, "2,2,2");
      await idle(cluster);
      cluster.heal();
      await published(cluster, 1, "2,2,1");
      assert.equal(await versionAt(cluster, 3), 1);
    } finally {
      await cluster.close();
    }
  },
);

fullTest("holdVersion on one member keeps a rollback possible", async () => {
  const cluster = await openCluster({ version: 1 });
  try {
    await versionAt(cluster, 1);
    for (const id of [1, 2, 3]) await cluster.restart(id, { version: 2, holdVersion: id === 1 });
    await published(cluster, 2, "2,2,2");
    await idle(cluster);
    assert.equal(cluster.member(2).node.members()[0].holdVersion, true);
    const { upgradeBlockers, rollbackLimit } = cluster.member(2).node.status();
    assert.deepEqual(upgradeBlockers, [{ peerId: 1, reason: "held" }]);
    assert.equal(rollbackLimit.version, 1);
    await cluster.restart(2, { version: 1 });
    assert.equal(await versionAt(cluster, 2), 1);
    await cluster.restart(2, { version: 2 });
    await cluster.restart(1, { version: 2 });
    await reached(cluster, 2);
  } finally {
    await cluster.close();
  }
});

for (const isFinal of [false, true]) {
  const step = isFinal ? "final entry" : "announcement";
  fullTest(`the rollback limit is right while an upgrade's ${step} is in flight`, async () => {
    const cluster = await openCluster({ version: 1 });
    try {
      await versionAt(cluster, 1);
      const isStep = ({ type, command }: RaftLogEntry) => {
        if (type === "normal") return false;
        const context = decodeChangeContext(decodeConfChange(type, command).context);
        return context?.versions?.version === 2 && context.isFinal === isFinal;
      };
      let index = 0;
      cluster.network.setDeliveryPolicy(({ item: { message } }) => {
        const entry = message.entries.find(isStep);
        index ||= entry?.index ?? 0;
        return entry !== undefined || index === 0 ? [0] : [];
      });
      for (const id of [1, 2, 3]) await cluster.restart(id, { version: 2 });
      const statuses = () => cluster.members.map(({ node }) => node.status());
      await until(
        step,
        () => index > 0 && statuses().filter((it) => it.lastIndex >= index).length > 1,
      );
      const limit = isFinal ? 2 : 1;
      for (const { clusterVersion, rollbackLimit } of statuses()) {
        assert.deepEqual([clusterVersion, rollbackLimit.version], [1, limit]);
      }
      for (const id of [1, 2, 3]) await cluster.stop(id);
      cluster.network.setDeliveryPolicy(() => [0]);
      for (const id of [1, 2, 3]) await cluster.restart(id, { version: limit });
      for (const id of [1, 2, 3]) assert.equal(await versionAt(cluster, id), limit);
      await until("the limit", () => statuses().every((it) => it.rollbackLimit.version === limit));
    } finally {
      await cluster.close();
    }
  });
}

fullTest("a member that is too old cannot join, and a current one gets the version", async () => {
  const cluster = await openCluster({});
  try {
    await versionAt(cluster, 1);
    await upgrade(cluster, 2);
    await versionAt(cluster, 1);
    await assert.rejects(cluster.add({ version: 1 }), UNSUPPORTED);
    const { node } = await cluster.leader();
    await assert.rejects(node.promote(4), { code: "NOT_CAUGHT_UP" });
    await cluster.restart(4, { version: 2 });
    await until("the promotion", () => node.status().voters.includes(4));
    assert.equal(await versionAt(cluster, 4), 2);
    assert.deepEqual(cluster.member(4).machine.versions, [0, 2, 2]);
  } finally {
    await cluster.close();
  }
});

fullTest("a member that is too old stops before it restores a snapshot", async () => {
  const compaction = { entriesMax: 1, keepEntries: 0, laggingEntriesMax: 1 };
  const cluster = await openCluster({ size: 1, version: 2, compaction });
  try {
    const { node } = cluster.member(1);
    await until(
      "compaction",
      async () => await versionAt(cluster, 1) > 0 && node.status().firstIndex > 5,
    );
    await assert.rejects(cluster.add({ version: 1 }), UNSUPPORTED);
    const { machine } = await cluster.restart(2, { version: 1 });
    await until("the second stop", () => cluster.members.length === 1);
    assert.deepEqual(machine.versions, []);
    await cluster.restart(2, { version: 2 });
    assert.equal(await versionAt(cluster, 2), 2);
  } finally {
    await cluster.close();
  }
});

fullTest("a backup and a recovered member keep the version", async () => {
  const directory = mkdtempSync(join(tmpdir(), "flaredb-versions-"));
  const [file, restored, recovered] = ["backup", "a", "b"].map((name) => join(directory, name));
  try {
    const cluster = await openCluster({ version: 1 });
    try {
      await versionAt(cluster, 1);
      await upgrade(cluster, 2);
      const { node, data } = cluster.member(1);
      await saveBackup(node, file);
      await restoreBackup({ from: file, data: restored, id: 1, cluster: "new", voters: [1] });
      await cluster.stop(1);
      await recoverCluster([inspectSurvivor(data)], recovered);
      for (const [data, name] of [[restored, "new"], [recovered, "test"]]) {
        const machine = new Recorder();
        const options = {
          id: 1,
          cluster: name,
          data,
          members: { 1: "127.0.0.1:1" },
          machine,
          ...CODECS,
        };
        const open = (version: number) =>
          openNode({
            transport: () => new MemoryNetwork().transport(1),
            ...options,
            version,
            holdVersion: true,
          });
        await assert.rejects(open(1), UNSUPPORTED);
        const reopened = await open(3);
        try {
          await reopened.propose(null as never);
          assert.deepEqual(machine.versions, [1, 2]);
        } finally {
          await reopened.stop();
        }
      }
    } finally {
      await cluster.close();
    }
  } finally {
    rmSync(directory, { recursive: true });
  }
});

fullTest("a cluster that is restored from a backup without a version is new", async () => {
  const directory = mkdtempSync(join(tmpdir(), "flaredb-versions-"));
  const [file, data] = ["backup", "data"].map((name) => join(directory, name));
  const cluster = await openCluster({ size: 1 });
  try {
    await versionAt(cluster, 1);
    await saveBackup(cluster.member(1).node, file);
    await restoreBackup({ from: file, data, id: 1, cluster: "new", voters: [1] });
    const machine = new Recorder();
    const node = await openNode({
      transport: () => new MemoryNetwork().transport(1),
      id: 1,
      cluster: "new",
      data,
      members: { 1: "127.0.0.1:1" },
      machine,
      ...CODECS,
      version: 3,
      holdVersion: true,
    });
    await node.propose(null as never).finally(() => node.stop());
    assert.deepEqual(machine.versions, [0, 3]);
  } finally {
    await cluster.close();
    rmSync(directory, { recursive: true });
  }
});
