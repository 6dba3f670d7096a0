/**
 * Certificates for the Kubernetes test: a CA, one certificate per member, and one for the API
 * server, whose key also signs service account tokens.
 *
 * @module
 */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { CertificateAuthority } from "../../../../src/server/pki/ca.ts";
import { clientCertificateName } from "../../../../src/server/pki/client_name.ts";
import { nodeCertificateName } from "../../../../src/transport/tls/mod.ts";

/** Cluster ID embedded in the member certificates. */
export const CLUSTER_ID = "kubernetes";

const YEAR_MS = 365 * 86_400_000;

/** Paths of a certificate and its private key. */
export interface CertificateFiles {
  readonly certificate: string;
  readonly privateKey: string;
}

/** Paths of the CA, member and API server certificates. */
export interface Certificates {
  readonly authority: string;
  readonly members: readonly CertificateFiles[];
  readonly apiServer: CertificateFiles;
}

/**
 * Issues certificates for members 1 to `memberCount`. Without node names they identify only the
 * host, like those of an existing etcd cluster.
 */
export async function makeCertificates(
  directory: string,
  memberCount: number,
  { withNodeNames = true } = {},
): Promise<Certificates> {
  const notAfter = new Date(Date.now() + YEAR_MS);
  const authority = await CertificateAuthority.create({ commonName: "authority", notAfter });
  const file = (name: string, text: string): string => {
    const path = join(directory, name);
    writeFileSync(path, text, { mode: 0o600 });
    return path;
  };
  const issue = async (commonName: string, dnsName: string): Promise<CertificateFiles> => {
    const pair = await authority.issue({
      commonName,
      dnsNames: withNodeNames ? [dnsName, "localhost"] : ["localhost"],
      ipAddresses: ["127.0.0.1"],
      notAfter,
    });
    return {
      certificate: file(`${commonName}.pem`, pair.certificate),
      privateKey: file(`${commonName}.key`, pair.privateKey),
    };
  };
  const members: CertificateFiles[] = [];
  for (let id = 1; id <= memberCount; id++) {
    members.push(await issue(`node-${id}`, nodeCertificateName(CLUSTER_ID, id)));
  }
  const apiServer = await issue("api-server", clientCertificateName(CLUSTER_ID, "api-server"));
  return { authority: file("ca.pem", authority.keyPair.certificate), members, apiServer };
}
