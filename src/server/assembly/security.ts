/**
 * TLS options of a server, and the rule that non-loopback traffic requires TLS or an `http://` URL.
 *
 * @module
 */

import {
  checkInteger,
  type Endpoint,
  endpointsOf,
  isLocal,
  listenEndpoints,
  protocolOptions,
} from "../../api/internal.ts";
import { ConfigError } from "../../api/raft.ts";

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

/** Addresses that a server listens on or connects to, and their TLS configuration. */
export interface ServerAddresses {
  readonly tls?: ServerTls;
  readonly members: readonly { readonly peer?: string }[];
  readonly peerListen: string | readonly string[];
  readonly clientListen: string | readonly string[];
  readonly clientHttpListen?: readonly string[];
  readonly metricsListen?: readonly string[];
}

const OPTION_NAMES = {
  peerListen: "peerListen",
  clientListen: "clientListen",
  clientHttpListen: "clientHttpListen",
  metricsListen: "metricsListen",
  peerTls: "tls.peer",
  peerCa: "tls.peer.ca",
  peerCrl: "tls.peer.crl",
  peerClient: "tls.peerClient",
  peerCertificates: "tls.peerCertificates",
  peerCommonNames: "tls.peerCommonNames",
  peerNames: "tls.peerNames",
  clientTls: "tls.client",
  clientCrl: "tls.client.crl",
  clientCertificates: "tls.clientCertificates",
  clientCommonNames: "tls.clientCommonNames",
  clientNames: "tls.clientNames",
  autoValidityYears: "tls.autoValidityYears",
};

type OptionNames = typeof OPTION_NAMES;

/** Returns every peer address that a server listens on or dials. */
export function peerAddresses({ peerListen, members }: ServerAddresses): string[] {
  return [peerListen, members.flatMap(({ peer }) => peer ?? [])].flat();
}

/**
 * Validates the TLS options, and requires TLS or an `http://` URL for every non-loopback address.
 *
 * @param optionNames Option names to use in error messages, such as command-line flags.
 * @throws ConfigError if an address is malformed or unprotected, or the options conflict.
 */
export function checkSecurity(
  options: ServerAddresses,
  optionNames: Partial<OptionNames> = {},
): void {
  const names = { ...OPTION_NAMES, ...optionNames };
  const { tls = {}, members, clientHttpListen = [], metricsListen = [] } = options;
  checkTls(tls, names);
  const hasPeerTls = tls.peer !== undefined || tls.peerAuto === true;
  const hasClientTls = tls.client !== undefined || tls.clientAuto === true;
  const inMembers = "a peer URL";
  const peers = [
    [names.peerListen, listenEndpoints(names.peerListen, options.peerListen, hasPeerTls)],
    [
      inMembers,
      members.flatMap(({ peer }) => peer ? listenEndpoints(inMembers, peer, hasPeerTls) : []),
    ],
  ] as const;
  const clients = [
    [names.clientListen, listenEndpoints(names.clientListen, options.clientListen, hasClientTls)],
    [
      names.clientHttpListen,
      clientHttpListen.flatMap((url) => listenEndpoints(names.clientHttpListen, url, hasClientTls)),
    ],
  ] as const;
  for (const address of metricsListen) listenEndpoints(names.metricsListen, address, hasClientTls);
  const ports = [
    ["peer", peers, hasPeerTls, names.peerTls],
    ["client", clients, hasClientTls, names.clientTls],
  ] as const;
  for (const [port, addresses, hasTls, option] of ports) {
    for (const [name, endpoints] of hasTls ? [] : addresses) {
      const { text } = endpoints.find(needsProtection) ?? {};
      if (text === undefined) continue;
      throw new ConfigError(
        `${port} traffic on a non-loopback address requires TLS: ${name} is ${text}. ` +
          `Use ${option}, or http://${text} on a trusted network`,
      );
    }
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
function checkTls(tls: ServerTls, names: OptionNames): void {
  const { trust = "etcd", peer, client, peerCommonNames, peerNames } = tls;
  if (trust !== "flaredb" && trust !== "etcd") {
    throw new ConfigError(`tls.trust must be "flaredb" or "etcd": current value is "${trust}"`);
  }
  const peerCa = [peer?.ca, names.peerCa];
  const clientAuth = [requiresClientCertificates(tls), names.clientCertificates];
  const requirements = [
    [tls.clientCertificates, names.clientCertificates, client?.ca, `${names.clientTls} with a CA`],
    [tls.clientNames?.length, names.clientNames, ...clientAuth],
    [tls.clientCommonNames?.length, names.clientCommonNames, ...clientAuth],
    [client?.crl, names.clientCrl, ...clientAuth],
    [tls.peerClient, names.peerClient, peer, names.peerTls],
    [tls.peerCertificates, names.peerCertificates, ...peerCa],
    [peerCommonNames?.length, names.peerCommonNames, ...peerCa],
    [peerNames?.length, names.peerNames, ...peerCa],
    [peer?.crl, names.peerCrl, ...peerCa],
  ];
  for (const [isSet, name, isMet, requirement] of requirements) {
    if (isSet && !isMet) throw new ConfigError(`${name} requires ${requirement}`);
  }
  if (peerCommonNames?.length && peerNames?.length) {
    throw new ConfigError(`${names.peerCommonNames} conflicts with ${names.peerNames}: set one`);
  }
  checkInteger(names.autoValidityYears, tls.autoValidityYears ?? 1, 1, 100);
  protocolOptions(tls);
}

/** Whether the TLS client listeners require a certificate. */
export function requiresClientCertificates(tls: ServerTls): boolean {
  return tls.clientCertificates === true ||
    (tls.trust !== "flaredb" && tls.client?.ca !== undefined);
}

/** Whether a port has TLS, and whether it then authenticates callers. */
function protectionOf(tls: ServerTls, port: "peer" | "client") {
  const isMutual = port === "peer" ? tls.peer?.ca !== undefined : requiresClientCertificates(tls);
  return { hasTls: tls[port] !== undefined, isMutual };
}

/** Lists listeners with their transport security, for the startup log. */
export function describeListeners(
  addresses: readonly string[],
  tls: ServerTls,
  port: "peer" | "client",
): string {
  const { hasTls, isMutual } = protectionOf(tls, port);
  const mode = isMutual ? "mutual TLS" : "TLS, no client certificates";
  return endpointsOf(addresses)
    .map(({ text, isSecure = hasTls }) => `${text} (${isSecure ? mode : "no TLS"})`).join(" and ");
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
    if (!protectionOf(tls, port).isMutual || plaintext.length === endpoints.length) {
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
  const { tls = {}, clientHttpListen = [], metricsListen = [] } = options;
  const ports = [
    ["peer", options.peerListen, protectionOf(tls, "peer")],
    ["client", options.clientListen, protectionOf(tls, "client")],
    ["client HTTP", clientHttpListen, protectionOf(tls, "client")],
    ["metrics", metricsListen, protectionOf(tls, "client")],
  ] as const;
  return ports.flatMap(([port, addresses, { hasTls, isMutual }]) =>
    endpointsOf(addresses).flatMap(({ text, isSecure = hasTls }) => {
      if (isLocal(text) || (isSecure && isMutual)) return [];
      return `${port} listener ${text} ${isSecure ? "requires no certificate" : "has no TLS"}`;
    })
  );
}
