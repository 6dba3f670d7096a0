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
  /** CA that verifies the remote side. Required for peers and with `clientCertificates`. */
  readonly ca?: string;
  /** Certificate of this node. */
  readonly certificate: string;
  /** Private key of the certificate. */
  readonly privateKey: string;
}

/** TLS configuration of the peer and client ports. */
export interface ServerTls {
  /** Files for mutual TLS between peers. If omitted, peer traffic is plaintext. */
  readonly peer?: TlsFiles;
  /** Files for the client port. If omitted, client traffic is plaintext. */
  readonly client?: TlsFiles;
  /**
   * Requires client certificates signed by `client.ca`.
   *
   * @default {false}
   */
  readonly clientCertificates?: boolean;
  /** DNS SANs accepted in client certificates, instead of the names issued for this cluster. */
  readonly clientNames?: readonly string[];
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
   * data.
   *
   * @default {false}
   */
  readonly insecurePeer?: boolean;
  /**
   * Allows plaintext client traffic on a non-loopback address.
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
