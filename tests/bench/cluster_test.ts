/** Tests that `deno task bench cluster` fails when the cluster misbehaves. Needs Go. */

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { benchmark } from "../../scripts/bench/cluster/benchmark.ts";
import { flaredbSystem, type System } from "../../scripts/bench/cluster/cluster.ts";
import { findPrograms } from "../../scripts/bench/cluster/systems.ts";
import { goProgram } from "../../scripts/bench/go_program.ts";
import { PROJECT_ROOT } from "../../scripts/project_files.ts";
import { withServer } from "../server/etcd/support.ts";
import { TestProcess } from "../harness/process.ts";
import { fullTest } from "../harness/tiers.ts";
import { until } from "../harness/wait.ts";
import { withDirectory } from "../harness/temporary_directory.ts";

const OPTIONS = {
  timeout: 300_000,
  skip: spawnSync("go", ["version"]).status !== 0 && "Go is not installed",
};
const PUTS = { operation: "put", inFlight: 1, bytes: 16 };

const goClient = () => goProgram() ?? assert.fail("cannot build the Go program");

fullTest(
  "the Go client fails if a value that it wrote has changed",
  OPTIONS,
  () =>
    withServer(async ({ address, client }) => {
      const generator = new TestProcess(goClient(), ["load", address]);
      const call = (request: unknown) => {
        generator.writeLine(JSON.stringify(request));
        return until(() => generator.transcript(), () => generator.lines.shift()).then(JSON.parse);
      };
      try {
        await until("a put", async () => (await call({ ...PUTS, ms: 50 })).calls > 0);
        assert.ok(await call(null) > 0);
        await client.put("clientv3/0000/01", "changed");
        generator.writeLine("null");
        assert.equal(await generator.exitCode(), 2);
        assert.match(generator.standardError, /incorrect response for clientv3\/0000\/01/);
      } finally {
        await generator.stop("SIGKILL");
      }
    }),
);

fullTest(
  "benchmark() rejects if a member exits",
  OPTIONS,
  () =>
    withDirectory(async (directory) => {
      const [runtime] = findPrograms(["deno", "node", "bun"]);
      const flaredb = flaredbSystem(runtime, join(PROJECT_ROOT, "src/server/cli/main.ts"));
      const [pids, program] = ["pids", "program"].map((name) => join(directory, name));
      const system: System = {
        ...flaredb,
        command(own, all) {
          const { program, args } = flaredb.command(own, all);
          const script = `echo $$ >> '${pids}'; exec "$@"`;
          return { program: "sh", args: ["-c", script, "sh", program, ...args] };
        },
      };
      const script = `#!/bin/sh\nkill -9 $(head -1 '${pids}')\nexec '${goClient()}' "$@"\n`;
      writeFileSync(program, script, { mode: 0o700 });
      await assert.rejects(
        benchmark(system, { program, loads: { PUTS }, seconds: 1, warmupSeconds: 1, directory }),
        /process exited with signal SIGKILL/,
      );
    }),
);
