/**
 * TLS options of `flaredb start`, named as in etcd. Plaintext on a non-loopback address requires an
 * explicit opt-in.
 *
 * @module
 */

import { resolve } from "node:path";
import { type Command, Option, type OptionValues } from "@commander-js/extra-typings";
import { isLoopback } from "../../transport/address.ts";
import { type Address, formatAddress, type MemberAddress } from "../common/addresses.ts";
import { UsageError } from "../common/errors.ts";

/** Files of certificates: absolute paths. */
export interface TlsFiles {
  /** The authority that the other side's certificate must come from. */
  readonly ca?: string;
  readonly certificate: string;
  readonly privateKey: string;
}

/** How a node speaks with its peers and its clients; plaintext where there are no files. */
export interface ServerTls {
  readonly peer: TlsFiles | undefined;
  readonly client: TlsFiles | undefined;
  /** Whether clients must show a certificate of `client.ca`. */
  readonly clientCertificates: boolean;
  /** Names that requests of HTTP in plaintext may address this node by, besides those it knows. */
  readonly hostNames?: readonly string[];
  /** The names that clients' certificates may have; undefined: those of the cluster's clients. */
  readonly clientNames?: readonly string[];
}

/** Where plaintext would go. */
export interface PlaintextReach {
  readonly members: readonly MemberAddress[];
  readonly peerListen: Address;
  readonly clientListen: Address;
}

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
 * Reads how to speak with peers and clients.
 *
 * @throws UsageError when options do not go together, or plaintext would leave the machine without
 *   having been asked for.
 */
export function serverTlsOf(flags: ServerTlsFlags, reach: PlaintextReach): ServerTls {
  const peer = filesOf("peer-", flags.peerTrustedCaFile, flags.peerCertFile, flags.peerKeyFile);
  const client = filesOf("", flags.trustedCaFile, flags.certFile, flags.keyFile);
  const clientCertificates = flags.clientCertAuth ?? false;
  if (peer !== undefined && peer.ca === undefined) {
    throw new UsageError("--peer-trusted-ca-file is required with --peer-cert-file");
  }
  if (clientCertificates !== (client?.ca !== undefined)) {
    throw new UsageError("--client-cert-auth and --trusted-ca-file must be given together");
  }
  rejectPlaintext(flags, "peer", peer, "--peer-cert-file", [
    ["--peer-listen", reach.peerListen],
    ...reach.members.map((member) => ["a peer address in --members", member.peer] as const),
  ]);
  rejectPlaintext(flags, "client", client, "--cert-file", [
    ["--client-listen", reach.clientListen],
  ]);
  rejectOpenPort(flags, client, clientCertificates, reach.clientListen);
  const clientNames = flags.clientCertAllowedHostname?.split(",")
    .map((name) => name.trim());
  if (clientNames !== undefined && !clientCertificates) {
    throw new UsageError("--client-cert-allowed-hostname requires --client-cert-auth");
  }
  const hostNames = flags.hostWhitelist?.split(",").map((name) => name.trim());
  return {
    peer,
    client,
    clientCertificates,
    ...(clientNames && { clientNames }),
    ...(hostNames && { hostNames }),
  };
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

function rejectPlaintext(
  flags: ServerTlsFlags,
  who: "peer" | "client",
  files: TlsFiles | undefined,
  option: string,
  addresses: readonly (readonly [string, Address])[],
): void {
  if (files !== undefined) return;
  const asked = who === "peer" ? flags.insecurePeer : flags.insecureClient;
  const beyond = addresses.find(([, { host }]) => !isLoopback(host));
  if (asked || beyond === undefined) return;
  const [name, address] = beyond;
  throw new UsageError(
    `${who} traffic on a non-loopback address requires TLS: ${name} is ` +
      `${formatAddress(address)}. Use ${option} (see \`flaredb cert\`), or ` +
      `--insecure-${who} on a trusted network`,
  );
}

/** Encryption alone keeps nobody out: beyond this machine clients show who they are. */
function rejectOpenPort(
  flags: ServerTlsFlags,
  files: TlsFiles | undefined,
  clientCertificates: boolean,
  listen: Address,
): void {
  const asked = flags.openClient;
  if (asked && files === undefined) {
    throw new UsageError("--open-client requires --cert-file; use --insecure-client for plaintext");
  }
  if (asked || files === undefined || clientCertificates || isLoopback(listen.host)) return;
  throw new UsageError(
    "a non-loopback address requires client certificates: --client-listen is " +
      `${formatAddress(listen)}. Use --client-cert-auth and --trusted-ca-file, or --open-client ` +
      "on a trusted network",
  );
}
