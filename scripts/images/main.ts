/**
 * `deno task build:npm images [DOCKERFILES]`: runs the steps of each Dockerfile, starts the result
 * as documented, and writes to it. Needs the npm registry, but no container engine.
 *
 * @module
 */

import assert from "node:assert/strict";
import process from "node:process";
import { load, YAML11_SCHEMA } from "js-yaml";
import { reservePorts } from "../../tests/harness/reserved_ports.ts";
import { until } from "../../tests/harness/wait.ts";
import { type Sandbox, withSandbox } from "../../tests/process/support.ts";
import { task } from "../options.ts";
import { readSource, trackedFiles } from "../project_files.ts";
import { buildImage, commandIn, type Image } from "./dockerfile.ts";

const COMPOSE_FILE = "examples/jobs/compose.yaml";

interface Compose {
  readonly services: Record<string, { entrypoint: string[]; command: string[] }>;
}

/** The check of each Dockerfile's image. */
const CHECKS: Readonly<Record<string, (image: Image, sandbox: Sandbox) => Promise<void>>> = {
  async "packaging/Dockerfile"(image, sandbox) {
    const command = (...args: string[]) => commandIn(image, [...image.entrypoint, ...args]);
    const run = (...args: string[]) => sandbox.runProgram(...command(...args));
    assert.match((await run(...image.cmd)).stdout, /Usage: flaredb/);
    const [client, peer] = (await reservePorts(2)).map((port) => `127.0.0.1:${port}`);
    const start = documentedArguments("packaging/Dockerfile", /docker run .* flaredb:\S+ (.*)/)
      .map((arg) => arg.replace(/[\d.]+:2379/, client));
    const peerUrls = ["listen", "initial-advertise"].map((it) =>
      `--${it}-peer-urls=http://${peer}`
    );
    const server = sandbox.spawn(...command(...start, ...peerUrls));
    await until(() => server.transcript(), () => {
      server.checkRunning();
      return server.standardError.includes("serving clients");
    });
    const flags = ["--endpoints", client, "--timeout-ms", "30000"];
    await run("put", "greeting", "hello", ...flags);
    assert.equal((await run("get", "greeting", ...flags)).stdout, "greeting\nhello\n");
    await server.stop("SIGTERM");
    assert.equal(await server.exitCode(), 0, server.transcript());
  },

  /** Runs the services of the Compose file. */
  async "examples/jobs/Dockerfile"(image, sandbox) {
    // Merge keys are a feature of YAML 1.1.
    const { services } = load(readSource(COMPOSE_FILE), { schema: YAML11_SCHEMA }) as Compose;
    const names = Object.keys(services);
    const containerPorts = ["7000", "8000", "9000"];
    const ports = await reservePorts(names.length * containerPorts.length);
    const address = (name: string, port: string) =>
      `127.0.0.1:${
        ports[names.indexOf(name) * containerPorts.length + containerPorts.indexOf(port)]
      }`;
    const commandOf = (name: string, args: string[]) =>
      commandIn(
        image,
        args.map((arg) =>
          arg.replace(/(?:(jobs-\d)|[\d.]+):(\d+)/g, (_, host = name, port) => address(host, port))
            .replace("=/data/", `=/data/${name}/`)
        ),
      );
    const replicas = Object.entries(services).map(([name, { entrypoint, command }]) => {
      assert.deepEqual(entrypoint.slice(0, image.entrypoint.length), image.entrypoint);
      return sandbox.spawn(...commandOf(name, [...entrypoint, ...command]));
    });
    const eventually = (condition: () => Promise<boolean>) =>
      until(() => replicas.map((replica) => replica.transcript()).join("\n"), () => {
        for (const replica of replicas) replica.checkRunning();
        return condition().catch(() => false);
      });
    const [first, ...init] = documentedArguments(COMPOSE_FILE, /docker compose .* exec (.*)/);
    await eventually(async () => (await sandbox.runProgram(...commandOf(first, init))).code === 0);
    const jobs = (name: string, request?: RequestInit) =>
      fetch(`http://${address(name, "8000")}/jobs`, request).then((response) => response.text());
    const body = JSON.stringify({ key: "greeting", payload: "hello" });
    await eventually(async () => (await jobs(first, { method: "POST", body })).includes('"id"'));
    for (const name of names) await eventually(async () => (await jobs(name)).includes("greeting"));
  },
};

/** Returns the words that `pattern` captures from a command in a file's header. */
function documentedArguments(path: string, pattern: RegExp): string[] {
  return pattern.exec(readSource(path).replaceAll("\\\n#", ""))![1].trim().split(/\s+/);
}

const [dockerfiles] = task("build:npm images")
  .argument("[dockerfiles...]", "paths", trackedFiles().filter((it) => it.endsWith("Dockerfile")))
  .parse().processedArgs as [string[]];

await Promise.all(dockerfiles.map((dockerfile) =>
  withSandbox(async (sandbox) => {
    assert.ok(dockerfile in CHECKS, `${dockerfile} has no check: add one to ${import.meta.url}`);
    const image = await buildImage(dockerfile, sandbox.directory);
    console.log(`ok: the steps of ${dockerfile} succeed`);
    await CHECKS[dockerfile](image, sandbox);
    console.log(`ok: the result of ${dockerfile} starts and stores a write`);
  }).catch((error) => {
    console.error(`${dockerfile}:`, error);
    process.exitCode = 1;
  })
));
