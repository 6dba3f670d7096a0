/** Tests the safety of `examples/lock_service` across leader changes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { FencedResource } from "../../examples/lock_service/fenced_resource.ts";
import { type LockCommand, LockMachine } from "../../examples/lock_service/locks.ts";
import { main, openReplicas, type Replica } from "../../examples/lock_service/main.ts";
import { RequestError, StoppedError } from "../../src/node/mod.ts";
import { MemoryNetwork } from "../../src/transport/mod.ts";
import { until } from "../harness/wait.ts";
import { integrationTest } from "../harness/tiers.ts";

integrationTest("the lock service demo fences off the former holder", async () => {
  const lines: string[] = [];
  await main((line) => lines.push(line));
  assert.deepEqual(lines, [
    "slow holds the lock: true",
    "fast gets it too: false",
    "the leader is gone",
    "fast holds the lock, with a higher token: true",
    "the ledger accepts fast's write: true",
    "the ledger accepts slow's stale write: false",
  ]);
});

/** Applies one command at `index` and returns its result. */
function apply(machine: LockMachine, index: number, command: object): number {
  return machine.apply({ name: "a", ...command } as LockCommand, { index });
}

test("a token is the acquiring log index, and a retry returns the same token", () => {
  const machine = new LockMachine();
  assert.equal(apply(machine, 5, { kind: "acquire", owner: "x", ttlMs: 1 }), 5);
  assert.equal(apply(machine, 6, { kind: "acquire", owner: "y", ttlMs: 1 }), 0);
  assert.equal(apply(machine, 7, { kind: "acquire", owner: "x", ttlMs: 1 }), 5);
  assert.equal(apply(machine, 8, { kind: "release", token: 4 }), 0);
  assert.equal(apply(machine, 9, { kind: "release", token: 5 }), 5);
  assert.equal(apply(machine, 10, { kind: "release", token: 5 }), 0);
  assert.equal(apply(machine, 11, { kind: "acquire", owner: "y", ttlMs: 1 }), 11);
  assert.equal(apply(machine, 12, { kind: "keepAlive", token: 5 }), 0);
});

test("an expiry is ignored if the lock was renewed after it was proposed", () => {
  const machine = new LockMachine();
  apply(machine, 5, { kind: "acquire", owner: "x", ttlMs: 1 });
  assert.equal(apply(machine, 6, { kind: "keepAlive", token: 5 }), 5);
  assert.equal(apply(machine, 7, { kind: "expire", token: 5, renewedAt: 5 }), 0);
  assert.equal(apply(machine, 8, { kind: "acquire", owner: "y", ttlMs: 1 }), 0);
  assert.equal(apply(machine, 9, { kind: "expire", token: 5, renewedAt: 6 }), 5);
  assert.equal(apply(machine, 10, { kind: "acquire", owner: "y", ttlMs: 1 }), 10);
});

test("a snapshot of the locks restores them", () => {
  const machine = new LockMachine();
  apply(machine, 5, { kind: "acquire", owner: "x", ttlMs: 1 });
  const restored = new LockMachine();
  restored.restore(machine.snapshot());
  assert.deepEqual(restored.locks, machine.locks);
});

/** A write accepted by the fenced resource. */
interface AcceptedWrite {
  readonly token: number;
  readonly owner: string;
}

/**
 * Repeatedly acquires the lock and writes until `signal` aborts. Some iterations delay the write or
 * skip the release.
 */
async function work(
  owner: string,
  replica: Replica,
  resource: FencedResource<string>,
  accepted: AcceptedWrite[],
  signal: AbortSignal,
): Promise<void> {
  for (let turn = 1; !signal.aborted; turn++) {
    try {
      // Use a new owner each time so that an abandoned lock is not simply reacquired.
      const self = `${owner}/${turn}`;
      const token = await replica.locks.acquire("lock", self, 100);
      if (token === 0) continue;
      if (turn % 3 === 0) await replica.node.read();
      if (resource.write(token, self)) accepted.push({ token, owner: self });
      if (turn % 4 !== 0) await replica.locks.release("lock", token);
    } catch (error) {
      if (error instanceof StoppedError) return;
      if (!(error instanceof RequestError)) throw error;
      // The request failed for lack of a leader. Safety must hold whatever its outcome.
    }
  }
}

integrationTest(
  "no two holders write with the same or a lower token while leaders are cut off and killed",
  async () => {
    const network = new MemoryNetwork();
    const replicas = await openReplicas(network);
    const resource = new FencedResource<string>();
    const accepted: AcceptedWrite[] = [];
    const ended = new AbortController();
    const workers = replicas.map((replica, index) =>
      work(`owner ${index + 1}`, replica, resource, accepted, ended.signal)
    );
    const leader = (among: readonly Replica[]): Promise<Replica> =>
      until("a leader", () => among.find(({ node }) => node.status().role === "leader"));
    const progress = async (): Promise<void> => {
      const before = accepted.length;
      await until("more writes", () => accepted.length >= before + 10);
    };
    try {
      await progress();
      const first = await leader(replicas);
      const others = replicas.filter((replica) => replica !== first);
      const stale = await until(
        "a lock at the leader",
        () => [...first.machine.locks.values()][0]?.token,
      );
      network.partition([first.node.nodeId], others.map(({ node }) => node.nodeId));
      await progress();
      assert.equal(resource.write(stale, "late"), false, "a stale token must be rejected");
      network.heal();
      await progress();
      const second = await leader(others.concat(first));
      await second.node.stop();
      await progress();
    } finally {
      ended.abort();
      await Promise.all(replicas.map(({ node }) => node.stop()));
      await Promise.all(workers);
    }
    const ownerOf = new Map<number, string>();
    for (const [index, { token, owner }] of accepted.entries()) {
      assert.ok(
        index === 0 || token > accepted[index - 1]!.token,
        `token ${token} after a higher one`,
      );
      assert.equal(ownerOf.get(token) ?? owner, owner, `two owners of token ${token}`);
      ownerOf.set(token, owner);
    }
  },
);
