/**
 * A sweep worker process. Reads one seed range per line from stdin and writes a JSON summary of
 * each range to stdout.
 *
 * @module
 */

import process from "node:process";
import { createInterface } from "node:readline";
import { runSeeds } from "./seeds.ts";
import { runServiceSeeds } from "./services.ts";

// Errors are routine in simulations, and capturing their stacks would cost 10% of the run time.
Error.stackTraceLimit = 0;

// An interrupted sweep waits for the batches in progress. Workers exit when stdin closes.
process.on("SIGINT", () => {});

for await (const line of createInterface({ input: process.stdin })) {
  const { from, to, options, service } = JSON.parse(line);
  const summary = service
    ? await runServiceSeeds(service, from, to)
    : await runSeeds(from, to, options);
  process.stdout.write(`${JSON.stringify(summary)}\n`);
}
