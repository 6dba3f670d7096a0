/**
 * Keeps pages of other sites from asking this server through the browsers of their readers.
 *
 * @module
 */

import type { IncomingHttpHeaders } from "node:http2";
import { isIP } from "node:net";
import { type HttpResponse, textResponse } from "./http_messages.ts";

/** The name or address in a `Host` header or an origin, without its port; undefined when malformed. */
function hostOf(authority: string): string | undefined {
  const match = /^(?:\[([0-9A-Fa-f:.]+)\]|([^:[\]/@\s]+))(?::\d{1,5})?$/.exec(authority);
  return (match?.[1] ?? match?.[2])?.toLowerCase();
}

function isLoopback(host: string): boolean {
  return host === "localhost" || host.endsWith(".localhost") || host === "::1" ||
    isIP(host) === 4 && host.startsWith("127.");
}

/**
 * The response to a request that must not be served, or undefined. Any web page can have its reader's
 * browser send requests to a server that only that browser's machine can reach. The browser then names
 * the origin of the page, which must be this server or this machine. A page may also have its own name
 * resolve to this server; so in plaintext the host must be an address, or a name that is known. Over TLS
 * the certificate sees to that.
 */
export function rejectForeign(
  headers: IncomingHttpHeaders,
  isSecure: boolean,
  isKnown: (name: string) => boolean,
): HttpResponse | undefined {
  const authority = headers[":authority"] ?? headers.host ?? "";
  const host = hostOf(authority);
  if (authority !== "" && !isSecure) {
    const isOurs = host !== undefined && (isIP(host) !== 0 || isLoopback(host) || isKnown(host));
    if (!isOurs) return textResponse(421, `${authority} is no name of this server\n`);
  }
  const { origin } = headers;
  if (origin === undefined) return undefined;
  const page = hostOf(/^https?:\/\/(.*)$/.exec(origin)?.[1] ?? "");
  if (page !== undefined && (page === host || isLoopback(page))) return undefined;
  return textResponse(403, `A page of ${origin} must not ask this server\n`);
}
