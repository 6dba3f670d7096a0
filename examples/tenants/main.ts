/**
 * A service with one region per tenant on four nodes, which moves a region under load. See
 * `docs/library/regions.md`. For brevity, all nodes run in this process.
 *
 * @module
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { json, type Node, openMultiRegion } from "@flaredb/raft";

type TenantNode = Node<number, number>;

/** A tenant's state machine: an account balance. */
function account() {
  let balance = 0;
  return {
    apply: (amount: number) => balance += amount,
    snapshot: () => json<number>().encode(balance),
    restore: (bytes: Uint8Array) => void (balance = json<number>().decode(bytes)),
  };
}

/** Moves a replica to node `to`. `via` is a member that stays. */
async function move(regionId: number, from: number, to: TenantNode, via: TenantNode) {
  const options = { regionId, timeoutMs: 60_000 };
  const members = via.members(regionId);
  const leaving = members.find(({ nodeId }) => nodeId === from)!;
  const peerId = via.nextPeerId(regionId);
  await to.createRegion({ regionId, peerId, members, join: true });
  await via.replace(leaving.peerId, { peerId, nodeId: to.nodeId }, options);
}

/** Runs the example on four loopback ports. */
export async function main(ports: readonly number[], print: (line: string) => void): Promise<void> {
  const data = mkdtempSync(join(tmpdir(), "tenants-"));
  const members = Object.fromEntries(ports.map((port, at) => [at + 1, `127.0.0.1:${port}`]));
  const nodes = await Promise.all([1, 2, 3, 4].map((id) =>
    openMultiRegion({
      id,
      cluster: "tenants",
      data: join(data, String(id)),
      members,
      machine: account,
      commands: json<number>(),
    })
  ));
  try {
    // Each tenant is on three of the four nodes.
    await Promise.all(Array.from({ length: 100 }, (_, at) => {
      const hosts = nodes.filter((_, position) => position !== (at + 3) % 4);
      const members = hosts.map(({ nodeId }) => ({ peerId: nodeId }));
      return Promise.all(hosts.map((node) => node.createRegion({ regionId: at + 1, members })));
    }));
    print(`regions per node: ${nodes.map((node) => node.regionIds().length).join(", ")}`);

    const [, second, , fourth] = nodes;
    const options = { regionId: 1, timeoutMs: 60_000 };
    let [deposits, isMoving] = [0, true];
    const load = async () => {
      for (; isMoving; deposits++) await second.propose(1, options);
    };
    await Promise.all([load(), move(1, 1, fourth, second).finally(() => isMoving = false)]);
    print(`tenant 1 is on nodes ${second.members(1).map(({ nodeId }) => nodeId).join(", ")}`);
    const { result: balance } = await fourth.propose(0, options);
    print(`deposits lost or repeated: ${Math.abs(balance - deposits)}`);

    await Promise.all(nodes.map((node) => node.destroyRegion(2)));
    print(`replicas of tenant 2: ${nodes.filter((node) => node.regionIds().includes(2)).length}`);
  } finally {
    await Promise.all(nodes.map((node) => node.stop({ handoverMs: 0 })));
    rmSync(data, { recursive: true });
  }
}

if (import.meta.main) await main([7001, 7002, 7003, 7004], console.log);
