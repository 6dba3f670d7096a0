import { test } from "node:test";
import assert from "node:assert/strict";
import {
  MemoryNetwork,
  type MemoryNetworkOptions,
  type Transport,
} from "../../src/transport/mod.ts";
import {
  type NetworkUnderTest,
  transportConformance,
} from "../../src/api/transport_conformance.ts";
import { heartbeat, proposal, Recorder } from "./support.ts";

function makeNetwork(limits: MemoryNetworkOptions): NetworkUnderTest {
  const network = new MemoryNetwork(limits);
  const addresses = new Map<Transport, string>();
  return {
    create(nodeId, address = `memory:${nodeId}`) {
      const transport = network.transport(nodeId, address);
      addresses.set(transport, address);
      return transport;
    },
    address: (transport) => addresses.get(transport)!,
    deadAddress: "nowhere:1",
  };
}

for (const { name, skip, run } of transportConformance(makeNetwork)) {
  test(`in memory: ${name}`, { skip }, run);
}

test("the conformance suite rejects a transport that ignores the cluster identity", async () => {
  const network = makeNetwork({});
  const create = (nodeId: number) => Object.assign(network.create(nodeId), { identify() {} });
  const cases = transportConformance(() => ({ ...network, create }));
  const { run } = cases.find(({ name }) => name.includes("different identities"))!;
  await assert.rejects(run(), /must not be delivered/);
});

interface Pair {
  readonly network: MemoryNetwork;
  readonly send: (commit: number, from?: number, to?: number) => void;
  readonly recorders: readonly Recorder[];
}

/** Creates three connected nodes on a network in manual mode. */
async function threeNodes(): Promise<Pair> {
  const network = new MemoryNetwork({ mode: "manual" });
  const recorders = [new Recorder(), new Recorder(), new Recorder()];
  const transports = [1, 2, 3].map((nodeId) => network.transport(nodeId));
  for (const [i, transport] of transports.entries()) {
    await transport.start(recorders[i]!);
    for (const other of [1, 2, 3]) transport.addNode(other, "anywhere:1");
  }
  const send = (commit: number, from = 1, to = 2) =>
    transports[from - 1]!.send(to, [heartbeat(commit)]);
  return { network, send, recorders };
}

test("manual mode delivers nothing until deliver() is called", async () => {
  const { network, send, recorders } = await threeNodes();
  send(1);
  send(2);
  await new Promise((resolve) => setTimeout(resolve));
  assert.deepEqual(recorders[1]!.commits, []);
  assert.equal(network.pending, 2);
  assert.equal(network.deliver(), 2);
  assert.deepEqual(recorders[1]!.commits, [1, 2]);
  assert.equal(recorders[1]!.batches.length, 1, "messages of one round form one batch");
  assert.equal(network.deliver(), 0);
});

test("messages sent during a round arrive in a later round", async () => {
  const { network, send, recorders } = await threeNodes();
  recorders[1]!.before = () => {
    if (recorders[1]!.batches.length < 3) send(10, 2, 1);
  };
  recorders[0]!.before = () => send(20, 1, 2);
  send(1);
  assert.equal(network.deliver(), 1);
  assert.deepEqual(recorders[0]!.commits, []);
  assert.ok(network.deliverAll());
  assert.deepEqual(recorders[0]!.commits, [10, 10, 10]);
  assert.deepEqual(recorders[1]!.commits, [1, 20, 20, 20]);
});

test("a delivery policy can delay, duplicate and drop messages", async () => {
  const { network, send, recorders } = await threeNodes();
  const delays: Record<number, number[]> = { 1: [2], 2: [0, 1], 3: [], 4: [0] };
  network.setDeliveryPolicy(({ item }) => delays[item.message.commit]!);
  for (const commit of [1, 2, 3, 4]) send(commit);
  const rounds = [1, 2, 3].map(() => {
    const before = recorders[1]!.commits.length;
    network.deliver();
    return recorders[1]!.commits.slice(before);
  });
  assert.deepEqual(rounds, [[2, 4], [2], [1]]);
});

test("duplicated messages do not share memory", async () => {
  const { network, recorders } = await threeNodes();
  network.setDeliveryPolicy(() => [0, 0]);
  const sender = network.transport(4);
  await sender.start(new Recorder());
  sender.addNode(2, "anywhere:1");
  const sent = proposal(50);
  sender.send(2, [sent]);
  network.deliverAll();
  const commands = recorders[1]!.items.map(({ message }) => message.entries[0]!.command);
  assert.equal(commands.length, 2);
  commands[0]!.fill(0);
  assert.deepEqual(commands[1], sent.message.entries[0]!.command);
});

test("a partition loses messages between its groups only, until it is healed", async () => {
  const { network, send, recorders } = await threeNodes();
  network.partition([1], [2, 3]);
  send(1, 1, 2);
  send(2, 3, 1);
  send(3, 3, 2);
  network.deliverAll();
  network.heal();
  send(4, 1, 2);
  network.deliverAll();
  assert.deepEqual(recorders.map((recorder) => recorder.commits), [[], [3, 4], []]);
});

test("a cut loses messages in one direction only", async () => {
  const { network, send, recorders } = await threeNodes();
  network.cut(1, 2);
  send(1, 1, 2);
  send(2, 2, 1);
  network.deliverAll();
  assert.deepEqual(recorders.map((recorder) => recorder.commits), [[2], [], []]);
});

test("delivery is deterministic in manual mode", async () => {
  const run = async () => {
    const { network, send, recorders } = await threeNodes();
    let state = 7;
    network.setDeliveryPolicy(() => {
      state = (state * 1103515245 + 12345) % 2147483648;
      return state % 5 === 0 ? [] : [state % 3, ...(state % 7 === 0 ? [1] : [])];
    });
    for (let i = 0; i < 200; i++) {
      send(i, 1 + i % 3, 1 + (i + 1) % 3);
      if (i % 10 === 0) network.deliver();
    }
    network.deliverAll();
    return recorders.map((recorder) => recorder.commits);
  };
  assert.deepEqual(await run(), await run());
});

test("a node ID can have only one started transport", async () => {
  const network = new MemoryNetwork();
  const first = network.transport(1);
  await first.start(new Recorder());
  await assert.rejects(network.transport(1).start(new Recorder()), { code: "LISTEN_FAILED" });
  await first.close();
  const second = network.transport(1);
  await second.start(new Recorder());
  await second.close();
});

test("queueMessagesMax must be a positive integer", () => {
  for (const queueMessagesMax of [0, 1.5, NaN]) {
    assert.throws(() => new MemoryNetwork({ queueMessagesMax }), { code: "INVALID_CONFIG" });
  }
});
