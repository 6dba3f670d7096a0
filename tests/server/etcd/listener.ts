/** A TCP listener that simulates an unhealthy member. */

import { createServer, type Socket } from "node:net";

/**
 * Runs `action` with a loopback listener. `onConnection` can ignore a connection, to simulate a
 * hung process, or close it.
 */
export async function withListener(
  onConnection: (socket: Socket) => void,
  action: (address: string) => Promise<void>,
): Promise<void> {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    socket.on("error", () => {});
    onConnection(socket);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  try {
    await action(`127.0.0.1:${(server.address() as { port: number }).port}`);
  } finally {
    for (const socket of sockets) socket.destroy();
    await new Promise((resolve) => server.close(resolve));
  }
}
