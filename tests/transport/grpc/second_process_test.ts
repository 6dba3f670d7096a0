/** Tests that the gRPC transport accepts one process per node ID. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { createConfState, createMessage } from "../../../src/raft/mod.ts";
import type { GrpcTransport } from "../../../src/transport/grpc/mod.ts";
import type { SnapshotOutcome, TransportHandler } from "../../../src/transport/mod.ts";
import { SECOND_PROCESS, SECOND_PROCESS_DIALED } from "../../../src/transport/processes.ts";
import { until } from "../../harness/wait.ts";
import { LoopbackProxy } from "../loopback_proxy.ts";
import { heartbeat, Lines } from "../support.ts";
import { type Started, withTransports } from "./support.ts";

interface Member extends Started {
  readonly log: Lines;
  /** Number of requests handled and snapshot bytes stored. */
  readonly served: { requests: number; snapshotBytes: number };
}

/** Starts a bootstrapped node that knows the given addresses. */
type StartMember = (nodeId: number, addresses?: Record<number, string>) => Promise<Member>;

function withMembers(run: (start: StartMember) => Promise<void>): Promise<void> {
  return withTransports((start) =>
    run(async (nodeId, addresses = {}) => {
      const [log, served] = [new Lines(), { requests: 0, snapshotBytes: 0 }];
      const { transport, recorder } = await start(nodeId, { logger: log });
      const handlers: Partial<TransportHandler> = {
        respond: (_, request) => (served.requests++, Promise.resolve(request)),
        receiveSnapshot: () => ({
          write: (bytes) => Promise.resolve(void (served.snapshotBytes += bytes.length)),
          finish: () => Promise.resolve(),
          abort() {},
        }),
      };
      Object.assign(recorder, handlers);
      for (const [id, address] of Object.entries(addresses)) transport.addNode(Number(id), address);
      transport.identify("cluster");
      return { transport, recorder, log, served };
    })
  );
}

function sendSnapshot(from: GrpcTransport, to: number): Promise<SnapshotOutcome> {
  const metadata = { index: 5, term: 1, confState: createConfState({ voters: [1, 2] }) };
  const snapshot = { metadata, data: new Uint8Array() };
  const message = createMessage({ type: "snapshot", to, from: 9, snapshot });
  const chunks = (async function* () {
    yield new Uint8Array(100);
  })();
  return from.sendSnapshot(to, { regionId: 1, message, chunks }).done;
}

/** Sends a heartbeat until it arrives. */
async function deliver(from: Member, to: Member, nodeId: number, commit: number): Promise<void> {
  await until(`heartbeat ${commit}`, () => {
    from.transport.send(nodeId, [heartbeat(commit)]);
    return to.recorder.commits.includes(commit);
  });
}

async function logged({ log }: Member, text: string): Promise<void> {
  await until(`the warning "${text}"`, () => log.warnings.some((line) => line.includes(text)));
}

test("a second process can send no message, request or snapshot, and logs why", () =>
  withMembers(async (start) => {
    // The observer has no address to probe, so only the original's own stream shows that it runs.
    const observer = await start(1);
    const addresses = { 1: observer.transport.address() };
    const original = await start(2, addresses);
    await deliver(original, observer, 1, 1);
    const copy = await start(2, addresses);
    copy.transport.send(1, [heartbeat(666)]);
    await assert.rejects(copy.transport.request(1, Uint8Array.of(1), 60_000), {
      message: `request to node 1 failed: ${SECOND_PROCESS}`,
      mayHaveArrived: false,
    });
    assert.deepEqual(await sendSnapshot(copy.transport, 1), { ok: false, reason: SECOND_PROCESS });
    await logged(copy, SECOND_PROCESS);
    await logged(observer, "it is a second process of node 2");
    await deliver(original, observer, 1, 2);
    assert.equal(observer.recorder.commits.includes(666), false);
    assert.deepEqual(observer.served, { requests: 0, snapshotBytes: 0 });
    assert.equal(original.transport.counters().connectionsLost, 0);
  }));

test("a second process that connects first is rejected if the member responds at its address", () =>
  withMembers(async (start) => {
    const original = await start(2);
    const observer = await start(1, { 2: original.transport.address() });
    const copy = await start(2, { 1: observer.transport.address() });
    await logged(copy, SECOND_PROCESS);
    assert.equal(observer.transport.counters().connectionsAccepted, 0);
  }));

test("a second process at the member's address gets no message or snapshot, and its responses are discarded", () =>
  withMembers(async (start) => {
    const observer = await start(1);
    const original = await start(2, { 1: observer.transport.address() });
    await deliver(original, observer, 1, 1);
    const copy = await start(2);
    observer.transport.addNode(2, copy.transport.address());
    observer.transport.send(2, [heartbeat(666)]);
    await assert.rejects(observer.transport.request(2, Uint8Array.of(1), 60_000), {
      message: `request to node 2 failed: ${SECOND_PROCESS_DIALED}`,
    });
    const outcome = await sendSnapshot(observer.transport, 2);
    assert.deepEqual(outcome, { ok: false, reason: SECOND_PROCESS_DIALED });
    await logged(observer, SECOND_PROCESS_DIALED);
    assert.deepEqual([copy.recorder.commits, copy.served.snapshotBytes], [[], 0]);
  }));

test("a rejected process does not take over while the member restarts", () =>
  withMembers(async (start) => {
    const observer = await start(1);
    const addresses = { 1: observer.transport.address() };
    const original = await start(2, addresses);
    await deliver(original, observer, 1, 1);
    const copy = await start(2, addresses);
    await logged(copy, SECOND_PROCESS);
    await original.transport.close();
    await assert.rejects(copy.transport.request(1, Uint8Array.of(1), 60_000), /rejected one/);
    const restarted = await start(2, addresses);
    assert.deepEqual(await sendSnapshot(restarted.transport, 1), { ok: true, bytes: 100 });
    await deliver(restarted, observer, 1, 2);
  }));

test("a new process replaces one that vanished with open connections, which stays out if it returns", () =>
  withMembers(async (start) => {
    const observer = await start(1);
    const proxy = await LoopbackProxy.start(observer.transport.address());
    try {
      const old = await start(2, { 1: proxy.address });
      await deliver(old, observer, 1, 1);
      proxy.forward.hold();
      const moved = await start(2, { 1: observer.transport.address() });
      await deliver(moved, observer, 1, 2);
      old.transport.send(1, [heartbeat(666)]);
      proxy.forward.release();
      await logged(old, SECOND_PROCESS);
      assert.equal(observer.recorder.commits.includes(666), false);
    } finally {
      await proxy.close();
    }
  }));

test("the connection to a replaced process is closed without waiting for a keepalive", () =>
  withMembers(async (start) => {
    const old = await start(2);
    const proxy = await LoopbackProxy.start(old.transport.address());
    try {
      const observer = await start(1, { 2: proxy.address });
      await deliver(observer, old, 2, 1);
      proxy.forward.hold();
      await start(2, { 1: observer.transport.address() });
      await logged(observer, "is no longer reachable: a new process has replaced it");
    } finally {
      await proxy.close();
    }
  }));
