/**
 * The checks that etcd 3.7 applies to a certificate after TLS has verified its chain.
 *
 * @module
 */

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

/** DNS lookups of one kind. Each yields the answers that may be used, and throws if there is none. */
interface Lookups {
  answers(key: string): AsyncIterable<readonly string[]>;
}

/**
 * Returns the reason to reject a certificate presented from `remoteAddress`, if any. The address
 * must be an IP SAN, an address of a DNS SAN, or have a PTR record that matches a DNS SAN. A
 * certificate without such SANs is valid from any address.
 */
export async function sourceRejection(
  certificate: Uint8Array,
  remoteAddress: string,
  resolver: { readonly addresses: Lookups; readonly names: Lookups },
): Promise<string | undefined> {
  const address = remoteAddress.replace(/^::ffff:(?=[\d.]+$)|%.*$/gi, "");
  if (certificateIsForHost(certificate, address)) return undefined;
  const names = certificateDnsNames(certificate);
  const all = certificateNames(certificate);
  if (names.length === 0 && !all.includes("IP Address:")) return undefined;
  const forward = names.filter((name) => name !== "" && !name.startsWith("*.")).map(
    (name) => hasRecord(resolver.addresses.answers(name), (found) => found === address),
  );
  if (await anyTrue(forward)) return undefined;
  // Unlike in host name verification, etcd lets this wildcard match several labels.
  const matches = (host: string) =>
    names.some((name) => name.startsWith("*.") ? host.endsWith(name.slice(1)) : host === name);
  const isNamed = names.length > 0 &&
    await hasRecord(resolver.names.answers(address), (host) => matches(host.replace(/\.$/, "")));
  if (isNamed) return undefined;
  return `certificate must be for its source address ${address}: it is for ${all}`;
}

/** Resolves as soon as an answer has a matching record, or with false if the lookup fails. */
async function hasRecord(
  answers: AsyncIterable<readonly string[]>,
  matches: (record: string) => boolean,
): Promise<boolean> {
  try {
    for await (const records of answers) if (records.some(matches)) return true;
  } catch {
    // A name without records matches nothing.
  }
  return false;
}

/** Resolves as soon as one check succeeds, so that a slow lookup does not delay it. */
function anyTrue(checks: readonly Promise<boolean>[]): Promise<boolean> {
  return Promise.any(checks.map(async (check) => await check || Promise.reject()))
    .catch(() => false);
}
