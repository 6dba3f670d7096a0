/**
 * Peer TLS options, and the checks of each trust model on inbound and outbound connections.
 *
 * @module
 */

import { isIP, type Socket } from "node:net";
import type { ConnectionOptions, TLSSocket } from "node:tls";
import { type ServerTls, UNIX_ADDRESS } from "../net/listener.ts";
import { ConfigError } from "../../raft/mod.ts";
import {
  type AllowedNames,
  allowListRejection,
  certificateDnsNames,
  CertificateError,
  certificateHasName,
  certificateIsForHost,
  certificateNames,
  type Certificates,
  type CertificateSource,
  certificateSource,
  checkCertificates,
  isRevoked,
  MemberNames,
  type NamedMember,
  nodeCertificateName,
  parseNodeName,
  pemBytes,
  protocolOptions,
  sourceRejection,
  type TlsProtocol,
} from "../tls/mod.ts";
import type { Endpoint } from "../../base/address.ts";
import { SYSTEM_RESOLVER } from "./resolver.ts";

/** Options for TLS between nodes. */
export interface TlsOptions {
  /**
   * This node's certificate, and the CA for verifying peers. With a source such as
   * `CertificateFiles`, rotation affects only new connections, and revocation also open ones.
   */
  readonly certificates: Certificates | CertificateSource;
  /**
   * Certificate for outbound connections. Its CA is ignored.
   *
   * @default `certificates`
   */
  readonly dialCertificates?: Certificates | CertificateSource;
  /**
   * How peers are authenticated.
   *
   * - `"flaredb"`: by the CA, which is required, and `peerName`. No node can impersonate another.
   * - `"etcd"`: by the CA, `allowed`, and SANs that match the dialed host or the source address.
   *   Without a CA, dialed peers are verified with the system's CAs and callers not at all.
   * - `"none"`: not at all. Traffic is only encrypted.
   *
   * @default {"flaredb"}
   */
  readonly trust?: "flaredb" | "etcd" | "none";
  /**
   * Returns the exact DNS subject alternative name required in a node's certificate under the
   * `"flaredb"` trust model, on both inbound and outbound connections.
   *
   * @default `node-<nodeId>.<cluster>.flaredb`
   */
  readonly peerName?: (nodeId: number) => string;
  /**
   * Binds certificates to member names instead of node IDs under the `"flaredb"` trust model: a
   * member needs `node-<name>.<cluster>.flaredb`. `members` returns the current members, including
   * this node. `isBarred` returns whether a name was removed, and so may not use an unlisted ID.
   * Takes precedence over `peerName`.
   *
   * @default certificates are bound to node IDs
   */
  readonly names?: {
    readonly cluster: string;
    readonly members: () => readonly NamedMember[];
    readonly isBarred?: (name: string, nodeId: number) => boolean;
  };
  /**
   * Allow lists for peer certificates. Requires a CA and the `"etcd"` trust model.
   *
   * @default no restriction
   */
  readonly allowed?: AllowedNames;
  /**
   * Skips the source address check of the `"etcd"` trust model.
   *
   * @default {false}
   */
  readonly skipAddressCheck?: boolean;
  /**
   * TLS versions and cipher suites.
   *
   * @default see `TlsProtocol`
   */
  readonly protocol?: TlsProtocol;
  /**
   * Permits `http://` and `unix://` URLs beside TLS, for example while migrating to it. A plaintext
   * listener accepts any caller. Otherwise listening on such a URL is an error, and dialing one
   * uses TLS.
   *
   * @default {false}
   */
  readonly allowPlaintext?: boolean;
}

/** Applies validated `TlsOptions` to connections. */
export class PeerTrust {
  /** Settings of the TLS listeners. */
  readonly listener: ServerTls;
  readonly #options: TlsOptions;
  readonly #source: CertificateSource;
  readonly #dialSource: CertificateSource;
  /** Defined only under the `"flaredb"` trust model. */
  readonly #peerName: ((nodeId: number) => string) | undefined;
  readonly #names: MemberNames | undefined;
  readonly #hasPlaintextListener: boolean;

  /**
   * @throws ConfigError if the options conflict.
   * @throws CertificateError if the certificates are invalid.
   */
  constructor(options: TlsOptions, clusterId: string, nodeId: number, listen: Endpoint[]) {
    const { trust = "flaredb", allowed = {}, protocol } = options;
    this.#options = options;
    this.#source = certificateSource(options.certificates);
    this.#dialSource = certificateSource(options.dialCertificates ?? this.#source);
    if (trust !== "etcd" && trust !== "none") {
      this.#peerName = options.peerName ?? ((peer) => nodeCertificateName(clusterId, peer));
      const { names } = options;
      this.#names = names && new MemberNames(names.cluster, names.members, names.isBarred);
    }
    const plaintext = listen.find(({ isSecure }) => isSecure === false);
    if (plaintext !== undefined && !options.allowPlaintext) {
      throw new ConfigError(`${plaintext.text} is plaintext although TLS is configured: use https`);
    }
    this.#hasPlaintextListener = plaintext !== undefined;
    const hasAllowList = Boolean(allowed.commonNames?.length || allowed.hostNames?.length);
    if (hasAllowList && trust !== "etcd") {
      throw new ConfigError(
        `a list of allowed common names or host names applies only to the etcd trust model, ` +
          `but the trust model is "${trust}": remove the list, or use the etcd trust model`,
      );
    }
    const verifies = trust !== "none" && this.#source.current().ca !== undefined;
    if (!verifies && (this.#peerName !== undefined || hasAllowList)) {
      throw new CertificateError("a CA certificate is required to verify peer certificates");
    }
    for (const source of new Set([this.#source, this.#dialSource])) {
      checkCertificates(source.current());
      const rejection = this.nameRejection(nodeId, pemBytes(source.current().certificate));
      if (rejection !== undefined) {
        throw new CertificateError(`the certificate of node ${nodeId} ${rejection}`);
      }
    }
    protocolOptions(protocol);
    const clientCertificates = verifies ? "required" : "none";
    this.listener = { certificates: this.#source, clientCertificates, protocol };
  }

  /**
   * Returns the reason why a certificate is not valid for a node, or undefined if it is valid. The
   * text has no subject: "must carry the name …".
   *
   * @param isDialed Whether the certificate was presented at the node's address.
   */
  nameRejection(
    nodeId: number,
    certificate: Uint8Array | undefined,
    isDialed = false,
  ): string | undefined {
    if (this.#peerName === undefined) return undefined;
    if (certificate?.length === 0) return "is unknown, because the connection has closed";
    // TLS listeners require a certificate, so a caller without one came through plaintext.
    if (certificate === undefined && this.#hasPlaintextListener) return undefined;
    if (this.#names !== undefined) {
      return certificate ? this.#names.rejection(nodeId, certificate, isDialed) : "is missing";
    }
    const name = this.#peerName(nodeId);
    if (certificate !== undefined && certificateHasName(certificate, name)) return undefined;
    const found = certificate === undefined
      ? "no certificate was presented"
      : `it has ${certificateNames(certificate)}`;
    return `must carry the name ${name}: ${found}`;
  }

  /** Returns whether a caller may use a member name. Any caller may, unless names are bound. */
  mayClaim(name: string, certificate: Uint8Array | undefined): boolean {
    if (this.#peerName === undefined) return true;
    // A plaintext listener beside TLS serves the existing members. If its callers could claim a
    // name, anyone who reaches it could join.
    return Boolean(certificate?.length) && this.#names?.hasName(certificate!, name) === true;
  }

  /** Whether certificates are bound to names, so that `nameRejection` follows the membership. */
  get bindsNames(): boolean {
    return this.#names !== undefined;
  }

  /** Whether inbound TLS connections must pass `inboundRejection` before they are served. */
  get checksConnections(): boolean {
    if (this.#peerName !== undefined) return this.#options.peerName === undefined;
    return this.#options.trust === "etcd" && this.listener.clientCertificates === "required";
  }

  /** Returns the reason to close an inbound TLS connection before its handshake, if any. */
  async inboundRejection(socket: Socket): Promise<string | undefined> {
    const { allowed = {}, skipAddressCheck } = this.#options;
    const { remoteAddress } = socket;
    const certificate = (socket as TLSSocket).getPeerCertificate()?.raw;
    if (certificate === undefined || remoteAddress === undefined) return "certificate is missing";
    if (this.#peerName !== undefined) {
      if (certificateDnsNames(certificate).some(parseNodeName)) return undefined;
      return `certificate must carry the name of a node: it has ${certificateNames(certificate)}`;
    }
    const rejection = allowListRejection(certificate, allowed);
    if (rejection !== undefined || skipAddressCheck || remoteAddress === UNIX_ADDRESS) {
      return rejection;
    }
    return await sourceRejection(certificate, remoteAddress, SYSTEM_RESOLVER);
  }

  /** Returns the TLS options for dialing a node, or undefined for plaintext. */
  dialOptions(nodeId: number, { host, isSecure }: Endpoint): ConnectionOptions | undefined {
    const { trust, allowed = {}, allowPlaintext, protocol } = this.#options;
    if (isSecure === false && allowPlaintext) return undefined;
    const name = this.bindsNames ? host : this.#peerName?.(nodeId) ?? host;
    const common = {
      ...protocolOptions(protocol),
      host: name,
      // SNI allows only host names.
      ...(isIP(name) === 0 && { servername: name }),
    };
    if (trust === "none") return { ...common, rejectUnauthorized: false };
    const { ca } = this.#source.current();
    const { certificate, privateKey } = this.#dialSource.current();
    const rejectionOf = (raw: Uint8Array): string | undefined => {
      if (trust === "etcd") {
        return certificateIsForHost(raw, host)
          ? allowListRejection(raw, allowed)
          : `certificate must be for ${host}: it is for ${certificateNames(raw)}`;
      }
      const rejection = this.nameRejection(nodeId, raw, true);
      return rejection && `certificate ${rejection}`;
    };
    return {
      ...common,
      ...(ca !== undefined && { ca: pemBytes(ca) }),
      // Without this, a CA file that holds an intermediate CA but not its root would verify no
      // peer.
      allowPartialTrustChain: true,
      cert: pemBytes(certificate),
      key: pemBytes(privateKey),
      checkServerIdentity: (_name, peer) => {
        if (peer.raw === undefined) return new Error("it presented no certificate");
        if (isRevoked(peer, this.#source)) return new Error("its certificate is revoked");
        const rejection = rejectionOf(peer.raw);
        return rejection === undefined ? undefined : new Error(`its ${rejection}`);
      },
    };
  }
}
