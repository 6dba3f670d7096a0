import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import * as backup from "../../../src/embed/backup/mod.ts";
import * as store from "../../../src/server/backup/mod.ts";
import { open, openMultiRegion } from "../../../src/embed/open/mod.ts";
import { EtcdClient } from "../../../src/server/etcd/client/mod.ts";
import { json, Node, RequestError } from "../../../src/node/mod.ts";
import { simulate, simulated, simulatedDurable } from "../../../src/sim/mod.ts";
import { MemoryNodeStorage } from "../../../src/storage/mod.ts";
import { SqliteNodeStorage } from "../../../src/storage/sqlite/mod.ts";
import { TestCluster } from "../../../src/embed/testing/mod.ts";
import { CertificateFiles } from "../../../src/transport/tls/mod.ts";
import { GrpcTransport } from "../../../src/transport/grpc/mod.ts";
import { MemoryNetwork } from "../../../src/transport/mod.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";
import { integrationTest } from "../../harness/tiers.ts";

const IDENTITY = { id: 1, cluster: "tests" };
const machine = { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} };

function suggests(unknown: string, known: string): object {
  return {
    code: "INVALID_CONFIG",
    message: `unknown option "${unknown}": did you mean "${known}"?`,
  };
}

function openNode(options: object = {}, region: object = {}): Promise<Node<unknown>> {
  return Node.open({
    ...IDENTITY,
    storage: new MemoryNodeStorage(IDENTITY),
    transport: new MemoryNetwork().transport(1),
    regions: [{ machine, members: [{ peerId: 1 }], commands: json(), results: json(), ...region }],
    ...options,
  });
}

test("open() and openMultiRegion() suggest the right name for an unknown option", () =>
  withDirectory(async (directory) => {
    const data = join(directory, "data");
    const options = { ...IDENTITY, data, members: { 1: "127.0.0.1:1" } };
    const cases: [object, string, string][] = [
      [{ electionTicks: 5 }, "electionTicks", "electionTick"],
      [{ nodeId: 1 }, "nodeId", "id"],
      [{ clusterId: "a" }, "clusterId", "cluster"],
      [{ directory: "a" }, "directory", "data"],
      [{ stateMachine: machine }, "stateMachine", "machine"],
      [{ tls: { certificate: "" } }, "tls.certificate", "tls.certificates"],
      [{ limits: { maxCommandBytes: 1 } }, "limits.maxCommandBytes", "limits.commandBytesMax"],
      [{ compaction: { maxEntries: 1 } }, "compaction.maxEntries", "compaction.entriesMax"],
    ];
    for (const [wrong, unknown, known] of cases) {
      await assert.rejects(open({ ...options, machine, ...wrong }), suggests(unknown, known));
      await assert.rejects(
        openMultiRegion({ ...options, machine: () => machine, ...wrong }),
        suggests(unknown, known),
      );
      if (!unknown.includes(".")) assert.ok(!existsSync(data));
    }
  }));

test("the parts of a node and the test cluster reject unknown options", async () => {
  const wrong: object = { nodeId: 1 };
  const expected = suggests("nodeId", "id");
  await assert.rejects(openNode(wrong), expected);
  await assert.rejects(openNode({}, { command: json() }), suggests("command", "commands"));
  await assert.rejects(SqliteNodeStorage.open({ ...IDENTITY, data: "", ...wrong }), expected);
  assert.throws(() => new GrpcTransport({ ...IDENTITY, listen: "", ...wrong }), expected);
  await assert.rejects(TestCluster.open({ machine: () => machine, ...wrong }), expected);
});

integrationTest(
  "members and observers reject unknown keys, and an observer may hold state",
  async () => {
    await assert.rejects(
      openNode({}, { members: [{ peerId: 1, addr: "127.0.0.1:1" }] }),
      suggests("members[].addr", "members[].address"),
    );
    await assert.rejects(
      openNode({ observer: { onRoleChanged() {} } }),
      suggests("observer.onRoleChanged", "observer.roleChanged"),
    );
    const first = await openNode({ observer: { roles: [], roleChanged() {} } });
    const members = first.members();
    await first.stop();
    await (await openNode({}, { members })).stop();
  },
);

test("the in-memory parts, backups and the simulator reject unknown options", async () => {
  const wrong: object = { misspelled: 1 };
  const expected = { code: "INVALID_CONFIG", message: /^unknown option "(faults.)?misspelled"/ };
  const calls = [
    () => new MemoryNodeStorage({ ...IDENTITY, ...wrong }),
    () => new MemoryNetwork(wrong),
    () => new CertificateFiles({ certificate: "", privateKey: "", ...wrong }),
    () => backup.restoreBackup({ ...IDENTITY, from: "", data: "", voters: [1], ...wrong }),
    () => backup.saveBackup({ async *backup() {} }, "", wrong),
    () => store.exportEtcdSnapshot("", "", wrong),
    () => store.recoverCluster([], "", wrong),
    () => backup.verifyDataDirectory("", wrong),
    () => simulate({ seed: 1, ...wrong }),
    () => simulate({ seed: 1, faults: wrong }),
    () => simulated({ machine: () => machine, next: () => new Uint8Array(), ...wrong }),
    () => simulatedDurable({ machine: () => assert.fail(), next: () => 1, ...wrong }),
  ];
  for (const call of calls) await assert.rejects(async () => await call(), expected, String(call));
});

test("an option that resembles none is rejected with the list of names", async () => {
  await assert.rejects(openNode({ constructor: 1 }), /remove it, or use one of .*clock, cluster, /);
  await assert.rejects(openNode({ limits: 5 }), /limits must be an object: current value is 5/);
});

integrationTest("requests reject unknown options and have no effect", async () => {
  const node = await openNode();
  try {
    const session = await node.openSession();
    const { lastApplied } = node.status();
    const wrong: object = { deadlineMs: 1 };
    const calls = [
      node.propose(1, wrong),
      node.read(wrong),
      node.openSession(wrong),
      node.addLearner({ peerId: 2 }, wrong),
      node.remove(1, wrong),
      node.transferLeader(1, wrong),
      session.propose(1, wrong),
      session.close(wrong),
    ];
    await Promise.all(
      calls.map((call) => assert.rejects(call, suggests("deadlineMs", "timeoutMs"))),
    );
    assert.equal((await session.propose(1)).index, lastApplied + 1);
  } finally {
    await node.stop();
  }
});

test("EtcdClient rejects unknown options before it connects", async () => {
  const wrong: object = { deadlineMs: 1 };
  const expected = suggests("deadlineMs", "timeoutMs");
  const endpoints = ["127.0.0.1:1"];
  assert.throws(() => new EtcdClient({ endpoints, ...wrong }), expected);
  const client = new EtcdClient({ endpoints });
  try {
    const calls = [
      client.get("a", wrong),
      client.put("a", "b", wrong),
      client.delete("a", wrong),
      client.txn({ compare: [], success: [], failure: [] }, wrong),
      client.status(wrong),
      client.memberAdd("http://127.0.0.1:2", wrong),
      client.memberRemove(1n, wrong),
      client.compact(1, wrong),
      client.leaseGrant(5, wrong),
      client.snapshot(wrong).next(),
      client.endSession(wrong),
      client.auth.enable(wrong),
      client.auth.users(wrong),
    ];
    await Promise.all(calls.map((call) => assert.rejects(call, expected)));
    assert.throws(
      () => client.watch("a", { revision: 1 } as object),
      suggests("revision", "startRevision"),
    );
    await assert.rejects(client.lock("a", { ttlMs: 1 } as object), suggests("ttlMs", "ttl"));
  } finally {
    client.close();
  }
});

integrationTest("a command that the codec rejects fails with a RequestError", async () => {
  const node = await openNode();
  try {
    for (const proposer of [node, await node.openSession()]) {
      const error = await proposer.propose(Symbol()).catch((error) => error);
      assert.ok(error instanceof RequestError && error.cause instanceof TypeError);
      assert.deepEqual([error.code, error.mayHaveTakenEffect], ["INVALID_COMMAND", false]);
    }
  } finally {
    await node.stop();
  }
});
