/** Client sessions on full nodes: commands are applied once despite retries and lost responses. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { test } from "node:test";
import {
  type ApplyBatch,
  type ClientSession,
  type Node,
  SESSION_WINDOW,
  SessionError,
  SessionMachine,
  type SessionPosition,
  TimedOutError,
} from "../../../src/node/mod.ts";
import { type ClusterOptions, ManualCluster, settle } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { command, ListMachine } from "../../harness/list_machine.ts";
import { NUMBER_CODEC, SessionListMachine } from "./machine.ts";
import { SESSION_OPTIONS } from "../../../src/node/contract/options.ts";

const SESSIONS: ClusterOptions = {
  machine: (state) => new SessionListMachine(state) as unknown as ListMachine,
};

function withCluster(
  options: ClusterOptions,
  body: (cluster: ManualCluster) => Promise<void>,
): Promise<void> {
  return ManualCluster.open({ ...SESSIONS, ...options })
    .then((cluster) => withResource(cluster, body));
}

async function expectCode(promise: Promise<unknown>, code: string): Promise<SessionError> {
  try {
    await promise;
  } catch (error) {
    assert.ok(error instanceof SessionError, String(error));
    assert.equal(error.code, code);
    return error;
  }
  throw new Error(`resolved instead of ${code}`);
}

function at(id: string, sequence: number, acknowledged = 0): { session: SessionPosition } {
  return { session: { id, sequence, acknowledged } };
}

async function openId(cluster: ManualCluster, node: Node): Promise<string> {
  return await cluster.complete(node.openSessionId());
}

/** Options in which node `lacking()` has no result codec. */
function withoutCodec(lacking: () => number): ClusterOptions {
  const machine = { apply: () => 1, snapshot: () => new Uint8Array(), restore: () => {} };
  const results = { encode: () => new Uint8Array(), decode: () => 1 };
  return { memory: (nodeId) => nodeId === lacking() ? { machine } : { machine, results } };
}

test("initial members do not bootstrap if only some have a result codec", () =>
  withCluster(withoutCodec(() => 3), async (cluster) => {
    await assert.rejects(cluster.complete(cluster.node(1).openSessionId()), {
      mayHaveTakenEffect: false,
      message: /set a result codec on all or none/,
    });
  }));

test("a member that lost its result codec stops at a session entry, until it has one again", () => {
  let lacking = 0;
  return withCluster(withoutCodec(() => lacking), async (cluster) => {
    await cluster.leader();
    await cluster.crash(3);
    lacking = 3;
    await cluster.leader();
    const { stopped } = await cluster.start(3);
    await openId(cluster, cluster.node(1));
    assert.match((await cluster.complete(stopped))!.message, /restart it with the result codec/);
    await cluster.crash(3);
    lacking = 0;
    await cluster.complete((await cluster.start(3)).read());
    assert.equal(cluster.node(3).status().sessions, 1);
  });
});

test("an aborted close() leaves the session open", () =>
  withCluster({}, async (cluster) => {
    const session = await cluster.complete(cluster.node(await cluster.leader()).openSession());
    await assert.rejects(session.close({ signal: AbortSignal.abort() }), { code: "CANCELLED" });
    await cluster.complete(session.propose(command("a")));
  }));

test("the first session opens while a member is down", () =>
  withCluster({}, async (cluster) => {
    await cluster.leader();
    for (const nodeId of [1, 2, 3]) await cluster.crash(nodeId);
    for (const nodeId of [1, 2]) await cluster.start(nodeId);
    await cluster.leader();
    await openId(cluster, cluster.node(1));
    assert.equal(cluster.node(1).status().sessions, 1);
  }));

test("a retried command is applied once and returns the same result on every member", () =>
  withCluster({}, async (cluster) => {
    const leader = await cluster.leader();
    const id = await openId(cluster, cluster.node(leader));
    const first = await cluster.complete(
      cluster.node(leader).propose(command("a"), at(id, 1)),
    );
    assert.equal(first.result, 1);
    await cluster.complete(cluster.node(leader).propose(command("b")));
    for (const nodeId of cluster.nodes.keys()) {
      const again = await cluster.complete(
        cluster.node(nodeId).propose(command("a"), at(id, 1)),
      );
      assert.deepEqual(again, first);
    }
    await cluster.ticks(2);
    for (const nodeId of cluster.nodes.keys()) {
      assert.deepEqual(cluster.machine(nodeId).texts, ["a", "b"]);
      assert.equal(cluster.node(nodeId).status().sessions, 1);
      assert.equal(cluster.node(nodeId).status().counters.sessionDuplicates, 3);
    }
  }));

test("concurrent duplicates are applied once", () =>
  withCluster({ nodes: 1 }, async (cluster) => {
    await cluster.leader();
    const node = cluster.node(1);
    const id = await openId(cluster, node);
    const all = await cluster.complete(Promise.all([
      node.propose(command("a"), at(id, 1)),
      node.propose(command("a"), at(id, 1)),
      node.propose(command("b"), at(id, 2)),
      node.propose(command("a"), at(id, 1)),
    ]));
    assert.deepEqual(all.map(({ result }) => result), [1, 1, 2, 1]);
    assert.deepEqual(cluster.machine(1).texts, ["a", "b"]);
  }));

test("cached results survive a restart of all members", () =>
  withCluster({}, async (cluster) => {
    const leader = await cluster.leader();
    const id = await openId(cluster, cluster.node(leader));
    await cluster.complete(cluster.node(leader).propose(command("a"), at(id, 1)));
    await cluster.ticks(2);
    for (const nodeId of [1, 2, 3]) await cluster.crash(nodeId);
    for (const nodeId of [1, 2, 3]) await cluster.start(nodeId);
    const next = await cluster.leader();
    const again = await cluster.complete(
      cluster.node(next).propose(command("a"), at(id, 1)),
    );
    assert.equal(again.result, 1);
    await cluster.ticks(2);
    for (const nodeId of [1, 2, 3]) assert.deepEqual(cluster.machine(nodeId).texts, ["a"]);
  }));

test("volatile state machines rebuild their sessions from the log", () =>
  withCluster({ volatile: true }, async (cluster) => {
    const leader = await cluster.leader();
    const id = await openId(cluster, cluster.node(leader));
    await cluster.complete(cluster.node(leader).propose(command("a"), at(id, 1)));
    await cluster.complete(cluster.node(leader).propose(command("a"), at(id, 1)));
    for (const nodeId of [1, 2, 3]) await cluster.crash(nodeId);
    for (const nodeId of [1, 2, 3]) await cluster.start(nodeId);
    const next = await cluster.leader();
    await cluster.complete(cluster.node(next).propose(command("a"), at(id, 1)));
    assert.deepEqual(cluster.machine(next).texts, ["a"]);
  }));

test("a member restored from a snapshot deduplicates commands", () =>
  withCluster(
    { node: { compaction: { entriesMax: 20, keepEntries: 0, laggingEntriesMax: 20 } } },
    async (cluster) => {
      const leader = await cluster.leader();
      const id = await openId(cluster, cluster.node(leader));
      const behind = cluster.others(leader)[0];
      cluster.isolate(behind);
      await cluster.complete(cluster.node(leader).propose(command("a"), at(id, 1)));
      for (let count = 0; count < 60; count++) {
        await cluster.complete(cluster.node(leader).propose(command(`${count}`)));
      }
      await cluster.until(
        "the log is compacted",
        () => cluster.node(leader).status().firstIndex > 30,
      );
      cluster.network.heal();
      await cluster.until(
        "the lagging member has caught up",
        () =>
          cluster.node(behind).status().lastApplied >= cluster.node(leader).status().commitIndex,
      );
      assert.ok(cluster.node(behind).status().firstIndex > 30, "no snapshot was installed");
      assert.equal(cluster.node(behind).status().sessions, 1);
      const again = await cluster.complete(
        cluster.node(behind).propose(command("a"), at(id, 1)),
      );
      assert.equal(again.result, 1);
      assert.equal(cluster.machine(behind).texts.filter((text) => text === "a").length, 1);
    },
  ));

test("a member stops if a snapshot has a session record that is too new", () =>
  withCluster(
    { node: { compaction: { entriesMax: 20, keepEntries: 0, laggingEntriesMax: 20 } } },
    async (cluster) => {
      const leader = cluster.node(await cluster.leader());
      const [behind] = cluster.others(leader.nodeId);
      const { stopped } = cluster.node(behind);
      cluster.isolate(behind);
      const sessionRows = () => new Map([["session/5", Uint8Array.of(0x08, 99)]]);
      Object.assign(cluster.machine(behind), { sessionRows });
      while (leader.status().firstIndex <= 30) await cluster.complete(leader.propose(command("a")));
      cluster.network.heal();
      assert.match((await cluster.complete(stopped))!.message, /session 5 has format version 99/);
    },
  ));

test("a session retries a command after a leader change", () =>
  withCluster({}, async (cluster) => {
    const leader = await cluster.leader();
    const other = cluster.others(leader)[0];
    const session = await cluster.complete(cluster.node(other).openSession());
    await cluster.complete(session.propose(command("before")));
    // The leader is isolated just after receiving the request, so its entry is lost.
    const proposed = session.propose(command("a"), { timeoutMs: 20_000 });
    await settle(1);
    cluster.isolate(leader);
    const { result } = await cluster.complete(proposed);
    assert.equal(result, 2);
    cluster.network.heal();
    await cluster.leader();
    await cluster.ticks(5);
    for (const nodeId of cluster.nodes.keys()) {
      assert.deepEqual(cluster.machine(nodeId).texts, ["before", "a"]);
    }
  }));

test("another member returns the result after the proposer crashes", () =>
  withCluster({}, async (cluster) => {
    const leader = await cluster.leader();
    const [proposer, other] = cluster.others(leader);
    const id = await openId(cluster, cluster.node(proposer));
    const lost = cluster.node(proposer).propose(command("a"), at(id, 1));
    lost.catch(() => {});
    await cluster.until(
      "the command is committed",
      () => cluster.machine(leader).texts.length === 1,
    );
    await cluster.crash(proposer);
    const again = await cluster.complete(
      cluster.node(other).propose(command("a"), at(id, 1)),
    );
    assert.equal(again.result, 1);
    assert.deepEqual(cluster.machine(leader).texts, ["a"]);
  }));

test("acknowledged results are dropped, and late attempts have no effect", () =>
  withCluster({ nodes: 1 }, async (cluster) => {
    await cluster.leader();
    const node = cluster.node(1);
    const id = await openId(cluster, node);
    await cluster.complete(node.propose(command("a"), at(id, 1)));
    assert.equal(node.status().sessionResultBytes, 1);
    await cluster.complete(node.propose(command("c"), at(id, 3, 2)));
    assert.equal(node.status().sessionResultBytes, 1);
    for (const sequence of [1, 2]) {
      const error = await expectCode(
        cluster.complete(node.propose(command("late"), at(id, sequence))),
        "SEQUENCE_PASSED",
      );
      assert.equal(error.mayHaveTakenEffect, true);
    }
    assert.deepEqual(cluster.machine(1).texts, ["a", "c"]);
  }));

test("a sequence number beyond the session window has no effect", () =>
  withCluster({ nodes: 1 }, async (cluster) => {
    await cluster.leader();
    const node = cluster.node(1);
    const id = await openId(cluster, node);
    const error = await expectCode(
      cluster.complete(node.propose(command("a"), at(id, SESSION_WINDOW + 1))),
      "SEQUENCE_AHEAD",
    );
    assert.equal(error.mayHaveTakenEffect, false);
    await cluster.complete(node.propose(command("b"), at(id, SESSION_WINDOW)));
    assert.deepEqual(cluster.machine(1).texts, ["b"]);
  }));

test("an idle session expires on all members by the leader's clock", () =>
  withCluster({ node: { sessionClockMs: 500 } }, async (cluster) => {
    const leader = await cluster.leader();
    const node = cluster.node(leader);
    const used = await cluster.complete(node.openSession({ idleTimeoutMs: 2_000 }));
    const unused = await cluster.complete(node.openSessionId({ idleTimeoutMs: 2_000 }));
    await cluster.ticks(60);
    for (const nodeId of cluster.nodes.keys()) {
      assert.equal(cluster.node(nodeId).status().sessions, 1);
      assert.equal(cluster.node(nodeId).status().counters.sessionsExpired, 1);
    }
    const error = await expectCode(
      cluster.complete(node.propose(command("a"), at(unused, 1))),
      "SESSION_EXPIRED",
    );
    assert.equal(error.mayHaveTakenEffect, true);
    const { result } = await cluster.complete(used.propose(command("b")));
    assert.equal(result, 1);
    await cluster.complete(used.close());
    await cluster.ticks(2);
    assert.equal(node.status().sessions, 0);
    const entries = node.status().lastIndex;
    await cluster.ticks(30);
    assert.equal(node.status().lastIndex, entries, "the clock must not advance without sessions");
  }));

test("a session stays alive while its command waits for a long apply", () =>
  withCluster({ nodes: 1, node: { sessionClockMs: 200 } }, async (cluster) => {
    await cluster.leader();
    const session = await cluster.complete(cluster.node(1).openSession({ idleTimeoutMs: 3_000 }));
    const [machine, gate] = [cluster.machine(1), Promise.withResolvers<void>()];
    const apply = machine.apply.bind(machine);
    machine.apply = (batch) => gate.promise.then(() => apply(batch));
    const proposed = session.propose(command("a"), { timeoutMs: Infinity });
    await cluster.ticks(100);
    gate.resolve();
    assert.equal((await cluster.complete(proposed)).result, 1);
    assert.deepEqual(machine.texts, ["a"]);
  }));

test("an expired session rejects every command with no effect", () =>
  withCluster({ nodes: 1, node: { sessionClockMs: 200 } }, async (cluster) => {
    await cluster.leader();
    const session = await cluster.complete(
      cluster.node(1).openSession({ idleTimeoutMs: 1_000 }),
    );
    session.tick = () => {}; // Sends no keep-alives.
    await cluster.ticks(20);
    for (let call = 0; call < 2; call++) {
      const error = await expectCode(
        cluster.complete(session.propose(command("a"))),
        "SESSION_EXPIRED",
      );
      assert.equal(error.mayHaveTakenEffect, false);
      assert.equal(session.isEnded, true);
    }
    assert.deepEqual(cluster.machine(1).texts, []);
  }));

test("a closed session rejects commands, and close() is idempotent", () =>
  withCluster({ nodes: 1 }, async (cluster) => {
    await cluster.leader();
    const node = cluster.node(1);
    const session = await cluster.complete(node.openSession());
    await cluster.complete(session.propose(command("a")));
    await cluster.complete(session.close());
    await session.close();
    await cluster.complete(node.closeSessionId(session.id));
    await expectCode(session.propose(command("b")), "SESSION_EXPIRED");
    await expectCode(
      cluster.complete(node.propose(command("b"), at(session.id, 2))),
      "SESSION_EXPIRED",
    );
    assert.deepEqual(cluster.machine(1).texts, ["a"]);
    assert.equal(node.status().sessions, 0);
  }));

test("a session of another cluster is unknown, even at the same index of the log", () =>
  withCluster({ nodes: 1 }, async (cluster) => {
    await cluster.leader();
    const node = cluster.node(1);
    const id = await openId(cluster, node);
    const [index] = id.split("-");
    const other = `${index}-1`;
    assert.notEqual(other, id);
    await expectCode(
      cluster.complete(node.propose(command("a"), at(other, 1))),
      "SESSION_EXPIRED",
    );
  }));

test("a timed-out command has an unknown outcome but cannot be applied after a later one", () =>
  withCluster({}, async (cluster) => {
    const leader = await cluster.leader();
    const other = cluster.others(leader)[0];
    const session = await cluster.complete(cluster.node(other).openSession());
    cluster.isolate(other);
    const proposed = session.propose(command("a"), { timeoutMs: 7_000 });
    await assert.rejects(cluster.complete(proposed), (error: TimedOutError) => {
      assert.ok(error instanceof TimedOutError);
      return error.mayHaveTakenEffect;
    });
    cluster.network.heal();
    const { result } = await cluster.complete(
      session.propose(command("b"), { timeoutMs: 20_000 }),
    );
    assert.equal(result, cluster.machine(other).texts.length);
    await cluster.ticks(30);
    assert.equal(cluster.machine(other).texts.at(-1), "b");
  }));

test("concurrent session commands are each applied once across partitions", () =>
  withCluster({}, async (cluster) => {
    await cluster.leader();
    const sessions: ClientSession[] = [];
    for (const nodeId of cluster.nodes.keys()) {
      sessions.push(
        await cluster.complete(cluster.node(nodeId).openSession()),
      );
    }
    const wanted: string[] = [];
    const all: Promise<unknown>[] = [];
    for (let round = 0; round < 20; round++) {
      for (const [at, session] of sessions.entries()) {
        wanted.push(`${at}/${round}`);
        all.push(session.propose(command(`${at}/${round}`), { timeoutMs: 60_000 }));
      }
      if (round % 7 === 3) cluster.isolate(await cluster.leader());
      await cluster.ticks(round % 7 === 3 ? 25 : 2);
      cluster.network.heal();
    }
    await cluster.complete(Promise.all(all));
    await cluster.leader();
    await cluster.ticks(10);
    for (const nodeId of cluster.nodes.keys()) {
      assert.deepEqual([...cluster.machine(nodeId).texts].sort(), [...wanted].sort());
      assert.deepEqual(cluster.machine(nodeId).texts, cluster.machine(1).texts);
    }
  }));

test("a state machine without a result codec rejects sessions but accepts proposals", () =>
  withCluster({ nodes: 1, machine: (state) => new ListMachine(state) }, async (cluster) => {
    await cluster.leader();
    const node = cluster.node(1);
    const error = await expectCode(
      cluster.complete(node.openSession()),
      "SESSIONS_UNSUPPORTED",
    );
    assert.equal(error.mayHaveTakenEffect, false);
    await cluster.complete(node.propose(command("a")));
  }));

test("a state machine that ignores sessionChanges stops the node", () => {
  class Forgetful extends ListMachine {
    readonly resultCodec = { encode: () => Buffer.alloc(0), decode: () => 0 };
  }
  return withCluster(
    { nodes: 1, machine: (state) => new Forgetful(state) },
    async (cluster) => {
      await cluster.leader();
      const node = cluster.node(1);
      await assert.rejects(cluster.complete(node.openSession()), { code: "STOPPED" });
      assert.equal((await node.stopped)?.code, "STATE_MACHINE");
    },
  );
});

test("invalid session positions and timeouts are rejected", () =>
  withCluster({ nodes: 1 }, async (cluster) => {
    await cluster.leader();
    const node = cluster.node(1);
    const id = await openId(cluster, node);
    for (
      const session of [
        { id: "", sequence: 1, acknowledged: 0 },
        { id: "0-1", sequence: 1, acknowledged: 0 },
        { id: 7 as unknown as string, sequence: 1, acknowledged: 0 },
        { id, sequence: 0, acknowledged: 0 },
        { id, sequence: 1.5, acknowledged: 0 },
        { id, sequence: 2 ** 48, acknowledged: 0 },
        { id, sequence: 3, acknowledged: 3 },
        { id, sequence: 3, acknowledged: -1 },
        { id, sequence: 1, acknowledged: 0, owner: -1 },
      ]
    ) {
      await assert.rejects(node.propose(command("a"), { session }), { code: "INVALID_CONFIG" });
    }
    await assert.rejects(node.openSession({ idleTimeoutMs: 0 }), { code: "INVALID_CONFIG" });
    const timeoutMs = SESSION_OPTIONS.idleTimeoutMs.max;
    await assert.rejects(node.openSession({ idleTimeoutMs: timeoutMs + 1 }), {
      code: "INVALID_CONFIG",
    });
    await cluster.complete(node.openSession({ idleTimeoutMs: timeoutMs }));
  }));

test("a batch without session entries reaches the state machine unchanged", () => {
  const seen: ApplyBatch[] = [];
  const keeper = { apply: (batch: ApplyBatch) => (seen.push(batch), ["first", "second"]) };
  const machine = new SessionMachine({ ...keeper, resultCodec: NUMBER_CODEC });
  const commands = [1, 2].map((index) => ({
    index,
    term: 1,
    timeMs: 0,
    version: 0,
    bytes: Uint8Array.of(index),
  }));
  const batch = { commands, lastApplied: 2 };
  assert.deepEqual(machine.apply(batch), ["first", "second"]);
  assert.equal(seen[0], batch);
});
