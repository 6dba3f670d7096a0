/** A scenario that both runs in a test and in a process that may not use the file system. */
import assert from "node:assert/strict";
import { withMemoryReplicas } from "./memory_replicas.ts";

const COMMANDS = 100;

/** Compacts the log past a stopped member, which catches up by snapshot. Then restarts everyone. */
export function catchUpBySnapshot(): Promise<void> {
  return withMemoryReplicas(async (replicas) => {
    const { nodes, machines } = replicas;
    const options = { compaction: { entriesMax: 10, keepEntries: 2, laggingEntriesMax: 10 } };
    await replicas.bootstrap(options);
    await replicas.run(nodes.c.stop());
    await replicas.run(nodes.a.read());
    const { index: missed } = await replicas.run(nodes.a.propose(Uint8Array.of(0)));
    for (let i = 0; i < COMMANDS; i++) await replicas.run(nodes.a.propose(Uint8Array.of(1)));
    await replicas.until(() =>
      [nodes.a, nodes.b].every((node) => node.status().firstIndex > missed + COMMANDS / 2)
    );

    const expectRestored = async (name: string) => {
      await replicas.run(nodes[name].read());
      assert.equal(machines[name].sum, 7 + COMMANDS);
      assert.ok(machines[name].applied < COMMANDS, `${name} replayed the whole log`);
    };
    await replicas.open("c", options);
    await expectRestored("c");

    const names = Object.keys(nodes);
    for (const name of names) await replicas.run(nodes[name].stop({ handoverMs: 0 }));
    for (const name of names) await replicas.open(name, options);
    for (const name of names) await expectRestored(name);
  });
}
