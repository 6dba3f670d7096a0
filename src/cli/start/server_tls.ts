/**
 * TLS options of `flaredb start`, named as in etcd. Plaintext on a non-loopback address requires an
 * explicit opt-in.
 *
 * @module
 */

import { resolve } from "node:path";
import { type Command, Option, type OptionValues } from "@commander-js/extra-typings";
import {
  checkSecurity,
  type SecurityOptions,
  type ServerAddresses,
  type TlsFiles,
} from "../../server/security.ts";
import { errorMessage, UsageError } from "../common/errors.ts";

/** Flags that correspond to the server's security options, for error messages. */
const FLAG_NAMES = {
  members: "--members",
  peerListen: "--peer-listen",
  clientListen: "--client-listen",
  peerTls: "--peer-cert-file (see `flaredb cert`)",
  clientTls: "--cert-file (see `flaredb cert`)",
  clientCertificates: "--client-cert-auth and --trusted-ca-file",
  insecurePeer: "--insecure-peer",
  insecureClient: "--insecure-client",
  openClient: "--open-client",
};

type ServerTlsFlags = ReturnType<
  ReturnType<typeof addServerTlsOptions<Record<never, never>>>["opts"]
>;

/** Adds the TLS options of `flaredb start`. */
export function addServerTlsOptions<Flags extends OptionValues>(command: Command<[], Flags>) {
  return command
    .optionsGroup("Security options:")
    .option(
      "--peer-cert-file <file>",
      "peer TLS certificate, issued for node-ID.CLUSTER-ID.flaredb; reloaded on change",
    )
    .option("--peer-key-file <file>", "private key for --peer-cert-file")
    .option("--peer-trusted-ca-file <file>", "CA for verifying peer certificates")
    .option("--cert-file <file>", "TLS certificate for the client port; reloaded on change")
    .option("--key-file <file>", "private key for --cert-file")
    .option("--trusted-ca-file <file>", "CA for verifying client certificates")
    .option(
      "--client-cert-auth",
      "require client certificates signed by --trusted-ca-file and issued for this cluster " +
        "(see `flaredb cert client`)",
    )
    .option(
      "--client-cert-allowed-hostname <list>",
      "DNS SANs to accept in client certificates instead of the cluster's names; a leading " +
        "*. matches one label",
    )
    .addOption(
      new Option(
        "--open-client",
        "allow TLS without client certificates on a non-loopback address; anyone who can " +
          "connect can read, write and change membership",
      ).conflicts("clientCertAuth"),
    )
    .option(
      "--host-whitelist <list>",
      "Host headers to accept in plaintext HTTP requests besides IP addresses, localhost " +
        "and advertised client hosts (DNS rebinding protection)",
    )
    .addOption(
      new Option(
        "--insecure-peer",
        "allow plaintext peer traffic on non-loopback addresses; anyone who can connect can " +
          "modify data",
      ).conflicts("peerCertFile"),
    )
    .addOption(
      new Option(
        "--insecure-client",
        "allow plaintext client traffic on a non-loopback address; anyone who can connect can " +
          "read and write",
      ).conflicts("certFile"),
    );
}

/**
 * Converts the TLS flags to server options.
 *
 * @throws UsageError if the flags are inconsistent or leave a non-loopback address unprotected.
 */
export function securityOptions(
  flags: ServerTlsFlags,
  addresses: ServerAddresses,
): SecurityOptions {
  const { insecurePeer, insecureClient, openClient } = flags;
  const peer = filesOf("peer-", flags.peerTrustedCaFile, flags.peerCertFile, flags.peerKeyFile);
  const client = filesOf("", flags.trustedCaFile, flags.certFile, flags.keyFile);
  const clientCertificates = flags.clientCertAuth ?? false;
  if (peer !== undefined && peer.ca === undefined) {
    throw new UsageError("--peer-trusted-ca-file is required with --peer-cert-file");
  }
  if (clientCertificates !== (client?.ca !== undefined)) {
    throw new UsageError("--client-cert-auth and --trusted-ca-file must be given together");
  }
  if (openClient && client === undefined) {
    throw new UsageError("--open-client requires --cert-file; use --insecure-client for plaintext");
  }
  const clientNames = flags.clientCertAllowedHostname?.split(",")
    .map((name) => name.trim());
  if (clientNames !== undefined && !clientCertificates) {
    throw new UsageError("--client-cert-allowed-hostname requires --client-cert-auth");
  }
  const hostNames = flags.hostWhitelist?.split(",").map((name) => name.trim());
  const tls = { peer, client, clientCertificates, clientNames, hostNames };
  const options = { tls, insecurePeer, insecureClient, openClient };
  try {
    checkSecurity({ ...options, ...addresses }, FLAG_NAMES);
  } catch (error) {
    throw new UsageError(errorMessage(error));
  }
  return options;
}

function filesOf(
  prefix: "peer-" | "",
  ca?: string,
  certificate?: string,
  privateKey?: string,
): TlsFiles | undefined {
  if (certificate === undefined && privateKey === undefined && ca === undefined) return undefined;
  if (certificate === undefined || privateKey === undefined) {
    throw new UsageError(`--${prefix}cert-file and --${prefix}key-file must be given together`);
  }
  return {
    ...(ca !== undefined && { ca: resolve(ca) }),
    certificate: resolve(certificate),
    privateKey: resolve(privateKey),
  };
}
