/**
 * Three `RawNode` replicas in one process, with in-memory storage and an array as the network. The
 * core runs the protocol, and the host performs all I/O.
 */
import { createConfState, type Message, type RaftLogEntry, RawNode } from "@flaredb/raft/raft";
import { MemoryStorage } from "@flaredb/raft/storage";

const ids = [1, 2, 3];
const initial = { index: 1, term: 1, confState: createConfState({ voters: ids }) };
const network: Message[] = [];

const replicas = ids.map((id) => {
  const storage = new MemoryStorage({ regionId: 1, peerId: id, initial });
  const random = (bound: number) => Math.floor(Math.random() * bound);
  return { id, storage, core: new RawNode({ id, storage, random }), applied: [] as string[] };
});

/** Processes a replica's pending Readys in the order that Raft requires. */
async function processReady({ core, storage, applied }: (typeof replicas)[number]): Promise<void> {
  while (core.hasReady()) {
    const ready = core.ready();
    network.push(...ready.messages);
    await storage.append(ready); // must be durable before messagesAfterAppend are sent
    network.push(...ready.messagesAfterAppend);
    for (const entry of ready.committedEntries) apply(entry, applied);
    core.advance();
  }
}

function apply(entry: RaftLogEntry, applied: string[]): void {
  // A new leader's first entry is empty.
  if (entry.command.length > 0) applied.push(new TextDecoder().decode(entry.command));
}

/** Processes Readys and delivers messages until the cluster is idle. */
async function settle(): Promise<void> {
  do {
    for (const replica of replicas) await processReady(replica);
    for (const message of network.splice(0)) replicas[message.to - 1].core.step(message);
  } while (network.length > 0 || replicas.some(({ core }) => core.hasReady()));
}

replicas[0].core.campaign();
await settle();
replicas[0].core.propose(new TextEncoder().encode("hello"));
replicas[2].core.propose(new TextEncoder().encode("world")); // forwarded to the leader
await settle();

for (const { id, core, applied } of replicas) {
  console.log(`replica ${id} is ${core.basicStatus().softState.role}: ${applied.join(", ")}`);
}
