/**
 * HTTP API of the user service, served by every member. Arguments are sent as JSON.
 *
 * @module
 */

import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { type Node, RequestError } from "@flaredb/raft";
import type { SqliteMachine } from "@flaredb/raft/sqlite";

/** Adds a user or changes a user's biography. */
export type Command = { type: "add" | "edit"; name: string; bio: string };

const BODY_LENGTH_MAX = 1_000_000;

/** Error codes for which a retry may succeed, later or on another member. */
const RETRYABLE_ERRORS = ["TIMED_OUT", "OVERLOADED", "STOPPED", "DIVERGED"];

/** Starts the HTTP server on `address` (`host:port`). */
export function serve<Result>(
  address: string,
  node: Node<Command, Result>,
  machine: SqliteMachine<Command, Result>,
): Server {
  async function write(type: Command["type"], request: IncomingMessage): Promise<Result> {
    const { name, bio = "" } = JSON.parse(await bodyOf(request));
    if (typeof name !== "string" || typeof bio !== "string") {
      throw new TypeError("name and bio must be strings");
    }
    return (await node.propose({ type, name, bio })).result;
  }

  const users = () => machine.db.all("SELECT * FROM users ORDER BY id");

  /** Sends all users, then each change, as server-sent events until the client disconnects. */
  async function pushChanges(response: ServerResponse): Promise<void> {
    const disconnect = new AbortController();
    const { signal } = disconnect;
    response.once("close", () => disconnect.abort());
    const send = async (event: string, data: unknown): Promise<void> => {
      if (response.write(`event: ${event}\ndata: ${JSON.stringify(data)}\n\n`)) return;
      await once(response, "drain", { signal }); // backpressure: a slow client later gets a reload
    };
    const changes = node.changes({ signal });
    response.writeHead(200, { "content-type": "text/event-stream", "cache-control": "no-store" });
    await send("users", users());
    for await (const change of changes) {
      if (change.type === "reload") await send("users", users());
      else await send("change", { command: change.command, result: change.result });
    }
    response.end();
  }

  /** Whether this member is up to date and a voter, so that a rolling update may stop the next. */
  async function isReady(): Promise<boolean> {
    const isCurrent = await node.read({ timeoutMs: 2_000 }).then(() => true, () => false);
    return isCurrent && node.members().some(({ nodeId, voter }) => voter && nodeId === node.nodeId);
  }

  const calls: Record<string, (request: IncomingMessage) => Promise<unknown>> = {
    "POST /add": (request) => write("add", request),
    "POST /edit": (request) => write("edit", request),
    "POST /migrate": async () => ({ schemaVersion: await machine.migrate(node) }),
    "GET /users": async () => {
      await node.read(); // linearizable read: wait for all previously acknowledged writes
      return users();
    },
  };

  const { hostname, port } = new URL(`http://${address}`);
  return createServer(async (request, response) => {
    const reply = (status: number, body: unknown): void => {
      response.writeHead(status, { "content-type": "application/json" });
      response.end(`${JSON.stringify(body)}\n`);
    };
    if (request.method === "GET" && request.url === "/changes") {
      return pushChanges(response).catch(() => response.destroy()); // an EventSource reconnects
    }
    if (request.url === "/livez") return reply(200, {});
    if (request.url === "/readyz") return reply(await isReady() ? 200 : 503, {});
    const call = calls[`${request.method} ${request.url}`];
    if (call === undefined) return reply(404, { message: `calls: ${Object.keys(calls)}` });
    try {
      reply(200, await call(request));
    } catch (error) {
      const { code, message } = error as { code?: string; message: string };
      reply(statusOf(error), { code, message });
    }
  }).listen(Number(port), hostname);
}

function statusOf(error: unknown): number {
  if (!(error instanceof RequestError)) return 400;
  return RETRYABLE_ERRORS.includes(error.code) ? 503 : 409;
}

async function bodyOf(request: IncomingMessage): Promise<string> {
  let body = "";
  for await (const chunk of request.setEncoding("utf8")) {
    body += chunk;
    if (body.length > BODY_LENGTH_MAX) {
      throw new RangeError(`request body exceeds ${BODY_LENGTH_MAX} characters`);
    }
  }
  return body;
}
