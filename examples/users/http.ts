/**
 * HTTP API of the user service, served by every member. Arguments are sent as JSON.
 *
 * @module
 */

import { createServer, type IncomingMessage } from "node:http";
import { type Node, RequestError } from "@flaredb/raft";
import type { SqliteMachine } from "@flaredb/raft/sqlite";

/** Adds a user or changes a user's biography. */
export type Command = { type: "add" | "edit"; name: string; bio: string };

const BODY_LENGTH_MAX = 1_000_000;

/** Error codes for which a retry may succeed, later or on another member. */
const RETRYABLE_ERRORS = ["TIMED_OUT", "OVERLOADED", "STOPPED"];

/** Starts the HTTP server on `address` (`host:port`). */
export function serve<Result>(
  address: string,
  node: Node<Command, Result>,
  machine: SqliteMachine<Command, Result>,
): void {
  async function write(type: Command["type"], request: IncomingMessage): Promise<Result> {
    const { name, bio = "" } = JSON.parse(await bodyOf(request));
    if (typeof name !== "string" || typeof bio !== "string") {
      throw new TypeError("name and bio must be strings");
    }
    return (await node.propose({ type, name, bio })).result;
  }

  const calls: Record<string, (request: IncomingMessage) => Promise<unknown>> = {
    "POST /add": (request) => write("add", request),
    "POST /edit": (request) => write("edit", request),
    "POST /migrate": async () => ({ schemaVersion: await machine.migrate(node) }),
    "GET /users": async () => {
      await node.read(); // linearizable read: wait for all previously acknowledged writes
      return machine.db.all("SELECT * FROM users ORDER BY id");
    },
  };

  const { hostname, port } = new URL(`http://${address}`);
  createServer(async (request, response) => {
    const reply = (status: number, body: unknown): void => {
      response.writeHead(status, { "content-type": "application/json" });
      response.end(`${JSON.stringify(body)}\n`);
    };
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
