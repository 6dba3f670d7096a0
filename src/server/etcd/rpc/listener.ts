/**
 * Listener setup of the client port and the admin port.
 *
 * @module
 */

import type { GrpcServer, ListenOptions, ServerTls } from "../../client_port/mod.ts";
import { clientCheck } from "../../pki/client_name.ts";
import { allowListRejection, endpointsOf, withPort } from "../../../api/internal.ts";
import { ListenError } from "../protocol/errors.ts";
import type { MemberOptions } from "../options.ts";

/** Builds the TLS settings, including the name check for client certificates. */
export function serverTls({ tls, clusterId }: MemberOptions): ServerTls | "insecure" {
  if (tls === "insecure") return tls;
  const { clientNames, clientCommonNames: commonNames, trust, cluster = clusterId, ...common } =
    tls;
  if (tls.clientCertificates === "none") return common;
  const checkName = trust === "etcd" ? undefined : clientCheck(cluster, clientNames);
  const allowed = { commonNames, hostNames: trust === "etcd" ? clientNames : undefined };
  const checkClient = (certificate: Uint8Array) => {
    const rejection = allowListRejection(certificate, allowed);
    return rejection === undefined ? checkName?.(certificate) : `the client ${rejection}`;
  };
  return { ...common, checkClient };
}

/**
 * Starts listeners and returns their addresses with the bound ports.
 *
 * @param only See {@linkcode ListenOptions.only}.
 * @throws ListenError if an address cannot be bound.
 */
export async function listenOn(
  server: GrpcServer,
  addresses: string | readonly string[],
  only?: ListenOptions["only"],
): Promise<string[]> {
  const bound: string[] = [];
  for (const { text, address, isSecure } of endpointsOf(addresses)) {
    try {
      const port = await server.listen(address, { isPlaintext: isSecure === false, only });
      bound.push(withPort(text, port));
    } catch (cause) {
      throw new ListenError(text, cause as Error);
    }
  }
  return bound;
}
