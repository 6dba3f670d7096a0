/**
 * Conformance cases for snapshot streaming.
 *
 * @module
 */

import assert from "node:assert/strict";
import { OFFER, RecordingSink, Source } from "./fixtures.ts";
import { type Cases, type NetworkUnderTest, type Start, until } from "./harness.ts";

const KIB = 1024;

async function startPair(network: NetworkUnderTest, start: Start) {
  const [a, b] = [await start(1), await start(2)];
  a.transport.addNode(2, network.address(b.transport));
  return { sender: a.transport, receiver: b.transport, recorder: b.recorder };
}

/** Cases for `sendSnapshot`. */
export const SNAPSHOT_CASES: Cases = {
  async "a streamed snapshot arrives intact"(network, start) {
    const { sender, receiver, recorder } = await startPair(network, start);
    const source = new Source(20, 100 * KIB + 7);
    const transfer = sender.sendSnapshot(2, { ...OFFER, chunks: source });
    const bytes = 20 * (100 * KIB + 7);
    assert.deepEqual(await transfer.done, { ok: true, bytes });
    const [{ from, regionId, message, sink }] = recorder.offers;
    assert.deepEqual({ from, regionId, message }, { from: 1, ...OFFER });
    assert.equal(sink.ended, "finished");
    assert.equal(sink.digest, source.hash.digest("hex"));
    assert.deepEqual(transfer.progress(), {
      storedBytes: bytes,
      resumptions: 0,
    });
    assert.equal(sender.counters().snapshotsSent, 1);
    assert.equal(receiver.counters().snapshotsReceived, 1);
    assert.equal(receiver.counters().snapshotBytesReceived, bytes);
  },

  async "an empty streamed snapshot arrives"(network, start) {
    const { sender, recorder } = await startPair(network, start);
    const outcome = await sender.sendSnapshot(2, { ...OFFER, chunks: new Source(0, 1) }).done;
    assert.deepEqual(outcome, { ok: true, bytes: 0 });
    assert.equal(recorder.offers[0].sink.ended, "finished");
  },

  async "a rejected snapshot reports the reason and is never read"(network, start) {
    const { sender, receiver, recorder } = await startPair(network, start);
    recorder.rejection = "another snapshot is being installed";
    const source = new Source(1000, KIB);
    const outcome = await sender.sendSnapshot(2, { ...OFFER, chunks: source }).done;
    assert.deepEqual(outcome, { ok: false, reason: "another snapshot is being installed" });
    assert.equal(receiver.counters().snapshotsRejected, 1);
    assert.equal(source.read, 0);
  },

  async "a sink error aborts the snapshot transfer"(network, start) {
    const { sender, recorder } = await startPair(network, start);
    recorder.sink = () => {
      const sink = new RecordingSink();
      sink.failure = new Error("the disk is full");
      return sink;
    };
    const outcome = await sender.sendSnapshot(2, { ...OFFER, chunks: new Source(50, KIB) }).done;
    assert.deepEqual(outcome, { ok: false, reason: "the disk is full" });
    await until("the abort", () => recorder.offers[0].sink.ended !== undefined);
    assert.notEqual(recorder.offers[0].sink.ended, "finished");
  },

  async "a source error aborts the snapshot transfer on both sides"(network, start) {
    const { sender, recorder } = await startPair(network, start);
    async function* chunks(): AsyncGenerator<Uint8Array> {
      yield new Uint8Array(10);
      await until("the first chunk", () => recorder.offers[0]?.sink.bytes === 10);
      throw new Error("the page is corrupt");
    }
    const outcome = await sender.sendSnapshot(2, { ...OFFER, chunks: chunks() }).done;
    assert.ok(!outcome.ok && outcome.reason.includes("the page is corrupt"));
    await until("the abort", () => recorder.offers[0].sink.ended !== undefined);
    assert.notEqual(recorder.offers[0].sink.ended, "finished");
  },

  async "an aborted snapshot ends on both sides"(network, start) {
    const { sender, recorder } = await startPair(network, start);
    const source = new Source(100_000, KIB);
    const transfer = sender.sendSnapshot(2, { ...OFFER, chunks: source });
    await until("the first chunk", () => (recorder.offers[0]?.sink.bytes ?? 0) > 0);
    transfer.abort("leadership was lost");
    assert.deepEqual(await transfer.done, { ok: false, reason: "leadership was lost" });
    transfer.abort("again");
    await until("the abort", () => recorder.offers[0].sink.ended !== undefined);
    assert.match(recorder.offers[0].sink.ended!, /leadership was lost/);
    await until("the snapshot source to close", () => source.closed);
  },

  async "a snapshot for an unknown node fails"(network, start) {
    const { sender } = await startPair(network, start);
    const outcome = await sender.sendSnapshot(9, { ...OFFER, chunks: new Source(1, KIB) }).done;
    assert.ok(!outcome.ok && outcome.reason !== "");
  },
};
