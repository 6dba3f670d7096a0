import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { runCommandLine } from "../../../src/cli/command_line.ts";
import { withDirectory } from "../../tls/support.ts";
import { FakeTerminal } from "../fake_terminal.ts";
import { helpOf } from "../help.ts";

/** Runs `flaredb start`, which must refuse the command line before anything else happens. */
async function refused(pattern: RegExp, ...args: string[]): Promise<void> {
  const terminal = new FakeTerminal();
  const common = ["--id", "1", "--cluster-id", "test", "--data", "/nowhere/at/all"];
  const code = await runCommandLine(["start", ...common, ...args], terminal);
  assert.equal(code, 2, terminal.errors);
  assert.match(terminal.errors, pattern);
}

const LOCAL = "1=127.0.0.1:1/127.0.0.1:2";
const REMOTE = "1=127.0.0.1:1/127.0.0.1:2,2=10.0.0.2:1";
const PEER_TLS = ["--peer-cert-file", "c", "--peer-key-file", "k", "--peer-trusted-ca-file", "a"];

test("plaintext with peers beyond loopback is refused unless it is asked for by name", async () => {
  const peers = /peer traffic on a non-loopback address requires TLS/;
  await refused(peers, "--members", REMOTE);
  await refused(/--peer-listen is 0\.0\.0\.0:1/, "--members", LOCAL, "--peer-listen", "0.0.0.0:1");
  await refused(/--peer-listen is \[::\]:1/, "--members", LOCAL, "--peer-listen", "[::]:1");
  await refused(/--insecure-peer on a trusted network/, "--members", REMOTE, "--insecure-client");
});

test("plaintext with clients beyond loopback is refused unless it is asked for by name", async () => {
  const clients = /client traffic on a non-loopback address requires TLS/;
  const listen = ["--client-listen", "10.0.0.1:2"];
  await refused(clients, "--members", LOCAL, ...listen);
  await refused(clients, "--members", LOCAL, ...listen, "--insecure-peer");
  await refused(clients, "--members", LOCAL, ...listen, ...PEER_TLS);
});

test("TLS without client certificates beyond loopback is refused unless it is asked for by name", async () => {
  const tls = ["--cert-file", "c", "--key-file", "k"];
  const open = /non-loopback address requires client certificates/;
  await refused(open, "--members", LOCAL, "--client-listen", "10.0.0.1:2", ...tls);
  await refused(/--open-client requires --cert-file/, "--members", LOCAL, "--open-client");
  const closed = [...tls, "--trusted-ca-file", "a", "--client-cert-auth"];
  const both = /--open-client' cannot be used with option '--client-cert-auth/;
  await refused(both, "--members", LOCAL, ...closed, "--open-client");
});

test("every command line that is recommended serves known clients only", () =>
  withDirectory(async (folder) => {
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
    assert.ok(lines.length >= 3, "the pages on running and on security and the help have one each");
    for (const line of lines) {
      const args = line.replace("…", `--data d --members ${REMOTE}`).split(/\s+/).slice(1);
      args[args.indexOf("--data") + 1] = folder;
      const terminal = new FakeTerminal();
      // What it lacks are the certificates alone.
      assert.equal(await runCommandLine(args, terminal), 1, `${line}: ${terminal.errors}`);
      assert.match(terminal.errors, /Cannot read .*\.pem/);
      assert.match(line, /--client-cert-auth/);
    }
  }));

test("TLS and plaintext exclude each other", async () => {
  const peers = /--insecure-peer' cannot be used with option '--peer-cert-file/;
  await refused(peers, "--members", REMOTE, ...PEER_TLS, "--insecure-peer");
  const clientTls = ["--cert-file", "c", "--key-file", "k"];
  const clients = /--insecure-client' cannot be used with option '--cert-file/;
  await refused(clients, "--members", LOCAL, ...clientTls, "--insecure-client");
});

test("files of certificates must be complete", async () => {
  const local = ["--members", LOCAL];
  await refused(/--peer-cert-file and --peer-key-file/, ...local, "--peer-cert-file", "c");
  await refused(/--peer-trusted-ca-file is required/, ...local, ...PEER_TLS.slice(0, 4));
  await refused(/--cert-file and --key-file/, ...local, "--key-file", "k");
  const client = ["--cert-file", "c", "--key-file", "k"];
  const both = /--client-cert-auth and --trusted-ca-file must be given together/;
  await refused(both, ...local, ...client, "--client-cert-auth");
  await refused(both, ...local, ...client, "--trusted-ca-file", "a");
});

test("client commands want a certificate and its key together, in files that can be read", async () => {
  const terminal = new FakeTerminal();
  assert.equal(await runCommandLine(["get", "a", "--cert", "/nowhere"], terminal), 2);
  assert.match(terminal.errors, /--cert and --key must be given together/);
  assert.equal(await runCommandLine(["get", "a", "--cacert", "/nowhere"], terminal), 1);
  assert.match(terminal.errors, /Cannot read \/nowhere/);
});
