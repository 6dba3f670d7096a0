import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { X509Certificate } from "node:crypto";
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { runCommandLine } from "../../../../src/server/cli/command_line.ts";
import { certificateHasName, checkCertificates } from "../../../../src/transport/tls/mod.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";
import { FakeTerminal } from "../fake_terminal.ts";

interface CommandResult {
  readonly code: number;
  readonly output: string;
  readonly errors: string;
}

/** Runs `flaredb cert` with these arguments. */
async function cert(directory: string, ...args: string[]): Promise<CommandResult> {
  const terminal = new FakeTerminal();
  const code = await runCommandLine(["cert", ...args, "--dir", directory], terminal);
  return { code, output: terminal.output, errors: terminal.errors };
}

const CLIENT = ["--cluster", "shop"];

const read = (directory: string, name: string): string =>
  readFileSync(join(directory, name), "utf8");

test("cert creates a CA and signs node and client certificates", () =>
  withDirectory(async (root) => {
    const directory = join(root, "made", "here");
    assert.deepEqual(await cert(directory, "ca", "--name", "Shop"), {
      code: 0,
      output: `${join(directory, "ca.pem")}\n${join(directory, "ca.key")}\n`,
      errors: "",
    });
    const hosts = ["--hosts", "db1.example, 10.0.0.1,::1"];
    const node = await cert(directory, "node", "--name", "1", "--cluster", "shop", ...hosts);
    assert.equal(node.code, 0, node.errors);
    const client = await cert(directory, "client", ...CLIENT, "--name", "alice", "--days", "2");
    assert.equal(client.code, 0, client.errors);
    const names = ["alice.key", "alice.pem", "ca.key", "ca.pem", "node-1.key", "node-1.pem"];
    assert.deepEqual(readdirSync(directory).sort(), names);
    const ca = read(directory, "ca.pem");
    const caCertificate = new X509Certificate(ca);
    assert.match(caCertificate.subject, /CN=Shop/);
    for (const name of ["node-1", "alice"]) {
      const certificate = read(directory, `${name}.pem`);
      checkCertificates({ ca, certificate, privateKey: read(directory, `${name}.key`) });
      assert.equal(new X509Certificate(certificate).verify(caCertificate.publicKey), true);
    }
    const nodeCertificate = new X509Certificate(read(directory, "node-1.pem"));
    for (const name of ["node-1.shop.flaredb", "db1.example"]) {
      assert.equal(certificateHasName(nodeCertificate.raw, name), true, name);
    }
    const alice = read(directory, "alice.pem");
    assert.equal(certificateHasName(alice, "client-alice.shop.flaredb"), true);
    // OID of the serverAuth extended key usage (RFC 5280 §4.2.1.12).
    const serverAuth = Buffer.from("2b06010505070301", "hex");
    assert.equal(nodeCertificate.raw.includes(serverAuth), true);
    assert.equal(new X509Certificate(alice).raw.includes(serverAuth), false);
    for (const address of ["10.0.0.1", "::1"]) {
      assert.notEqual(nodeCertificate.checkIP(address), undefined);
    }
  }));

test("private keys are readable only by their owner", () =>
  withDirectory(async (root) => {
    await cert(root, "ca");
    await cert(root, "client", ...CLIENT);
    for (const name of ["ca.key", "client.key"]) {
      assert.equal(statSync(join(root, name)).mode & 0o777, 0o600, name);
    }
  }));

test("cert never overwrites a file", () =>
  withDirectory(async (root) => {
    await cert(root, "ca");
    const key = read(root, "ca.key");
    const again = await cert(root, "ca");
    assert.equal(again.code, 1);
    assert.match(again.errors, /ca\.key already exists: remove it/);
    assert.equal(read(root, "ca.key"), key);
    writeFileSync(join(root, "node-1.pem"), "precious");
    const node = await cert(root, "node", "--name", "1", "--cluster", "shop");
    assert.equal(node.code, 1);
    assert.match(node.errors, /node-1\.pem already exists/);
    assert.equal(read(root, "node-1.pem"), "precious");
    assert.equal(existsSync(join(root, "node-1.key")), false);
  }));

test("cert reports missing and invalid input", () =>
  withDirectory(async (root) => {
    const fails = async (code: number, pattern: RegExp, ...args: string[]): Promise<void> => {
      const result = await cert(root, ...args);
      assert.equal(result.code, code, result.errors);
      assert.match(result.errors, pattern);
    };
    await fails(
      1,
      /cannot read the CA: .*Create it with `flaredb cert ca`/,
      "client",
      ...CLIENT,
    );
    await cert(root, "ca");
    await fails(2, /unknown command 'server'/, "server");
    await fails(2, /required option '--name/, "node", "--cluster", "shop");
    await fails(2, /required option '--cluster/, "node", "--name", "1");
    await fails(2, /unknown option '--hosts'/, "client", ...CLIENT, "--hosts", "a");
    await fails(2, /--days .* an integer from 1 to 36500/, "client", "--days", "0");
    await fails(1, /a client's name must be/, "client", ...CLIENT, "--name", "../x");
    await fails(2, /"ca" is reserved/, "client", ...CLIENT, "--name", "ca");
    await fails(2, /required option '--cluster/, "client");
    await fails(1, /must be lower-case/, "node", "--name", "1", "--cluster", "Shop");
    await fails(
      1,
      /cluster ID must be lower-case letters/,
      "node",
      "--name",
      "1",
      "--cluster",
      "a b",
    );
    await fails(1, /member name .* must be/, "node", "--name", "../a", "--cluster", "a");
    const hosts = ["--hosts", "a b"];
    await fails(1, /must be a DNS name/, "node", "--name", "1", "--cluster", "a", ...hosts);
    writeFileSync(join(root, "ca.key"), "broken");
    await fails(
      1,
      /CA must be a certificate and an ECDSA P-256 key/,
      "client",
      ...CLIENT,
    );
    assert.deepEqual(readdirSync(root).sort(), ["ca.key", "ca.pem"]);
  }));
