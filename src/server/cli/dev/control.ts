/**
 * HTTP control server of `flaredb dev`. The dashboard uses it to stop, pause and start nodes, and
 * as a proxy to another node while the node that served the dashboard is down.
 *
 * To block cross-site requests, the `Origin` header must match a node and the path must start with
 * a secret known only to the nodes.
 *
 * @module
 */

import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import type { DevNode } from "./node.ts";

/** Address of the control server and the nodes. */
export const HOST = "127.0.0.1";

/** Starts the control server on a free loopback port. Its `url` includes the secret path prefix. */
export async function startControl(nodes: readonly DevNode[]) {
  const secret = randomBytes(16).toString("hex");
  const server = createServer((incoming, response) => {
    const [, given, ...path] = (incoming.url ?? "").split("/");
    const origin = incoming.headers.origin ?? "";
    const isNodeOrigin = nodes.some(({ options: { client } }) =>
      origin === `http://${client}` || origin === `http://${client.replace(HOST, "localhost")}`
    );
    if (!isNodeOrigin || given !== secret || incoming.headers.host !== `${HOST}:${port}`) {
      return void response.writeHead(403).end();
    }
    response.setHeader("access-control-allow-origin", origin);
    response.setHeader("access-control-allow-headers", "authorization, content-type");
    response.setHeader("cache-control", "no-store");
    if (incoming.method === "OPTIONS") return void response.writeHead(204).end();
    void respond(nodes, path, incoming, response);
  });
  await once(server.listen(0, HOST), "listening");
  const { port } = server.address() as AddressInfo;
  return {
    url: `http://${HOST}:${port}/${secret}`,
    close: () => {
      server.close();
      server.closeAllConnections();
    },
  };
}

/** Handles `nodes`, `nodes/ID/{stop,pause,start}` and the proxy route `through/ID/PATH`. */
async function respond(
  nodes: readonly DevNode[],
  [route, id, ...rest]: readonly string[],
  incoming: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const node = nodes.find(({ options }) => String(options.id) === id);
  if (route === "through" && node !== undefined) {
    return proxy(node, `/${rest.join("/")}`, incoming, response);
  }
  if (node !== undefined && incoming.method === "POST") {
    if (rest[0] === "stop") await node.stop();
    else if (rest[0] === "pause") node.pause();
    else if (rest[0] === "start") node.start();
  }
  const states = nodes.map(({ options, state }) => ({ nodeId: options.id, state }));
  response.writeHead(200, { "content-type": "application/json" }).end(JSON.stringify(states));
}

function proxy(
  { options: { client } }: DevNode,
  path: string,
  incoming: IncomingMessage,
  response: ServerResponse,
): void {
  const { authorization } = incoming.headers;
  const upstream = request(`http://${client}`, {
    method: incoming.method,
    path,
    headers: authorization === undefined ? {} : { authorization },
  }, (upstreamResponse) => {
    const { "content-type": type = "text/plain" } = upstreamResponse.headers;
    response.writeHead(upstreamResponse.statusCode ?? 502, { "content-type": type });
    upstreamResponse.pipe(response);
  });
  upstream.on(
    "error",
    () => response.headersSent ? response.destroy() : response.writeHead(502).end(),
  );
  response.on("close", () => upstream.destroy());
  incoming.pipe(upstream);
}
