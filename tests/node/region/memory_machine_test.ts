/** In-memory state machines: snapshots, recovery and error handling. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import {
  ApplyError,
  json,
  type Node,
  ProposalRequest,
  type StateMachine,
  StateMachineError,
} from "../../../src/node/mod.ts";
import { ConfigError } from "../../../src/raft/mod.ts";
import { MemoryMachine } from "../../../src/node/region/memory_machine.ts";
import { recoverMemory } from "../../../src/node/region/recovery.ts";
import { type DuplicateResult, SessionMachine } from "../../../src/node/sessions/machine.ts";
import {
  encodeSessionEntry,
  type SessionKey,
  type SessionOperation,
} from "../../../src/node/sessions/operation.ts";
import { FileSnapshotStore } from "../../../src/storage/directory/file_store.ts";
import {
  createConfState,
  createEntry,
  createMessage,
  SILENT_LOGGER,
} from "../../../src/raft/mod.ts";
import { MemoryStorage } from "../../../src/storage/mod.ts";
import { ManualCluster, settle } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { Peer } from "../../../src/node/peer/peer.ts";

const COMPACTION = { entriesMax: 20, keepEntries: 5 };

/** A running total whose snapshot is generated lazily. */
class Sum implements StateMachine<number, number> {
  value = 0;
  apply(added: number): number {
    if (added < 0) throw new RangeError(`${added} is below 0`);
    if (added === 13) this.value = NaN;
    return this.value += added;
  }
  async *snapshot(): AsyncGenerator<Uint8Array> {
    await settle(3);
    for (const digit of String(this.value)) yield new TextEncoder().encode(digit);
  }
  restore(state: Uint8Array): void {
    this.value = Number(new TextDecoder().decode(state));
  }
}

/** Runs `body` with a cluster of `Sum` machines, their directory, and options for joining nodes. */
async function withSums(
  body: (
    cluster: ManualCluster,
    sums: Map<number, Sum>,
    directory: string,
    joining: (nodeId: number) => Parameters<ManualCluster["start"]>[1],
  ) => Promise<void>,
): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), "flaredb-sums-"));
  const sums = new Map<number, Sum>();
  const memory = (nodeId: number) => {
    const machine = new Sum();
    sums.set(nodeId, machine);
    return { machine, commands: json<number>(), results: json<number>() };
  };
  const cluster = await ManualCluster.open({ directory, memory, node: { compaction: COMPACTION } });
  const joining = (nodeId: number) => ({
    regions: [{ ...memory(nodeId), peerId: nodeId, join: true, members: cluster.members }],
  });
  try {
    await withResource(cluster, () => body(cluster, sums, directory, joining));
  } finally {
    await rm(directory, { recursive: true });
  }
}

function on(cluster: ManualCluster, nodeId: number): Node<number, number> {
  return cluster.node(nodeId) as unknown as Node<number, number>;
}

/** Proposes `count` concurrent increments. */
async function add(cluster: ManualCluster, nodeId: number, count: number): Promise<void> {
  const node = on(cluster, nodeId);
  await cluster.complete(Promise.all(Array.from({ length: count }, () => node.propose(1))));
}

async function untilEqual(cluster: ManualCluster, sums: Map<number, Sum>, value: number) {
  await cluster.until(
    `all replicas have the value ${value}`,
    () => [...cluster.nodes.keys()].every((nodeId) => sums.get(nodeId)!.value === value),
  );
}

/** Returns the total that all members reach after in-flight proposals finish. */
async function finalSum(cluster: ManualCluster, sums: Map<number, Sum>): Promise<number> {
  await cluster.ticks(5);
  const [first] = cluster.nodes.keys();
  const { value } = sums.get(first)!;
  await untilEqual(cluster, sums, value);
  return value;
}

test("a member that joins during writes converges even with a lazily generated snapshot", () =>
  withSums(async (cluster, sums, _directory, joining) => {
    const leader = await cluster.leader();
    let added = 0;
    const write = async (): Promise<void> => {
      for (let at = 0; at < 40; at++, added++) await on(cluster, leader).propose(1);
    };
    const writing = Promise.all(Array.from({ length: 8 }, write));
    const member = { peerId: 4, address: "memory:1", becomesVoter: true };
    await cluster.complete(cluster.node(leader).addLearner(member));
    await cluster.start(4, joining(4));
    await cluster.complete(writing);
    assert.equal(added, 320);
    await untilEqual(cluster, sums, 320);
  }));

test("a replica without state delays its proposals", () => {
  const storage = new MemoryStorage({ regionId: 1, peerId: 4 });
  const random = () => 0;
  const peer = new Peer({
    id: 4,
    nodeId: 4,
    regionId: 1,
    storage,
    lastApplied: 0,
    epoch: 1,
    random,
  });
  const heartbeat = createMessage({ type: "heartbeat", from: 1, to: 4, term: 2 });
  const { appends } = peer.handle([{ type: "messages", messages: [heartbeat] }], 0);
  for (const { write } of appends) void storage.append(write);
  peer.handle(appends.map(({ id }) => ({ type: "appended", id })), 0);
  assert.equal(peer.leader, 1);
  const proposals = [new ProposalRequest(Uint8Array.of(1), 60_000)];
  const { messages } = peer.handle([{ type: "proposals", proposals }], 0);
  assert.deepEqual(messages.map(({ type }) => type), []);
});

test("a member that joined later restarts from its stored snapshot", () =>
  withSums(async (cluster, sums, _directory, joining) => {
    const leader = await cluster.leader();
    await add(cluster, leader, 10);
    const member = { peerId: 4, address: "memory:1", becomesVoter: true };
    await cluster.complete(cluster.node(leader).addLearner(member));
    await cluster.start(4, joining(4));
    await untilEqual(cluster, sums, 10);
    await cluster.crash(4);
    await add(cluster, leader, 3);
    await cluster.start(4, joining(4));
    assert.equal(sums.get(4)!.value, 10, "restored before the node runs");
    await untilEqual(cluster, sums, 13);
  }));

test("all members restart from snapshots after log compaction", () =>
  withSums(async (cluster, sums) => {
    const leader = await cluster.leader();
    await cluster.until("the logs are compacted", () => {
      on(cluster, leader).propose(1).catch(() => {});
      return [...cluster.nodes.values()].every((node) => node.status().firstIndex > 20);
    });
    const value = await finalSum(cluster, sums);
    for (const nodeId of [1, 2, 3]) await cluster.crash(nodeId);
    for (const nodeId of [1, 2, 3]) await cluster.start(nodeId);
    await cluster.leader();
    await untilEqual(cluster, sums, value);
  }));

test("a member with a corrupt snapshot votes, and receives a new one", () =>
  withSums(async (cluster, sums, directory) => {
    const leader = await cluster.leader();
    const [corrupted, other] = cluster.others(leader);
    await cluster.until("the log is compacted", () => {
      on(cluster, leader).propose(1).catch(() => {});
      return cluster.node(corrupted).status().firstIndex > 20;
    });
    const value = await finalSum(cluster, sums);
    for (const nodeId of [1, 2, 3]) await cluster.crash(nodeId);
    const snapshotDirectory = join(directory, `${corrupted}`, "snapshots");
    for (const name of await readdir(snapshotDirectory)) {
      const bytes = await readFile(join(snapshotDirectory, name));
      bytes[5] ^= 1;
      await writeFile(join(snapshotDirectory, name), bytes);
    }
    const node = await cluster.start(corrupted);
    node.campaign();
    await cluster.ticks(40);
    assert.deepEqual([node.status().role, node.status().lastApplied], ["follower", 0]);
    assert.equal(sums.get(corrupted)!.value, 0);
    // The election needs the vote of the member with the corrupt snapshot.
    await cluster.start(other);
    await cluster.until(
      "the other node is the leader",
      () => cluster.node(other).status().role === "leader",
    );
    await untilEqual(cluster, sums, value);
    await add(cluster, corrupted, 2);
    await cluster.complete(node.transferLeader(corrupted));
    assert.equal(sums.get(corrupted)!.value, value + 2);
  }));

test("a corrupt snapshot is not partially restored before a log replay", async () => {
  const directory = await mkdtemp(join(tmpdir(), "flaredb-sums-"));
  try {
    const confState = createConfState({ voters: [1] });
    const initial = { index: 1, term: 1, confState };
    const storage = new MemoryStorage({ regionId: 1, peerId: 1, initial });
    await storage.append({ entries: [createEntry({ index: 2, term: 2 })] });
    const snapshots = new FileSnapshotStore(directory);
    const writer = await snapshots.create(1, { index: 2, term: 2, confState });
    await writer.write(new Uint8Array(1_000_000));
    const { location } = await writer.seal();
    const bytes = await readFile(location);
    bytes[999_999] ^= 1;
    await writeFile(location, bytes);
    let restored = 0;
    const machine = {
      async restore(chunks: AsyncIterable<Uint8Array>) {
        for await (const chunk of chunks) restored += chunk.length;
      },
    };
    const { lastApplied } = await recoverMemory(storage, machine, snapshots, SILENT_LOGGER);
    assert.deepEqual([lastApplied, restored], [1, 0]);
  } finally {
    await rm(directory, { recursive: true });
  }
});

test("a cached result does not change with later commands of its batch", () => {
  const job = { attempts: 0 };
  const retry = { apply: () => (job.attempts++, job), snapshot: () => [], restore() {} };
  const machine = new MemoryMachine(retry, undefined, json());
  const sessions = new SessionMachine(machine);
  let index = 1;
  const apply = (...operations: SessionOperation[]) => {
    const commands = operations.map(encodeSessionEntry)
      .map((session) => ({
        index: ++index,
        term: 2,
        timeMs: 0,
        version: 0,
        bytes: new Uint8Array(),
        session,
      }));
    return sessions.apply({ commands, lastApplied: index }) as unknown[];
  };
  const [session] = apply({ open: { nonce: 1, timeoutMs: 60_000 } }) as SessionKey[];
  const commands = [1, 2]
    .map((sequence) => ({ command: { session, sequence } }));
  apply(...commands);
  const cached = (apply(...commands) as DuplicateResult[]).map((one) => one.outcome().result);
  assert.deepEqual(cached, [{ attempts: 1 }, { attempts: 2 }]);
});

test("an exception from apply() rejects the proposal on every member", () =>
  withSums(async (cluster, sums) => {
    await cluster.leader();
    for (const nodeId of [1, 2, 3]) {
      const error: ApplyError = await cluster.complete(
        on(cluster, nodeId).propose(-1).then(() => undefined, (error) => error),
      );
      assert.equal(error.code, "APPLY");
      assert.match(error.message, /-1 is below 0/);
    }
    await add(cluster, 1, 1);
    await untilEqual(cluster, sums, 1);
  }));

test("members receive identical commands even if a Buffer is proposed or apply() mutates it", async () => {
  const texts = new Map<number, string[]>();
  const memory = (nodeId: number) => {
    const found: string[] = [];
    texts.set(nodeId, found);
    const apply = (command: Uint8Array) => {
      const first = new DataView(command.buffer).getUint8(0);
      return found.push(`${first} ${command.reverse()}`);
    };
    return { machine: { apply, snapshot: () => new Uint8Array(), restore() {} } };
  };
  await withResource(await ManualCluster.open({ memory, started: [1, 2, 3] }), async (cluster) => {
    const leader = await cluster.leader();
    const [away, follower] = cluster.others(leader);
    await cluster.crash(away);
    await cluster.complete(cluster.node(leader).propose(Buffer.from("ab")));
    await cluster.start(away);
    await cluster.until(
      "all members have applied the writes",
      () => [...texts.values()].every(({ length }) => length > 0),
    );
    for (const nodeId of [leader, follower, away]) {
      assert.deepEqual(texts.get(nodeId), ["97 98,97"], `node ${nodeId}`);
    }
  });
});

test("a member stops at a command it cannot decode and continues after an upgrade", async () => {
  const known = new Map([[1, 9], [2, 9], [3, 5]]);
  const sums = new Map<number, Sum>();
  const memory = (nodeId: number) => {
    const machine = new Sum();
    sums.set(nodeId, machine);
    const decode = (bytes: Uint8Array): number => {
      if (bytes[0] > known.get(nodeId)!) throw new RangeError(`${bytes[0]} is not known`);
      return bytes[0];
    };
    return { machine, commands: { encode: (value: number) => Uint8Array.of(value), decode } };
  };
  await withResource(await ManualCluster.open({ memory }), async (cluster) => {
    await cluster.complete(on(cluster, 1).propose(1));
    // The proposer checks that the command decodes, since it could otherwise stop every member.
    await assert.rejects(on(cluster, 3).propose(7), {
      code: "INVALID_COMMAND",
      message: /7 is not known/,
    });
    await cluster.complete(on(cluster, 1).propose(7));
    const error = await cluster.complete(cluster.node(3).stopped);
    assert.match(`${error?.code} ${error?.message}`, /^STATE_MACHINE .*index \d+.*7 is not known/);
    assert.equal(sums.get(3)!.value, 1);
    known.set(3, 9);
    cluster.nodes.delete(3);
    await cluster.start(3);
    await untilEqual(cluster, sums, 8);
  });
});

test("application errors from apply() do not stop any member", () =>
  withSums(async (cluster, sums) => {
    const errors = [
      Object.assign(new Error("the voucher has expired"), { code: "EXPIRED" }),
      Object.assign(new Error("no such order"), { errcode: 404 }),
      new Error("seat allocation failed: none is left"),
      new ApplyError("no seat is left"),
    ];
    await cluster.leader();
    for (const error of errors) {
      for (const sum of sums.values()) {
        sum.apply = () => {
          throw error;
        };
      }
      await cluster.complete(
        assert.rejects(on(cluster, 1).propose(1), (found: Error) => {
          assert.ok(
            found instanceof ApplyError && found.message.endsWith(error.message),
            `${found}`,
          );
          return true;
        }),
      );
    }
  }));

test("a result that cannot be encoded fails every call but stops no member", () =>
  withSums(async (cluster, sums) => {
    const leader = await cluster.leader();
    for (const sum of sums.values()) sum.apply = () => ({ at: [/a/] }) as unknown as number;
    const id = await cluster.complete(on(cluster, leader).openSessionId());
    const propose = () =>
      on(cluster, leader).propose(1, { session: { id, sequence: 1, acknowledged: 0 } });
    const message = /took effect.* an instance of RegExp at \$\.at\[0\]/;
    await cluster.complete(assert.rejects(propose(), { code: "APPLY", message }));
    await cluster.complete(
      assert.rejects(propose(), {
        code: "APPLY",
        message: /took effect, but its result cannot be/,
      }),
    );
  }));

test("a cached result that cannot be decoded fails retries but stops no member", async () => {
  const decode = () => {
    throw new TypeError("an old form");
  };
  const results = { encode: () => Uint8Array.of(1), decode };
  const memory = () => ({ machine: new Sum(), commands: json<number>(), results });
  await withResource(await ManualCluster.open({ memory }), async (cluster) => {
    const leader = await cluster.leader();
    const id = await cluster.complete(on(cluster, leader).openSessionId());
    const propose = () =>
      on(cluster, leader).propose(1, { session: { id, sequence: 1, acknowledged: 0 } });
    const { index } = await cluster.complete(propose());
    const message =
      `the command took effect at index ${index}; its result cannot be read: an old form`;
    await cluster.complete(assert.rejects(propose(), { code: "RESULT_FORGOTTEN", message }));
  });
});

/** Returns the error of a statement on a new in-memory database. */
function sqliteError(sql: string): unknown {
  const database = new DatabaseSync(":memory:");
  try {
    database.exec(sql);
  } catch (error) {
    return error;
  } finally {
    database.close();
  }
  throw new Error(`expected a failure: ${sql}`);
}

test("an error that a command can provoke on every member fails only that command", () =>
  withSums(async (cluster, sums) => {
    const cyclic = new Error("cyclic");
    cyclic.cause = cyclic;
    const errors = [
      ...["EEXIST", "ENOENT", "EACCES", "EINVAL", "EDQUOT", "EROFS", "SQLITE_CONSTRAINT_UNIQUE"]
        .map((code) => Object.assign(new Error(code), { code })),
      sqliteError("CREATE TABLE t (a UNIQUE); INSERT INTO t VALUES (1), (1)"),
      sqliteError("SELECT json('{')"),
      new ConfigError("invalid command"),
      cyclic,
    ];
    const applies = [
      () => Promise.resolve(0),
      ...errors.map((error) => () => {
        throw error;
      }),
    ];
    const leader = await cluster.leader();
    for (const apply of applies) {
      for (const sum of sums.values()) sum.apply = apply as never;
      await cluster.complete(assert.rejects(on(cluster, leader).propose(1), { code: "APPLY" }));
      for (const node of cluster.nodes.values()) await cluster.complete(node.read());
    }
  }));

test("an error that is certainly local stops only the affected member", async () => {
  const errors = [
    new StateMachineError("a local file is missing"),
    new Error("wrapped", { cause: Object.assign(new Error("I/O error"), { code: "EIO" }) }),
    Object.assign(new Error("read-only file system"), { code: "EROFS", syscall: "open" }),
    Object.assign(new Error("disk I/O error"), { code: "SQLITE_IOERR_WRITE" }),
    sqliteError("PRAGMA max_page_count = 2; CREATE TABLE t AS SELECT zeroblob(100000)"),
    Object.assign(new Error("no space left on device"), { code: "ENOSPC" }),
    new RangeError("Maximum call stack size exceeded"),
    new RangeError("Array buffer allocation failed"),
  ];
  for (const error of errors) {
    await withSums(async (cluster, sums) => {
      const leader = await cluster.leader();
      const [unlucky] = cluster.others(leader);
      const node = cluster.node(unlucky);
      sums.get(unlucky)!.apply = () => {
        throw error;
      };
      await add(cluster, leader, 1);
      const stopped = await cluster.complete(node.stopped);
      assert.equal(stopped?.code, "STATE_MACHINE");
      await add(cluster, leader, 1);
    });
  }
});

test("cached session results and errors survive a restart from a snapshot", () =>
  withSums(async (cluster, sums) => {
    const leader = await cluster.leader();
    const id = await cluster.complete(on(cluster, leader).openSessionId());
    const first = { session: { id, sequence: 1, acknowledged: 0 } };
    const rejected = { session: { id, sequence: 2, acknowledged: 0 } };
    const { index } = await cluster.complete(on(cluster, leader).propose(5, first));
    const rejection = () =>
      cluster.complete(assert.rejects(
        on(cluster, leader).propose(-7, rejected),
        { code: "APPLY", message: /-7 is below 0/ },
      ));
    await rejection();
    await cluster.until("the log is compacted", () => {
      on(cluster, leader).propose(0).catch(() => {});
      return [...cluster.nodes.values()].every((node) => node.status().firstIndex > index + 5);
    });
    for (const nodeId of [1, 2, 3]) await cluster.crash(nodeId);
    for (const nodeId of [1, 2, 3]) await cluster.start(nodeId);
    await cluster.leader();
    const again = await cluster.complete(on(cluster, leader).propose(5, first));
    assert.deepEqual([again.index, again.result], [index, 5]);
    await rejection();
    await untilEqual(cluster, sums, 5);
  }));

test("a command whose apply returns a thenable is rejected without running it", () => {
  const machine = new MemoryMachine({
    apply: () => ({ then: assert.fail }),
    snapshot: () => new Uint8Array(),
    restore: () => {},
  });
  const commands = [{ index: 1, term: 1, timeMs: 0, version: 0, bytes: new Uint8Array() }];
  assert.match(String(machine.apply({ commands, lastApplied: 1 })), /must be synchronous/);
});
