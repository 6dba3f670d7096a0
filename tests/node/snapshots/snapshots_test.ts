/** Log compaction, snapshot transfer and crashes during a snapshot install. */

import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { LogWrite, NodeStorage } from "../../../src/storage/contract.ts";
import { ManualCluster, settle } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { command, ListMachine } from "../../harness/list_machine.ts";
import { snapshotMessage } from "../support/snapshot_messages.ts";

const COMPACTION = { entriesMax: 20, keepEntries: 5, laggingEntriesMax: 30 };

async function write(cluster: ManualCluster, nodeId: number, count: number): Promise<void> {
  const proposals = Array.from(
    { length: count },
    (_, at) => cluster.node(nodeId).propose(command(`value ${at} of ${count}`)),
  );
  await cluster.complete(Promise.all(proposals));
}

function isEmpty(directory: string): boolean {
  return readdirSync(directory).length === 0;
}

function converged(cluster: ManualCluster): boolean {
  const [first, ...others] = [...cluster.nodes.keys()].map((id) => cluster.machine(id).texts);
  return others.every((texts) => texts.join() === first.join());
}

test("a log is compacted by count, and keeps its newest entries", async () => {
  await withResource(
    await ManualCluster.open({ node: { compaction: COMPACTION } }),
    async (cluster) => {
      const leader = await cluster.leader();
      for (let round = 0; round < 10; round++) await write(cluster, leader, 10);
      await cluster.until("all logs are compacted", () =>
        [1, 2, 3].every((id) => {
          const { firstIndex, lastApplied } = cluster.node(id).status();
          return lastApplied >= 100 && lastApplied - firstIndex < 30;
        }));
      const { firstIndex, lastApplied } = cluster.node(leader).status();
      assert.ok(lastApplied - firstIndex + 1 >= 5, "the last five entries are retained");
      assert.ok(converged(cluster));
    },
  );
});

test("a log is compacted by bytes", async () => {
  const compaction = { bytesMax: 64 * 1024, keepBytes: 4 * 1024 };
  await withResource(
    await ManualCluster.open({ nodes: 1, node: { compaction } }),
    async (cluster) => {
      await cluster.leader();
      const large = new Uint8Array(10 * 1024).fill(65);
      for (let at = 0; at < 20; at++) await cluster.complete(cluster.node(1).propose(large));
      await cluster.ticks(2);
      const { firstIndex, lastApplied } = cluster.node(1).status();
      assert.ok(lastApplied - firstIndex < 8, `found ${firstIndex} to ${lastApplied}`);
    },
  );
});

test("a log is never compacted past what the state machine has made durable", async () => {
  class Lazy extends ListMachine {
    durable = 7;
    flushes = 0;
    override durableIndex(): number {
      return this.durable;
    }
    flush(): void {
      this.flushes++;
    }
  }
  await withResource(
    await ManualCluster.open({
      nodes: 1,
      node: { compaction: { ...COMPACTION, entriesMax: 16 } },
      machine: (state) => new Lazy(state),
    }),
    async (cluster) => {
      await cluster.leader();
      for (let round = 0; round < 6; round++) await write(cluster, 1, 10);
      const machine = cluster.machine(1) as Lazy;
      await cluster.ticks(3);
      assert.equal(cluster.node(1).status().firstIndex, 8);
      assert.equal(machine.flushes, 1, "flush() was called once");
      machine.durable = machine.lastApplied();
      await cluster.ticks(3);
      assert.ok(cluster.node(1).status().firstIndex > 40);
    },
  );
});

test("the log is retained for an active follower up to the limit, then a snapshot is sent", async () => {
  const compaction = { ...COMPACTION, laggingEntriesMax: 60 };
  await withResource(await ManualCluster.open({ node: { compaction } }), async (cluster) => {
    const leader = await cluster.leader();
    const [behind] = cluster.others(leader);
    cluster.network.setDeliveryPolicy(({ toNodeId, item }) =>
      toNodeId === behind && item.message.type === "append" ? [] : [0]
    );
    for (let round = 0; round < 4; round++) await write(cluster, leader, 10);
    await cluster.ticks(3);
    const { firstIndex, progress } = cluster.node(leader).status();
    const { matchIndex } = progress!.get(behind)!;
    assert.ok(firstIndex <= matchIndex + 1, `${firstIndex} is beyond ${matchIndex}`);
    for (let round = 0; round < 8; round++) await write(cluster, leader, 10);
    await cluster.until(
      "the log exceeds its limit",
      () => cluster.node(leader).status().firstIndex > matchIndex + 1,
    );
    const { lastApplied } = cluster.node(leader).status();
    assert.ok(cluster.node(leader).status().firstIndex <= lastApplied - 30);
    cluster.network.setDeliveryPolicy(() => [0]);
    await cluster.until(
      "the member has caught up",
      () => cluster.node(behind).status().lastApplied >= lastApplied,
    );
    assert.ok(converged(cluster));
    assert.ok(
      cluster.logger.lines.some((line) => line.includes("was delivered")),
      "a snapshot was sent",
    );
    await write(cluster, behind, 5);
    await cluster.until("all replicas have the same state", () => converged(cluster));
  });
});

test("reads stay linearizable on a follower that catches up by snapshot", async () => {
  await withResource(
    await ManualCluster.open({ node: { compaction: COMPACTION, snapshotSendsMax: 1 } }),
    async (cluster) => {
      const leader = await cluster.leader();
      const [behind] = cluster.others(leader);
      cluster.isolate(behind);
      for (let round = 0; round < 8; round++) await write(cluster, leader, 10);
      await cluster.until(
        "the follower's entries are compacted",
        () =>
          cluster.node(leader).status().firstIndex > cluster.node(behind).status().lastIndex + 1,
      );
      cluster.network.heal();
      const read = cluster.node(behind).read({ timeoutMs: 60_000 });
      const { index } = await cluster.complete(read);
      assert.ok(cluster.machine(behind).lastApplied() >= index);
      assert.ok(cluster.machine(behind).texts.length >= 80);
    },
  );
});

/** Isolates a follower until the entries it needs are compacted. */
async function leaveBehind(cluster: ManualCluster): Promise<{ leader: number; behind: number }> {
  const leader = await cluster.leader();
  const [behind] = cluster.others(leader);
  await write(cluster, leader, 3);
  await cluster.until("all members have applied the writes", () => converged(cluster));
  cluster.isolate(behind);
  for (let round = 0; round < 6; round++) await write(cluster, leader, 10);
  await cluster.until(
    "the follower's entries are compacted",
    () => cluster.node(leader).status().firstIndex > cluster.node(behind).status().lastIndex + 1,
  );
  return { leader, behind };
}

test("an interrupted transfer is retried and leaves no files behind", async () => {
  const directory = await mkdtemp(join(tmpdir(), "flaredb-snapshots-"));
  await withResource(
    await ManualCluster.open({ directory, node: { compaction: COMPACTION } }),
    async (cluster) => {
      const { behind } = await leaveBehind(cluster);
      for (let times = 0; times < 3; times++) {
        cluster.network.heal();
        await cluster.until(
          "the transfer has started",
          () =>
            (cluster.node(behind).status().incomingSnapshot?.receivedBytes ?? 0) > 0 ||
            cluster.node(behind).status().lastApplied > 40,
        );
        cluster.isolate(behind);
        await cluster.ticks(2);
      }
      cluster.network.heal();
      await cluster.until("the member has caught up", () => converged(cluster));
      await cluster.until(
        "no snapshot files remain",
        () => isEmpty(join(directory, `${behind}`, "snapshots")),
      );
    },
  );
  await rm(directory, { recursive: true });
});

test("an older snapshot is rejected, and a retry or a newer one supersedes the current transfer", async () => {
  await withResource(
    await ManualCluster.open({ node: { compaction: COMPACTION } }),
    async (cluster) => {
      const { leader, behind } = await leaveBehind(cluster);
      await cluster.crash(leader);
      cluster.network.heal();
      const sender = await cluster.stranger(leader);
      const status = cluster.node(behind).status();
      const never = (bytes: number) => ({
        async *[Symbol.asyncIterator]() {
          yield new Uint8Array(bytes);
          await new Promise(() => {});
        },
      });
      const incoming = () => cluster.node(behind).status().incomingSnapshot;
      const send = (index: number, term: number, bytes = 1) =>
        sender.sendSnapshot(behind, {
          regionId: 1,
          message: snapshotMessage({ from: leader, to: behind, index, term }),
          chunks: never(bytes),
        });
      const first = send(30, status.term);
      await settle();
      assert.equal(cluster.node(behind).status().incomingSnapshot?.index, 30);
      await cluster.until("data arrives", () => incoming()?.receivedBytes === 1);
      const retry = send(30, status.term, 2);
      await cluster.until("the retry takes over", () => incoming()?.receivedBytes === 2);
      assert.match(
        reasonOf(await send(29, status.term).done),
        /another snapshot is being received/,
      );
      const newer = send(31, status.term);
      await settle();
      assert.equal(cluster.node(behind).status().incomingSnapshot?.index, 31);
      cluster.batches = [];
      const stale = await send(status.commitIndex, status.term).done;
      assert.match(reasonOf(stale), /is already committed/);
      await settle();
      // Without an acknowledgement, the leader would resend the snapshot forever.
      const acknowledged = cluster.batches
        .filter(({ from, to }) => from === behind && to === leader)
        .flatMap(({ batch }) => batch.map(({ message }) => [message.type, message.index]));
      assert.deepEqual(acknowledged, [["append-response", status.commitIndex]]);
      first.abort("enough");
      retry.abort("enough");
      newer.abort("enough");
      await settle();
      assert.equal(cluster.node(behind).status().incomingSnapshot, undefined);
      await sender.close();
      await cluster.start(leader);
      await cluster.until("the member has caught up", () => converged(cluster));
    },
  );
});

function reasonOf(outcome: { ok: boolean; reason?: string }): string {
  assert.equal(outcome.ok, false);
  return outcome.reason!;
}

/** Crash points during a snapshot install. */
const STEPS = [
  "before the log is written",
  "before the state is restored",
  "in the middle of restoring",
  "after restoring",
] as const;

for (const step of STEPS) {
  test(`a crash ${step} leaves the old or the new state`, async () => {
    const directory = await mkdtemp(join(tmpdir(), "flaredb-snapshots-"));
    let dies: typeof STEPS[number] | undefined = step;
    let died = 0;
    const die = (): Promise<never> => {
      dies = undefined;
      died++;
      return Promise.reject(new Error("simulated crash"));
    };
    const storage = (inner: NodeStorage): NodeStorage => {
      const region = inner.region.bind(inner);
      inner.region = (regionId) => {
        const found = region(regionId);
        if (found === undefined || "wrapped" in found) return found;
        const append = found.append.bind(found);
        found.append = (work: LogWrite) =>
          dies === STEPS[0] && work.snapshot !== undefined ? die() : append(work);
        return Object.assign(found, { wrapped: true });
      };
      return inner;
    };
    class CrashingMachine extends ListMachine {
      override async restore(chunks: AsyncIterable<Uint8Array>, lastApplied: number) {
        if (dies === STEPS[1]) await die();
        if (dies === STEPS[2]) {
          for await (const _ of chunks) break;
          await die();
        }
        await super.restore(chunks, lastApplied);
        if (dies === STEPS[3]) await die();
      }
    }
    await withResource(
      await ManualCluster.open({
        directory,
        node: { compaction: COMPACTION },
        storage,
        machine: (state) => new CrashingMachine(state),
      }),
      async (cluster) => {
        const { behind } = await leaveBehind(cluster);
        // The wrapper affects only existing regions, so restart the node to activate it.
        await cluster.crash(behind);
        await cluster.start(behind);
        const before = cluster.machine(behind).texts.join();
        cluster.network.heal();
        let stopped: unknown;
        void cluster.node(behind).stopped.then((error) => stopped = error);
        await cluster.until("the node crashes", () => stopped !== undefined);
        assert.equal(died, 1);
        const after = cluster.machine(behind).texts.join();
        const newest = cluster.machine(cluster.others(behind)[0]).texts.join();
        assert.ok(after === before || after === newest, "the old and new states are not mixed");
        cluster.nodes.delete(behind);
        await cluster.start(behind);
        if (step !== STEPS[0]) {
          assert.equal(
            cluster.machine(behind).texts.join(),
            newest,
            "the installation is finished",
          );
        }
        await cluster.until("the member has caught up", () => converged(cluster));
        await cluster.until(
          "no snapshot files remain",
          () => isEmpty(join(directory, `${behind}`, "snapshots")),
        );
      },
    );
    await rm(directory, { recursive: true });
  });
}
