/**
 * Dispatches `deno task TASK [SUBCOMMAND] [ARGUMENTS...]` to the program that implements it.
 *
 * @module
 */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { constants } from "node:os";
import process from "node:process";

/** Arguments of one `deno` invocation. */
type Step = readonly string[];

interface Task {
  /** Steps by subcommand. The user's arguments are appended to the first step. */
  readonly subcommands: Readonly<Record<string, readonly Step[]>>;
  /** Program that receives the arguments if they name no subcommand. */
  readonly main?: Step;
  /** Subcommands to run if there are no arguments. */
  readonly defaults?: readonly string[];
}

const DOC_PAGES = readdirSync(new URL("../docs", import.meta.url), { recursive: true })
  .map((path) => `docs/${path}`).filter((path) => path.endsWith(".md"));

const run = (...args: string[]): Step => ["run", "-A", ...args];

/** The tasks of `deno.json` that have subcommands. */
export const TASKS: Readonly<Record<string, Task>> = {
  test: { main: run("scripts/test.ts"), subcommands: { coverage: [run("scripts/coverage.ts")] } },
  check: {
    defaults: [
      "words",
      "messages",
      "types",
      "docs",
      "exports",
      "purity",
      "imports",
      "versions",
      "audit",
    ],
    subcommands: {
      audit: [run("scripts/check/audit.ts")],
      versions: [run("scripts/check/versions.ts")],
      words: [run("scripts/check/words.ts")],
      messages: [run("scripts/check/messages.ts")],
      types: [["check", "--quiet", "."]],
      docs: [
        run("scripts/check/docs.ts"),
        ["check", "--doc-only", "README.md", ...DOC_PAGES],
        ["test", "-A", "--doc", "--permit-no-files", "mod.ts", "src/"],
      ],
      exports: [run("scripts/check/exports.ts")],
      purity: [run("scripts/check/purity.ts")],
      imports: [run(
        "node_modules/dependency-cruiser/bin/dependency-cruiser.mjs",
        ...["--output-type", "err-long", "mod.ts", "src", "scripts", "tests/harness"],
      )],
    },
  },
  generate: {
    defaults: ["proto", "error-codes", "settings", "dashboard", "workers", "exports"],
    subcommands: {
      proto: [run("scripts/generate/proto.ts")],
      "error-codes": [
        run("scripts/generate/error_codes.ts"),
        ["fmt", "--quiet", "docs/reference/error-codes.md"],
      ],
      settings: [
        run("scripts/generate/settings.ts"),
        ["fmt", "--quiet", "docs/server/configuration.md"],
      ],
      dashboard: [run("scripts/generate/dashboard.ts")],
      workers: [run("scripts/generate/workers.ts")],
      exports: [run("scripts/generate/exports.ts")],
      screenshots: [run("scripts/generate/screenshots.ts")],
    },
  },
  "build:npm": {
    main: run("scripts/npm/main.ts", "--check"),
    subcommands: {
      size: [run("scripts/npm/size.ts")],
      tutorial: [run("scripts/npm/tutorial.ts")],
      images: [run("scripts/images/main.ts")],
    },
  },
  bench: {
    subcommands: {
      library: [run("scripts/bench/library/main.ts")],
      sql: [run("scripts/bench/sql/main.ts")],
      files: [run("scripts/bench/files/main.ts")],
      cluster: [run("scripts/bench/cluster/main.ts")],
      failover: [run("scripts/bench/failover/main.ts")],
      loads: [run("scripts/bench/loads/main.ts")],
      regions: [run("scripts/bench/regions/main.ts")],
    },
  },
  sim: {
    main: run("tests/harness/sim/cli.ts"),
    subcommands: { fuzz: [run("tests/harness/sim/fuzz/main.ts")] },
  },
  sweep: {
    subcommands: {
      crash: [run("tests/harness/sweeps/crash_sweep.ts")],
      install: [run("tests/harness/sweeps/install_sweep.ts")],
      disk: [run("tests/harness/sweeps/disk_sweep.ts")],
      corruption: [run("tests/harness/sweeps/corruption_sweep.ts")],
      fault: [run("tests/harness/sweeps/fault_sweep.ts")],
    },
  },
  torture: {
    main: run("tests/harness/torture/cli.ts"),
    subcommands: {
      endurance: [run("tests/harness/torture/endurance/main.ts")],
      "large-snapshot": [run("tests/harness/torture/large_snapshot/main.ts")],
    },
  },
  compat: {
    subcommands: {
      conformance: [run("tests/harness/compat/conformance/cli.ts")],
      etcd: [run("tests/harness/compat/etcd/main.ts")],
      etcdctl: [run("tests/harness/compat/etcdctl/main.ts")],
      clients: [run("tests/harness/compat/clients/main.ts")],
      kubernetes: [run("tests/harness/compat/kubernetes/main.ts")],
      snapshots: [run("tests/harness/compat/snapshots/main.ts")],
      "raft-rs": [["test", "-A", "--no-check", "tests/harness/compat/raft_rs/scenarios.ts"]],
      windows: [run("tests/harness/compat/windows/main.ts")],
    },
  },
};

/** Returns the steps for a command line, or `undefined` if it selects none. */
export function stepsOf(
  { subcommands, main, defaults }: Task,
  args: readonly string[],
): Step[] | undefined {
  if (Object.hasOwn(subcommands, args[0])) {
    const [first, ...rest] = subcommands[args[0]];
    return [[...first, ...args.slice(1)], ...rest];
  }
  if (main !== undefined) return [[...main, ...args]];
  return args.length === 0 ? defaults?.flatMap((name) => subcommands[name]) : undefined;
}

async function runStep(step: Step): Promise<number> {
  const child = spawn(process.execPath, step, { stdio: "inherit" });
  const forward = () => void process.kill(child.pid!, "SIGTERM");
  process.on("SIGTERM", forward);
  const [code, signal] = await once(child, "exit");
  process.off("SIGTERM", forward);
  return code ?? 128 + constants.signals[signal as keyof typeof constants.signals];
}

async function main([name, ...args]: readonly string[]): Promise<number> {
  const steps = stepsOf(TASKS[name], args);
  const usage = `Usage: deno task ${name} <${Object.keys(TASKS[name].subcommands).join("|")}>`;
  if (args[0] === "--help" || args[0] === "-h") {
    console.log(usage);
  } else if (steps === undefined) {
    const problem = args.length === 0 ? "missing subcommand" : `unknown subcommand "${args[0]}"`;
    console.error(`error: ${problem}\n\n${usage}`);
    return 2;
  }
  for (const step of steps ?? []) {
    const code = await runStep(step);
    if (code !== 0) return code;
  }
  return 0;
}

if (import.meta.main) process.exitCode = await main(process.argv.slice(2));
