/**
 * Options for running the same command on every replica, as `kubernetes.yaml` does.
 *
 * @module
 */

import process from "node:process";
import { CertificateFiles } from "@flaredb/raft";

/** Returns the options of `open` for a named replica with automatic membership and peer TLS. */
export function replicaOptions({ name, peers, address, listen, certs }: Record<string, string>) {
  // A container's first process ignores signals without a handler, and `open` may wait for long.
  // Exit, unless `main.ts` has installed its handler by then.
  process.prependOnceListener("SIGTERM", () => process.listenerCount("SIGTERM") || process.exit(0));
  const certificates = new CertificateFiles({
    ca: `${certs}/ca.pem`,
    certificate: `${certs}/node.pem`,
    privateKey: `${certs}/node.key`,
  });
  return {
    id: name,
    members: Object.fromEntries(peers.split(",").map((peer) => peer.split("="))),
    autoJoin: true,
    address,
    listen,
    tls: { certificates },
    logger: { ...console, debug() {} },
  };
}
