/** Runs the StatefulSet of a Kubernetes manifest as processes on loopback. */
import assert from "node:assert/strict";
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { request as httpRequest } from "node:http";
import { request as httpsRequest } from "node:https";
import { dirname, join } from "node:path";
import process from "node:process";
import { loadAll } from "js-yaml";
import { readSource } from "../../scripts/project_files.ts";
import { selfCommand } from "../../src/server/cli/common/self_command.ts";
import type { Json } from "../harness/compat/kubernetes/api_server.ts";
import type { TestProcess } from "../harness/process.ts";
import { reservePorts } from "../harness/reserved_ports.ts";
import { RUN_FLAGS, runnableExample } from "../harness/runnable_example.ts";
import { until } from "../harness/wait.ts";
import type { Sandbox } from "../process/support.ts";

const PODS_MAX = 5;
const PORTS_MAX = 3;

/** A manifest's pods, by ordinal. Only their addresses and paths differ from those in a cluster. */
export class StatefulSet {
  readonly running = new Map<number, TestProcess>();
  readonly replicas: number;
  readonly #sandbox: Sandbox;
  readonly #name: string;
  readonly #container: Json;
  readonly #reserved: readonly number[];
  /** Arguments of the `flaredb` command that the header runs in the first pod. */
  readonly #init: readonly string[];
  /** The ports that the arguments mention. */
  readonly #ports: readonly number[];

  private constructor(
    sandbox: Sandbox,
    { metadata, spec }: Json,
    reserved: readonly number[],
    init: readonly string[],
  ) {
    this.#init = init;
    assert.equal(spec.podManagementPolicy, "Parallel");
    this.#sandbox = sandbox;
    this.#name = metadata.name;
    this.replicas = spec.replicas;
    [this.#container] = spec.template.spec.containers;
    this.#reserved = reserved;
    this.#ports = [...new Set(`${this.#container.args}`.match(/(?<=:)\d+/g)!.map(Number))];
  }

  /** Runs the commands in a manifest's header, and keeps the secret that they create. */
  static async install(sandbox: Sandbox, path: string): Promise<StatefulSet> {
    const text = readSource(path);
    const script = `set -e; cd "$1"; shift; cli=("$@"); mkdir secret
      flaredb() { "\${cli[@]}" "$@"; }
      kubectl() { [[ $1 != exec ]] || echo "\${@:6}" > init; for arg; do [[ $arg != --from-file=* ]] || cp "\${arg#*=}" secret; done; }
      ${text.match(/(?<=^# {3}).*/gm)!.join("\n")}`;
    const args = ["-c", script, "bash", sandbox.directory, ...selfCommand([]).flat()];
    const { code, stderr } = await sandbox.runProgram("bash", args);
    assert.equal(code, 0, stderr);
    assert.ok(!readdirSync(join(sandbox.directory, "secret")).includes("ca.key"));
    const set = (loadAll(text) as Json[]).find(({ kind }) => kind === "StatefulSet");
    const init = readFileSync(join(sandbox.directory, "init"), "utf8").trim().split(" ");
    return new StatefulSet(sandbox, set, await reservePorts(PODS_MAX * PORTS_MAX), init);
  }

  name(pod: number): string {
    return `${this.#name}-${pod}`;
  }

  /** Returns the local path of a path in a pod. */
  path(pod: number, path: string): string {
    return join(this.#sandbox.directory, this.name(pod), path);
  }

  /** Returns the local port of a pod's port, given by number or name. */
  port(pod: number, port: number | string): number {
    const named = this.#container.ports.find(({ name }: Json) => name === port);
    const index = this.#ports.indexOf(named?.containerPort ?? port);
    assert.ok(index >= 0 && index < PORTS_MAX, `no argument has the port ${port}`);
    return this.#reserved[pod * PORTS_MAX + index];
  }

  start(pod: number): TestProcess {
    const expand = (text: string) => text.replaceAll("$(NAME)", this.name(pod));
    for (const { name, mountPath, subPath, subPathExpr } of this.#container.volumeMounts) {
      const path = this.path(pod, mountPath);
      mkdirSync(name === "certs" ? dirname(path) : path, { recursive: true, mode: 0o700 });
      if (name !== "certs" || existsSync(path)) continue;
      copyFileSync(join(this.#sandbox.directory, "secret", subPath ?? expand(subPathExpr)), path);
    }
    const args = this.#localize(pod, this.#container.args.map(expand));
    const example = this.#container.command?.[1].replace("/app/", "examples/");
    const main = example && runnableExample(example, this.#sandbox.directory);
    const started = main === undefined
      ? this.#sandbox.flaredb(args)
      : this.#sandbox.spawn(process.execPath, [...RUN_FLAGS, main, ...args]);
    this.running.set(pod, started);
    return started;
  }

  /** Runs the header's `flaredb init`. */
  init(): ReturnType<Sandbox["run"]> {
    return this.#sandbox.run(this.#localize(0, this.#init));
  }

  /** Replaces the addresses and paths in a pod's arguments with local ones. */
  #localize(pod: number, args: readonly string[]): string[] {
    const host = new RegExp(`(?:${this.#name}-(\\d)\\.${this.#name}|[\\d.]{7,}):(\\d+)`, "g");
    return args.map((arg) =>
      arg.replace(host, (_, owner = pod, port) => `127.0.0.1:${this.port(+owner, +port)}`)
        .replace(/(?<==)\/.*/, (path) => this.path(pod, path))
    );
  }

  async stop(signal: "SIGKILL" | "SIGTERM", ...pods: number[]): Promise<void> {
    await Promise.all(pods.map(async (pod) => {
      const child = this.running.get(pod)!;
      this.running.delete(pod);
      child.kill(signal);
      const code = await child.exitCode();
      if (signal === "SIGTERM") assert.equal(code, 0, child.transcript());
    }));
  }

  /** Kills pods and deletes their volumes. */
  async wipe(...pods: number[]): Promise<void> {
    await this.stop("SIGKILL", ...pods);
    for (const pod of pods) rmSync(this.path(pod, "/data"), { recursive: true });
  }

  /** Polls a condition, and fails with the pods' logs. No pod may exit meanwhile. */
  until<T>(description: string, condition: Parameters<typeof until<T>>[1]): Promise<T> {
    const children = () => [...this.running.values()];
    const describe = () => [description, ...children().map((one) => one.transcript())].join("\n");
    const poll = () => (children().forEach((child) => child.checkRunning()), condition());
    return until(describe, poll, undefined, 50);
  }

  /** Returns whether a probe of the manifest succeeds. */
  async passes(pod: number, probe: "startup" | "liveness" | "readiness"): Promise<boolean> {
    const { path, port, scheme } = this.#container[`${probe}Probe`].httpGet;
    return await send(scheme, this.port(pod, port), path) !== undefined;
  }

  /** Calls the port that the probes use. Returns undefined on any failure. */
  async call(pod: number, path: string, body?: object): Promise<Json> {
    const { port, scheme } = this.#container.readinessProbe.httpGet;
    const text = await send(scheme, this.port(pod, port), path, body);
    return text && JSON.parse(text);
  }
}

/** Returns the body of a successful response. Like the kubelet, skips TLS verification. */
function send(scheme: string | undefined, port: number, path: string, body?: object) {
  const method = body === undefined ? "GET" : "POST";
  const options = { host: "127.0.0.1", port, path, method, agent: false };
  return new Promise<string | undefined>((resolve) => {
    const request = scheme === "HTTPS"
      ? httpsRequest({ ...options, rejectUnauthorized: false })
      : httpRequest(options);
    request.on("error", () => resolve(undefined)).on("response", async (response) => {
      const chunks = await Array.fromAsync(response.setEncoding("utf8")).catch(() => {});
      resolve(response.statusCode === 200 ? chunks?.join("") : undefined);
    }).end(body && JSON.stringify(body));
  });
}
