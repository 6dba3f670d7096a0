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
  type TlsFiles,
} from "../../assembly/security.ts";
import { errorMessage, UsageError } from "../common/errors.ts";
import type { Settings } from "./settings.ts";

/** Flags that correspond to the server's security options, for error messages. */
const FLAG_NAMES: Readonly<Record<string, string>> = {
  "peerListen": "--listen-peer-urls",
  "clientListen": "--listen-client-urls",
  "clientHttpListen": "--listen-client-http-urls",
  "metricsListen": "--listen-metrics-urls",
  "tls.peer": "--peer-cert-file (see `flaredb cert`)",
  "tls.peer.ca": "--peer-trusted-ca-file",
  "tls.peer.crl": "--peer-crl-file",
  "tls.peerClient": "--peer-client-cert-file",
  "tls.peerCertificates": "--peer-client-cert-auth",
  "tls.peerCommonNames": "--peer-cert-allowed-cn",
  "tls.peerNames": "--peer-cert-allowed-hostname",
  "tls.client": "--cert-file (see `flaredb cert`)",
  "tls.client.crl": "--client-crl-file",
  "tls.clientCertificates": "--client-cert-auth and --trusted-ca-file",
  "tls.clientCommonNames": "--client-cert-allowed-cn",
  "tls.clientNames": "--client-cert-allowed-hostname",
  "tls.autoValidityYears": "--self-signed-cert-validity",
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
    trust: settings["tls-trust"],
    peer: filesOf(settings, "peer-", settings["peer-trusted-ca-file"], settings["peer-crl-file"]),
    peerClient: filesOf(settings, "peer-client-"),
    peerCertificates: settings["peer-client-cert-auth"],
    peerCommonNames: settings["peer-cert-allowed-cn"],
    peerNames: settings["peer-cert-allowed-hostname"],
    peerSkipAddressCheck: settings["peer-skip-client-san-verification"],
    peerAuto: settings["peer-auto-tls"],
    client: filesOf(settings, "", settings["trusted-ca-file"], settings["client-crl-file"]),
    clientAuto: settings["auto-tls"],
    autoValidityYears: settings["self-signed-cert-validity"],
    clientCertificates: settings["client-cert-auth"],
    clientCommonNames: settings["client-cert-allowed-cn"],
    clientNames: settings["client-cert-allowed-hostname"],
    minVersion: settings["tls-min-version"] || undefined,
    maxVersion: settings["tls-max-version"] || undefined,
    cipherSuites: settings["cipher-suites"],
    hostNames: settings["host-whitelist"],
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
