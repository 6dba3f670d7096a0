/**
 * Listener setup of the client port and the admin port.
 *
 * @module
 */

import type { GrpcServer, ServerTls } from "../../grpc/mod.ts";
import { clientCheck } from "../../tls/mod.ts";
import { ListenError } from "../api/errors.ts";
import type { MemberOptions } from "./options.ts";

/** Builds the TLS settings, including the name check for client certificates. */
export function serverTls({ tls, clusterId }: MemberOptions): ServerTls | "insecure" {
  if (tls === "insecure") return tls;
  const { clientNames, ...common } = tls;
  if (tls.clientCertificates === "none") return common;
  return { ...common, checkClient: clientCheck(clusterId, clientNames) };
}

/**
 * Starts listening and returns the address with the bound port.
 *
 * @throws ListenError if the address cannot be bound.
 */
export async function listenOn(server: GrpcServer, address: string): Promise<string> {
  try {
    return address.replace(/:\d+$/, `:${await server.listen(address)}`);
  } catch (cause) {
    throw new ListenError(address, cause as Error);
  }
}
