/** Readiness notification through `systemd-notify`. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { selfCommand } from "../../../../src/server/cli/common/self_command.ts";
import { fullTest } from "../../../harness/tiers.ts";
import { until } from "../../../harness/wait.ts";
import { type Sandbox, withSandbox } from "../../../process/support.ts";

/** Runs a server until it logs `line`, with only the sandbox on its PATH. Returns the log. */
async function logUntil(sandbox: Sandbox, line: string): Promise<string> {
  const free = "http://127.0.0.1:0";
  const node = sandbox.spawn("env", [
    ...["NOTIFY_SOCKET=@manager", `PATH=${sandbox.directory}`],
    ...selfCommand([
      ...[
        "start",
        "--data-dir",
        join(sandbox.directory, "data"),
        "--heartbeat-interval=20",
        "--election-timeout=200",
      ],
      ...["--listen-client-urls", free, "--listen-peer-urls", free],
    ]).flat(),
  ]);
  await until(line, () => {
    if (!node.isRunning) throw new Error(node.transcript());
    return node.standardError.includes(line);
  });
  node.kill("SIGTERM");
  assert.equal(await node.exitCode(), 0, node.transcript());
  return node.standardError;
}

fullTest("a server notifies systemd once it is ready", () =>
  withSandbox(async (sandbox) => {
    const path = join(sandbox.directory, "systemd-notify");
    writeFileSync(path, `#!/bin/sh\necho "$NOTIFY_SOCKET $*" >> "$0.out"\n`, { mode: 0o700 });
    const log = await logUntil(sandbox, "notified systemd");
    assert.match(log, /ready to serve client requests[^]*notified systemd/);
    assert.equal(readFileSync(`${path}.out`, "utf8"), "@manager --ready\n");
  }));

fullTest(
  "a server without systemd-notify warns and keeps running",
  () =>
    withSandbox(async (sandbox) => {
      assert.match(await logUntil(sandbox, "cannot notify systemd"), /use Type=exec/);
    }),
);
