/** A node runs with a minimal set of Deno permissions. */
import assert from "node:assert/strict";
import { join } from "node:path";
import process from "node:process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { reservePorts } from "../../harness/reserved_ports.ts";
import { denoFlags, selfCommand } from "../../../src/server/cli/common/self_command.ts";
import { withSandbox } from "../../process/support.ts";
import { until } from "../../harness/wait.ts";
import { fullTest } from "../../harness/tiers.ts";

const MAIN = fileURLToPath(new URL("../../../src/server/cli/main.ts", import.meta.url));

test("denoFlags() escapes commas in paths", () => {
  const net = ["127.0.0.1:1", "127.0.0.1:2"];
  assert.deepEqual(denoFlags({ net, directories: ["/data/a,b"], files: ["/certs"] }), [
    "--no-prompt",
    "--allow-net=127.0.0.1:1,127.0.0.1:2",
    "--allow-read=/data/a,,b,/certs",
    "--allow-write=/data/a,,b",
    "--allow-env=GRPC_*",
  ]);
});

fullTest("a node needs only its addresses and data", {
  timeout: 120_000,
}, () =>
  withSandbox(async (sandbox) => {
    const [client, peer] = (await reservePorts(2)).map((port) => `127.0.0.1:${port}`);
    const data = join(sandbox.directory, "data");
    const start = ["start", "--data-dir", data];
    start.push("--listen-peer-urls", peer, "--listen-client-urls", client);
    const [program, args] = selfCommand(start, { net: [client, peer], directories: [data] });
    const flags = process.versions.deno === undefined ? [] : [
      "run",
      "--quiet",
      "--no-prompt",
      `--allow-net=${client},${peer}`,
      `--allow-read=${data}`,
      `--allow-write=${data}`,
      "--allow-env=GRPC_*",
    ];
    assert.deepEqual(args, [...flags, MAIN, ...start]);
    const node = sandbox.spawn(program, args);
    await until("the node serves", () => {
      if (!node.isRunning) throw new Error(node.transcript());
      return node.standardError.includes("serving clients");
    });
    const endpoint = ["--endpoints", client, "--timeout-ms", "30000"];
    const put = await sandbox.run(["put", "greeting", "hello", ...endpoint]);
    assert.equal(put.code, 0, put.stderr + node.transcript());
    assert.equal((await sandbox.run(["get", "greeting", ...endpoint])).stdout, "greeting\nhello\n");
    node.kill("SIGTERM");
    assert.equal(await node.exitCode(), 0, node.transcript());
    assert.doesNotMatch(node.standardError, /NotCapable|Requires \w+ access/);
  }));
