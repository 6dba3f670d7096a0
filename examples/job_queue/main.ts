/**
 * One member of a replicated job queue with an HTTP API. Run it in three terminals with the
 * arguments 1, 2 and 3:
 *
 *     node examples/job_queue/main.ts 1
 *     curl 127.0.0.1:7011/add -d '{"task":"send the mail"}'
 *
 * See `docs/guides/embedding.md` for a walkthrough.
 *
 * @module
 */

import { createServer } from "node:http";
import process from "node:process";
import { json, open } from "@flaredb/raft";
import { listener } from "./http.ts";
import { type Command, JobQueue, type Result } from "./queue.ts";

const [id, port = 7000, data = `./jobs-${id}`] = process.argv.slice(2);
const address = (member: number): string => `127.0.0.1:${Number(port) + member}`;

const queue = new JobQueue();
const node = await open<Command, Result>({
  id: Number(id),
  cluster: "jobs",
  data: String(data),
  members: { 1: address(1), 2: address(2), 3: address(3) },
  address: address(Number(id)), // required for members that join later
  commands: json(),
  results: json(),
  machine: queue,
});

const { waitsFor } = node.status();
if (waitsFor !== undefined) console.error(`member ${id}: ${waitsFor}`);

const server = createServer(listener(node, queue));
server.listen(Number(port) + 10 + Number(id), "127.0.0.1");

/** Drains in-flight requests, then stops the node. */
const stop = (): void => void server.close(() => node.stop());
process.once("SIGTERM", stop);
process.once("SIGINT", stop);

const error = await node.stopped;
if (error !== undefined) console.error(`${error.code}: ${error.message}`);
process.exit(error === undefined ? 0 : 1);
