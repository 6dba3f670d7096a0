/** Recovery of one region to just before a fatal command, as in `docs/library/backup.md`. */

import assert from "node:assert/strict";
import {
  handlers,
  json,
  openMultiRegion,
  type ReplicaId,
  StateMachineError,
} from "../../../mod.ts";
import { inspectRegion, recoverCluster, saveBackup } from "../../../src/api/backup.ts";
import { SILENT_LOGGER } from "../../../src/raft/mod.ts";
import { MemoryNetwork } from "../../../src/transport/mod.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";
import { integrationTest } from "../../harness/tiers.ts";

const at = (regionId: number) => ({ regionId, timeoutMs: 60_000 });
const ADD = { type: "add" } as const;

function openNode(data: string, id: number, network: MemoryNetwork, isBarred = false) {
  const machine = ({ regionId, peerId }: ReplicaId) => {
    if (isBarred && regionId === 2 && peerId <= 2) throw new Error("barred");
    let count = 0;
    const fatal = (): number => {
      throw new StateMachineError("fatal");
    };
    return {
      apply: handlers({ add: () => ++count, fatal }),
      snapshot: () => json().encode(count),
      restore: (state: Uint8Array) => count = json<number>().decode(state),
    };
  };
  return openMultiRegion({
    id,
    data,
    machine,
    cluster: "regions",
    members: { 1: "127.0.0.1:1", 2: "127.0.0.1:2" },
    commands: json(),
    version: 3,
    tickMs: 30,
    logger: SILENT_LOGGER,
    transport: () => network.transport(id),
  });
}

integrationTest(
  "a region is restored to before its fatal command, and the others are kept",
  () =>
    withDirectory(async (root) => {
      const openBoth = (isBarred: boolean, network = new MemoryNetwork()) =>
        Promise.all([1, 2].map((id) => openNode(`${root}/${id}`, id, network, isBarred)));
      let nodes = await openBoth(false);
      const stop = () => Promise.all(nodes.map((node) => node.stop({ handoverMs: 0 })));
      try {
        const members = [{ peerId: 1 }, { peerId: 2 }];
        for (const regionId of [1, 2]) {
          await Promise.all(nodes.map((node) => node.createRegion({ ...at(regionId), members })));
          await nodes[0].propose(ADD, at(regionId));
        }
        nodes[0].propose({ type: "fatal" }, at(2)).catch(() => {});
        const error = await Promise.race(nodes.map((node) => node.stopped));
        const toIndex = Number(/applying entry (\d+)/.exec(error!.message)![1]) - 1;
        await stop();

        const [data, backup] = [`${root}/recovered`, `${root}/before.backup`];
        assert.throws(() => inspectRegion(`${root}/1`, 3), /does not host region 3/);
        const survivors = [inspectRegion(`${root}/1`, 2)];
        await assert.rejects(recoverCluster(survivors, data), /needs toIndex/);
        await recoverCluster(survivors, data, { toIndex });
        nodes = [await openNode(data, 1, new MemoryNetwork())];
        assert.equal(nodes[0].summary().regions, 1);
        await saveBackup(nodes[0], backup, at(2));
        await stop();

        nodes = await openBoth(true);
        for (const node of nodes) await node.destroyRegion(2);
        await nodes[0].createRegion({ ...at(2), members: [{ peerId: 3, nodeId: 1 }], backup });
        assert.equal(nodes[0].status(2).clusterVersion, 3);
        for (const id of [1, 2]) assert.equal((await nodes[0].propose(ADD, at(id))).result, 2);
      } finally {
        await stop();
      }
    }),
);
