/**
 * Converts the TLS settings of `flaredb start` to server options.
 *
 * @module
 */

import { resolve } from "node:path";
import {
  checkSecurity,
  type ServerAddresses,
  type ServerTls,
  TLS_OPTIONS,
  type TlsFiles,
} from "../../assembly/security.ts";
import { errorMessage, UsageError } from "../common/errors.ts";
import type { Settings } from "./settings.ts";
import { ETCD_OPTIONS } from "../../assembly/options.ts";
import { flagNames, flagValues } from "./flag_values.ts";

/** Flags that correspond to the server's security options, for error messages. */
const FLAG_NAMES: Readonly<Record<string, string>> = {
  ...flagNames(ETCD_OPTIONS),
  ...flagNames(TLS_OPTIONS, "tls."),
  "tls.peer": "--peer-cert-file (see `flaredb cert`)",
  "tls.peer.ca": "--peer-trusted-ca-file",
  "tls.peer.crl": "--peer-crl-file",
  "tls.peerClient": "--peer-client-cert-file",
  "tls.client": "--cert-file (see `flaredb cert`)",
  "tls.client.crl": "--client-crl-file",
  "tls.clientCertificates": "--client-cert-auth and --trusted-ca-file",
};

/**
 * Converts the TLS settings to server options.
 *
 * @throws UsageError if they are inconsistent or leave a non-loopback address unprotected.
 */
export function tlsOptions(settings: Settings, addresses: ServerAddresses): ServerTls {
  const tls = tlsOf(settings);
  const { trust, peer, client, clientCertificates = false } = tls;
  if (trust === "flaredb" && peer !== undefined && peer.ca === undefined) {
    throw new UsageError("--peer-trusted-ca-file is required with --peer-cert-file");
  }
  const hasCa = client?.ca !== undefined;
  if (clientCertificates ? !hasCa : hasCa && trust === "flaredb") {
    throw new UsageError("--client-cert-auth and --trusted-ca-file must be given together");
  }
  try {
    checkSecurity({ ...addresses, tls });
  } catch (error) {
    throw new UsageError(
      errorMessage(error).replace(/\btls(\.\w+)+|\w+Listen\b/g, (name) => FLAG_NAMES[name] ?? name),
    );
  }
  return tls;
}

function tlsOf(settings: Settings): ServerTls {
  return {
    ...flagValues(settings, TLS_OPTIONS),
    peer: filesOf(settings, "peer-", settings["peer-trusted-ca-file"], settings["peer-crl-file"]),
    peerClient: filesOf(settings, "peer-client-"),
    client: filesOf(settings, "", settings["trusted-ca-file"], settings["client-crl-file"]),
    minVersion: settings["tls-min-version"] || undefined,
    maxVersion: settings["tls-max-version"] || undefined,
  };
}

function filesOf(
  settings: Settings,
  prefix: "" | "peer-" | "peer-client-",
  ca?: string,
  crl?: string,
): TlsFiles | undefined {
  const [certificate, privateKey] = [settings[`${prefix}cert-file`], settings[`${prefix}key-file`]];
  if ((certificate ?? privateKey ?? ca ?? crl) === undefined) return undefined;
  if (certificate === undefined || privateKey === undefined) {
    throw new UsageError(
      `--${prefix}cert-file and --${prefix}key-file must be given together, and are required ` +
        "with a CA or a revocation list",
    );
  }
  return {
    ...(ca !== undefined && { ca: resolve(ca) }),
    ...(crl !== undefined && { crl: resolve(crl) }),
    certificate: resolve(certificate),
    privateKey: resolve(privateKey),
  };
}
