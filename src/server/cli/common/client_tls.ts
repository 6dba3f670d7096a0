/**
 * TLS settings of the client commands. The flag names match etcdctl.
 *
 * @module
 */

import process from "node:process";
import type { EtcdClientTls } from "../../etcd/client/mod.ts";
import { readCertificateFile } from "../../../api/internal_client.ts";
import { UsageError } from "./errors.ts";

/** Paths passed as `--cacert`, `--cert` and `--key`. */
export interface ClientTlsFlags {
  readonly cacert?: string;
  readonly cert?: string;
  readonly key?: string;
}

/**
 * Reads the configured certificates. Returns undefined if there are none.
 *
 * @throws UsageError when --cert and --key are not given together. CertificateError when a file
 *   cannot be read.
 */
export function clientTlsOf(flags: ClientTlsFlags): EtcdClientTls | undefined {
  const [cacert, cert, key] = (["cacert", "cert", "key"] as const).map((name) =>
    flags[name] ?? environment(`FLAREDB_${name.toUpperCase()}`)
  );
  if ((cert === undefined) !== (key === undefined)) {
    throw new UsageError("--cert and --key must be given together");
  }
  if (cacert === undefined && cert === undefined) return undefined;
  return {
    ...(cacert !== undefined && { ca: readCertificateFile(cacert) }),
    ...(cert !== undefined && { certificate: readCertificateFile(cert) }),
    ...(key !== undefined && { privateKey: readCertificateFile(key) }),
  };
}

/** Returns an environment variable, or undefined if it is unset, empty or denied by Deno. */
export function environment(name: string): string | undefined {
  try {
    return process.env[name] || undefined;
  } catch {
    return undefined;
  }
}
