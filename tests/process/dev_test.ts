/** Process lifecycle, output and port selection of `flaredb dev`. */
import assert from "node:assert/strict";
import { existsSync, mkdirSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import type { MemberReport } from "../../src/server/dashboard/member_reports.ts";
import { runCommandLine } from "../../src/server/cli/command_line.ts";
import { FakeTerminal } from "../server/cli/fake_terminal.ts";
import { fullTest, integrationTest } from "../harness/tiers.ts";
import { isAlive, type Outcome, STABLE_LEADER, withSandbox } from "./support.ts";
import { killPid } from "../harness/process.ts";
import { until } from "../harness/wait.ts";

/** Runs a client command in-process, which is faster than spawning it. */
async function runInProcess(args: readonly string[]): Promise<Outcome> {
  const terminal = new FakeTerminal();
  const code = await runCommandLine(args, terminal);
  return { code, stdout: terminal.output, stderr: terminal.errors };
}

fullTest(
  "dev prints one line of JSON, serves all commands, and Ctrl-C leaves no process",
  () =>
    withSandbox(async (sandbox) => {
      const dev = await sandbox.dev(STABLE_LEADER);
      assert.deepEqual(dev.nodes.map(({ id }) => id), [1, 2, 3]);
      assert.ok([1, 2, 3].includes(dev.leader));
      assert.equal(new Set(dev.nodes.flatMap(({ client, peer }) => [client, peer])).size, 6);
      assert.equal(new Set(dev.nodes.map(({ pid }) => pid)).size, 3);
      for (const { pid, data } of dev.nodes) assert.ok(isAlive(pid) && existsSync(data));

      const run = (...args: string[]) => runInProcess(args);
      const all = ["--endpoints", dev.nodes.map(({ client }) => client).join(",")];
      const put = await sandbox.run(["put", "greeting", "hello", ...all]);
      assert.deepEqual([put.code, put.stdout], [0, "OK, revision 2\n"], put.stderr);
      const overwrite = await sandbox.run(["put", "greeting", "--prev-kv", "--json", ...all], "hi");
      assert.deepEqual(JSON.parse(overwrite.stdout), { revision: 3, previousValue: "hello" });
      await sandbox.run(["put", "greetings/2", "second", ...all]);
      for (const { client } of dev.nodes) {
        const get = await run("get", "greeting", "--prefix", "--endpoints", client);
        assert.deepEqual([get.code, get.stdout], [0, "greeting\nhi\ngreetings/2\nsecond\n"]);
      }
      const old = await run("get", "greeting", "--rev", "2", "--print-value-only", ...all);
      assert.equal(old.stdout, "hello\n", old.stderr);
      const entry = await run("get", "greet", "--prefix", "--limit", "1", "--json", ...all);
      const { count, more, kvs } = JSON.parse(entry.stdout);
      assert.deepEqual([count, more, kvs.length, kvs[0].version], [2, true, 1, 2]);
      const counted = await run("get", "--prefix", "--count-only", ...all);
      assert.equal(counted.stdout, "2\n");
      const nothing = await run("get", "nothing", ...all);
      assert.deepEqual([nothing.code, nothing.stdout], [0, ""]);
      const status = await run("status", "--json", ...all);
      const reports = JSON.parse(status.stdout) as { isLeader: boolean }[];
      assert.deepEqual(
        reports.map(({ isLeader }) => isLeader),
        [1, 2, 3].map((id) => id === dev.leader),
      );
      const table = await run("status", ...all);
      assert.match(table.stdout, /^ENDPOINT +NODE +MEMBER +ROLE[^]*leader/);
      const deleted = await run("del", "greet", "--prefix", ...all);
      assert.deepEqual([deleted.code, deleted.stdout], [0, "2\n"]);

      dev.process.kill("SIGINT");
      assert.equal(await dev.process.exitCode(), 0, dev.process.transcript());
      assert.equal(dev.process.lines.length, 1, "standard output has one line");
      for (const { pid, data } of dev.nodes) {
        assert.ok(!isAlive(pid), `process ${pid} has ended`);
        assert.ok(!existsSync(data), "the temporary data is removed");
      }
    }),
);

fullTest(
  "dev keeps its data between runs and never restarts a node",
  () =>
    withSandbox(async (sandbox) => {
      const data = join(sandbox.directory, "data");
      const first = await sandbox.dev(["--data-dir", data]);
      const [node1, node2, node3] = first.nodes;
      const put = await sandbox.run(["put", "a", "1", "--endpoints", node1.client]);
      assert.equal(put.code, 0, put.stderr);
      killPid(node1.pid);
      await until(
        "dev reports the node's exit",
        () => first.process.standardError.includes("node 1 | exited"),
      );
      const get = await sandbox.run(["get", "a", "--endpoints", `${node1.client},${node2.client}`]);
      assert.equal(get.stdout, "a\n1\n", get.stderr);
      killPid(node2.pid);
      killPid(node3.pid);
      assert.equal(await first.process.exitCode(), 1);
      assert.ok(!isAlive(node1.pid));

      // The members keep their peer ports, although the chosen ports differ.
      const second = await sandbox.dev(["--data-dir", data], 0);
      for (const { client } of second.nodes) {
        const read = await sandbox.run(["get", "a", "--endpoints", client]);
        assert.equal(read.stdout, "a\n1\n", read.stderr);
      }
      second.process.kill("SIGTERM");
      assert.equal(await second.process.exitCode(), 0);
    }),
);

fullTest(
  "dev nodes on automatically chosen ports exit when their parent is killed",
  () =>
    withSandbox(async (sandbox) => {
      const dev = await sandbox.dev(["--data-dir", join(sandbox.directory, "data")], 0);
      dev.process.kill("SIGKILL");
      await until("all nodes to exit", () => dev.nodes.every(({ pid }) => !isAlive(pid)));
    }),
);

fullTest(
  "dev fails instead of waiting if a node of a new cluster cannot start",
  () =>
    withSandbox(async (sandbox) => {
      const data = join(sandbox.directory, "data");
      // The node cannot open its store.
      mkdirSync(join(data, "node-3", "kv.db"), { recursive: true });
      await assert.rejects(
        sandbox.dev(["--data-dir", data]),
        /exited early[^]*node 3 \| exited[^]*a new cluster needs all of its nodes/,
      );
    }),
);

integrationTest(
  "dev fails if an explicitly requested port is in use",
  () =>
    withSandbox(async (sandbox) => {
      const server = createServer();
      await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
      const { port } = server.address() as { port: number };
      const { code, stderr } = await sandbox.run(["dev", "--port", `${Math.min(port, 65_529)}`]);
      await new Promise((resolve) => server.close(resolve));
      assert.equal(code, 1, stderr);
      assert.match(stderr, new RegExp(`address already in use: 127\\.0\\.0\\.1:${port}`));
    }),
);

fullTest(
  "dashboard reports from other members have the same fields as the local one",
  () =>
    withSandbox(async (sandbox) => {
      const dev = await sandbox.dev();
      const [local, ...remote] = await until("all members report", async () => {
        const body = await (await fetch(`http://${dev.nodes[0].client}/ui/members`)).json();
        const reports: MemberReport[] = body.reports.map((entry: { report?: MemberReport }) =>
          entry.report
        );
        return reports.every((report) => report?.leaderNodeId > 0) && reports;
      });
      assert.deepEqual(remote.map(({ nodeId }) => nodeId), [2, 3]);
      for (const report of remote) {
        assert.deepEqual(Object.keys(report).sort(), Object.keys(local).sort());
        assert.deepEqual(report.syncs.bounds, local.syncs.bounds);
        assert.equal(report.syncs.counts.length, local.syncs.bounds.length + 1);
        assert.ok(report.cpuSeconds > 0 && report.elections.length > 0);
      }
    }),
);

fullTest(
  "dev prints one screen, and Raft logs only with --log-level",
  () =>
    withSandbox(async (sandbox) => {
      const outputOf = async (...flags: string[]): Promise<string> => {
        const dev = sandbox.flaredb(["dev", "--port", "0", "--heartbeat-interval", "50", ...flags]);
        await until("the startup screen", () => dev.standardOutput.includes("Press Ctrl-C"));
        dev.kill("SIGINT");
        assert.equal(await dev.exitCode(), 0, dev.transcript());
        return dev.standardOutput;
      };
      const output = await outputOf();
      assert.ok(output.split("\n").length <= 24, output);
      assert.doesNotMatch(output, /^node \d \|/m);
      assert.equal(output.match(/^\d +(leader|follower) /gm)?.length, 3);
      assert.match(
        output,
        /^Dashboard: http:\/\/(\S+)\/\n[^]* put greeting hello --endpoints \1$/m,
      );
      assert.match(await outputOf("--log-level", "info"), /^node 1 \| .* serving clients/m);
    }),
);
