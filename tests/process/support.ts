/**
 * A sandbox for process tests. It runs `flaredb` on the current runtime and cleans up all processes
 * and files.
 */
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import process from "node:process";
import { reservePorts } from "../harness/reserved_ports.ts";
import { selfCommand } from "../../src/server/cli/common/self_command.ts";
import { until } from "../harness/wait.ts";
import { killPid, TestProcess } from "../harness/process.ts";

/** Ports used by `flaredb dev`: a client port and a peer port for each of three nodes. */
const DEV_PORTS = 6;

/** Flags of `flaredb dev` for tests that rely on its first leader: an election timeout of 2 s. */
export const STABLE_LEADER: readonly string[] = ["--heartbeat-interval", "200"];

/** Exit code and output of a process. */
export interface Outcome {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** A node in the output of `flaredb dev --json`. */
export interface DevNode {
  readonly id: number;
  readonly pid: number;
  readonly client: string;
  readonly peer: string;
  readonly data: string;
}

/** A running `flaredb dev`. */
export interface DevCluster {
  readonly process: TestProcess;
  readonly nodes: readonly DevNode[];
  readonly leader: number;
}

/** Owns the processes and the temporary directory of one test. */
export class Sandbox {
  readonly directory: string = mkdtempSync(join(tmpdir(), "flaredb-test-"));
  readonly #processes: TestProcess[] = [];
  readonly #pids = new Set<number>();

  /** Starts a program. Without `input`, its stdin stays open. */
  spawn(program: string, args: readonly string[], input?: string): TestProcess {
    const started = new TestProcess(program, args, { input });
    this.#processes.push(started);
    return started;
  }

  /** Starts `flaredb` with these arguments. */
  flaredb(args: readonly string[], input?: string): TestProcess {
    const [program, programArguments] = selfCommand(args);
    return this.spawn(program, programArguments, input);
  }

  /** Runs `flaredb` to completion. */
  async run(args: readonly string[], input = ""): Promise<Outcome> {
    return await outcomeOf(this.flaredb(args, input));
  }

  /** Runs a program to completion. */
  async runProgram(program: string, args: readonly string[]): Promise<Outcome> {
    return await outcomeOf(this.spawn(program, args, ""));
  }

  /**
   * Starts `flaredb dev` and waits for a leader.
   *
   * @param port First port, or 0 for ephemeral ports. By default, ports are reserved.
   */
  async dev(args: readonly string[] = [], port?: number): Promise<DevCluster> {
    port ??= (await reservePorts(DEV_PORTS))[0];
    const timing = args.includes("--heartbeat-interval") ? [] : ["--heartbeat-interval", "50"];
    const own = ["--json", "--port", String(port), ...timing];
    const started = this.flaredb(["dev", ...own, ...args]);
    const line = await until("a line of JSON from flaredb dev", () => {
      if (!started.isRunning) throw new Error(`flaredb dev exited early: ${started.transcript()}`);
      return started.lines[0];
    }).catch((error) => {
      throw new Error(`${error.message}\n${started.transcript()}`);
    });
    const { nodes, leader } = JSON.parse(line) as { nodes: DevNode[]; leader: number };
    for (const node of nodes) this.#pids.add(node.pid);
    return { process: started, nodes, leader };
  }

  /** Kills all started processes and deletes the directory. */
  async close(): Promise<void> {
    for (const child of this.#processes) child.kill("SIGKILL");
    for (const pid of this.#pids) if (isAlive(pid)) killPid(pid);
    await Promise.all(this.#processes.map((child) => child.exitCode()));
    await until("all nodes to exit", () => [...this.#pids].every((pid) => !isAlive(pid)));
    rmSync(this.directory, { recursive: true, force: true });
  }
}

async function outcomeOf(started: TestProcess): Promise<Outcome> {
  const code = await started.exitCode();
  return { code, stdout: started.standardOutput, stderr: started.standardError };
}

/** Runs a test in a sandbox and cleans up, even on failure. */
export async function withSandbox(body: (sandbox: Sandbox) => Promise<void>): Promise<void> {
  const sandbox = new Sandbox();
  try {
    await body(sandbox);
  } finally {
    await sandbox.close();
  }
}

/** Whether a process exists. */
export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}

/** Whether a program can be found on the PATH. */
export function hasProgram(name: string): boolean {
  const directories = (process.env.PATH ?? "").split(delimiter);
  return directories.some((directory) => directory !== "" && existsSync(join(directory, name)));
}
