/** `flaredb start --log-format json`. */
import assert from "node:assert/strict";
import { createServer } from "node:net";
import { join } from "node:path";
import { reservePorts } from "../harness/reserved_ports.ts";
import { withSandbox } from "./support.ts";
import { integrationTest } from "../harness/tiers.ts";

integrationTest(
  "every JSON log line has the same fields, including the fatal error",
  () =>
    withSandbox(async (sandbox) => {
      const [client, peer] = await reservePorts(2);
      const other = createServer();
      await new Promise<void>((resolve) => other.listen(client, "127.0.0.1", resolve));
      const { code, stderr } = await sandbox.run([
        ...[
          "start",
          "--name",
          "a",
          "--data-dir",
          join(sandbox.directory, "a"),
          "--log-format=json",
        ],
        ...[`--listen-peer-urls=127.0.0.1:${peer}`, `--listen-client-urls=127.0.0.1:${client}`],
      ]);
      other.close();
      assert.equal(code, 1, stderr);
      // Skip the plain-text runtime warnings of Node 22.
      const lines = stderr.trimEnd().split("\n").filter((line) => !/^\(.*warning/i.test(line));
      const events = lines.map((line) => JSON.parse(line));
      for (const event of events) {
        assert.deepEqual(Object.keys(event), ["time", "level", "node", "message"]);
        assert.equal(event.node, "a");
      }
      assert.ok(events.length >= 2);
      const { level, message } = events.at(-1);
      assert.equal(level, "error");
      assert.match(message, /^cannot start: .*EADDRINUSE/);
    }),
);
