/** Node behaviour on disk, state machine and peer failures. */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type ApplyBatch,
  Node,
  RecoveryError,
  StateMachineError,
  StoppedError,
  StorageFailedError,
} from "../../src/node/mod.ts";
import { ConfigError, createEntry, createMessage } from "../../src/raft/mod.ts";
import { StorageError } from "../../src/storage/errors.ts";
import { MemoryDisk, MemoryNodeStorage } from "../../src/storage/memory.ts";
import { MemoryNetwork } from "../../src/transport/mod.ts";
import { bootstrappedBy, ManualCluster, settle } from "../harness/manual_cluster.ts";
import { withResource } from "../harness/with_resource.ts";
import { Gate, gated } from "./support/gated_storage.ts";
import { command, emptyState, ListMachine } from "../harness/list_machine.ts";
import { integrationTest } from "../harness/tiers.ts";

test("a failed write stops the node and reports the cause", async () => {
  await withResource(await ManualCluster.open(), async (cluster) => {
    const leader = await cluster.leader();
    const node = cluster.node(leader);
    const full = new StorageError("STORAGE_FULL", "no space left on the disk");
    cluster.disk(leader).failNextWrite = full;
    const sent = cluster.batches.length;
    const pending = node.propose(command("a"));
    await assert.rejects(pending, (error) => {
      assert.ok(error instanceof StoppedError);
      assert.equal(error.cause, full);
      assert.equal(error.mayHaveTakenEffect, true);
      return true;
    });
    assert.equal(await node.stopped, full);
    cluster.nodes.delete(leader);
    const after = cluster.batches.slice(sent).filter(({ from }) => from === leader);
    await cluster.ticks(3);
    const later = cluster.batches.slice(sent).filter(({ from }) => from === leader);
    assert.equal(later.length, after.length);
    await cluster.complete(cluster.node(await cluster.leader()).propose(command("b")));
    assert.ok(cluster.logger.lines.some((line) => line.includes("no space left on the disk")));
  });
});

test("a follower does not acknowledge a failed write", async () => {
  await withResource(await ManualCluster.open(), async (cluster) => {
    const leader = await cluster.leader();
    const [follower] = cluster.others(leader);
    const node = cluster.node(follower);
    cluster.disk(follower).failNextWrite = new StorageError("STORAGE_IO", "input/output error");
    const matchBefore = cluster.node(leader).status().progress!.get(follower)!.matchIndex;
    await cluster.complete(cluster.node(leader).propose(command("a")));
    assert.equal((await node.stopped)?.code, "STORAGE_IO");
    cluster.nodes.delete(follower);
    const match = cluster.node(leader).status().progress!.get(follower)!.matchIndex;
    assert.equal(match, matchBefore);
  });
});

test("a storage error that is not a RaftError is wrapped in StorageFailedError", async () => {
  const gate = new Gate();
  await withResource(
    await ManualCluster.open({
      nodes: 1,
      storage: (storage) => gated(storage, gate),
    }),
    async (cluster) => {
      await cluster.leader();
      gate.failure = new Error("EIO");
      await assert.rejects(cluster.node(1).propose(command("a")), StoppedError);
      const reason = await cluster.node(1).stopped;
      assert.ok(reason instanceof StorageFailedError);
      assert.equal(reason.cause, gate.failure);
    },
  );
});

class FailingMachine extends ListMachine {
  fault: "throw" | "reject" | "short" | "wrong-index" | undefined = undefined;
  override apply(batch: ApplyBatch): number[] | Promise<number[]> {
    if (batch.commands.length === 0 || this.fault === undefined) return super.apply(batch);
    if (this.fault === "throw") throw new Error("broken machine");
    if (this.fault === "reject") return Promise.reject(new Error("broken machine"));
    const results = super.apply(batch);
    if (this.fault === "short") return [];
    this.state.lastApplied--;
    return results;
  }
}

for (const fault of ["throw", "reject", "short", "wrong-index"] as const) {
  test(`a state machine failure (${fault}) stops the node and reports the cause`, async () => {
    await withResource(
      await ManualCluster.open({
        machine: (state) => new FailingMachine(state),
      }),
      async (cluster) => {
        const leader = await cluster.leader();
        (cluster.machine(leader) as FailingMachine).fault = fault;
        await assert.rejects(cluster.node(leader).propose(command("a")), (error) => {
          assert.ok(error instanceof StoppedError);
          assert.ok(error.cause instanceof StateMachineError);
          assert.equal(error.mayHaveTakenEffect, true);
          return true;
        });
        const reason = await cluster.node(leader).stopped;
        assert.ok(reason instanceof StateMachineError);
        const expected = fault === "short"
          ? /must return one result per command: expected 1, found 0/
          : fault === "wrong-index"
          ? /lastApplied\(\) must return \d+ after this batch: it returned \d+/
          : /broken machine/;
        assert.match(reason.message, expected);
        cluster.nodes.delete(leader);
        await cluster.leader();
      },
    );
  });
}

test("an asynchronous state machine is given one batch at a time, in order", async () => {
  let running = 0;
  class SlowMachine extends ListMachine {
    override async apply(batch: ApplyBatch): Promise<number[]> {
      assert.equal(running++, 0);
      await settle(3);
      running--;
      return await super.apply(batch);
    }
  }
  await withResource(
    await ManualCluster.open({
      nodes: 1,
      machine: (state) => new SlowMachine(state),
    }),
    async (cluster) => {
      await cluster.leader();
      const texts = Array.from({ length: 30 }, (_, at) => `${at}`);
      const proposals: Promise<unknown>[] = [];
      for (const text of texts) {
        proposals.push(cluster.node(1).propose(command(text)));
        await settle(1);
      }
      await cluster.complete(Promise.all(proposals));
      assert.deepEqual(cluster.machine(1).texts, texts);
      assert.ok(cluster.machine(1).batches.length < 25);
    },
  );
});

test("a leader steps down during a disk stall and rejoins afterwards", async () => {
  const gates = [1, 2, 3].map(() => new Gate());
  await withResource(
    await ManualCluster.open({
      storage: (storage, nodeId) => gated(storage, gates[nodeId - 1]),
    }),
    async (cluster) => {
      const old = await cluster.leader();
      const term = cluster.node(old).status().term;
      gates[old - 1].hang();
      const pending = cluster.node(old).propose(command("a"), { timeoutMs: 60_000 });
      const others = cluster.others(old);
      const leader = await cluster.leader(others);
      assert.equal(cluster.node(old).status().isDiskStalled, true);
      assert.equal(cluster.node(old).status().counters.diskStalls, 1);
      await cluster.complete(cluster.node(leader).propose(command("b")));
      assert.ok(cluster.node(leader).status().term > term);
      assert.deepEqual(cluster.machine(old).texts, []);
      gates[old - 1].release();
      await cluster.complete(pending);
      await cluster.complete(cluster.node(old).read());
      assert.equal(cluster.node(old).status().isDiskStalled, false);
      assert.deepEqual(cluster.machine(old).texts, ["a", "b"]);
    },
  );
});

test("a leader with a stalled disk stops sending even if the leadership transfer fails", async () => {
  const gates = [1, 2, 3].map(() => new Gate());
  await withResource(
    await ManualCluster.open({
      storage: (storage, nodeId) => gated(storage, gates[nodeId - 1]),
    }),
    async (cluster) => {
      const old = await cluster.leader();
      cluster.network.setDeliveryPolicy(({ item }) =>
        item.message.type === "timeout-now" ? [] : [0]
      );
      gates[old - 1].hang();
      cluster.node(old).propose(command("a")).catch(() => {});
      await cluster.ticks(12);
      cluster.batches = [];
      await cluster.ticks(3);
      assert.deepEqual(cluster.batches.filter(({ from }) => from === old), []);
      await cluster.leader(cluster.others(old));
    },
  );
});

test("a follower's disk stall does not disrupt the cluster", async () => {
  const gates = [1, 2, 3].map(() => new Gate());
  await withResource(
    await ManualCluster.open({
      storage: (storage, nodeId) => gated(storage, gates[nodeId - 1]),
    }),
    async (cluster) => {
      const leader = await cluster.leader();
      const [follower] = cluster.others(leader);
      gates[follower - 1].hang();
      await cluster.complete(cluster.node(leader).propose(command("a")));
      await cluster.ticks(60);
      assert.equal(await cluster.leader(cluster.others(follower)), leader);
      gates[follower - 1].release();
      await cluster.complete(cluster.node(follower).read());
      assert.deepEqual(cluster.machine(follower).texts, ["a"]);
    },
  );
});

test("misrouted messages are counted, logged once and dropped", async () => {
  await withResource(await ManualCluster.open(), async (cluster) => {
    const leader = await cluster.leader();
    const network = await cluster.stranger(9);
    const beat = createMessage({ type: "heartbeat", from: 2, to: leader, term: 1 });
    for (let time = 0; time < 3; time++) {
      network.send(leader, [
        { regionId: 7, message: beat },
        { regionId: 1, message: { ...beat, to: 8 } },
      ]);
    }
    await settle();
    await network.close();
    assert.equal(cluster.node(leader).status().nodeCounters.messagesMisrouted, 6);
    const logged = cluster.logger.lines.filter((line) => line.includes("does not host"));
    assert.equal(logged.length, 2);
    await cluster.complete(cluster.node(leader).propose(command("a")));
  });
});

test("a rejected message is counted, logged once and changes nothing", async () => {
  await withResource(
    await ManualCluster.open(),
    async (cluster) => {
      const leader = await cluster.leader();
      const [follower, impersonated] = cluster.others(leader);
      await cluster.crash(impersonated);
      const network = await cluster.stranger(impersonated);
      const { term } = cluster.node(leader).status();
      const impossible = createMessage({
        type: "append-response",
        from: impersonated,
        to: leader,
        term,
        index: 500,
      });
      const propose = createMessage({
        type: "propose",
        from: impersonated,
        to: follower,
        entries: [createEntry({ command: command("x") })],
      });
      for (let time = 0; time < 2; time++) {
        network.send(leader, [{ regionId: 1, message: impossible }]);
        network.send(propose.to, [{ regionId: 1, message: propose }]);
      }
      await settle();
      await network.close();
      assert.equal(cluster.node(follower).status().counters.messagesRejected, 2);
      assert.equal(cluster.node(leader).status().counters.messagesRejected, 2);
      assert.equal(
        cluster.logger.lines.filter((line) => line.includes("rejected a message")).length,
        2,
      );
      await cluster.complete(cluster.node(leader).propose(command("a")));
      assert.deepEqual(cluster.machine(leader).texts, ["a"]);
    },
  );
});

test("an observer receives leader, role, commit and stop events, and may throw", async () => {
  const events: string[] = [];
  await withResource(
    await ManualCluster.open({
      nodes: 1,
      observer: {
        roleChanged: (peer, role, term) => events.push(`role ${peer.regionId} ${role} ${term}`),
        leaderChanged: (_peer, { leaderNodeId, term }) =>
          events.push(`leader ${leaderNodeId} ${term}`),
        committed: (_peer, commands) => {
          events.push(`committed ${commands.length}`);
          throw new Error("observer bug");
        },
        stopped: (nodeId, error) => events.push(`stopped ${nodeId} ${error}`),
      },
    }),
    async (cluster) => {
      await cluster.leader();
      await cluster.complete(cluster.node(1).propose(command("a")));
      await cluster.crash(1);
      assert.deepEqual(events, [
        "role 1 candidate 2",
        "leader 0 2",
        "role 1 leader 2",
        "leader 1 2",
        "committed 1",
        "stopped 1 undefined",
      ]);
      assert.ok(cluster.logger.lines.some((line) => line.includes("observer bug")));
    },
  );
});

/** Restarts a single node whose log holds three commands, with a different state machine. */
async function reopen(state: { lastApplied: number }, peerId = 1): Promise<Node> {
  const cluster = await ManualCluster.open({ nodes: 1 });
  await cluster.leader();
  for (const text of ["a", "b", "c"]) {
    await cluster.complete(cluster.node(1).propose(command(text)));
  }
  await cluster.crash(1);
  return await Node.open({
    id: 1,
    storage: new MemoryNodeStorage({ cluster: "test", id: 1 }, cluster.disk(1)),
    transport: new MemoryNetwork().transport(1),
    regions: [{
      members: [{ peerId, nodeId: 1 }],
      machine: new ListMachine({ ...emptyState(), ...state }),
    }],
    clock: cluster.clock,
  });
}

test("a node does not start when its state machine is ahead of the log", async () => {
  await assert.rejects(reopen({ lastApplied: 100 }), (error) => {
    assert.ok(error instanceof RecoveryError);
    assert.match(error.message, /applied index 100, but the log ends at 5/);
    return true;
  });
});

test("a node does not start when its state machine needs compacted entries", async () => {
  const disk = new MemoryNodeStorage({ cluster: "test", id: 1 });
  const initial = {
    index: 50,
    term: 2,
    confState: {
      voters: [1],
      learners: [],
      votersOutgoing: [],
      learnersNext: [],
      autoLeave: false,
    },
  };
  await disk.saveBootstrapRecord(bootstrappedBy(1, [1]));
  await disk.createRegion({ regionId: 1, peerId: 1, initial });
  const opening = Node.open({
    id: 1,
    storage: disk,
    transport: new MemoryNetwork().transport(1),
    regions: [{ members: [{ peerId: 1 }], machine: new ListMachine() }],
  });
  await assert.rejects(opening, /applied index 1, but the log begins at 51/);
});

test("a node does not start with another peer's region", async () => {
  await assert.rejects(reopen({ lastApplied: 0 }, 4), /belongs to peer 1, not to 4/);
});

test("Node.open() rejects invalid options and closes its resources", async () => {
  const attempts: [string, object][] = [
    ["id must be 1", { id: 2 }],
    ["cluster must be", { cluster: "other" }],
    ["at least one region", { regions: [] }],
    ["tickMs must be", { tickMs: 0 }],
    ["electionTick must be", { electionTick: 1 }],
    ["pendingProposalsMax must be", { limits: { pendingProposalsMax: 0 } }],
    ["seed must be", { seed: 0.5 }],
  ];
  for (const [text, change] of attempts) {
    const machine = new ListMachine();
    const disk = new MemoryDisk();
    const opening = Node.open({
      id: 1,
      storage: new MemoryNodeStorage({ cluster: "test", id: 1 }, disk),
      transport: new MemoryNetwork().transport(1),
      regions: [{ members: [{ peerId: 1 }], machine }],
      ...change,
    });
    await assert.rejects(opening, (error) => {
      assert.ok(error instanceof ConfigError);
      assert.ok(error.message.includes(text), error.message);
      return true;
    });
    assert.equal(machine.closed, !("regions" in change));
    assert.equal(disk.locked, false);
  }
});

integrationTest(
  "a lost commit index is recovered from what the state machine has applied",
  async () => {
    const disk = new MemoryNodeStorage({ cluster: "test", id: 1 });
    const confState = {
      voters: [1, 2, 3],
      learners: [],
      votersOutgoing: [],
      learnersNext: [],
      autoLeave: false,
    };
    await disk.saveBootstrapRecord(bootstrappedBy(1, [1, 2, 3]));
    const region = await disk.createRegion({
      regionId: 1,
      peerId: 1,
      initial: { index: 1, term: 1, confState },
    });
    await region.append({
      entries: [2, 3, 4].map((index) => createEntry({ index, term: 1, command: command("x") })),
      hardState: { currentTerm: 1, votedFor: 0, commitIndex: 1 },
    });
    await withResource(
      await Node.open({
        id: 1,
        storage: disk,
        transport: new MemoryNetwork().transport(1),
        regions: [{
          members: [{ peerId: 1 }, { peerId: 2 }, { peerId: 3 }],
          machine: new ListMachine({ lastApplied: 3, applied: [] }),
        }],
      }),
      (node) => {
        const { commitIndex, lastApplied, lastIndex } = node.status();
        assert.deepEqual({ commitIndex, lastApplied, lastIndex }, {
          commitIndex: 3,
          lastApplied: 3,
          lastIndex: 4,
        });
      },
    );
  },
);
