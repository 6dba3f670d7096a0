/** Tests that the proxies identify connections and apply faults per path. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { connect, createServer } from "node:net";
import { test } from "node:test";
import { held } from "./faults.ts";
import { TortureNetwork } from "./network.ts";
import { SocketEnd } from "../../transport/socket_end.ts";
import { until } from "../wait.ts";

/** Encodes the start of a `Hello` frame, with the cluster ID and both node IDs. */
const handshake = (from: readonly number[], to: readonly number[]): Buffer =>
  Buffer.from([
    0x0a,
    0x12,
    0x08,
    1,
    0x12,
    21,
    ...Buffer.from("etcd-0123456789abcdef"),
    0x18,
    ...from,
    0x20,
    ...to,
  ]);

/** Runs `body` with a proxied server and a function that connects through the proxy. */
async function withNetwork(
  body: (network: TortureNetwork, open: () => Promise<[SocketEnd, SocketEnd]>) => Promise<void>,
): Promise<void> {
  const accepted: SocketEnd[] = [];
  const opened: SocketEnd[] = [];
  const server = createServer((socket) => accepted.push(new SocketEnd(socket)));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const network = new TortureNetwork();
  const port = await network.listen({ port: (server.address() as { port: number }).port });
  try {
    await body(network, async () => {
      const near = new SocketEnd(connect(port, "127.0.0.1"));
      opened.push(near);
      const count = accepted.length;
      const far = await until("the connection arrives", () => accepted[count]);
      return [near, far];
    });
  } finally {
    for (const { socket } of [...opened, ...accepted]) socket.destroy();
    await network.close();
    await new Promise((resolve) => server.close(resolve));
  }
}

test("a blocked path holds only its own traffic, starting at the handshake", () =>
  withNetwork(async (network, open) => {
    const heal = network.apply([held(1, 2)]);
    const [near, far] = await open();
    near.socket.write("preface");
    await until("the bytes before the handshake", () => far.text === "preface");
    near.socket.write(handshake([1], [2]));
    const [other, otherFar] = await open();
    other.socket.write(handshake([3], [2]));
    await until("the handshake of another node", () => otherFar.text.length > 0);
    far.socket.write("response");
    await until("the reverse direction is open", () => near.text === "response");
    assert.equal(far.text, "preface");
    heal();
    await until("the handshake", () => far.text.length === "preface".length + 31);
  }));

test("cut resets only the connections between two nodes, including multi-byte IDs", () =>
  withNetwork(async (network, open) => {
    const [near, far] = await open();
    near.socket.write(handshake([0xac, 0x02], [2]));
    const [other, otherFar] = await open();
    other.socket.write(handshake([3], [2]));
    await until("both handshakes", () => far.text !== "" && otherFar.text !== "");
    network.cut(2, 300);
    await until("both ends are closed", () => near.isClosed && far.isClosed);
    other.socket.write("more");
    await until("the other connection stays open", () => otherFar.text.endsWith("more"));
    assert.equal(other.isClosed, false);
  }));

test("a connection that ends before its handshake ends on both sides", () =>
  withNetwork(async (_network, open) => {
    const [near, far] = await open();
    near.socket.write("preface");
    await until("the preface", () => far.text === "preface");
    near.socket.destroy();
    await until("the end", () => far.isClosed);
  }));
