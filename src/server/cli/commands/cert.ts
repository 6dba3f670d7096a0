/**
 * `flaredb cert`: generates a CA and certificates for clusters without their own PKI.
 *
 * @module
 */

import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { isIP } from "node:net";
import { join } from "node:path";
import type { Command } from "@commander-js/extra-typings";
import { CertificateAuthority, type CertificateRequest, type KeyPair } from "../../pki/ca.ts";
import { clientCertificateName } from "../../pki/client_name.ts";
import { nodeCertificateName } from "../../../api/internal.ts";
import { examples, integer, nonEmpty } from "../common/command.ts";
import { CommandFailedError, errorMessage, failureOf, UsageError } from "../common/errors.ts";
import type { Terminal } from "../common/terminal.ts";

const DAY_MS = 86_400_000;
const DAYS_MAX = 36_500;
const CA_DAYS_DEFAULT = 3650;
const DAYS_DEFAULT = 365;
const HOSTS_DEFAULT = "localhost,127.0.0.1,::1";
const CLUSTER_HELP = "any name that all certificates of the cluster share, or `cluster` in " +
  "`open` (required)";
const KEY_MODE = 0o600;
const CERTIFICATE_MODE = 0o644;

/** Defines `flaredb cert`. */
export function defineCert(command: Command, terminal: Terminal): void {
  const group = command
    .description(
      "Generate a CA and TLS certificates. Private keys are readable only by their owner, " +
        "and existing files are never overwritten. Each node needs ca.pem and its own " +
        "certificate and key. Store ca.key separately: anyone who has it can join the " +
        "cluster.",
    )
    .option("--dir <dir>", "certificate directory, created if missing", ".")
    .addHelpText(
      "after",
      examples(
        "flaredb cert ca --dir certs",
        "flaredb cert node --dir certs --name a --cluster shop --hosts db1.example,10.0.0.1",
        "flaredb cert client --dir certs --cluster shop --name alice",
      ),
    );
  const save = (name: string, pair: KeyPair) =>
    terminal.out(writePair(group.opts().dir, name, pair).join("\n") + "\n");
  const issue = async (request: CertificateRequest) =>
    save(request.commonName, await (await openCa(group.opts().dir)).issue(request));

  group.command("ca")
    .description("Generate a CA (ca.pem, ca.key)")
    .option("--name <name>", "common name", "flaredb CA")
    .option("--days <days>", "validity period", integer(1, DAYS_MAX), CA_DAYS_DEFAULT)
    .action(async ({ name, days }) => {
      const ca = await CertificateAuthority.create({
        commonName: name,
        notAfter: expiryAfter(days),
      });
      save("ca", ca.keyPair);
    });

  group.command("node")
    .description("Issue a node's peer and server certificate (node-NAME.pem, node-NAME.key)")
    .requiredOption(
      "--name <name>",
      "the member's --name, or its `id` in `open` (required)",
      nonEmpty,
    )
    .requiredOption("--cluster <name>", CLUSTER_HELP, nonEmpty)
    .option("--hosts <list>", "host names and IP addresses that clients connect to", HOSTS_DEFAULT)
    .option("--days <days>", "validity period", integer(1, DAYS_MAX), DAYS_DEFAULT)
    .action((flags) => issue(nodeRequest(flags)));

  group.command("client")
    .description("Issue a client certificate (NAME.pem, NAME.key)")
    .requiredOption("--cluster <name>", CLUSTER_HELP, nonEmpty)
    .option("--name <name>", "client name", "client")
    .option("--days <days>", "validity period", integer(1, DAYS_MAX), DAYS_DEFAULT)
    .action(({ cluster, name, days }) => {
      if (name === "ca") throw new UsageError('--name "ca" is reserved for the CA');
      const dnsNames = [clientCertificateName(cluster, name)];
      const notAfter = expiryAfter(days);
      return issue({ commonName: name, dnsNames, clientOnly: true, notAfter });
    });
}

function nodeRequest(
  flags: { name: string; cluster: string; hosts: string; days: number },
): CertificateRequest {
  const name = nodeCertificateName(flags.cluster, flags.name);
  const hosts = flags.hosts.split(",").map((host) => host.trim())
    .filter((host) => host !== "");
  return {
    commonName: `node-${flags.name}`,
    dnsNames: [name, ...hosts.filter((host) => isIP(host) === 0)],
    ipAddresses: hosts.filter((host) => isIP(host) !== 0),
    notAfter: expiryAfter(flags.days),
  };
}

function expiryAfter(days: number): Date {
  return new Date(Date.now() + days * DAY_MS);
}

async function openCa(directory: string): Promise<CertificateAuthority> {
  const [certificate, privateKey] = filesOf(directory, "ca");
  let pair: KeyPair;
  try {
    pair = {
      certificate: readFileSync(certificate, "utf8"),
      privateKey: readFileSync(privateKey, "utf8"),
    };
  } catch (error) {
    throw new CommandFailedError(
      `cannot read the CA: ${errorMessage(error)}. Create it with \`flaredb cert ca\``,
      { cause: error },
    );
  }
  return await CertificateAuthority.open(pair);
}

/** Returns the paths of a certificate and its private key. */
function filesOf(directory: string, name: string): string[] {
  return [join(directory, `${name}.pem`), join(directory, `${name}.key`)];
}

/**
 * Writes both the certificate and the key, or neither, and returns their paths.
 *
 * @throws CommandFailedError if either file exists.
 */
function writePair(directory: string, name: string, pair: KeyPair): string[] {
  const [certificate, privateKey] = filesOf(directory, name);
  const existing = [privateKey, certificate].find(existsSync);
  if (existing !== undefined) {
    throw new CommandFailedError(`${existing} already exists: remove it or use another --dir`);
  }
  const written: string[] = [];
  const write = (path: string, text: string, mode: number): void => {
    writeFileSync(path, text, { flag: "wx", mode });
    written.push(path);
  };
  try {
    mkdirSync(join(privateKey, ".."), { recursive: true, mode: 0o700 });
    write(privateKey, pair.privateKey, KEY_MODE);
    write(certificate, pair.certificate, CERTIFICATE_MODE);
    return [certificate, privateKey];
  } catch (error) {
    for (const path of written) rmSync(path, { force: true });
    throw failureOf("cannot write the certificate and key", error);
  }
}
