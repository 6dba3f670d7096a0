/** Error messages for unavailable members must identify the actual cause. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { EXIT_CODE } from "../../../src/server/cli/common/errors.ts";
import { runCommandLine } from "../../../src/server/cli/command_line.ts";
import { TimedOutError } from "../../../src/node/mod.ts";
import { GrpcTransport } from "../../../src/transport/grpc/mod.ts";
import { withListener } from "../etcd/listener.ts";
import { withServer } from "../etcd/support.ts";
import { FakeTerminal } from "./fake_terminal.ts";

/**
 * Runs a `get` that is expected to fail, and returns its stderr. Most failures are reported at
 * the timeout, which must leave a busy machine enough time to connect and get a response.
 */
async function failedGet(
  address: string,
  exitCode: number = EXIT_CODE.unavailable,
): Promise<string> {
  const terminal = new FakeTerminal();
  const args = ["get", "a", "--endpoints", address, "--timeout-ms", "2000"];
  assert.equal(await runCommandLine(args, terminal), exitCode, terminal.errors);
  return terminal.errors;
}

test("a hung node is distinguished from a lost quorum", () =>
  withListener(() => {}, async (address) => {
    const text = await failedGet(address);
    assert.match(text, /accepts connections but does not respond; it may be hung/);
    assert.doesNotMatch(text, /majority|is a node running/i);
  }));

test("a node at its connection limit is distinguished from a stopped node", () =>
  withListener((socket) => socket.destroy(), async (address) => {
    const text = await failedGet(address);
    assert.match(text, /closed the connection immediately; .* at its connection limit/);
    assert.doesNotMatch(text, /majority|is a node running/i);
  }));

test("connecting to a peer port is diagnosed", async () => {
  const network = new GrpcTransport({
    cluster: "test",
    id: 1,
    listen: "127.0.0.1:0",
    insecure: true,
  });
  await network.start({ receive() {}, unreachable() {} });
  try {
    const text = await failedGet(network.address(), EXIT_CODE.failed);
    assert.match(text, /does not serve the etcd API: it may be a peer port/);
  } finally {
    await network.close();
  }
});

test("a member waiting to bootstrap reports the missing members", () =>
  withServer(async ({ address, node }) => {
    const status = { ...node.status(), leaderNodeId: 0 };
    node.failure = new TimedOutError("read", false);
    node.status = () => status;
    assert.match(await failedGet(address), /has no leader. Check that a majority of the nodes/);
    node.status = () => ({ ...status, waitsFor: "waiting for node 3" });
    assert.match(
      await failedGet(address),
      /the cluster is not bootstrapped: waiting for node 3\n$/,
    );
  }));
