/**
 * Child process of the event loop benchmark. Arguments: `loop <seconds>`, `heartbeats <seconds>`
 * or `checkpoint <MiB>`. Exits with 1 if a bound is exceeded.
 *
 * @module
 */

import { mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { encodeCommand, KvStore, putRequest } from "../../../src/server/kv/mod.ts";
import { Node } from "../../../src/node/mod.ts";
import { SqliteNodeStorage } from "../../../src/storage/sqlite/mod.ts";
import { MemoryNetwork, type Transport } from "../../../src/transport/mod.ts";
import { describe, LoopProbe, quantile } from "./probe.ts";

const VALUE_BYTES = 256;
const TARGET_MS = 5;

/** Tick interval during the heartbeat measurement. The leader sends one heartbeat per tick. */
const HEARTBEAT_MS = 20;

/** Ticks without a heartbeat before a follower campaigns. */
const ELECTION_TICKS = 20;

/**
 * Rows between checkpoints of the leader's store. Chosen so that checkpoints occur during the
 * heartbeat measurement but are too rare to determine the p99.
 */
const CHECKPOINT_ROWS = 1024;

const MIB = 1024 * 1024;

/** Reports an exceeded bound and sets the exit code to 1. */
function exceeded(what: string): void {
  console.error(what);
  process.exitCode = 1;
}

function sleep(timeMs: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, timeMs));
}

/** Proposes at a constant rate and returns the latencies in ascending order. */
async function propose(node: Node, rate: number, seconds: number): Promise<number[]> {
  const times: number[] = [];
  const pending: Promise<void>[] = [];
  const value = new Uint8Array(VALUE_BYTES);
  const start = performance.now();
  for (let sent = 0; sent < rate * seconds;) {
    const due = Math.min(rate * seconds, Math.ceil((performance.now() - start) / 1000 * rate));
    for (; sent < due; sent++) {
      const key = new TextEncoder().encode(`key-${sent % 1000}`);
      const before = performance.now();
      const proposal = node.propose(
        encodeCommand("put", putRequest({ key, value })),
      );
      pending.push(proposal.then(() => void times.push(performance.now() - before)));
    }
    await sleep(1);
  }
  await Promise.all(pending);
  return times.sort((a, b) => a - b);
}

/** A node with its log storage and key-value store. */
interface OpenNode {
  readonly node: Node;
  readonly store: KvStore;
}

async function openNode(
  nodeId: number,
  parent: string,
  members: number[],
  transport: Transport,
  tickMs: number,
  checkpointRows?: number,
): Promise<OpenNode> {
  const directory = join(parent, String(nodeId));
  const identity = { cluster: "bench", id: nodeId };
  const storage = await SqliteNodeStorage.open({ data: directory, ...identity });
  const store = KvStore.open({ directory, checkpointRows });
  const node = await Node.open({
    id: nodeId,
    storage,
    transport,
    regions: [{
      machine: store,
      members: members.map((peerId) => ({ peerId, address: `node-${peerId}:1` })),
    }],
    tickMs,
    electionTick: ELECTION_TICKS,
    requestTimeoutMs: 60_000,
  });
  return { node, store };
}

async function measureLoop(parent: string, seconds: number): Promise<void> {
  const transport = new MemoryNetwork().transport(1);
  const { node } = await openNode(1, parent, [1], transport, 100);
  await node.read({ timeoutMs: 60_000 });
  const probe = new LoopProbe();
  await sleep(300);
  const idle = probe.take();
  const end = performance.now() + 50;
  while (performance.now() < end);
  await sleep(50);
  const seen = quantile(probe.take(), 1);
  if (!(seen > 40)) throw new Error(`the probe measured a 50 ms stall as ${seen} ms`);
  console.log(`injected 50 ms stall measured as ${seen.toFixed(1)} ms; idle: ${describe(idle)}`);
  await propose(node, 1000, 1);
  probe.take();
  const times = await propose(node, 1000, seconds);
  const delays = probe.take();
  probe.stop();
  const p99 = quantile(delays, 0.99);
  console.log(`latency at 1,000 proposals/s: ${describe(times)}`);
  console.log(
    `event loop delay: ${describe(delays)}: ` +
      `${p99 < TARGET_MS ? "within" : "ABOVE"} the p99 target of ${TARGET_MS} ms`,
  );
  if (!(p99 < TARGET_MS)) exceeded(`p99 event loop delay exceeds ${TARGET_MS} ms`);
  await node.stop();
}

/** Wraps a transport to record the gaps between heartbeats to each node. */
function watchHeartbeats(transport: Transport, gaps: number[]): Transport {
  const last = new Map<number, number>();
  return {
    start: (handler) => transport.start(handler),
    identify: (identity) => transport.identify(identity),
    featuresOf: (nodeId) => transport.featuresOf(nodeId),
    addNode: (nodeId, address) => transport.addNode(nodeId, address),
    removeNode: (nodeId) => transport.removeNode(nodeId),
    send: (nodeId, batch) => {
      if (batch.some(({ message }) => message.type === "heartbeat")) {
        const now = performance.now();
        const before = last.get(nodeId);
        if (before !== undefined) gaps.push(now - before);
        last.set(nodeId, now);
      }
      transport.send(nodeId, batch);
    },
    sendSnapshot: (nodeId, snapshot) => transport.sendSnapshot(nodeId, snapshot),
    request: (nodeId, question, timeoutMs) => transport.request(nodeId, question, timeoutMs),
    counters: () => transport.counters(),
    close: () => transport.close(),
  };
}

async function measureHeartbeats(parent: string, seconds: number): Promise<void> {
  const network = new MemoryNetwork();
  const ids = [1, 2, 3];
  const gaps: number[] = [];
  const opened = [];
  for (const id of ids) {
    const transport = watchHeartbeats(network.transport(id), gaps);
    const checkpointRows = id === ids[0] ? CHECKPOINT_ROWS : undefined;
    opened.push(await openNode(id, parent, ids, transport, HEARTBEAT_MS, checkpointRows));
  }
  const { node, store } = opened[0];
  node.campaign();
  await node.read({ timeoutMs: 60_000 });
  await propose(node, 200, 1);
  const [term] = opened.map(({ node }) => node.status().term);
  gaps.length = 0;
  const durable = new Set([store.durableIndex()]);
  const watch = setInterval(() => durable.add(store.durableIndex()), HEARTBEAT_MS);
  const times = await propose(node, 200, seconds);
  clearInterval(watch);
  const sorted = [...gaps].sort((a, b) => a - b);
  // Heartbeat gaps must stay well below the election timeout, even during checkpoints.
  const onTime = quantile(sorted, 0.99) < 2 * HEARTBEAT_MS &&
    quantile(sorted, 1) < ELECTION_TICKS * HEARTBEAT_MS / 2;
  const kept = opened.every(({ node }) => node.status().term === term);
  console.log(
    `20 ms fsync: ${HEARTBEAT_MS} ms heartbeats have ` +
      `gaps of ${describe(sorted)}: ${onTime ? "on time" : "LATE"}; ${
        kept ? "no election" : "LEADERSHIP WAS LOST"
      }; ${durable.size - 1} checkpoints of the store; ` +
      `latency at 200 proposals/s: ${describe(times)}`,
  );
  await Promise.all(opened.map(({ node }) => node.stop()));
  if (!onTime) exceeded("heartbeats were sent late");
  if (!kept) exceeded("leadership was lost");
}

/**
 * Grows the store's WAL while a snapshot is open, then times the next checkpoint, which blocks the
 * event loop.
 */
async function measureCheckpoint(directory: string, mib: number): Promise<void> {
  const store = KvStore.open({ directory });
  const logMib = (): number => Math.round(statSync(`${store.path}-wal`).size / MIB);
  const value = new Uint8Array(VALUE_BYTES);
  let puts = 0;
  const putMany = (): void => {
    const commands = Array.from({ length: 256 }, () => {
      const key = new TextEncoder().encode(`key-${puts++ % 100_000}`);
      return {
        index: puts,
        term: 1,
        timeMs: 0,
        version: 0,
        bytes: encodeCommand("put", putRequest({ key, value })),
      };
    });
    store.apply({ commands, lastApplied: puts });
  };
  putMany();
  const snapshot = store.snapshot()[Symbol.asyncIterator]();
  await snapshot.next();
  while (logMib() < mib) putMany();
  const grownMib = logMib();
  await snapshot.return!();
  const start = performance.now();
  store.flush();
  const tookMs = performance.now() - start;
  putMany();
  store.flush();
  console.log(
    `${puts} puts during a snapshot read leave a write-ahead log of ${grownMib} MiB; its checkpoint ` +
      `blocks the event loop for ${tookMs.toFixed(0)} ms and leaves ${logMib()} MiB`,
  );
  store.close();
}

const [mode, amount] = process.argv.slice(2);
const parent = mkdtempSync(join(tmpdir(), "flaredb-loop-"));
try {
  if (mode === "loop") await measureLoop(parent, Number(amount));
  else if (mode === "checkpoint") await measureCheckpoint(parent, Number(amount));
  else await measureHeartbeats(parent, Number(amount));
} finally {
  rmSync(parent, { recursive: true, force: true });
}
process.exit();
