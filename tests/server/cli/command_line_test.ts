/** CLI help, exit codes and usage errors. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { reservePorts } from "../../harness/reserved_ports.ts";
import { COMMANDS } from "../../../src/server/cli/command_line.ts";
import { EXIT_CODE } from "../../../src/server/cli/common/errors.ts";
import { runCommandLine } from "../../../src/server/cli/command_line.ts";
import { VERSION } from "../../../src/server/base/version.ts";
import { runtimeWarning } from "../../../src/base/runtime.ts";
import { runtimeTooOld } from "../../../src/server/cli/common/runtime.ts";
import { FakeTerminal } from "./fake_terminal.ts";
import { helpOf, subcommandsIn } from "./help.ts";

async function run(args: string[], input = ""): Promise<FakeTerminal & { code: number }> {
  const terminal = new FakeTerminal(input);
  const code = await runCommandLine(args, terminal);
  return Object.assign(terminal, { code });
}

test("--version prints the package version", async () => {
  const manifest = readFileSync(new URL("../../../package.json", import.meta.url), "utf8");
  assert.equal(VERSION, JSON.parse(manifest).version);
  const { code, output } = await run(["--version"]);
  assert.equal(code, EXIT_CODE.ok);
  assert.match(output, new RegExp(`^flaredb ${VERSION.replaceAll(".", "\\.")} \\(\\w+ [\\d.]+`));
});

test("every command has help that fits in 100 columns, except for examples", async () => {
  assert.deepEqual(subcommandsIn(await helpOf()), [...Object.keys(COMMANDS), "version"]);
  const paths: string[][] = [[]];
  for (const path of paths) {
    const help = await helpOf(...path);
    const { code, output } = await run(["help", ...path]);
    assert.deepEqual([code, output], [EXIT_CODE.ok, help]);
    assert.deepEqual(
      help.split("Examples:")[0].split("\n").filter((line) => line.length > 100),
      [],
    );
    paths.push(...subcommandsIn(help).map((name) => [...path, name]));
  }
  assert.ok(paths.some((path) => path.join(" ") === "member add"));
});

test("the help of a subcommand lists its own options and those of its group", async () => {
  const help = await helpOf("member", "add");
  assert.match(help, /^ {2}--learner [^]*^ {2}--endpoints /m);
  assert.doesNotMatch(help, /--serializable|--version/);
});

test("group options may precede the subcommand, and values may start with a dash", async () => {
  const [port] = await reservePorts(1);
  for (
    const line of [
      "member list",
      "put -- --help --version",
      "role grant-permission r read --prefix -- -k",
      "user add u --no-password --user root --password=--secret",
    ]
  ) {
    const [name, ...rest] = line.split(" ");
    const { code, errors } = await run([
      name,
      "--endpoints",
      `127.0.0.1:${port}`,
      "--timeout-ms",
      "200",
      ...rest,
    ]);
    assert.equal(code, EXIT_CODE.unavailable, errors);
    assert.ok(errors.includes(`127.0.0.1:${port}`), errors);
  }
});

test("load --format overrides the detected format", async () => {
  const { code, errors } = await run(["load", "-", "--format", "jsonl"], "a\t1\n");
  assert.equal(code, EXIT_CODE.failed);
  assert.match(errors, /line 1 .*JSON/);
});

test("a usage error exits with 2 and writes only to stderr", async () => {
  const cases: [string[], RegExp][] = [
    [[], /^Usage: flaredb/],
    [["fly"], /unknown command 'fly'/],
    [["put"], /missing required argument 'key'/],
    [["put", "a", "b", "c"], /too many arguments/],
    [["put", "", "b"], /'key'.*non-empty/],
    [["dev", "now"], /too many arguments for 'dev'/],
    [["get"], /missing key/],
    [["get", "a", "--limit", "-1"], /limit/],
    [
      ["get", "a", "--limit", "many"],
      /--limit .*'many' is invalid\. Expected an integer from 0 to \d+/,
    ],
    [["get", "a", "--rev", "9007199254740993"], /--rev .* an integer/],
    [
      ["get", "a", "--keys-only", "--print-value-only"],
      /--keys-only' cannot be used with option '--print-value-only/,
    ],
    [["get", "a", "--colour"], /unknown option '--colour'/],
    [["get", "a", "--endpoints"], /--endpoints/],
    [
      ["get", "a", "--endpoints", "--json"],
      /'--endpoints <list>' argument missing.*\nRun 'flaredb get --help'/,
    ],
    [["get", "a", "--endpoints", "nowhere"], /--endpoints must be HOST:PORT.*"nowhere"/],
    [["get", "a", "--limit", "1", "--limit", "2"], /--limit <n>' cannot be repeated/],
    [["load", "a", "--format", "csv"], /--format .* tsv, jsonl/],
    [["load", "a", "--in-flight", "0"], /--in-flight .* an integer from 1/],
    [["dev", "--log-level", "loud"], /--log-level .* debug, info, warn, error/],
    [["start", "--id", "1"], /unknown option '--id'/],
    [["start", "--data", "d"], /unknown option '--data'/],
    [["start", "--data-dir", ""], /--data-dir .* non-empty/],
    [["start", "--data-dir", "--ui"], /'--data-dir <dir>' argument missing/],
    [["start", "--log-format", "xml"], /--log-format .* text, json/],
    [["put", "a", "--version"], /unknown option '--version'/],
    [["snapshot", "restore", "f", "--name", "a", "--name", "b"], /cannot be repeated/],
    [["member", "--json", "list", "--json"], /cannot be repeated/],
  ];
  for (const [args, message] of cases) {
    const { code, output, errors } = await run(args);
    assert.equal(code, EXIT_CODE.usage, args.join(" "));
    assert.match(errors, message, args.join(" "));
    assert.equal(output, "", args.join(" "));
  }
});

test("an unreachable endpoint results in exit code 3 and a hint", async () => {
  const [port] = await reservePorts(1);
  const options = ["--endpoints", `127.0.0.1:${port}`, "--timeout-ms", "1000"];
  for (const args of [["get", "a"], ["put", "a", "b"], ["del", "a"]]) {
    const { code, errors } = await run([...args, ...options]);
    assert.equal(code, EXIT_CODE.unavailable, errors);
    assert.match(
      errors,
      new RegExp(
        `cannot connect to 127\\.0\\.0\\.1:${port}: connection refused. Is a node running`,
      ),
    );
    assert.doesNotMatch(errors, /may have taken effect/);
  }
  const status = await run(["status", ...options]);
  assert.equal(status.code, EXIT_CODE.unavailable);
  assert.match(status.output, /status unavailable/);
});

test("load aborts and reports the failed record when no endpoint is reachable", async () => {
  const [port] = await reservePorts(1);
  const options = ["--endpoints", `127.0.0.1:${port}`, "--stall-timeout-ms", "200", "--json"];
  const { code, errors } = await run(["load", "-", ...options], "a\t1\n");
  assert.equal(code, EXIT_CODE.failed);
  assert.match(errors, /line 1 failed: cannot connect/);
  assert.match(errors, /0 keys acknowledged .* 1 failed/);
  assert.match(errors, /stopped before the end of the input: no write was acknowledged for/);
});

test("load reports a missing input file", async () => {
  const { code, errors } = await run(["load", "/nowhere/words.tsv"]);
  assert.equal(code, EXIT_CODE.failed);
  assert.match(errors, /cannot open \/nowhere\/words\.tsv/);
});

test("runtimeWarning() warns only about the affected Deno releases", () => {
  for (const name of ["Deno 2.9.4", "Deno 2.9.5", "Deno 2.9.6"]) {
    assert.match(runtimeWarning(name) ?? "", /denoland\/deno#36788/);
  }
  for (const name of ["Deno 2.9.3", "Deno 2.9.7", "Node 24.1.0", "Bun 1.4.5", "Deno 2.10.4"]) {
    assert.equal(runtimeWarning(name), undefined);
  }
});

test("runtimeTooOld() suggests an upgrade when node:sqlite is missing", () => {
  const error = Object.assign(new Error("No such built-in module: node:sqlite"), {
    code: "ERR_UNKNOWN_BUILTIN_MODULE",
  });
  assert.match(
    runtimeTooOld(error, "Node 20.20.2") ?? "",
    /requires Node 22.* found Node 20\.20\.2/,
  );
  assert.equal(runtimeTooOld(new Error("another")), undefined);
});
