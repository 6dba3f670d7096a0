/**
 * Runs the built packages on the current runtime: a three-node cluster, and a server.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import process from "node:process";
import { cachedBuild } from "../../scripts/npm/cached_build.ts";
import {
  linkPackages,
  STORE,
  STORE_LINE,
  THREE_NODES_LINES,
  writeConsumer,
} from "../../scripts/npm/consumer.ts";
import { currentRuntime, runArguments } from "../../scripts/npm/runtimes.ts";
import { reservePorts } from "../harness/reserved_ports.ts";
import { withSandbox } from "../process/support.ts";
import { fullTest } from "../harness/tiers.ts";

fullTest("the package elects and replicates over gRPC and SQLite on this runtime", {
  timeout: 300_000,
}, () =>
  withSandbox(async (sandbox) => {
    writeConsumer(sandbox.directory);
    linkPackages(sandbox.directory, cachedBuild());
    const program = join(sandbox.directory, "three_nodes.ts");
    const addresses = (await reservePorts(3)).map((port) => `127.0.0.1:${port}`);
    const args = [...runArguments(currentRuntime().name, program), ...addresses];
    const { code, stdout, stderr } = await sandbox.runProgram(process.execPath, args);
    assert.equal(code, 0, stderr);
    assert.deepEqual(stdout.trim().split("\n").slice(-3), THREE_NODES_LINES);
  }));

fullTest("the server's package serves a client, and shares the library's classes", {
  timeout: 300_000,
}, () =>
  withSandbox(async (sandbox) => {
    writeConsumer(sandbox.directory);
    linkPackages(sandbox.directory, cachedBuild());
    const args = runArguments(currentRuntime().name, join(sandbox.directory, STORE));
    const { code, stdout, stderr } = await sandbox.runProgram(process.execPath, args);
    assert.equal(code, 0, stderr);
    assert.equal(stdout.trim().split("\n").at(-1), STORE_LINE);
  }));
