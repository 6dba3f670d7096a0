/**
 * Lock service demo on three in-process nodes: the leader stops, a lock expires, and the former
 * holder's write is fenced off. Run it with any of:
 *
 *     deno run -A examples/lock_service/main.ts
 *     node examples/lock_service/main.ts
 *     bun examples/lock_service/main.ts
 *
 * @module
 */

import { json, Node } from "@flaredb/raft/node";
import { MemoryNodeStorage } from "@flaredb/raft/storage";
import { MemoryNetwork } from "@flaredb/raft/transport";
import { FencedResource } from "./fenced_resource.ts";
import { type LockCommand, LockMachine, LockService } from "./locks.ts";

/** One node of the service. */
export interface Replica {
  readonly node: Node<LockCommand, number>;
  readonly machine: LockMachine;
  readonly locks: LockService;
}

/** Opens three nodes on an in-memory network. */
export function openReplicas(network: MemoryNetwork, tickMs = 20): Promise<Replica[]> {
  const members = [1, 2, 3].map((peerId) => ({ peerId, address: "memory:1" }));
  return Promise.all(members.map(async ({ peerId: nodeId }) => {
    const machine = new LockMachine();
    const node = await Node.open<LockCommand, number>({
      id: nodeId,
      storage: new MemoryNodeStorage({ cluster: "locks", id: nodeId }),
      transport: network.transport(nodeId),
      regions: [{ members, machine, commands: json() }],
      tickMs,
    });
    return { node, machine, locks: new LockService(node, machine) };
  }));
}

/** Runs the demo and prints one line per step. */
export async function main(print: (line: string) => void = console.log): Promise<void> {
  const replicas = await openReplicas(new MemoryNetwork());
  const ledger = new FencedResource<string>();
  const slow = await replicas[0].locks.acquire("ledger", "slow", 300);
  print(`slow holds the lock: ${slow > 0}`);
  print(`fast gets it too: ${await replicas[1].locks.acquire("ledger", "fast", 300) > 0}`);
  const leaderId = replicas[0].node.status().leaderNodeId;
  const survivors = replicas.filter(({ node }) => node.nodeId !== leaderId);
  await replicas[leaderId - 1].node.stop();
  print("the leader is gone");
  let fast = 0;
  while (fast === 0) fast = await survivors[0].locks.acquire("ledger", "fast", 300);
  print(`fast holds the lock, with a higher token: ${fast > slow}`);
  print(`the ledger accepts fast's write: ${ledger.write(fast, "by fast")}`);
  print(`the ledger accepts slow's stale write: ${ledger.write(slow, "by slow")}`);
  await Promise.all(survivors.map(({ node }) => node.stop()));
}

if (import.meta.main) await main();
