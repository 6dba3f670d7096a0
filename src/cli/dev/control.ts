/**
 * The requests of the page to `flaredb dev` itself: to stop, pause and start its nodes, and to pass others on
 * to another node while that of the page is down.
 *
 * Other web pages must not get in. A browser names the origin of a page, which must be one of the nodes,
 * and the path begins with a secret that only these know.
 *
 * @module
 */

import { randomBytes } from "node:crypto";
import { createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { formatAddress } from "../common/addresses.ts";
import type { DevNode } from "./node.ts";

const HOST = "127.0.0.1";

/** A control that listens. */
export interface DevControl {
  /** What the paths begin with. */
  readonly url: string;
  /** Stops listening. */
  close(): void;
}

/** Listens on a free port of this machine. */
export async function startControl(nodes: readonly DevNode[]): Promise<DevControl> {
  const secret = randomBytes(16).toString("hex");
  const server = createServer((incoming, response) => {
    const { port } = server.address() as AddressInfo;
    const [, given, ...path] = (incoming.url ?? "").split("/");
    const origin = incoming.headers.origin ?? "";
    const isOurs = nodes.some(({ options: { client } }) =>
      origin === `http://${formatAddress(client)}` || origin === `http://localhost:${client.port}`
    );
    if (!isOurs || given !== secret || incoming.headers.host !== `${HOST}:${port}`) {
      return void response.writeHead(403).end();
    }
    response.setHeader("access-control-allow-origin", origin);
    response.setHeader("access-control-allow-headers", "authorization");
    response.setHeader("cache-control", "no-store");
    if (incoming.method === "OPTIONS") return void response.writeHead(204).end();
    void respond(nodes, path, incoming, response);
  });
  await new Promise<void>((resolve, reject) => {
    server.once("error", reject).listen(0, HOST, resolve);
  });
  const { port } = server.address() as AddressInfo;
  return {
    url: `http://${HOST}:${port}/${secret}`,
    close: () => {
      server.close();
      server.closeAllConnections();
    },
  };
}

/** `nodes`, `nodes/2/stop`, `nodes/2/pause`, `nodes/2/start`, and `through/2/` before a path of node 2. */
async function respond(
  nodes: readonly DevNode[],
  [what, id, ...rest]: readonly string[],
  incoming: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const node = nodes.find(({ options }) => String(options.id) === id);
  if (what === "through" && node !== undefined) {
    return passOn(node, `/${rest.join("/")}`, incoming, response);
  }
  if (node !== undefined && incoming.method === "POST") {
    if (rest[0] === "stop") await node.stop();
    else if (rest[0] === "pause") node.pause();
    else if (rest[0] === "start") node.start();
  }
  const states = nodes.map(({ options, state }) => ({ nodeId: options.id, state }));
  response.writeHead(200, { "content-type": "application/json" }).end(JSON.stringify(states));
}

function passOn(
  { options: { client } }: DevNode,
  path: string,
  incoming: IncomingMessage,
  response: ServerResponse,
): void {
  const { authorization } = incoming.headers;
  const onward = request({
    ...{ host: client.host, port: client.port, method: incoming.method, path },
    headers: authorization === undefined ? {} : { authorization },
  }, (passed) => {
    const { "content-type": type = "text/plain" } = passed.headers;
    response.writeHead(passed.statusCode ?? 502, { "content-type": type });
    passed.pipe(response);
  });
  onward.on(
    "error",
    () => response.headersSent ? response.destroy() : response.writeHead(502).end(),
  );
  response.on("close", () => onward.destroy());
  incoming.pipe(onward);
}
