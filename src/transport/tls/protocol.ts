/**
 * Restrictions on TLS versions and cipher suites, under the names that etcd uses.
 *
 * @module
 */

import process from "node:process";
import { getCiphers, type SecureContextOptions } from "node:tls";
import { ConfigError } from "../../raft/errors.ts";

/**
 * TLS versions and cipher suites to negotiate.
 * @ignore
 */
export interface TlsProtocol {
  /**
   * Oldest protocol version.
   *
   * @default {"TLS1.2"}
   */
  readonly minVersion?: "TLS1.2" | "TLS1.3";
  /**
   * Newest protocol version.
   *
   * @default {"TLS1.3"}
   */
  readonly maxVersion?: "TLS1.2" | "TLS1.3";
  /**
   * TLS 1.2 cipher suites by IANA name. As in etcd, TLS 1.3 suites are always enabled. Deno cannot
   * disable any of its suites, so the list must include them all there.
   *
   * @default those of the runtime
   */
  readonly cipherSuites?: readonly string[];
}

const VERSIONS = new Map([["TLS1.2", "TLSv1.2"], ["TLS1.3", "TLSv1.3"]] as const);

/** OpenSSL names of the ECDHE AEAD suites, which are all that Deno offers with TLS 1.2. */
const MODERN_SUITES = ["ECDSA", "RSA"].flatMap((key) => [
  [`TLS_ECDHE_${key}_WITH_AES_128_GCM_SHA256`, `ECDHE-${key}-AES128-GCM-SHA256`],
  [`TLS_ECDHE_${key}_WITH_AES_256_GCM_SHA384`, `ECDHE-${key}-AES256-GCM-SHA384`],
  [`TLS_ECDHE_${key}_WITH_CHACHA20_POLY1305_SHA256`, `ECDHE-${key}-CHACHA20-POLY1305`],
]);

/** Suites that etcd accepts by name, and that are never negotiated with TLS 1.2 here. */
const IGNORED_SUITE =
  /^TLS_(AES_128_GCM_SHA256|AES_256_GCM_SHA384|CHACHA20_POLY1305_SHA256|\w+_WITH_(RC4_128|3DES_EDE_CBC)_SHA)$/;

const AES_SUITE =
  /^TLS_(?:RSA|ECDHE_(RSA|ECDSA))_WITH_AES_(128|256)_(GCM_SHA256|GCM_SHA384|CBC_SHA|CBC_SHA256)$/;

/**
 * Returns the options of `node:tls` that enforce `protocol`.
 *
 * @throws ConfigError if a name is unknown, the settings conflict, or the runtime cannot enforce
 * them.
 */
export function protocolOptions(
  protocol: TlsProtocol = {},
): Pick<SecureContextOptions, "minVersion" | "maxVersion" | "ciphers"> {
  const { minVersion: min = "TLS1.2", maxVersion: max = "TLS1.3", cipherSuites = [] } = protocol;
  const [minVersion, maxVersion] = [min, max].map((name) => {
    const version = VERSIONS.get(name);
    if (version !== undefined) return version;
    throw new ConfigError(`a TLS version must be TLS1.2 or TLS1.3: current value is "${name}"`);
  });
  if (min > max) {
    throw new ConfigError(`the minimum TLS version ${min} is above the maximum version ${max}`);
  }
  if (cipherSuites.length === 0) return { minVersion, maxVersion };
  if (min === "TLS1.3") {
    throw new ConfigError("cipher suites cannot be configured with TLS1.3 only: remove the list");
  }
  const names = cipherSuites.filter((suite) => !IGNORED_SUITE.test(suite)).map(opensslName);
  const available = names.filter((name) => getCiphers().includes(name.toLowerCase()));
  if (available.length === 0) {
    throw new ConfigError(
      `no TLS1.2 cipher suite in the list is available: ${cipherSuites.join(",")}. ` +
        "Add one, or set the minimum TLS version to TLS1.3 instead",
    );
  }
  if (process.versions.deno === undefined) {
    return { minVersion, maxVersion, ciphers: available.join(":") };
  }
  const missing = MODERN_SUITES.filter(([, name]) => !names.includes(name)).map(([iana]) => iana);
  if (missing.length === 0) return { minVersion, maxVersion };
  throw new ConfigError(
    `Deno cannot disable cipher suites, and the list omits ${missing.join(",")}. ` +
      "Add them, set the minimum TLS version to TLS1.3 instead, or run on Node or Bun",
  );
}

function opensslName(suite: string): string {
  // Go also accepts the ChaCha20 suites without their hash.
  const modern = MODERN_SUITES.find(([iana]) => iana === suite.replace(/1305$/, "1305_SHA256"));
  if (modern !== undefined) return modern[1];
  const match = AES_SUITE.exec(suite);
  if (match === null) {
    throw new ConfigError(
      `unknown cipher suite "${suite}": use an IANA name such as ${MODERN_SUITES[0][0]}`,
    );
  }
  const [, key, bits, mode] = match;
  const exchange = key === undefined ? "" : `ECDHE-${key}-`;
  return `${exchange}AES${bits}-${mode.replace("CBC_", "").replace("_", "-")}`;
}
