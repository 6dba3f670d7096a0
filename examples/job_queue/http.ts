/**
 * HTTP API of the job queue, served by every member. Arguments are sent as JSON.
 *
 * @module
 */

import type { IncomingMessage, RequestListener } from "node:http";
import { type Node, type ProposalOptions, RequestError } from "@flaredb/raft";
import type { Command, JobQueue, Result } from "./queue.ts";

const BODY_LENGTH_MAX = 100_000;

/** Error codes for which a retry may succeed, later or on another member. */
const RETRYABLE_ERRORS = ["TIMED_OUT", "OVERLOADED", "STOPPED"];

/** Creates the HTTP request handler. */
export function listener(node: Node<Command, Result>, queue: JobQueue): RequestListener {
  /** Proposes a command. With a session, duplicates are not applied again. */
  async function propose(command: Command, session: ProposalOptions["session"]): Promise<Result> {
    return (await node.propose(command, { session })).result;
  }

  // deno-lint-ignore no-explicit-any -- client input, validated before it is proposed
  const calls: Record<string, (args: any) => unknown> = {
    "POST /session": () => node.openSessionId(),
    "POST /add": ({ task, session }) => propose({ type: "add", task: text(task) }, session),
    "POST /take": ({ limitMs, session }) =>
      propose({ type: "take", nowMs: Date.now(), limitMs: positive(limitMs) }, session),
    "POST /finish": ({ id, attempt, session }) =>
      propose({ type: "finish", id: positive(id), attempt: positive(attempt) }, session),
    "GET /jobs": async () => {
      await node.read(); // linearizable read: wait for all previously acknowledged writes
      return [...queue.jobs.values()];
    },
    "GET /members": () => node.members(),
    "POST /members": (member) => node.addLearner({ ...member, becomesVoter: true }),
  };

  return async (request, response) => {
    const reply = (status: number, body: unknown): void => {
      response.writeHead(status, { "content-type": "application/json" });
      response.end(`${JSON.stringify(body)}\n`);
    };
    const call = calls[`${request.method} ${request.url}`];
    if (call === undefined) return reply(404, { message: `calls: ${Object.keys(calls)}` });
    try {
      reply(200, await call(await bodyOf(request)));
    } catch (error) {
      const { code, message } = error as { code?: string; message: string };
      reply(statusOf(error), { code, message });
    }
  };
}

function statusOf(error: unknown): number {
  if (!(error instanceof RequestError)) return 400;
  return RETRYABLE_ERRORS.includes(error.code) ? 503 : 409;
}

async function bodyOf(request: IncomingMessage): Promise<unknown> {
  let body = "";
  for await (const chunk of request.setEncoding("utf8")) {
    body += chunk;
    if (body.length > BODY_LENGTH_MAX) {
      throw new RangeError(`request body exceeds ${BODY_LENGTH_MAX} characters`);
    }
  }
  return body === "" ? {} : JSON.parse(body);
}

function text(value: unknown): string {
  if (typeof value === "string") return value;
  throw new TypeError(`expected a string, got ${value}`);
}

function positive(value: unknown): number {
  if (Number.isSafeInteger(value) && Number(value) > 0) return Number(value);
  throw new TypeError(`expected a positive integer, got ${value}`);
}
