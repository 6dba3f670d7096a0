/** Runs the documented three-machine deployment commands on loopback. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { readSource } from "../../scripts/project_files.ts";
import { reservePorts } from "../harness/reserved_ports.ts";
import { type Sandbox, withSandbox } from "../process/support.ts";
import { fullTest } from "../harness/tiers.ts";
import type { TestProcess } from "../harness/process.ts";
import { until } from "../harness/wait.ts";

const NODES = [1, 2, 3];

/** The arguments of each `flaredb` command in the block that starts with `flaredb cert ca`. */
function commands(): string[][] {
  const [, block] = /```sh\n(flaredb cert ca[^]*?)```/.exec(
    readSource("docs/server/deployment.md"),
  )!;
  const lines = block!.replaceAll("\\\n", " ").split("\n").map((line) => line.replace(/ # .*/, ""));
  const words = lines.filter((line) => line !== "").map((line) => line.trim().split(/\s+/));
  assert.deepEqual(words.map(([program]) => program), new Array(6).fill("flaredb"));
  return words.map(([, ...args]) => args);
}

/** Rewrites the documented hosts and directories to loopback and the sandbox. */
class OneMachine {
  readonly #sandbox: Sandbox;
  readonly #ports: readonly number[];

  constructor(sandbox: Sandbox, ports: readonly number[]) {
    this.#sandbox = sandbox;
    this.#ports = ports;
  }

  /** Adapts the documented arguments of node 1 to a local node. */
  argumentsFor(id: number, args: readonly string[]): string[] {
    const name = "abc"[id - 1];
    const own = args.map((arg, at) => args[at - 1] === "--name" && arg === "a" ? name : arg);
    return own.map((arg) =>
      arg.replace(/^(https:..10\.0\.0\.)1/, `$1${id}`).replace(
        /10\.0\.0\.(\d):23(79|80)/g,
        (_, node, kind) => this.#address(+node, kind),
      )
        .replaceAll("10.0.0.1", "127.0.0.1").replaceAll("node-a.", `node-${name}.`)
        .replace(/^certs/, join(this.#sandbox.directory, "certs"))
        .replace("/var/lib/flaredb", join(this.#sandbox.directory, `node-${id}`))
    );
  }

  #address(node: number, kind: string): string {
    return `127.0.0.1:${this.#ports[2 * (node - 1) + (kind === "79" ? 0 : 1)]}`;
  }
}

fullTest("the documented commands start a three-node TLS cluster and write to it", {
  timeout: 180_000,
}, () =>
  withSandbox(async (sandbox) => {
    const [ca, certificate, client, start, init, put] = commands();
    const machine = new OneMachine(sandbox, await reservePorts(2 * NODES.length));
    const run = async (id: number, args: readonly string[]) => {
      const { code, stdout, stderr } = await sandbox.run(machine.argumentsFor(id, args));
      assert.equal(code, 0, `${args.join(" ")}: ${stderr}`);
      return stdout;
    };
    await run(1, ca!);
    for (const id of NODES) await run(id, certificate!);
    await run(1, client!);
    const nodes = NODES.map((id): TestProcess => sandbox.flaredb(machine.argumentsFor(id, start!)));
    assert.equal(await run(1, init!), "Cluster created.\n");
    await until("all three nodes to serve clients", () => {
      for (const node of nodes) assert.ok(node.isRunning, node.transcript());
      return nodes.every(({ standardError }) => standardError.includes("serving clients"));
    });
    const longTimeout = ["--timeout-ms", "30000"];
    assert.match(await run(1, [...put!, ...longTimeout]), /^OK, revision 2$/m);
    for (const node of nodes) node.kill("SIGTERM");
    for (const node of nodes) assert.equal(await node.exitCode(), 0, node.transcript());
  }));
