import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { runCommandLine } from "../../../../src/server/cli/command_line.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";
import { FakeTerminal } from "../fake_terminal.ts";
import { helpOf } from "../help.ts";

/** Asserts that `flaredb start` fails with a usage error matching `pattern`. */
async function assertUsageError(pattern: RegExp, ...args: string[]): Promise<void> {
  const terminal = new FakeTerminal();
  const common = ["--tls-trust", "flaredb", "--data-dir", "/nowhere/at/all"];
  const code = await runCommandLine(["start", ...common, ...args], terminal);
  assert.equal(code, 2, terminal.errors);
  assert.match(terminal.errors, pattern);
}

const PEER_TLS = ["--peer-cert-file", "c", "--peer-key-file", "k", "--peer-trusted-ca-file", "a"];

test("non-loopback plaintext peer traffic requires an http:// URL", async () => {
  const peers = /peer traffic on a non-loopback address requires TLS.* http:..0\.0\.0\.0:1 on a/;
  await assertUsageError(peers, "--listen-peer-urls", "0.0.0.0:1");
  await assertUsageError(/--listen-peer-urls is \[::\]:1/, "--listen-peer-urls", "[::]:1");
});

test("non-loopback plaintext client traffic requires an http:// URL", async () => {
  const clients = /client traffic on a non-loopback address requires TLS/;
  const listen = ["--listen-client-urls", "10.0.0.1:2"];
  await assertUsageError(clients, ...listen);
  await assertUsageError(clients, ...listen, "--listen-peer-urls", "http://10.0.0.1:1");
  await assertUsageError(clients, ...listen, ...PEER_TLS);
});

test("every documented TLS start command is valid and requires client certificates", () =>
  withDirectory(async (directory) => {
    const texts = [
      ...[
        "docs/server/deployment.md",
        "docs/server/security.md",
        "docs/server/maintenance.md",
      ].map((path) => readFileSync(new URL(`../../../../${path}`, import.meta.url), "utf8")),
      (await helpOf("start")).replace(/^ +/gm, ""),
    ];
    const lines = texts.flatMap((text) =>
      text.replace(/\\\n\s*/g, "").match(/^flaredb start .*/gm) ?? []
    )
      .filter((line) => line.includes("--cert-file"));
    assert.ok(lines.length >= 3, "expected examples in the docs and the help");
    for (const line of lines) {
      const args = line.replace("…", "").split(/\s+/).slice(1);
      args.push("--data-dir", directory);
      const terminal = new FakeTerminal();
      // The flags are valid, so the command fails only on the missing certificate files.
      assert.equal(await runCommandLine(args, terminal), 1, `${line}: ${terminal.errors}`);
      assert.match(terminal.errors, /cannot read .*\.pem/);
      assert.match(line, /--client-cert-auth/);
    }
  }));

test("certificate, key and CA flags must be given together", async () => {
  await assertUsageError(/--peer-cert-file and --peer-key-file/, "--peer-cert-file", "c");
  await assertUsageError(/--peer-trusted-ca-file is required/, ...PEER_TLS.slice(0, 4));
  await assertUsageError(/--cert-file and --key-file/, "--key-file", "k");
  const client = ["--cert-file", "c", "--key-file", "k"];
  const both = /--client-cert-auth and --trusted-ca-file must be given together/;
  await assertUsageError(both, ...client, "--client-cert-auth");
  await assertUsageError(both, ...client, "--trusted-ca-file", "a");
});

test("client commands require --cert with --key, and readable files", async () => {
  const terminal = new FakeTerminal();
  assert.equal(await runCommandLine(["get", "a", "--cert", "/nowhere"], terminal), 2);
  assert.match(terminal.errors, /--cert and --key must be given together/);
  assert.equal(await runCommandLine(["get", "a", "--cacert", "/nowhere"], terminal), 1);
  assert.match(terminal.errors, /cannot read \/nowhere/);
});
