/**
 * The checks that etcd 3.7 applies to a certificate after TLS has verified its chain.
 *
 * @module
 */

import { lookup, lookupService, reverse } from "node:dns/promises";
import {
  certificateCommonName,
  certificateDnsNames,
  certificateIsForHost,
  certificateNames,
} from "./node_name.ts";

/**
 * Allow lists for a certificate. An absent or empty list allows everything.
 * @ignore
 */
export interface AllowedNames {
  /** Common names, one of which the certificate must have. */
  readonly commonNames?: readonly string[];
  /** Host names or IP addresses, for one of which the certificate must be valid. */
  readonly hostNames?: readonly string[];
}

/** Returns the reason to reject a DER certificate that is not in the allow lists, if any. */
export function allowListRejection(
  certificate: Uint8Array,
  { commonNames = [], hostNames = [] }: AllowedNames,
): string | undefined {
  if (commonNames.length > 0) {
    const name = certificateCommonName(certificate);
    if (name === undefined || !commonNames.includes(name)) {
      return `certificate must have the common name ${commonNames.join(" or ")}: ` +
        `it has ${name ?? "none"}`;
    }
  }
  if (hostNames.length === 0) return undefined;
  if (hostNames.some((host) => certificateIsForHost(certificate, host))) return undefined;
  return `certificate must be for ${hostNames.join(" or ")}: ` +
    `it is for ${certificateNames(certificate)}`;
}

/** Forward and reverse DNS lookups. They may reject if there is no record. */
export interface Resolver {
  addressesOf(name: string): Promise<string[]>;
  namesOf(address: string): Promise<string[]>;
}

/** Resolves names through the hosts file and DNS. */
export const SYSTEM_RESOLVER: Resolver = {
  addressesOf: async (name) => (await lookup(name, { all: true })).map(({ address }) => address),
  async namesOf(address) {
    // Node's `reverse` omits the first name in the hosts file, and `lookupService` all other names.
    const first = lookupService(address, 0).then(({ hostname }) => [hostname]);
    return (await Promise.all([first, reverse(address)].map((names) => names.catch(() => []))))
      .flat();
  },
};

/**
 * Returns the reason to reject a certificate presented from `remoteAddress`, if any. The address
 * must be an IP SAN, an address of a DNS SAN, or have a PTR record that matches a DNS SAN. A
 * certificate without such SANs is valid from any address.
 */
export async function sourceRejection(
  certificate: Uint8Array,
  remoteAddress: string,
  resolver: Resolver = SYSTEM_RESOLVER,
): Promise<string | undefined> {
  const address = remoteAddress.replace(/^::ffff:(?=[\d.]+$)|%.*$/gi, "");
  if (certificateIsForHost(certificate, address)) return undefined;
  const names = certificateDnsNames(certificate);
  const all = certificateNames(certificate);
  if (names.length === 0 && !all.includes("IP Address:")) return undefined;
  const forward = names.filter((name) => name !== "" && !name.startsWith("*.")).map(
    async (name) => (await resolver.addressesOf(name)).includes(address),
  );
  if (await anyTrue(forward)) return undefined;
  const hosts = names.length === 0 ? [] : await resolver.namesOf(address).catch(() => []);
  // Unlike in host name verification, etcd lets this wildcard match several labels.
  const matches = (host: string) =>
    names.some((name) => name.startsWith("*.") ? host.endsWith(name.slice(1)) : host === name);
  if (hosts.some((host) => matches(host.replace(/\.$/, "")))) return undefined;
  return `certificate must be for its source address ${address}: it is for ${all}`;
}

/** Resolves as soon as one check succeeds, so that a slow lookup does not delay it. */
function anyTrue(checks: readonly Promise<boolean>[]): Promise<boolean> {
  return Promise.any(checks.map(async (check) => await check || Promise.reject()))
    .catch(() => false);
}
