/**
 * Names in client certificates, which distinguish the clients of clusters that share a CA.
 *
 * @module
 */

import { ConfigError } from "../../api/raft.ts";
import { certificateDnsNames, certificateNames, nameInCluster } from "../../api/internal.ts";

const CLIENT = /^[a-z0-9_](?:[a-z0-9_-]{0,54}[a-z0-9_])?$/;
const ALLOWED = /^(?:\*\.)?[a-z0-9_-]{1,63}(?:\.[a-z0-9_-]{1,63})*$/;

/**
 * Returns a client's DNS subject alternative name: `client-<name>.<cluster ID>.flaredb`.
 *
 * @param name 1 to 56 lowercase letters, digits, `_` or `-`. Must not start or end with `-`.
 * @throws ConfigError if the name or cluster ID is not valid in a DNS name.
 */
export function clientCertificateName(clusterId: string, name: string): string {
  if (!CLIENT.test(name)) {
    throw new ConfigError(
      "a client's name must be 1 to 56 lower-case letters, digits, _ and -, as it is part of the " +
        `name in its certificate: current value is "${name}"`,
    );
  }
  return nameInCluster(`client-${name}`, clusterId);
}

/**
 * Creates a name check for client certificates that TLS has already verified.
 *
 * @param allowed Accepted lowercase DNS names; a leading `*.` matches one label. Defaults to all
 * names that `flaredb cert client` issues for this cluster.
 * @throws ConfigError if a name is invalid.
 */
export function clientCheck(
  clusterId: string,
  allowed?: readonly string[],
): (certificate: Uint8Array) => string | undefined {
  const names = allowed ?? [nameInCluster("client-*", clusterId)];
  for (const name of allowed ?? []) {
    if (!ALLOWED.test(name)) {
      throw new ConfigError(
        "an allowed client name must be a lowercase DNS name, optionally starting with *.: " +
          `current value is "${name}"`,
      );
    }
  }
  const patterns = names.map((name) =>
    new RegExp(`^${name.replaceAll(".", "\\.").replace("*", "[a-z0-9_-]+")}$`)
  );
  return (certificate) => {
    const isAllowed = (name: string): boolean => patterns.some((pattern) => pattern.test(name));
    if (certificateDnsNames(certificate).some(isAllowed)) return undefined;
    return `the client certificate must have a name matching ${names.join(" or ")}: found ` +
      certificateNames(certificate);
  };
}
