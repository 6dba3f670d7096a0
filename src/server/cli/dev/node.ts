/**
 * Node of `flaredb dev`: a `flaredb start` process that can be stopped, paused and restarted.
 *
 * @module
 */

import { spawn } from "node:child_process";
import { once } from "node:events";
import process from "node:process";
import { createInterface } from "node:readline";
import { CONTROL_VARIABLE, selfCommand } from "../common/self_command.ts";

const STOP_TIMEOUT_MS = 10_000;

/** Configuration of a node. Addresses are `host:port`. */
export interface DevNodeOptions {
  readonly id: number;
  /** Data directory. */
  readonly data: string;
  readonly client: string;
  /** Peer addresses of all members, including this node, ascending by node ID. */
  readonly peers: readonly string[];
  /** URL of the `flaredb dev` control server. If set, the node serves the dashboard. */
  readonly control?: string;
  /** Additional arguments for `flaredb start`. */
  readonly extraArguments: readonly string[];
  /** Receives each line of the node's stdout and stderr. */
  readonly log: (line: string) => void;
  /** Called when the process has exited unexpectedly. */
  readonly onEnd?: () => void;
}

/** Tracks one node across restarts. Its process shuts down with the parent, even after SIGKILL. */
export class DevNode {
  readonly options: DevNodeOptions;
  /** Process state. `stopped` follows a call to `stop()`; `ended` is an unexpected exit. */
  state: "running" | "paused" | "stopped" | "ended" = "stopped";
  /** ID of the node's most recent process, or 0 if spawning failed. */
  pid = 0;
  /** Resolves once the process has exited and its log is read. */
  #exited = Promise.resolve();
  #isStopping = false;

  /** Starts the node. */
  constructor(options: DevNodeOptions) {
    this.options = options;
    this.start();
  }

  /** Resumes a paused node, or restarts an exited node from its data directory. */
  start(): void {
    const hasProcess = this.#signal("SIGCONT");
    this.state = "running";
    if (!hasProcess) this.#exited = this.#run();
  }

  /** Suspends the process with SIGSTOP, so that it appears hung to its peers. */
  pause(): void {
    if (this.#signal("SIGSTOP")) this.state = "paused";
  }

  /** Sends SIGTERM, and SIGKILL after a timeout. Waits for the process to exit. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    this.#signal("SIGTERM");
    // A suspended process cannot handle SIGTERM until it is resumed.
    this.#signal("SIGCONT");
    const timer = setTimeout(() => this.#signal("SIGKILL"), STOP_TIMEOUT_MS);
    await this.#exited;
    clearTimeout(timer);
  }

  /**
   * Sends a signal, and returns whether there is a process. Avoids `child.kill()`, after which Deno
   * misreports the exit status.
   */
  #signal(name: "SIGTERM" | "SIGKILL" | "SIGSTOP" | "SIGCONT"): boolean {
    if (this.state === "stopped" || this.state === "ended") return false;
    try {
      if (this.pid !== 0) process.kill(this.pid, name);
    } catch {
      // The process has just exited, or the platform lacks the signal.
    }
    return true;
  }

  async #run(): Promise<void> {
    const { client, peers, data, control, log, onEnd } = this.options;
    const permissions = { net: [client, ...peers], directories: [data], env: [CONTROL_VARIABLE] };
    const [program, args] = selfCommand(startArguments(this.options), permissions);
    const child = spawn(program, args, {
      env: {
        // Settings meant for another server would conflict with the flags.
        ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^ETCD_/.test(name))),
        // NODE_NO_WARNINGS keeps Node's notice about experimental SQLite off the `dev` screen.
        ...(control !== undefined && { [CONTROL_VARIABLE]: control, NODE_NO_WARNINGS: "1" }),
      },
    });
    this.pid = child.pid ?? 0;
    this.#isStopping = false;
    // The child's stdin is never written to; it only closes to signal that the parent has exited.
    child.stdin?.on("error", () => {});
    for (const input of [child.stdout, child.stderr]) {
      if (input) createInterface({ input }).on("line", log);
    }
    const status = await once(child, "close").then(
      ([code, signal]) => signal === null ? `exit code ${code}` : `signal ${signal}`,
      (error) => `failed to spawn: ${error.message}`,
    );
    this.state = this.#isStopping ? "stopped" : "ended";
    if (this.#isStopping) return;
    log(`exited: ${status}`);
    onEnd?.();
  }
}

function startArguments(options: DevNodeOptions): string[] {
  const { id, data, client, peers } = options;
  return [
    "start",
    `--name=node-${id}`,
    `--data-dir=${data}`,
    `--listen-peer-urls=http://${peers[id - 1]}`,
    `--listen-client-urls=http://${client}`,
    `--initial-cluster=${peers.map((peer, at) => `node-${at + 1}=http://${peer}`)}`,
    "--stop-with-stdin",
    ...(options.control === undefined ? [] : ["--ui"]),
    ...options.extraArguments,
  ];
}
