/** The HTTP API, which every replica serves. It has no authentication. */
import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { RequestError } from "@flaredb/raft";
import type { DrizzleDatabase } from "@flaredb/raft/drizzle";
import { add, eventsAfter, jobsAfter } from "./queue.ts";

const BODY_LENGTH_MAX = 100_000;

class BadRequestError extends Error {}

export function createApi(orm: DrizzleDatabase, migrated: Promise<unknown>): Server {
  const { node } = orm.$client;

  async function route(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { pathname, searchParams } = new URL(`http://jobs${request.url}`);
    const after = Number(request.headers["last-event-id"] ?? searchParams.get("after"));
    if (!Number.isSafeInteger(after)) throw new BadRequestError("after must be an integer");
    if (pathname !== "/livez") await migrated;
    switch (`${request.method} ${pathname}`) {
      case "POST /jobs": {
        const job = await readJob(request);
        const { id, payload } = await add(orm, job);
        if (payload === job.payload) return reply(response, 200, { id });
        return reply(response, 409, { message: `the key ${job.key} has another payload` });
      }
      case "GET /jobs":
        return reply(response, 200, await jobsAfter(orm, after));
      case "GET /events":
        return streamEvents(response, after);
      case "GET /livez":
        return reply(response, 200, {});
      case "GET /readyz": { // up to date and a voter, so a rolling update may stop the next replica
        await node.read({ timeoutMs: 2_000 });
        const isVoter = node.members().some(({ nodeId, voter }) => voter && nodeId === node.nodeId);
        return reply(response, isVoter ? 200 : 503, {});
      }
      default:
        return reply(response, 404, { message: `no route for ${request.method} ${pathname}` });
    }
  }

  /** Sends the events that follow `after`, and then each new one, until the client disconnects. */
  async function streamEvents(response: ServerResponse, after: number): Promise<void> {
    const disconnect = new AbortController();
    const { signal } = disconnect;
    response.once("close", () => disconnect.abort());
    response.writeHead(200, { "content-type": "text/event-stream" }).flushHeaders();
    const changes = orm.$client.with({ signal }).changes();
    for (;;) {
      const page = await eventsAfter(orm, after);
      for (const { id, ...event } of page) {
        const hasRoom = response.write(`id: ${id}\ndata: ${JSON.stringify(event)}\n\n`);
        if (!hasRoom) await once(response, "drain", { signal });
        after = id;
      }
      if (page.length === 0 && (await changes.next()).done) break;
    }
    response.end();
  }

  return createServer((request, response) =>
    route(request, response).catch((error) => {
      if (response.headersSent) response.destroy(); // EventSource retries this, but not a 503
      else reply(response, statusOf(error), { message: error.message });
    })
  );
}

function statusOf(error: Error): number {
  if (error instanceof BadRequestError || error instanceof SyntaxError) return 400;
  // 503: retry with the same key, on any replica. Drizzle wraps the error of a query.
  return error instanceof RequestError || error.cause instanceof RequestError ? 503 : 500;
}

function reply(response: ServerResponse, status: number, body: unknown): void {
  response.writeHead(status, { "content-type": "application/json" });
  response.end(`${JSON.stringify(body)}\n`);
}

async function readJob(request: IncomingMessage) {
  let body = "";
  for await (const chunk of request.setEncoding("utf8")) {
    body += chunk;
    if (body.length > BODY_LENGTH_MAX) throw new BadRequestError("the body is too large");
  }
  const { key, payload, delayMs = 0 }: Record<string, unknown> = JSON.parse(body) ?? {};
  const isDelay = typeof delayMs === "number" && Number.isSafeInteger(delayMs);
  if (typeof key === "string" && typeof payload === "string" && isDelay) {
    return { key, payload, delayMs };
  }
  throw new BadRequestError("expected { key: string, payload: string, delayMs?: integer }");
}
