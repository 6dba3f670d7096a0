import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { runCommandLine } from "../../../src/cli/command_line.ts";
import { withDirectory } from "../../tls/support.ts";
import { FakeTerminal } from "../fake_terminal.ts";
import { helpOf } from "../help.ts";

/** Asserts that `flaredb start` fails with a usage error matching `pattern`. */
async function assertUsageError(pattern: RegExp, ...args: string[]): Promise<void> {
  const terminal = new FakeTerminal();
  const common = ["--id", "1", "--cluster-id", "test", "--data", "/nowhere/at/all"];
  const code = await runCommandLine(["start", ...common, ...args], terminal);
  assert.equal(code, 2, terminal.errors);
  assert.match(terminal.errors, pattern);
}

const LOCAL = "1=127.0.0.1:1/127.0.0.1:2";
const REMOTE = "1=127.0.0.1:1/127.0.0.1:2,2=10.0.0.2:1";
const PEER_TLS = ["--peer-cert-file", "c", "--peer-key-file", "k", "--peer-trusted-ca-file", "a"];

test("non-loopback plaintext peer traffic requires --insecure-peer", async () => {
  const peers = /peer traffic on a non-loopback address requires TLS/;
  await assertUsageError(peers, "--members", REMOTE);
  await assertUsageError(
    /--peer-listen is 0\.0\.0\.0:1/,
    "--members",
    LOCAL,
    "--peer-listen",
    "0.0.0.0:1",
  );
  await assertUsageError(
    /--peer-listen is \[::\]:1/,
    "--members",
    LOCAL,
    "--peer-listen",
    "[::]:1",
  );
  await assertUsageError(
    /--insecure-peer on a trusted network/,
    "--members",
    REMOTE,
    "--insecure-client",
  );
});

test("non-loopback plaintext client traffic requires --insecure-client", async () => {
  const clients = /client traffic on a non-loopback address requires TLS/;
  const listen = ["--client-listen", "10.0.0.1:2"];
  await assertUsageError(clients, "--members", LOCAL, ...listen);
  await assertUsageError(clients, "--members", LOCAL, ...listen, "--insecure-peer");
  await assertUsageError(clients, "--members", LOCAL, ...listen, ...PEER_TLS);
});

test("non-loopback TLS without client certificates requires --open-client", async () => {
  const tls = ["--cert-file", "c", "--key-file", "k"];
  const open = /non-loopback address requires client certificates/;
  await assertUsageError(open, "--members", LOCAL, "--client-listen", "10.0.0.1:2", ...tls);
  await assertUsageError(/--open-client requires --cert-file/, "--members", LOCAL, "--open-client");
  const closed = [...tls, "--trusted-ca-file", "a", "--client-cert-auth"];
  const both = /--open-client' cannot be used with option '--client-cert-auth/;
  await assertUsageError(both, "--members", LOCAL, ...closed, "--open-client");
});

test("every documented TLS start command is valid and requires client certificates", () =>
  withDirectory(async (directory) => {
    const texts = [
      ...[
        "docs/operations/deployment.md",
        "docs/operations/security.md",
        "docs/operations/maintenance.md",
      ].map((path) => readFileSync(new URL(`../../../${path}`, import.meta.url), "utf8")),
      (await helpOf("start")).replace(/^ +/gm, ""),
    ];
    const lines = texts.flatMap((text) =>
      text.replace(/\\\n\s*/g, "").match(/^flaredb start .*/gm) ?? []
    )
      .filter((line) => line.includes("--cert-file"));
    assert.ok(lines.length >= 3, "expected examples in the docs and the help");
    for (const line of lines) {
      const args = line.replace("…", `--data d --members ${REMOTE}`).split(/\s+/).slice(1);
      args[args.indexOf("--data") + 1] = directory;
      const terminal = new FakeTerminal();
      // The flags are valid, so the command fails only on the missing certificate files.
      assert.equal(await runCommandLine(args, terminal), 1, `${line}: ${terminal.errors}`);
      assert.match(terminal.errors, /Cannot read .*\.pem/);
      assert.match(line, /--client-cert-auth/);
    }
  }));

test("TLS and plaintext flags are mutually exclusive", async () => {
  const peers = /--insecure-peer' cannot be used with option '--peer-cert-file/;
  await assertUsageError(peers, "--members", REMOTE, ...PEER_TLS, "--insecure-peer");
  const clientTls = ["--cert-file", "c", "--key-file", "k"];
  const clients = /--insecure-client' cannot be used with option '--cert-file/;
  await assertUsageError(clients, "--members", LOCAL, ...clientTls, "--insecure-client");
});

test("certificate, key and CA flags must be given together", async () => {
  const local = ["--members", LOCAL];
  await assertUsageError(/--peer-cert-file and --peer-key-file/, ...local, "--peer-cert-file", "c");
  await assertUsageError(/--peer-trusted-ca-file is required/, ...local, ...PEER_TLS.slice(0, 4));
  await assertUsageError(/--cert-file and --key-file/, ...local, "--key-file", "k");
  const client = ["--cert-file", "c", "--key-file", "k"];
  const both = /--client-cert-auth and --trusted-ca-file must be given together/;
  await assertUsageError(both, ...local, ...client, "--client-cert-auth");
  await assertUsageError(both, ...local, ...client, "--trusted-ca-file", "a");
});

test("client commands require --cert with --key, and readable files", async () => {
  const terminal = new FakeTerminal();
  assert.equal(await runCommandLine(["get", "a", "--cert", "/nowhere"], terminal), 2);
  assert.match(terminal.errors, /--cert and --key must be given together/);
  assert.equal(await runCommandLine(["get", "a", "--cacert", "/nowhere"], terminal), 1);
  assert.match(terminal.errors, /Cannot read \/nowhere/);
});
