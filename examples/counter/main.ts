/**
 * A replicated counter on three in-memory nodes in one process. Run it with any of:
 *
 *     deno run -A examples/counter/main.ts
 *     node examples/counter/main.ts
 *     bun examples/counter/main.ts
 *
 * @module
 */

import { Node, type StateMachine } from "../../src/node/mod.ts";
import { MemoryNodeStorage } from "../../src/storage/mod.ts";
import { MemoryNetwork } from "../../src/transport/mod.ts";

/** Adds up the first byte of each command. */
export class Counter implements StateMachine<Uint8Array, number> {
  value = 0;

  apply(command: Uint8Array): number {
    return this.value += command[0];
  }
  snapshot(): Uint8Array {
    return new TextEncoder().encode(`${this.value}`);
  }
  restore(state: Uint8Array): void {
    this.value = Number(new TextDecoder().decode(state));
  }
}

/** Opens three nodes, proposes an increment on each, and prints the results. */
export async function main(print: (line: string) => void = console.log): Promise<void> {
  const network = new MemoryNetwork();
  const members = [1, 2, 3].map((peerId) => ({ peerId, address: "memory:1" }));
  const nodes = await Promise.all(members.map(({ peerId: nodeId }) =>
    Node.open({
      id: nodeId,
      storage: new MemoryNodeStorage({ cluster: "counter", id: nodeId }),
      transport: network.transport(nodeId),
      regions: [{ members, machine: new Counter() }],
    })
  ));
  for (const node of nodes) {
    const { index, result } = await node.propose<number>(Uint8Array.of(node.nodeId));
    print(`node ${node.nodeId} added ${node.nodeId}: ${result} (log index ${index})`);
  }
  await Promise.all(nodes.map((node) => node.stop()));
}

if (import.meta.main) await main();
