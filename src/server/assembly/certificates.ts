/**
 * Loads a server's certificates and revocation lists, and generates self-signed certificates.
 *
 * @module
 */

import { dirname } from "node:path";
import {
  certificateDnsNames,
  certificateIsForHost,
  certificateNames,
  createPrivateFile,
  endpointsOf,
  EXPIRY_WARNING_DAYS,
  isWildcard,
  makePrivateDirectory,
  parseNodeName,
} from "../../api/internal.ts";
import type { EtcdServerTls } from "../etcd/mod.ts";
import {
  CertificateError,
  CertificateFiles,
  type NamedMember,
  type TlsOptions,
} from "../../api/transport_grpc.ts";
import type { ResolvedOptions } from "./options.ts";
import {
  peerAddresses,
  requiresClientCertificates,
  type ServerTls,
  TLS_OPTIONS,
  type TlsFiles,
} from "./security.ts";

const DAY_MS = 86_400_000;

/** Peer and client-port certificates, reloaded when their files change. */
export interface OpenCertificates {
  readonly peer: CertificateFiles | undefined;
  readonly client: CertificateFiles | undefined;
  /** Cluster name that remote certificates must carry under the `"flaredb"` trust model. */
  readonly cluster: string | undefined;
  /** TLS options of the peer transport; undefined for plaintext. */
  readonly peerTls: TlsOptions | undefined;
  /** TLS options of the client and metrics listeners. */
  readonly clientTls: EtcdServerTls | "insecure";
  close(): void;
}

/**
 * Opens the TLS files of a server.
 *
 * @param members Returns the current members, to whose names certificates may be bound.
 * @param isBarred Returns whether a removed name claims a node ID.
 * @throws CertificateError if a file is missing or invalid.
 */
export async function openCertificates(
  options: ResolvedOptions,
  members: () => readonly NamedMember[],
  isBarred?: (name: string, nodeId: number) => boolean,
): Promise<OpenCertificates> {
  const { tls, self, logger } = options;
  if (tls.peerAuto) {
    await selfSign(tls.peer!, [self.address ?? [], options.peerListen].flat(), options);
  }
  if (tls.clientAuto) {
    const addresses = [
      self.clientAddress ?? [],
      ...options.clientListen,
      ...options.clientHttpListen,
    ].flat();
    await selfSign(tls.client!, addresses, options);
  }
  const opened: (CertificateFiles | undefined)[] = [];
  const close = () => opened.forEach((files) => files?.close());
  let cluster: string | undefined;
  try {
    for (const files of [tls.peer, tls.peerClient, tls.client]) {
      opened.push(files && new CertificateFiles({ ...files, logger }));
    }
    cluster = clusterOf(tls, opened[0], opened[2], self.name);
  } catch (error) {
    close();
    throw error;
  }
  const [peer, peerClient, client] = opened;
  const { trust, minVersion, maxVersion, cipherSuites, clientCertificates = false } = tls;
  const protocol = { minVersion, maxVersion, cipherSuites };
  return {
    peer,
    client,
    cluster,
    close,
    peerTls: peer && {
      certificates: peer,
      dialCertificates: peerClient,
      trust: tls.peerAuto ? "none" : trust,
      names: cluster === undefined ? undefined : { cluster, members, isBarred },
      allowed: { commonNames: tls.peerCommonNames, hostNames: tls.peerNames },
      skipAddressCheck: tls.peerSkipAddressCheck,
      protocol,
      allowPlaintext: endpointsOf(peerAddresses(options)).some((url) => url.isSecure === false),
    },
    clientTls: client === undefined ? "insecure" : {
      certificates: client,
      clientCertificates: requiresClientCertificates(tls) ? "required" : "none",
      certificateUsers: clientCertificates,
      trust,
      cluster,
      clientNames: tls.clientNames,
      clientCommonNames: tls.clientCommonNames,
      protocol,
    },
  };
}

/**
 * Returns the cluster name in this member's own certificate, if the trust model needs one. The
 * cluster ID cannot serve: it is unknown when certificates are issued, and a restore changes it.
 */
function clusterOf(
  tls: ServerTls,
  peer: CertificateFiles | undefined,
  client: CertificateFiles | undefined,
  name: string | undefined,
): string | undefined {
  const checksClients = tls.clientCertificates && tls.clientNames === undefined;
  const own = (tls.peerAuto ? undefined : peer) ?? (checksClients ? client : undefined);
  if (tls.trust !== "flaredb" || own === undefined) return undefined;
  const { certificate } = own.current();
  const found = certificateDnsNames(certificate).map(parseNodeName)
    .find((parsed) => parsed !== undefined && parsed.name === name);
  if (found !== undefined) return found.cluster;
  throw new CertificateError(
    `the certificate of the member "${name}" must carry the name node-${name}.CLUSTER.flaredb: ` +
      `it has ${
        certificateNames(certificate)
      }. Issue one with \`flaredb cert node --name ${name}\``,
  );
}

/** Writes a self-signed certificate for the hosts of `addresses`, unless a usable one exists. */
async function selfSign(
  files: TlsFiles,
  addresses: readonly string[],
  { tls: { autoValidityYears = TLS_OPTIONS.autoValidityYears.default }, logger }: ResolvedOptions,
): Promise<void> {
  const named = endpointsOf(addresses).map(({ host }) => host.replace(/\.$|%.*/, ""));
  const hosts = [...new Set([...named, "localhost", "127.0.0.1"])]
    .filter((host) => !isWildcard(host));
  if (isUsable(files, hosts)) return;
  const { selfSignedCertificate } = await import("../pki/ca.ts");
  const notAfter = new Date(Date.now() + autoValidityYears * 365 * DAY_MS);
  const pair = await selfSignedCertificate(hosts, notAfter);
  makePrivateDirectory(dirname(files.certificate));
  // An interrupted write leaves an unusable pair, which the next start replaces.
  for (const name of ["privateKey", "certificate"] as const) {
    const file = await createPrivateFile(files[name]);
    await file.writeFile(pair[name]).finally(() => file.close());
  }
  logger.info(`generated the self-signed certificate ${files.certificate}`);
}

function isUsable(files: TlsFiles, hosts: readonly string[]): boolean {
  try {
    const loaded = new CertificateFiles(files);
    loaded.close();
    const { certificate } = loaded.current();
    return loaded.daysLeft >= EXPIRY_WARNING_DAYS &&
      hosts.every((host) => certificateIsForHost(certificate, host));
  } catch {
    return false;
  }
}
