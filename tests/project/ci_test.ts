/** Tests the totals and the exit code of `.ci/run`, with shell scripts in place of its suites. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import process from "node:process";
import { PROJECT_ROOT } from "../../scripts/project_files.ts";
import { fullTest } from "../harness/tiers.ts";
import { type Outcome, type Sandbox, withSandbox } from "../process/support.ts";

const OPTIONS = { timeout: 120_000, skip: process.platform !== "linux" && "needs Linux" };

/** Reports one passing test in the format of every runner. */
const PASS = String.raw`printf 'ok | 1 passed | 0 failed\n# pass 1\n 1 pass\n'
  case "$*" in *build:npm*) echo 'ok: built' ;; esac`;

/** Runs `.ci/run` in a new repository. `branches` of a `case` match the arguments of npx and npm. */
function runCi(sandbox: Sandbox, seconds: number, args: string[], branches = ""): Promise<Outcome> {
  const [repository, programs] = ["repository", "bin"].map((it) => join(sandbox.directory, it));
  cpSync(join(PROJECT_ROOT, ".ci"), join(repository, ".ci"), { recursive: true });
  const author = ["-c", "user.name=tests", "-c", "user.email=tests@example.com"];
  for (const args of [["init", "-q"], ["add", "."], [...author, "commit", "-q", "-m", "one"]]) {
    execFileSync("git", args, { cwd: repository, stdio: "pipe" });
  }
  mkdirSync(programs);
  for (const name of ["npx", "npm", "etcdctl", "strace", "chromium", "wine", "minio", "apt-get"]) {
    const script = `#!/bin/sh\ncase "$*" in ${branches} esac\n${PASS}\n`;
    writeFileSync(join(programs, name), script, { mode: 0o755 });
  }
  const variables = [`PATH=${programs}${delimiter}${process.env.PATH}`, `CI_SECONDS=${seconds}`];
  return sandbox.runProgram("env", [...variables, "bash", join(repository, ".ci/run"), ...args]);
}

function resultOf({ code, stdout }: Outcome): [number | null, string | undefined] {
  return [code, stdout.trimEnd().split("\n").at(-1)];
}

fullTest(
  "a release check passes if every suite does",
  OPTIONS,
  () =>
    withSandbox(async (sandbox) => {
      const outcome = await runCi(sandbox, 2_000, ["--release"]);
      assert.deepEqual(resultOf(outcome), [0, "18 passed, 0 failed, 0 skipped"]);
      assert.match(outcome.stdout, /test --full --runtime node@24$/m);
      assert.match(outcome.stdout, /test --integration --runtime node@26$/m);
    }),
);

// The package suite expects to take 480 seconds.
fullTest(
  "a skipped suite is named, and does not fail an ordinary run",
  OPTIONS,
  () =>
    withSandbox(async (sandbox) => {
      const outcome = await runCi(sandbox, 479, []);
      assert.deepEqual(resultOf(outcome), [0, "9 passed, 0 failed, 1 skipped (suites: package)"]);
    }),
);

fullTest("a skipped suite fails a release check", OPTIONS, () =>
  withSandbox(async (sandbox) => {
    const outcome = await runCi(sandbox, 479, ["--release"]);
    assert.deepEqual(resultOf(outcome), [1, "17 passed, 1 failed, 1 skipped (suites: package)"]);
  }));

fullTest(
  "stale files, a failed dry run and an empty suite fail a release check",
  OPTIONS,
  () =>
    withSandbox(async (sandbox) => {
      const branches = `*generate) touch new_file ;; *"mutation check") exit 1 ;;
      *dist/flaredb*) exit 1 ;; *node@26) exit 0 ;;`;
      const outcome = await runCi(sandbox, 2_000, ["--release"], branches);
      assert.deepEqual(resultOf(outcome), [1, "14 passed, 4 failed, 0 skipped"]);
      const failed = outcome.stdout.match(/(?<=^== )\S+(?=: 0 passed, 1 failed)/gm);
      assert.deepEqual(failed, ["mutants", "generated", "npm-flaredb", "node26"]);
    }),
);
