/**
 * Runs the engine's thread in a child process. `node:sqlite` cannot interrupt a statement, and a
 * thread cannot be terminated inside one, so only a process can be stopped or limited in memory.
 *
 * @module
 */

import { spawn } from "node:child_process";
import { EventEmitter } from "node:events";
import { basename, parse } from "node:path";
import process from "node:process";

const MEMORY_MIB_MAX = 512;

/**
 * Relays lines of JSON to and from a thread, whose source is the first line. The end of the input
 * means that the member has died. `process.exit` would wait for the running statement.
 */
const RELAY = `
import { Worker } from "node:worker_threads";
import process from "node:process";
const kill = () => process.kill(process.pid, "SIGKILL");
const send = (reply, then) => process.stdout.write(JSON.stringify(reply) + "\\n", then);
let worker, input = "";
process.stdout.on("error", kill);
process.stdin.setEncoding("utf8").on("end", kill).on("error", kill).on("data", (text) => {
  const lines = (input + text).split("\\n");
  input = lines.pop();
  for (const message of lines.map((line) => JSON.parse(line))) {
    if (worker) worker.postMessage(message);
    else {
      worker = new Worker(new URL("data:text/javascript," + encodeURIComponent(message)), { execArgv: [] })
        .on("message", (reply) => send(reply))
        .on("error", (error) => send({ fatal: String(error) }, kill));
    }
  }
});
setInterval(() => {
  if (process.memoryUsage().rss < ${MEMORY_MIB_MAX} * 2 ** 20) return;
  send({ fatal: "it needs more than ${MEMORY_MIB_MAX} MiB of memory" }, kill);
}, 20);`;

interface DenoGlobal {
  readonly Deno?: { permissions: { querySync(permission: object): { state: string } } };
}

/** Returns whether this process can start another one of its runtime. */
export function canStartQueryProcess(): boolean {
  const { Deno: deno } = globalThis as DenoGlobal;
  const isDenied = (name: string) =>
    deno && deno.permissions.querySync({ name }).state !== "granted";
  if (isDenied("run") || isDenied("env")) return false;
  if (deno === undefined && process.permission?.has("child") === false) return false;
  // A compiled executable would start the application again.
  return /^(node|nodejs|deno|bun)[-\d.]*(\.exe)?$/.test(basename(process.execPath));
}

/** The subset of `Worker` that a pool uses, for messages that JSON can represent. */
export class QueryProcess extends EventEmitter {
  readonly #child = spawn(process.execPath, [...evalFlags(), RELAY], {
    // The application's directory and options could configure preloads.
    cwd: parse(process.execPath).root,
    env: { ...process.env, NODE_OPTIONS: "", BUN_OPTIONS: "" },
    stdio: ["pipe", "pipe", "ignore"],
    windowsHide: true,
  });
  #stopReason: string | undefined;

  /** @param script Source of the thread, as an ES module. */
  constructor(script: string) {
    super();
    this.#child.on("error", (error) => this.emit("error", error));
    this.#child.on("close", (code, signal) => {
      this.emit("error", this.#stopReason ?? `its process ended with ${signal ?? code}`);
    });
    // The end of the process reports a broken pipe.
    this.#child.stdin.on("error", () => {});
    let partial = "";
    this.#child.stdout.setEncoding("utf8").on("data", (text: string) => {
      const lines = text.split("\n");
      lines[0] = partial + lines[0];
      partial = lines.pop()!;
      for (const line of lines) this.#receive(line);
    });
    this.postMessage(script);
  }

  postMessage(message: unknown): void {
    this.#child.stdin.write(`${JSON.stringify(message)}\n`);
  }

  /** Kills the process. Emits `error` with the reason once it has released its locks. */
  terminate(reason = "it was idle"): void {
    this.#stopReason ??= reason;
    this.#child.kill("SIGKILL");
  }

  ref(): void {
    for (const handle of this.#handles) handle.ref?.();
  }

  unref(): void {
    for (const handle of this.#handles) handle.unref?.();
  }

  get #handles() {
    const child = this.#child;
    return [child, child.stdin, child.stdout] as { ref?(): void; unref?(): void }[];
  }

  #receive(line: string): void {
    // A late reply would return a dying process to the pool.
    if (this.#stopReason !== undefined) return;
    try {
      const reply = JSON.parse(line);
      if ("fatal" in reply) this.terminate(reply.fatal);
      else this.emit("message", reply);
    } catch {
      this.terminate("its process wrote unexpected output");
    }
  }
}

function evalFlags(): string[] {
  if (process.versions.deno !== undefined) return ["eval", "--no-config"];
  return process.versions.bun !== undefined ? ["-e"] : ["--input-type=module", "-e"];
}
