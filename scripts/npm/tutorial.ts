/**
 * `deno task build:npm tutorial [DIRECTORY]`: follows the tutorial in one Bash session, with the
 * packed tarballs. Only its ports are replaced. Needs curl and the npm registry.
 *
 * A code block's language says what to do with it:
 *
 * - `js`: save it under the name in its first line.
 * - `diff`: apply each hunk to the file named after `@@`.
 * - `sh`: run it. Every command must succeed.
 * - `console`: run each `$` line, and compare its output with the lines below it.
 *
 * An HTML comment before a block can say `only on node`, `only on deno` or `repeat until it matches`.
 *
 * @module
 */

import assert from "node:assert/strict";
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join, resolve } from "node:path";
import process from "node:process";
import { reservePorts } from "../../tests/harness/reserved_ports.ts";
import { until } from "../../tests/harness/wait.ts";
import { subset, task } from "../options.ts";
import { PROJECT_ROOT, readSource } from "../project_files.ts";
import { pathOf, RUNTIMES } from "./runtimes.ts";

const PAGE = "docs/library/tutorial.md";
const RUN_ON: readonly ("node" | "deno")[] = ["node", "deno"];
const PORT = /\b(?:700|710|800)[123]\b/g;
const BLOCK = /^(?:<!-- (.+) -->\n\n)?```(\w*).*\n([^]*?)^```$/gm;
const REPEAT = "repeat until it matches";
const REPEAT_INTERVAL_MS = 250;

/** Deadline of one step. The longest, `npm install`, takes over a minute on an overloaded machine. */
const TIMEOUT_MS = 300_000;

/**
 * Follows the tutorial on Node and on Deno. Rejects at the first step that fails.
 *
 * @param tarballs Directory with the tarballs of both packages.
 */
export async function checkTutorial(tarballs: string, runtimes = RUN_ON): Promise<void> {
  for (const runtime of runtimes) {
    const startMs = performance.now();
    await follow(runtime, tarballs);
    const seconds = Math.round((performance.now() - startMs) / 1000);
    console.log(`ok: the tutorial runs as written on ${runtime} (${seconds} s)`);
  }
}

async function follow(runtime: "node" | "deno", tarballs: string): Promise<void> {
  const page = await withReservedPorts(readSource(PAGE));
  // The page fetches Deno itself, with whichever Node is installed.
  const paths = runtime === "node" ? [dirname(pathOf(RUNTIMES.node24))] : [];
  const directory = mkdtempSync(join(tmpdir(), "flaredb-tutorial-"));
  const project = join(directory, "notes");
  // Hide the progress meter, which curl prints only if its output is not a terminal.
  writeFileSync(join(directory, ".curlrc"), "no-progress-meter\nnoproxy = 127.0.0.1\n");
  const shell = new Shell(directory, {
    clone: tarballs,
    PATH: [...paths, process.env.PATH].join(delimiter),
    CURL_HOME: directory,
    NODE_COMPILE_CACHE: join(directory, "compile-cache"),
  });
  try {
    for (const [, comment, language, text] of page.matchAll(BLOCK)) {
      if (comment === `only on ${runtime === "node" ? "deno" : "node"}`) continue;
      if (language === "js") writeFileSync(join(project, /^\/\/ (\S+)\n/.exec(text)![1]), text);
      else if (language === "diff") applyDiff(project, text);
      else if (language === "sh") await runScript(shell, text);
      else if (language === "console") await runTranscript(shell, text, comment === REPEAT);
      else throw new Error(`cannot run a block of the language "${language}"`);
    }
  } catch (cause) {
    throw new Error(`${PAGE} fails on ${runtime}\n${serviceOutput(directory)}`, { cause });
  } finally {
    await shell.close();
    rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
  }
}

async function withReservedPorts(page: string): Promise<string> {
  const written = [...new Set(page.match(PORT))];
  const reserved = await reservePorts(written.length);
  return page.replaceAll(PORT, (port) => String(reserved[written.indexOf(port)]));
}

function applyDiff(project: string, diff: string): void {
  for (const hunk of diff.split(/^@@ /m).slice(1)) {
    const [name, ...lines] = hunk.trimEnd().split("\n");
    const without = (sign: string) =>
      lines.filter((line) => line[0] !== sign).map((line) => `${line.slice(1)}\n`).join("");
    const parts = readFileSync(join(project, name), "utf8").split(without("+"));
    assert.equal(parts.length, 2, `the hunk must match exactly once: ${hunk}`);
    writeFileSync(join(project, name), parts.join(without("-")));
  }
}

async function runScript(shell: Shell, script: string): Promise<void> {
  const { succeeded, output } = await shell.run(script);
  assert.ok(succeeded, `${script}failed:\n${output}`);
}

async function runTranscript(shell: Shell, transcript: string, repeats: boolean): Promise<void> {
  for (const step of transcript.split(/^\$ /m).slice(1)) {
    const [command, ...lines] = step.split("\n");
    const expected = lines.join("\n");
    let report = "";
    const passes = async () => {
      const { succeeded, output } = await shell.run(command);
      const outcome = succeeded ? "printed" : "failed";
      report = `${command}\n${outcome}:\n${output}\nexpected:\n${expected}`;
      return succeeded && matches(command, output, expected);
    };
    if (repeats) await until(() => report, passes, TIMEOUT_MS, REPEAT_INTERVAL_MS);
    else assert.ok(await passes(), report);
  }
}

/** Compares a command's output with the page's, in which `…` matches any text. */
function matches(command: string, output: string, expected: string): boolean {
  // The indexes, times and sizes of backups differ between runs, and so do the widths of columns.
  const varies = command.startsWith("flaredb snapshot ");
  const normalize = (text: string) =>
    (varies ? text.replaceAll(/\d[\d.]*/g, "0") : text).replaceAll(/ +/g, " ").trim();
  // A line of only `…` also matches no line at all.
  const parts = normalize(expected).split(/\n…$|…/m).map((part) =>
    part.replaceAll(/[^\w\s]/g, "\\$&")
  );
  return new RegExp(`^${parts.join("[^]*")}$`).test(normalize(output));
}

/** Returns the end of each member's output. */
function serviceOutput(directory: string): string {
  return readdirSync(directory, { recursive: true, encoding: "utf8" })
    .filter((name) => /^notes\/\w\.out$/.test(name))
    .map((name) => `${name}:\n${readFileSync(join(directory, name), "utf8").slice(-3000)}`)
    .join("\n");
}

/** A Bash session, whose variables, functions and background processes outlive each command. */
class Shell {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #closed: Promise<unknown>;
  #output = "";

  constructor(cwd: string, env: Record<string, string>) {
    this.#child = spawn("bash", [], {
      cwd,
      detached: true,
      env: { ...process.env, ...env, NO_COLOR: "1", npm_config_update_notifier: "false" },
    });
    this.#closed = new Promise((resolve) => this.#child.once("close", resolve));
    this.#child.stdout.setEncoding("utf8").on("data", (text) => this.#output += text);
    // Bash exits when its input ends, even if this process is killed. `kill 0` then ends the process
    // group that `detached` gave it, so no member is left running.
    this.#child.stdin.write("exec 2>&1; trap 'kill -s KILL 0' EXIT; trap 'failed=1' ERR\n");
  }

  /** Runs commands, and returns their standard output and standard error. */
  async run(commands: string): Promise<{ succeeded: boolean; output: string }> {
    this.#output = "";
    // Without `disown`, Bash would report a killed member in the output of some later command.
    this.#child.stdin.write(
      `failed=0; {\n${commands}\n} < /dev/null; echo "<exit $(($? + failed))>"; disown -a\n`,
    );
    const [, output, status] = await until(
      () => `${commands}\n${this.#output}`,
      () => {
        assert.ok(this.#isRunning, `Bash exited in:\n${commands}\n${this.#output}`);
        return /^([^]*)<exit (\d+)>\n/.exec(this.#output) ?? undefined;
      },
      TIMEOUT_MS,
      20,
    );
    return { succeeded: status === "0", output };
  }

  /** Kills the shell and the processes that it started. */
  async close(): Promise<void> {
    if (this.#isRunning) process.kill(-this.#child.pid!, "SIGKILL");
    await this.#closed;
  }

  get #isRunning(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }
}

if (import.meta.main) {
  const command = task("build:npm tutorial")
    .argument("[directory]", "directory with the tarballs from `npm pack`", PROJECT_ROOT)
    .option("--runtimes <list>", "comma-separated runtimes", subset(RUN_ON), RUN_ON)
    .parse();
  await checkTutorial(resolve(command.processedArgs[0]), command.opts().runtimes);
}
