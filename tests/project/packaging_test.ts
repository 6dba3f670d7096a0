/** Tests the Kubernetes manifest and systemd unit in `packaging/` on the local machine. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { get } from "node:https";
import { join } from "node:path";
import process from "node:process";
import { test } from "node:test";
import { readSource } from "../../scripts/project_files.ts";
import { reservePorts } from "../harness/reserved_ports.ts";
import { hasProgram, withSandbox } from "../process/support.ts";
import { fullTest } from "../harness/tiers.ts";
import type { TestProcess } from "../harness/process.ts";
import { until } from "../harness/wait.ts";

const IDS = [1, 2, 3];

/** Returns a probe's HTTP status, or undefined on a connection error. Skips TLS verification. */
function probe(port: number, path: string): Promise<number | undefined> {
  const options = { host: "127.0.0.1", port, path, rejectUnauthorized: false, agent: false };
  return new Promise((resolve) => {
    get(options, (response) => {
      response.resume();
      resolve(response.statusCode);
    }).on("error", () => resolve(undefined));
  });
}

fullTest(
  "the Kubernetes pods bootstrap a cluster, and a waiting pod is live but not ready",
  {
    timeout: 180_000,
  },
  () =>
    withSandbox(async (sandbox) => {
      const manifest = readSource("packaging/kubernetes.yaml");
      const args = [...manifest.matchAll(/^ {12}- (start|--\S+)$/gm)].map(([, arg]) => arg!);
      const probes = [...manifest.matchAll(/(\w+)Probe:\n +httpGet: { path: (\S+),/g)];
      assert.deepEqual(probes.map(([, kind, path]) => [kind, path]), [
        ["startup", "/livez"],
        ["liveness", "/livez"],
        ["readiness", "/readyz"],
      ]);
      const ports = await reservePorts(2 * IDS.length);
      const portOf = (id: number, port: string): number =>
        ports[2 * (id - 1) + (port === "2379" ? 0 : 1)]!;
      const certificates = join(sandbox.directory, "certs");
      const certify = async (...more: string[]): Promise<void> => {
        const { code, stderr } = await sandbox.run(["cert", ...more, "--dir", certificates]);
        assert.equal(code, 0, stderr);
      };
      await certify("ca");
      const start = (id: number): TestProcess =>
        sandbox.flaredb(args.map((arg) =>
          arg.replaceAll("$(NAME)", `flaredb-${id}`)
            .replace(
              /flaredb-(\d)\.flaredb:(\d+)/g,
              (_, pod, port) => `127.0.0.1:${portOf(+pod, port)}`,
            )
            .replace(/0\.0\.0\.0:(\d+)/, (_, port) => `127.0.0.1:${portOf(id, port)}`)
            .replace("/certs", certificates)
            .replace("/data", join(sandbox.directory, `${id}`))
        ));
      for (const id of IDS) {
        await certify(
          "node",
          "--name",
          `flaredb-${id}`,
          "--cluster",
          "shop",
          "--hosts",
          "127.0.0.1",
        );
      }
      const statuses = (path: string): Promise<(number | undefined)[]> =>
        Promise.all(IDS.map((id) => probe(portOf(id, "2379"), path)));
      const nodes = [start(1)];
      const transcripts = (): string => nodes.map((node) => node.transcript()).join("\n");
      await until(transcripts, async () => (await statuses("/livez"))[0] === 200);
      assert.deepEqual(await statuses("/readyz"), [503, undefined, undefined]);
      nodes.push(start(2), start(3));
      await until(
        transcripts,
        async () => (await statuses("/readyz")).every((status) => status === 200),
      );
      for (const node of nodes) node.kill("SIGTERM");
      for (const node of nodes) assert.equal(await node.exitCode(), 0, node.transcript());
    }),
);

test("systemd-analyze accepts the unit file", {
  skip: hasProgram("systemd-analyze") ? false : "systemd-analyze is not installed",
}, () =>
  withSandbox(async (sandbox) => {
    const unit = readSource("packaging/flaredb.service");
    const command = /^ExecStart=(\S+) start /m.exec(unit)![1]!;
    const path = join(sandbox.directory, "flaredb.service");
    writeFileSync(path, unit.replace(command, process.execPath));
    const { code, stderr } = await sandbox.runProgram("systemd-analyze", ["verify", path]);
    assert.deepEqual([code, stderr], [0, ""]);
  }));
