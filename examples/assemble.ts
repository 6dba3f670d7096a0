/** Three nodes in one process, each assembled from SQLite storage and the gRPC transport. */
import { Node } from "@flaredb/raft/node";
import { SqliteNodeStorage } from "@flaredb/raft/storage/sqlite";
import { GrpcTransport } from "@flaredb/raft/transport/grpc";

const cluster = "counter";
const members = [
  { peerId: 1, address: "127.0.0.1:7001" },
  { peerId: 2, address: "127.0.0.1:7002" },
  { peerId: 3, address: "127.0.0.1:7003" },
];

async function openNode(id: number, listen: string) {
  // The log and the hard state are in the tables raft_log and raft_state of raft.db.
  const storage = await SqliteNodeStorage.open({ id, cluster, data: `./data-${id}` });
  // Between machines, set `tls` instead of `insecure`.
  const transport = new GrpcTransport({ id, cluster, listen, insecure: true });

  let sum = 0;
  const machine = {
    apply: (command: Uint8Array) => sum += command[0],
    snapshot: () => new TextEncoder().encode(String(sum)),
    restore: (state: Uint8Array) => void (sum = Number(new TextDecoder().decode(state))),
  };
  // The node starts the transport. When it stops, it closes the transport and the storage.
  return await Node.open({ id, storage, transport, regions: [{ members, machine }] });
}

const nodes = await Promise.all(members.map(({ peerId, address }) => openNode(peerId, address)));
for (const node of nodes) {
  const { result } = await node.propose(Uint8Array.of(5), { timeoutMs: 60_000 });
  console.log(result);
}
await Promise.all(nodes.map((node) => node.stop()));
