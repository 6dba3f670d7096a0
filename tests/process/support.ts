/**
 * What the tests of real processes share: running `flaredb` on the runtime the test itself runs on,
 * waiting for conditions with a deadline, and leaving no process and no file behind.
 */
import { spawn } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import process from "node:process";
import { reservePorts } from "../harness/reserved_ports.ts";
import { selfCommand } from "../../src/cli/common/self_command.ts";
import { until, within } from "../harness/wait.ts";
import { killPid, TestProcess } from "../harness/process.ts";

/** Ports of `flaredb dev`: one for clients and one for the other nodes, of three nodes. */
const DEV_PORTS = 6;

/** How a process ended. */
export interface Outcome {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** One node, as `flaredb dev --json` names it. */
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

/** The processes and the folder of one test; everything is gone after `withSandbox`. */
export class Sandbox {
  readonly folder: string = mkdtempSync(join(tmpdir(), "flaredb-test-"));
  private readonly processes: TestProcess[] = [];
  private readonly pids = new Set<number>();

  /** Starts a program. Without an `input` its standard input stays open as long as this process. */
  spawn(program: string, args: readonly string[], input?: string): TestProcess {
    const started = new TestProcess(program, args, { input });
    this.processes.push(started);
    return started;
  }

  /** Starts `flaredb` with these arguments. */
  flaredb(args: readonly string[], input?: string): TestProcess {
    const [program, programArguments] = selfCommand(args);
    return this.spawn(program, programArguments, input);
  }

  /** Runs `flaredb` to its end. */
  async run(args: readonly string[], input = ""): Promise<Outcome> {
    return await outcomeOf(this.flaredb(args, input));
  }

  /** Runs another program to its end. */
  async runProgram(program: string, args: readonly string[]): Promise<Outcome> {
    return await outcomeOf(this.spawn(program, args, ""));
  }

  /** Starts three nodes on free ports and waits for a leader. @param port the first; 0 for any. */
  async dev(args: readonly string[] = [], port?: number): Promise<DevCluster> {
    port ??= (await reservePorts(DEV_PORTS))[0];
    const own = ["--json", "--port", String(port), "--tick-ms", "50"];
    const started = this.flaredb(["dev", ...own, ...args]);
    const line = await until("a line of JSON from flaredb dev", () => {
      if (!started.isRunning) throw new Error(`flaredb dev has ended: ${started.transcript()}`);
      return started.lines[0];
    }).catch((error) => {
      throw new Error(`${error.message}\n${started.transcript()}`);
    });
    const { nodes, leader } = JSON.parse(line) as { nodes: DevNode[]; leader: number };
    for (const node of nodes) this.pids.add(node.pid);
    return { process: started, nodes, leader };
  }

  /** Ends everything that was started, by force, and removes the folder. */
  async close(): Promise<void> {
    for (const one of this.processes) one.kill("SIGKILL");
    for (const pid of this.pids) if (isAlive(pid)) killPid(pid);
    await Promise.all(this.processes.map((one) => within(`the end of ${one.name}`, one.ended)));
    await until("the end of all nodes", () => [...this.pids].every((pid) => !isAlive(pid)));
    rmSync(this.folder, { recursive: true, force: true });
  }
}

async function outcomeOf(started: TestProcess): Promise<Outcome> {
  const code = await started.exitCode();
  return { code, stdout: started.standardOutput, stderr: started.standardError };
}

/** Runs a test in a sandbox and cleans up whatever happens. */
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
  const folders = (process.env.PATH ?? "").split(delimiter);
  return folders.some((folder) => folder !== "" && existsSync(join(folder, name)));
}
