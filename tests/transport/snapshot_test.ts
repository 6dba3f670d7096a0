/** Tests of snapshot streaming on the in-memory and gRPC transports. */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  OFFER,
  RecordingSink,
  SinkRecorder,
  Source,
} from "../../src/transport/conformance/fixtures.ts";
import { GrpcTransport, type GrpcTransportOptions } from "../../src/transport/grpc/mod.ts";
import { MemoryNetwork, type Transport } from "../../src/transport/mod.ts";
import { LoopbackProxy } from "./loopback_proxy.ts";
import { Recorder } from "./support.ts";
import { until } from "../harness/wait.ts";

const KIB = 1024;

interface Pair {
  readonly sender: Transport;
  readonly receiver: Transport;
  readonly recorder: SinkRecorder;
  readonly proxy: LoopbackProxy | undefined;
}

async function withGrpc(
  options: Partial<GrpcTransportOptions>,
  run: (pair: Pair & { readonly proxy: LoopbackProxy }) => Promise<void>,
): Promise<void> {
  const make = (nodeId: number) =>
    new GrpcTransport({
      cluster: "test",
      id: nodeId,
      listen: "127.0.0.1:0",
      insecure: true,
      backoffMs: 5,
      backoffMsMax: 50,
      ...options,
    });
  const [sender, receiver] = [make(1), make(2)];
  const recorder = new SinkRecorder();
  let proxy: LoopbackProxy | undefined;
  try {
    await sender.start(new Recorder());
    await receiver.start(recorder);
    proxy = await LoopbackProxy.start(receiver.address());
    sender.addNode(2, proxy.address);
    await run({ sender, receiver, recorder, proxy });
  } finally {
    await sender.close();
    await receiver.close();
    await proxy?.close();
  }
}

async function withMemory(run: (pair: Pair) => Promise<void>): Promise<void> {
  const network = new MemoryNetwork();
  const [sender, receiver] = [network.transport(1), network.transport(2)];
  const recorder = new SinkRecorder();
  try {
    await sender.start(new Recorder());
    await receiver.start(recorder);
    sender.addNode(2, "memory");
    await run({ sender, receiver, recorder, proxy: undefined });
  } finally {
    await sender.close();
    await receiver.close();
  }
}

const BOTH = [
  ["memory", (run: (pair: Pair) => Promise<void>) => withMemory(run)],
  ["gRPC", (run: (pair: Pair) => Promise<void>) => withGrpc({}, run)],
] as const;

for (const [name, within] of BOTH) {
  test(`a snapshot for an unknown node gives that reason over ${name}`, async () => {
    await within(async ({ sender }) => {
      const outcome = await sender.sendSnapshot(9, { ...OFFER, chunks: new Source(1, KIB) }).done;
      assert.ok(!outcome.ok && outcome.reason.includes("not known"));
    });
  });
}

test("a partition fails an in-memory snapshot transfer", async () => {
  const network = new MemoryNetwork();
  const [sender, receiver] = [network.transport(1), network.transport(2)];
  const recorder = new SinkRecorder();
  await sender.start(new Recorder());
  await receiver.start(recorder);
  sender.addNode(2, "memory");
  const source = new Source(100_000, KIB);
  const transfer = sender.sendSnapshot(2, { ...OFFER, chunks: source });
  await until("the first chunk", () => (recorder.offers[0]?.sink.bytes ?? 0) > 0);
  network.cut(1, 2);
  assert.deepEqual(await transfer.done, {
    ok: false,
    reason: "node 2 is partitioned from this node",
  });
  assert.equal(recorder.offers[0].sink.ended, "node 2 is partitioned from this node");
  await sender.close();
  await receiver.close();
});

test("a snapshot transfer resumes after each of three lost connections", async () => {
  await withGrpc({ windowBytes: 256 * KIB, snapshotChunkBytes: 16 * KIB }, async (pair) => {
    const { sender, receiver, recorder, proxy } = pair;
    const [count, chunkBytes] = [256, 32 * KIB];
    const source = new Source(count, chunkBytes);
    const cuts = [1, 2, 3].map((quarter) => quarter * count * chunkBytes / 4);
    proxy.forward.onBytes = () => {
      if (proxy.forward.bytes < (cuts[0] ?? Infinity)) return;
      cuts.shift();
      proxy.cut();
    };
    const transfer = sender.sendSnapshot(2, { ...OFFER, chunks: source });
    assert.deepEqual(await transfer.done, { ok: true, bytes: count * chunkBytes });
    assert.equal(recorder.offers.length, 1, "one transfer over all connections");
    assert.equal(recorder.offers[0].sink.digest, source.hash.digest("hex"));
    assert.equal(transfer.progress().resumptions, 3);
    assert.equal(receiver.counters().snapshotsResumed, 3);
    const resent = sender.counters().snapshotBytesSent - count * chunkBytes;
    assert.ok(resent <= 3 * (256 + 32) * KIB, `at most a window is sent again: ${resent}`);
  });
});

test("the sender reads at most one window ahead of a slow receiver", async () => {
  await withGrpc({ windowBytes: 64 * KIB, snapshotChunkBytes: 8 * KIB }, async (pair) => {
    const { sender, recorder } = pair;
    let open = (): void => {};
    recorder.sink = () => {
      const sink = new RecordingSink();
      sink.gate = new Promise((resolve) => open = resolve);
      return sink;
    };
    const source = new Source(100, 8 * KIB);
    const transfer = sender.sendSnapshot(2, { ...OFFER, chunks: source });
    await until("a full window", () => source.read >= 64 * KIB && recorder.offers.length === 1);
    for (let turn = 0; turn < 50; turn++) await until("a turn", () => true);
    assert.equal(source.read, 64 * KIB);
    open();
    assert.equal((await transfer.done).ok, true);
  });
});

test("a stalled snapshot transfer is aborted on both sides", async () => {
  // The timeout also covers the time until the first chunk, which is long on a busy machine.
  await withGrpc({ snapshotStallMs: 2000, windowBytes: 16 * KIB }, async (pair) => {
    const { sender, recorder, proxy } = pair;
    const transfer = sender.sendSnapshot(2, { ...OFFER, chunks: new Source(100_000, KIB) });
    await until("the first chunk", () => (recorder.offers[0]?.sink.bytes ?? 0) > 0);
    await proxy.close();
    assert.deepEqual(await transfer.done, {
      ok: false,
      reason: "the snapshot transfer made no progress for 2000 ms",
    });
    await until("the abort", () => recorder.offers[0].sink.ended !== undefined);
    assert.match(recorder.offers[0].sink.ended!, /did not reconnect/);
  });
});

test("a snapshot from another cluster is rejected and counted", async () => {
  await withGrpc({}, async ({ receiver, proxy }) => {
    const foreign = new GrpcTransport({
      cluster: "other",
      id: 3,
      listen: "127.0.0.1:0",
      insecure: true,
    });
    // The transport is not started, so the snapshot is its only connection.
    foreign.addNode(2, proxy.address);
    const outcome = await foreign.sendSnapshot(2, { ...OFFER, chunks: new Source(1, KIB) }).done;
    await foreign.close();
    assert.ok(!outcome.ok);
    assert.match(outcome.reason, /cluster must be "test"/);
    assert.equal(receiver.counters().rejectedCluster, 1);
  });
});

test("the sender fills the window without waiting for acknowledgements", async () => {
  await withGrpc({ windowBytes: 1024 * KIB }, async ({ sender, recorder, proxy }) => {
    const transfer = sender.sendSnapshot(2, { ...OFFER, chunks: new Source(64, 64 * KIB) });
    proxy.forward.onBytes = () => {
      if ((recorder.offers[0]?.sink.bytes ?? 0) > 0) proxy.backward.hold();
    };
    await until("the blocked responses", () => proxy.backward.isHeld);
    // The default HTTP/2 window would stop the sender at 64 KiB.
    const inFlight = (): number => proxy.forward.bytes - transfer.progress().storedBytes;
    await until("most of the flow-control window to be sent", () => inFlight() > 512 * KIB);
    proxy.backward.release();
    proxy.forward.onBytes = () => {};
    assert.equal((await transfer.done).ok, true);
  });
});
