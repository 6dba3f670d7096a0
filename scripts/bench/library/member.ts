/**
 * One member of the library benchmark: `member.ts CHECKOUT ID DIRECTORY ADDRESS...`. It runs each
 * load that it reads from standard input. It answers the request `null` with whether it leads, and
 * `"write"` once a write has succeeded.
 *
 * @module
 */

import { join } from "node:path";
import process from "node:process";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";
import type * as library from "../../../mod.ts";
import { runClosedLoop } from "../closed_loop.ts";
import type { Load, LoadResponse } from "../comparison.ts";
import { firstWrite, WRITE_TIMEOUT_MS } from "../failover/outage.ts";

const [checkout, id, data, ...addresses] = process.argv.slice(2);
const { open }: typeof library = await import(pathToFileURL(join(checkout, "mod.ts")).href);
const node = await open({
  id: Number(id),
  cluster: "bench",
  data,
  members: Object.fromEntries(addresses.map((address, at) => [at + 1, address])),
  machine: { apply: () => 1, snapshot: () => new Uint8Array(1), restore() {} },
});

function run(load: Load & { ms: number }): Promise<LoadResponse> {
  const command = new Uint8Array(load.bytes);
  return runClosedLoop(
    load,
    () => load.operation === "write" ? node.propose(command) : node.read(),
  );
}

async function respond(request: Load & { ms: number } | "write" | null): Promise<unknown> {
  if (request === null) return node.status().role === "leader";
  if (request !== "write") return await run(request);
  await firstWrite(() => node.propose(new Uint8Array(1), { timeoutMs: WRITE_TIMEOUT_MS }));
  return true;
}

for await (const line of createInterface(process.stdin)) {
  console.log(JSON.stringify(await respond(JSON.parse(line))));
}
process.exit();
