/**
 * TLS options of a server, and the rule that non-loopback traffic requires mutual TLS unless the
 * operator opts out.
 *
 * @module
 */

import { ConfigError } from "../raft/mod.ts";
import { isLocal } from "../transport/address.ts";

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
   */
  readonly crl?: string;
}

/** TLS configuration of the peer, client and metrics listeners. */
export interface ServerTls {
  /**
   * Rules for accepting a remote certificate that the CA has signed.
   *
   * - `"flaredb"`: it must carry the name that `flaredb cert` issues for that node, or for a client
   *   of this cluster.
   * - `"etcd"`: etcd 3.7's rules. A dialed peer's certificate must be valid for the dialed host,
   *   and a connecting peer's for its source address. Any client certificate is accepted. A `ca`
   *   makes certificates mandatory on its port. TLS without `ca` authenticates no caller, which
   *   logs a warning beyond loopback and needs no `openClient`.
   *
   * @default {"flaredb"}
   */
  readonly trust?: "flaredb" | "etcd";
  /** Files for TLS between peers. Without these or `peerAuto`, peer traffic is plaintext. */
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
   */
  readonly peerCommonNames?: readonly string[];
  /**
   * Host names or IP addresses, for one of which a peer's certificate must be valid
   * (`--peer-cert-allowed-hostname`). Requires `peer.ca` and the `"etcd"` trust model.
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
  /** Files for the client and metrics listeners. Without these or `clientAuto`, no TLS. */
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
   */
  readonly clientNames?: readonly string[];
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
   */
  readonly hostNames?: readonly string[];
}

/** Transport security options of a server. */
export interface SecurityOptions {
  /** TLS configuration. If omitted, both ports use plaintext. */
  readonly tls?: ServerTls;
  /**
   * Allows plaintext peer traffic on non-loopback addresses. Anyone who can connect can modify
   * data. An `http://` URL needs no such option, but logs a warning.
   *
   * @default {false}
   */
  readonly insecurePeer?: boolean;
  /**
   * Allows plaintext client traffic on a non-loopback address. An `http://` URL needs no such
   * option, but logs a warning.
   *
   * @default {false}
   */
  readonly insecureClient?: boolean;
  /**
   * Allows TLS without client certificates on a non-loopback address.
   *
   * @default {false}
   */
  readonly openClient?: boolean;
}

/** Addresses that a server listens on or connects to, as `host:port`. */
export interface ServerAddresses {
  readonly members: readonly { readonly peer: string }[];
  readonly peerListen: string;
  readonly clientListen: string;
}

const OPTION_NAMES = {
  members: "members",
  peerListen: "peerListen",
  clientListen: "clientListen",
  peerTls: "tls.peer",
  clientTls: "tls.client",
  clientCertificates: "tls.clientCertificates",
  insecurePeer: "insecurePeer",
  insecureClient: "insecureClient",
  openClient: "openClient",
};

/**
 * Requires mutual TLS or an explicit opt-out for every non-loopback address.
 *
 * @param names Option names to use in error messages, such as command-line flags.
 * @throws ConfigError if an address is unprotected.
 */
export function checkSecurity(
  options: SecurityOptions & ServerAddresses,
  names: typeof OPTION_NAMES = OPTION_NAMES,
): void {
  const { tls = {}, members, peerListen, clientListen } = options;
  if (tls.clientCertificates && tls.client?.ca === undefined) {
    throw new ConfigError(`${names.clientCertificates} requires ${names.clientTls} with a CA`);
  }
  const peer = [peerListen, ...members.map(({ peer }) => peer)].find((peer) => !isLocal(peer));
  if (peer !== undefined && tls.peer === undefined && !options.insecurePeer) {
    const name = peer === peerListen ? names.peerListen : `a peer address in ${names.members}`;
    throw new ConfigError(
      `peer traffic on a non-loopback address requires TLS: ${name} is ${peer}. ` +
        `Use ${names.peerTls}, or ${names.insecurePeer} on a trusted network`,
    );
  }
  if (isLocal(clientListen)) return;
  const listener = `${names.clientListen} is ${clientListen}`;
  if (tls.client === undefined && !options.insecureClient) {
    throw new ConfigError(
      `client traffic on a non-loopback address requires TLS: ${listener}. ` +
        `Use ${names.clientTls}, or ${names.insecureClient} on a trusted network`,
    );
  }
  if (tls.client !== undefined && !tls.clientCertificates && !options.openClient) {
    throw new ConfigError(
      `a non-loopback address requires client certificates: ${listener}. ` +
        `Use ${names.clientCertificates}, or ${names.openClient} on a trusted network`,
    );
  }
}
