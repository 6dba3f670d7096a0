/** Three in-process nodes with SQLite, gRPC and the system clock. */

import assert from "node:assert/strict";
import { Node } from "../../src/node/mod.ts";
import { SqliteNodeStorage } from "../../src/storage/sqlite/mod.ts";
import { GrpcTransport } from "../../src/transport/grpc/mod.ts";
import { command, emptyState, ListMachine } from "../harness/list_machine.ts";
import { SILENT_LOGGER } from "../../src/raft/mod.ts";
import {
  type LoopbackCluster,
  type Placement,
  withLoopbackCluster,
} from "../harness/loopback_cluster.ts";
import { integrationTest } from "../harness/tiers.ts";

const TIMEOUT_MS = 60_000;
/** Allows for a loaded machine. The test usually takes two seconds. */
const LONG = { timeout: 300_000 };
const REGIONS = [1, 2];
const MEMBERS = [1, 2, 3].map((peerId) => ({ peerId }));

/** Assembles nodes whose members have no addresses, and introduces them with `addNode`. */
function assembler(machines: Map<string, ListMachine>) {
  return async (
    { id, cluster, data, address, tickMs }: Placement,
    { peer }: LoopbackCluster,
  ): Promise<Node> => {
    const node = await Node.open({
      id,
      storage: await SqliteNodeStorage.open({ data, cluster, id }),
      transport: new GrpcTransport({ cluster, id, listen: address, insecure: true }),
      regions: REGIONS.map((regionId) => {
        const key = `${id}/${regionId}`;
        const machine = new ListMachine(machines.get(key)?.state ?? emptyState());
        machines.set(key, machine);
        return { regionId, members: MEMBERS, machine };
      }),
      tickMs,
      requestTimeoutMs: TIMEOUT_MS,
      logger: SILENT_LOGGER,
    });
    for (const { peerId } of MEMBERS) node.addNode(peerId, peer(peerId));
    return node;
  };
}

integrationTest(
  "three nodes with two regions serve over gRPC and SQLite and survive restarts",
  LONG,
  async () => {
    const machines = new Map<string, ListMachine>();
    await withLoopbackCluster({ launch: assembler(machines) }, async (cluster) => {
      for (const { peerId } of MEMBERS) await cluster.start(peerId);
      const written: string[] = [];
      const write = async (count: number): Promise<void> => {
        const proposals: Promise<unknown>[] = [];
        for (let at = 0; at < count; at++) {
          const text = `${written.length}`;
          written.push(text);
          for (const regionId of REGIONS) {
            const nodes = [...cluster.running.values()];
            proposals.push(nodes[at % nodes.length].propose(command(text), { regionId }));
          }
        }
        await Promise.all(proposals);
      };

      for (const regionId of REGIONS) await cluster.leader(regionId);
      await write(300);
      const stopped = await cluster.leader(1);
      await cluster.shutDown(stopped);
      for (const regionId of REGIONS) await cluster.leader(regionId);
      await write(300);
      await cluster.start(stopped);
      await write(300);
      for (const { peerId } of MEMBERS) await cluster.shutDown(peerId);
      for (const { peerId } of MEMBERS) await cluster.start(peerId);
      await write(30);

      for (const { peerId } of MEMBERS) {
        for (const regionId of REGIONS) {
          await cluster.nodes[peerId].read({ regionId });
          const { texts } = machines.get(`${peerId}/${regionId}`)!;
          assert.equal(texts.length, written.length);
          assert.deepEqual([...texts].sort(), [...written].sort());
        }
      }
      const { counters } = cluster.nodes[await cluster.leader(1)].status(1);
      assert.ok(counters.appendEntries > counters.appends, "writes are batched");
    });
  },
);
