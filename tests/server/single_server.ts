/** A member that is alone in its cluster "shop", as the command serves it. */

import { reservePorts } from "../harness/reserved_ports.ts";
import { serve } from "../../src/server/serve.ts";
import { EtcdClient } from "../../src/etcd/mod.ts";

/** Serves `data` for as long as `use` needs it. */
export async function withSoleServer<T>(
  nodeId: number,
  data: string,
  use: (client: EtcdClient) => Promise<T>,
): Promise<T> {
  const [peerPort, clientPort] = await reservePorts(2);
  const [peer, client] = [peerPort, clientPort].map((port) => ({ host: "127.0.0.1", port }));
  const server = await serve({
    nodeId,
    clusterId: "shop",
    data,
    members: [{ nodeId, peer, client }],
    join: false,
    insecurePeer: false,
    peerListen: `127.0.0.1:${peerPort}`,
    clientListen: `127.0.0.1:${clientPort}`,
    tls: { peer: undefined, client: undefined, clientCertificates: false },
    storageWriter: "direct",
    requestBytesMax: 1.5 * 1024 * 1024,
    tickMs: 20,
    electionTicks: 10,
    heartbeatTicks: 1,
  });
  const etcd = new EtcdClient({ endpoints: [`127.0.0.1:${clientPort}`], deadlineMs: 60_000 });
  try {
    return await use(etcd);
  } finally {
    etcd.close();
    await server.stop();
  }
}
