/**
 * Runs `flaredb start` as a child process and captures its log.
 *
 * @module
 */

import { type ChildProcess, spawn } from "node:child_process";
import process from "node:process";
import { createInterface } from "node:readline";
import { formatAddress } from "../common/addresses.ts";
import type { Address } from "../common/addresses.ts";
import { CONTROL_VARIABLE, selfCommand } from "../common/self_command.ts";

/** Configuration of a node run as a child process. */
export interface ChildNodeOptions {
  readonly id: number;
  /** Data directory. */
  readonly data: string;
  readonly peer: Address;
  readonly client: Address;
  /** Peer addresses of all members, including this node, ascending by node ID. */
  readonly peers: readonly Address[];
  /** URL of the `flaredb dev` control server. If set, the node serves the dashboard. */
  readonly control?: string;
  /** Additional arguments for `flaredb start`. */
  readonly extraArguments: readonly string[];
}

/** Node in a child process. It shuts down when the parent exits, even after SIGKILL. */
export class ChildNode {
  /**
   * Resolves with a description of the exit status once the process has exited and its log is read.
   */
  readonly ended: Promise<string>;
  readonly #child: ChildProcess;
  #running = true;

  /** Spawns the process and passes each line of its stdout and stderr to `log`. */
  constructor(options: ChildNodeOptions, log: (line: string) => void) {
    const { control } = options;
    const [program, args] = selfCommand(startArguments(options), {
      net: [formatAddress(options.client), ...options.peers.map(formatAddress)],
      directories: [options.data],
      env: [CONTROL_VARIABLE],
    });
    this.#child = spawn(program, args, {
      stdio: ["pipe", "pipe", "pipe"],
      env: {
        // Settings meant for another server would conflict with the flags.
        ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^ETCD_/.test(name))),
        // NODE_NO_WARNINGS keeps Node's notice about experimental SQLite off the `dev` screen.
        ...(control !== undefined && { [CONTROL_VARIABLE]: control, NODE_NO_WARNINGS: "1" }),
      },
    });
    // The child's stdin is never written to; it only closes to signal that the parent has exited.
    this.#child.stdin?.on("error", () => {});
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      if (stream) createInterface({ input: stream }).on("line", log);
    }
    this.ended = new Promise((resolve) => {
      this.#child.once("error", (error) => {
        this.#running = false;
        resolve(`failed to spawn: ${error.message}`);
      });
      this.#child.once("close", (code, signal) => {
        this.#running = false;
        resolve(signal === null ? `exit code ${code}` : `signal ${signal}`);
      });
    });
  }

  /** Process ID, or 0 if spawning failed. */
  get pid(): number {
    return this.#child.pid ?? 0;
  }

  get isRunning(): boolean {
    return this.#running;
  }

  /** Sends SIGTERM, then SIGKILL if the process is still running after `timeoutMs`. */
  async stop(timeoutMs: number): Promise<void> {
    if (!this.#running) return;
    this.signal("SIGTERM");
    const timer = setTimeout(() => this.signal("SIGKILL"), timeoutMs);
    await this.ended;
    clearTimeout(timer);
  }

  /** Sends a signal. Avoids `child.kill()`, after which Deno misreports the exit status. */
  signal(name: "SIGTERM" | "SIGKILL" | "SIGSTOP" | "SIGCONT"): void {
    if (!this.#running || this.pid === 0) return;
    try {
      process.kill(this.pid, name);
    } catch {
      // The process has just exited.
    }
  }
}

function startArguments(options: ChildNodeOptions): string[] {
  const named = {
    name: `node-${options.id}`,
    "data-dir": options.data,
    "listen-peer-urls": `http://${formatAddress(options.peer)}`,
    "listen-client-urls": `http://${formatAddress(options.client)}`,
    "initial-cluster": options.peers
      .map((peer, at) => `node-${at + 1}=http://${formatAddress(peer)}`).join(","),
  };
  return [
    "start",
    ...Object.entries(named).flatMap(([name, value]) => [`--${name}`, String(value)]),
    "--stop-with-stdin",
    ...(options.control === undefined ? [] : ["--ui"]),
    ...options.extraArguments,
  ];
}
