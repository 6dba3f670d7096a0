/**
 * TLS options of a server, and the rule that non-loopback traffic requires TLS or an `http://` URL.
 *
 * @module
 */

import {
  applyOptionTable,
  type Endpoint,
  endpointsOf,
  isLocal,
  listenEndpoints,
  protocolOptions,
} from "../../api/internal.ts";
import { ConfigError } from "../../api/raft.ts";
import type { ServerOptionTable } from "../base/option_table.ts";

/** Paths of PEM files, which are reloaded when they change. */
export interface TlsFiles {
  /**
   * CA that verifies the remote side. Required with `clientCertificates` or `peerCertificates`, and
   * for peers under the `"flaredb"` trust model.
   */
  readonly ca?: string;
  /** Certificate of this node. */
  readonly certificate: string;
  /** Private key of the certificate. */
  readonly privateKey: string;
  /**
   * Certificate revocation list in DER or PEM (etcd's `--client-crl-file` and `--peer-crl-file`).
   * Requires `ca`. A remote certificate with a listed serial number is rejected.
   *
   * @default no revocation check
   */
  readonly crl?: string;
}

/** The table of `TlsFiles`. */
export const TLS_FILES = {
  certificate: true,
  privateKey: true,
  ca: true,
  crl: true,
} as const satisfies ServerOptionTable<TlsFiles>;

/** TLS configuration of the peer, client and metrics listeners. */
export interface ServerTls {
  /**
   * Rules for accepting a remote certificate that the CA has signed.
   *
   * - `"flaredb"`: it must carry the name that `flaredb cert` issues for that member's `name`, or
   *   for a client. The cluster name in it must be the one in this member's own certificate.
   * - `"etcd"`: etcd 3.7's rules. A dialed peer's certificate must be valid for the dialed host,
   *   and a connecting peer's for its source address. Any client certificate is accepted. A `ca`
   *   makes certificates mandatory on its port. TLS without `ca` authenticates no caller, which
   *   logs a warning beyond loopback.
   *
   * @default {"etcd"}
   */
  readonly trust?: "flaredb" | "etcd";
  /**
   * Files for TLS between peers.
   *
   * @default plaintext, unless `peerAuto` is set
   */
  readonly peer?: TlsFiles;
  /**
   * Certificate presented when dialing peers (`--peer-client-cert-file`, `--peer-client-key-file`).
   *
   * @default the certificate in `peer`
   */
  readonly peerClient?: Pick<TlsFiles, "certificate" | "privateKey">;
  /**
   * Fails at startup unless `peer.ca` is set (`--peer-client-cert-auth`). As in etcd, `peer.ca`
   * alone already makes peer certificates mandatory.
   *
   * @default {false}
   */
  readonly peerCertificates?: boolean;
  /**
   * Common names, one of which a peer's certificate must have (`--peer-cert-allowed-cn`). Requires
   * `peer.ca` and the `"etcd"` trust model. Conflicts with `peerNames`.
   *
   * @default any common name
   */
  readonly peerCommonNames?: readonly string[];
  /**
   * Host names or IP addresses, for one of which a peer's certificate must be valid
   * (`--peer-cert-allowed-hostname`). Requires `peer.ca` and the `"etcd"` trust model.
   *
   * @default no additional restriction
   */
  readonly peerNames?: readonly string[];
  /**
   * Skips matching a connecting peer's source address against its SANs, for peers behind NAT
   * (`--peer-skip-client-san-verification`). Applies to the `"etcd"` trust model.
   *
   * @default {false}
   */
  readonly peerSkipAddressCheck?: boolean;
  /**
   * Encrypts peer traffic with a self-signed certificate, kept in `fixtures/peer/` of the data
   * directory (`--peer-auto-tls`). Peers are not authenticated, under either trust model. Ignored
   * with a warning if `peer` is set.
   *
   * @default {false}
   */
  readonly peerAuto?: boolean;
  /**
   * Files for the client and metrics listeners.
   *
   * @default plaintext, unless `clientAuto` is set
   */
  readonly client?: TlsFiles;
  /**
   * Serves clients with a self-signed certificate, kept in `fixtures/client/` of the data directory
   * (`--auto-tls`). Ignored with a warning if `client` is set.
   *
   * @default {false}
   */
  readonly clientAuto?: boolean;
  /**
   * Validity of self-signed certificates in years, from 1 to 100 (`--self-signed-cert-validity`).
   *
   * @default {1}
   */
  readonly autoValidityYears?: number;
  /**
   * Requires client certificates signed by `client.ca`, and takes the common name as the user name
   * (`--client-cert-auth`).
   *
   * @default {false}
   */
  readonly clientCertificates?: boolean;
  /**
   * Names accepted in client certificates (`--client-cert-allowed-hostname`). Under `"flaredb"`,
   * DNS SANs that replace the names issued for this cluster; a leading `*.` matches one label.
   * Under `"etcd"`, host names or IP addresses, for one of which the certificate must be valid.
   *
   * @default the rules of `trust`
   */
  readonly clientNames?: readonly string[];
  /**
   * Common names, one of which a client's certificate must have (`allowed-cn` in etcd's file).
   * Requires client certificates, and applies in addition to the rules of the trust model.
   *
   * @default any common name
   */
  readonly clientCommonNames?: readonly string[];
  /**
   * Oldest protocol version on all listeners and peer connections (`--tls-min-version`).
   *
   * @default {"TLS1.2"}
   */
  readonly minVersion?: "TLS1.2" | "TLS1.3";
  /**
   * Newest protocol version (`--tls-max-version`).
   *
   * @default {"TLS1.3"}
   */
  readonly maxVersion?: "TLS1.2" | "TLS1.3";
  /**
   * TLS 1.2 cipher suites by IANA name, such as `TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256`
   * (`--cipher-suites`). As in etcd, TLS 1.3 suites are not configurable. Startup fails on a
   * runtime that cannot restrict them.
   *
   * @default those of the runtime
   */
  readonly cipherSuites?: readonly string[];
  /**
   * Host headers accepted in plaintext HTTP requests, in addition to IP addresses, localhost and
   * advertised client hosts.
   *
   * @default {[]}
   */
  readonly hostNames?: readonly string[];
}

/** The table of `ServerTls`. */
export const TLS_OPTIONS = {
  trust: { default: "etcd", flag: "tls-trust" },
  peer: true,
  peerClient: true,
  peerCertificates: { flag: "peer-client-cert-auth" },
  peerCommonNames: { flag: "peer-cert-allowed-cn" },
  peerNames: { flag: "peer-cert-allowed-hostname" },
  peerSkipAddressCheck: { flag: "peer-skip-client-san-verification" },
  peerAuto: { flag: "peer-auto-tls" },
  client: true,
  clientAuto: { flag: "auto-tls" },
  autoValidityYears: { default: 1, min: 1, max: 100, flag: "self-signed-cert-validity" },
  clientCertificates: { flag: "client-cert-auth" },
  clientNames: { flag: "client-cert-allowed-hostname" },
  clientCommonNames: { flag: "client-cert-allowed-cn" },
  minVersion: { flag: "tls-min-version" },
  maxVersion: { flag: "tls-max-version" },
  cipherSuites: { flag: "cipher-suites" },
  hostNames: { flag: "host-whitelist" },
} as const satisfies ServerOptionTable<ServerTls>;

/** The options that list listeners. */
export type ListenOption = "peerListen" | "clientListen" | "clientHttpListen" | "metricsListen";

/** Addresses that a server listens on or connects to, and their TLS configuration. */
export interface ServerAddresses extends Partial<Record<ListenOption, readonly string[]>> {
  readonly tls?: ServerTls;
  readonly members?: readonly { readonly address?: string }[];
}

/** Returns every peer address that a server listens on or dials. */
export function peerAddresses({ peerListen = [], members = [] }: ServerAddresses): string[] {
  return [...peerListen, ...members.flatMap(({ address }) => address ?? [])];
}

/** Whether a port has a configured or a self-signed certificate. */
export function hasTls(tls: ServerTls | undefined, port: "peer" | "client"): boolean {
  return tls?.[port] !== undefined || tls?.[`${port}Auto`] === true;
}

/**
 * Validates the TLS options, and requires TLS or an `http://` URL for every non-loopback address.
 *
 * @throws ConfigError if an address is malformed or unprotected, or the options conflict.
 */
export function checkSecurity(options: ServerAddresses): void {
  const { tls = {}, members, clientHttpListen = [], metricsListen = [] } = options;
  checkTls(tls);
  const lists = [
    ["peer", "peerListen", [options.peerListen ?? []]],
    ["peer", "a peer URL", peerAddresses({ members })],
    ["client", "clientListen", [options.clientListen ?? []]],
    ["client", "clientHttpListen", clientHttpListen],
    ["client", "metricsListen", metricsListen],
  ] as const;
  for (const [port, name, addresses] of lists) {
    const endpoints = addresses.flatMap((list) => listenEndpoints(name, list, hasTls(tls, port)));
    const { text } = endpoints.find(needsProtection) ?? {};
    if (text === undefined || hasTls(tls, port) || name === "metricsListen") continue;
    throw new ConfigError(
      `${port} traffic on a non-loopback address requires TLS: ${name} is ${text}. ` +
        `Use tls.${port}, or http://${text} on a trusted network`,
    );
  }
}

/**
 * Whether an endpoint requires TLS: it is not on loopback, and its scheme does not select
 * plaintext.
 */
function needsProtection({ text, isSecure }: Endpoint): boolean {
  return isSecure !== false && !isLocal(text);
}

/** Rejects a setting that would have no effect, so that no restriction is silently dropped. */
function checkTls(tls: ServerTls): void {
  const { trust = "etcd", peer, client, peerCommonNames, peerNames } = tls;
  if (trust !== "flaredb" && trust !== "etcd") {
    throw new ConfigError(`tls.trust must be "flaredb" or "etcd": current value is "${trust}"`);
  }
  const peerCa = [peer?.ca, "tls.peer.ca"];
  const clientAuth = [requiresClientCertificates(tls), "tls.clientCertificates"];
  const requirements = [
    [tls.clientCertificates, "tls.clientCertificates", client?.ca, "tls.client with a CA"],
    [tls.clientNames?.length, "tls.clientNames", ...clientAuth],
    [tls.clientCommonNames?.length, "tls.clientCommonNames", ...clientAuth],
    [client?.crl, "tls.client.crl", ...clientAuth],
    [tls.peerClient, "tls.peerClient", peer, "tls.peer"],
    [tls.peerCertificates, "tls.peerCertificates", ...peerCa],
    [peerCommonNames?.length, "tls.peerCommonNames", ...peerCa],
    [peerNames?.length, "tls.peerNames", ...peerCa],
    [peer?.crl, "tls.peer.crl", ...peerCa],
  ];
  for (const [isSet, name, isMet, requirement] of requirements) {
    if (isSet && !isMet) throw new ConfigError(`${name} requires ${requirement}`);
  }
  if (peerCommonNames?.length && peerNames?.length) {
    throw new ConfigError("tls.peerCommonNames conflicts with tls.peerNames: set one");
  }
  applyOptionTable(tls, TLS_OPTIONS, "tls");
  protocolOptions(tls);
}

/** Whether the TLS client listeners require a certificate. */
export function requiresClientCertificates(tls: ServerTls): boolean {
  return tls.clientCertificates === true ||
    (tls.trust !== "flaredb" && tls.client?.ca !== undefined);
}

/** Whether the TLS listeners of a port authenticate callers. */
function isMutual(tls: ServerTls, port: "peer" | "client"): boolean {
  return port === "peer" ? tls.peer?.ca !== undefined : requiresClientCertificates(tls);
}

/** Lists listeners with their transport security, for the startup log. */
export function describeListeners(
  addresses: readonly string[],
  tls: ServerTls,
  port: "peer" | "client",
): string {
  const mode = isMutual(tls, port) ? "mutual TLS" : "TLS, no client certificates";
  return endpointsOf(addresses)
    .map(({ text, isSecure }) => `${text} (${isSecure ?? hasTls(tls, port) ? mode : "no TLS"})`)
    .join(" and ");
}

/** Describes which certificates are accepted, for the startup log. Undefined without TLS. */
export function describeTrust(
  tls: ServerTls,
  cluster: string,
  peerListen: readonly string[],
  clientListen: readonly string[],
): string | undefined {
  if (tls.peer === undefined && tls.client === undefined) return undefined;
  const { trust = "etcd", peerCommonNames, peerNames, clientNames } = tls;
  const oneOf = (text: string, names?: readonly string[]) =>
    names?.length ? ` ${text} ${names.join(" or ")}` : "";
  const peerRule = trust === "flaredb"
    ? ` for node-NAME.${cluster}.flaredb`
    : (tls.peerSkipAddressCheck ? "" : " for their address") +
      oneOf("with the common name", peerCommonNames) + oneOf("that is valid for", peerNames);
  const issuedName = trust === "flaredb" ? ` for client-NAME.${cluster}.flaredb` : "";
  const clientRule = (oneOf("for", clientNames) || issuedName) +
    oneOf("with the common name", tls.clientCommonNames);
  const describe = (port: "peer" | "client", rule: string): string => {
    const endpoints = endpointsOf(port === "peer" ? peerListen : clientListen);
    const plaintext = endpoints.filter(({ isSecure }) => isSecure === false);
    if (!isMutual(tls, port) || plaintext.length === endpoints.length) {
      return `${port}s need no certificate`;
    }
    const except = oneOf("except on", plaintext.map(({ text }) => text));
    return `${port}s need a certificate from the CA${rule}${except && `,${except}`}`;
  };
  return `${trust}: ${describe("peer", peerRule)}; ${describe("client", clientRule)}`;
}

/**
 * Returns the non-loopback listeners that accept unauthenticated connections, each with the reason.
 */
export function unprotectedListeners(options: ServerAddresses): string[] {
  const { tls = {} } = options;
  const listeners = [
    ["peer", options.peerListen, "peer"],
    ["client", options.clientListen, "client"],
    ["client HTTP", options.clientHttpListen, "client"],
    ["metrics", options.metricsListen, "client"],
  ] as const;
  return listeners.flatMap(([name, addresses = [], port]) =>
    endpointsOf(addresses).flatMap(({ text, isSecure = hasTls(tls, port) }) => {
      if (isLocal(text) || (isSecure && isMutual(tls, port))) return [];
      return `${name} listener ${text} ${isSecure ? "requires no certificate" : "has no TLS"}`;
    })
  );
}
