/** In-process server for a single-member cluster. */

import { reservePorts } from "../../harness/reserved_ports.ts";
import { serve } from "../../../src/server/assembly/serve.ts";
import { EtcdClient } from "../../../src/server/etcd/mod.ts";

/** Serves `data` while `use` runs. */
export async function withSingleServer<T>(
  nodeId: number,
  data: string,
  use: (client: EtcdClient) => Promise<T>,
  clusterId = "shop",
): Promise<T> {
  const [peerPort, clientPort] = await reservePorts(2);
  const [address, clientAddress] = [peerPort, clientPort].map((port) => `127.0.0.1:${port}`);
  const server = await serve({
    nodeId,
    clusterId,
    data,
    members: [{ nodeId, address, clientAddress }],
    tickMs: 20,
  });
  const etcd = new EtcdClient({ endpoints: [`127.0.0.1:${clientPort}`], timeoutMs: 60_000 });
  try {
    return await use(etcd);
  } finally {
    etcd.close();
    await server.stop();
  }
}
