/**
 * Addresses in the form of etcd's API, which lists only URLs.
 *
 * @module
 */

import { endpointsOf } from "../../api/internal.ts";

/** Returns the endpoints as URLs. Those without a scheme get `https` if `hasTls`, else `http`. */
export function urlsOf(addresses: string | readonly string[], hasTls: boolean): string[] {
  return endpointsOf(addresses).map(({ text, isSecure }) =>
    isSecure === undefined ? `${hasTls ? "https" : "http"}://${text}` : text
  );
}
